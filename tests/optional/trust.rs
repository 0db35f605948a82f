//! Trust with certificates, secrets, entities, clusters and variables. `tests/node/trust/` has the rest.

#[path = "../node/trust/table.rs"]
mod table;

use std::{assert_matches, time::Duration};

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, MemoryStore, Node, NodeBuilder, SystemError,
    cluster::{Key, Registry},
    distributed_actor,
    intercept::{Intercepted, Rejection},
    security::{DevelopmentCa, Identity, Tls, Trust, named},
};
use futures::TryStreamExt;
use serde::{Deserialize, Serialize};
use tracing::Level;
use transport_tls::TlsTransport;

use self::table::{Desk, Office, Owner, Path, Right, Scene, Way, check_table, plain_ways, settings};
use crate::log::Log;

const SECRET: [u8; 32] = [7; 32];

fn with_secret() -> Way {
    Way { all: |builder| builder.shared_secret(SECRET), ..Way::new("shared secret", Path::Listener) }
}

fn over_tls(name: &'static str, server: Tls, client: Tls) -> Way {
    Way {
        server: Box::new(move |builder| {
            builder.transport(TlsTransport::new(server.clone())).listen("tls://127.0.0.1:0")
        }),
        client: Box::new(move |builder| builder.transport(TlsTransport::new(client.clone()))),
        ..Way::new(name, Path::Listener)
    }
}

fn tls_ways() -> Vec<Way> {
    let ca = DevelopmentCa::new().unwrap();
    let open = ca.tls("server").unwrap().allow_anonymous().unwrap();
    let anonymous = Tls::client(ca.trust().unwrap()).unwrap();
    vec![
        over_tls("certificate", ca.tls("server").unwrap(), ca.tls("client").unwrap()),
        Way { is_only_for_guests: true, ..over_tls("anonymous", open.clone(), anonymous.clone()) },
        Way { all: with_secret().all, ..over_tls("anonymous with the secret", open, anonymous) },
    ]
}

#[tokio::test(start_paused = true)]
async fn the_shared_secret_lets_a_peer_in_and_only_trust_gives_it_more_than_calls() {
    check_table(&[with_secret()], &Right::ALL).await;
}

#[tokio::test]
async fn a_certificate_lets_a_peer_in_and_an_anonymous_peer_is_never_trusted() {
    // Sockets need the real clock.
    let rights: Vec<_> = Right::ALL.into_iter().filter(|right| *right != Right::Hold).collect();
    check_table(&tls_ways(), &rights).await;
}

#[derive(Default, Serialize, Deserialize)]
struct Vault(u32);

#[distributed_actor]
impl Vault {
    #[distributed]
    fn deposit(&mut self) -> u32 {
        self.0 += 1;
        self.0
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_trusted_peer_calls_and_operates_entities_for_each_way_of_connecting() {
    check_entities(plain_ways().into_iter().chain([with_secret()]), &[Owner::Server, Owner::Client]).await;
}

#[tokio::test]
async fn only_a_trusted_peer_calls_and_operates_entities_over_tls() {
    check_entities(tls_ways().into_iter(), &[Owner::Server]).await;
}

async fn check_entities(ways: impl Iterator<Item = Way>, sides: &[Owner]) {
    let mut wrong = Vec::new();
    for way in ways {
        for (side, trust) in settings().filter(|(side, _)| sides.contains(side)) {
            let scene =
                Scene::connect(&way, side, trust, |node| node.entities::<Vault>("Vault", MemoryStore::new())).await;
            let owner = &scene.owner.node;
            let peer = &scene.peer.node;
            // A relayed connection is made by its first call.
            drop(scene.desk.bump().await);
            let vault = owner.entity::<Vault>("a");
            vault.deposit().await.unwrap();
            let state = owner.export_entity::<Vault>("a").await.unwrap().unwrap();
            let keys: Result<Vec<_>, _> = peer.entity_keys::<Vault>("").try_collect().await;
            let granted = [
                keys.is_ok_and(|keys| keys == ["a"]),
                peer.entity::<Vault>("a").deposit().await.is_ok(),
                peer.export_entity::<Vault>("a").await.is_ok(),
                peer.import_entity::<Vault>("b", &state).await.is_ok(),
                peer.delete_entity::<Vault>("a").await.is_ok(),
            ];
            // A node does not look for entities at its guests.
            let is_expected = way.is_trusted(side, trust) && !(side == Owner::Client && way.is_only_for_guests);
            if granted != [is_expected; 5] {
                wrong.push(format!("{}, on the {side:?}, trust {trust:?}: {granted:?}", way.name));
            } else {
                assert_eq!(vault.deposit().await, Ok(if is_expected { 1 } else { 2 }));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

async fn is_believed(desk: &ActorRef<Desk>) -> bool {
    desk.user().metadata("user", "anna").await.unwrap().is_some()
}

/// Returns `true` if the server trusts a client that has these certificates, and claims to be `admin` if it has none.
async fn trusts(server: &Office, tls: Tls, claimed_name: &str) -> bool {
    let client = Office::start(Node::builder().name(claimed_name).transport(TlsTransport::new(tls))).await;
    is_believed(&client.visit(server).await).await
}

#[tokio::test]
async fn names_from_the_builder_or_the_variable_count_only_if_a_certificate_proves_them() {
    let ca = DevelopmentCa::new().unwrap();
    let builder = || {
        let tls = ca.tls("server").unwrap().allow_anonymous().unwrap();
        Node::builder().transport(TlsTransport::new(tls)).listen("tls://127.0.0.1:0")
    };
    let by_variable = builder().from_vars("SHOP", [("SHOP_TRUST", "*.orders.internal, admin")]).unwrap();
    for builder in [builder().trust(named(["*.orders.internal", "admin"])), by_variable] {
        let server = Office::start(builder).await;
        for (name, is_named) in
            [("admin", true), ("a.orders.internal", true), ("a.b.orders.internal", false), ("orders.internal", false)]
        {
            assert_eq!(trusts(&server, ca.tls(name).unwrap(), name).await, is_named, "{name}");
        }
        assert!(!trusts(&server, Tls::client(ca.trust().unwrap()).unwrap(), "admin").await);
        let plain = Office::start(Node::builder().name("admin")).await;
        assert!(!is_believed(&plain.visit_over(&server, |accept| accept).await).await);
    }
}

#[tokio::test(start_paused = true)]
async fn the_variable_trusts_all_peers_or_those_with_the_secret_and_replaces_the_hook() {
    for (value, has_secret) in [("all", false), ("ALL", true), ("secret", true)] {
        let base = || if has_secret { Node::builder().shared_secret(SECRET) } else { Node::builder() };
        let server = base().listen("mem://?").trust(|_| false).from_vars("SHOP", [("SHOP_TRUST", value)]).unwrap();
        let server = Office::start(server).await;
        let client = Office::start(base()).await;
        assert!(is_believed(&client.visit(&server).await).await, "{value}");
    }
}

#[test]
fn a_value_of_the_variable_that_can_match_no_peer_is_an_error() {
    for (value, hint) in [
        ("secret", "SHOP_SECRET_FILE"),
        ("admin", "SHOP_TLS_CA"),
        ("true", "`all`"),
        ("*", "`all`"),
        ("admin shop", "commas"),
        ("admin;shop", "commas"),
    ] {
        let error = Node::builder().from_vars("SHOP", [("SHOP_TRUST", value)]).unwrap_err().to_string();
        assert!(error.contains("SHOP_TRUST") && error.contains(hint), "{value}: {error}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_does_not_join_a_cluster_without_trust() {
    let from = |variable| Node::builder().from_vars("SHOP", [("SHOP_LISTEN", "mem://?"), variable]).unwrap();
    for builder in [
        Node::builder().listen("mem://?").join(["mem://first"]),
        Node::builder().listen("mem://?").join([""; 0]),
        from(("SHOP_JOIN", "mem://first")),
    ] {
        let error = builder.start().await.unwrap_err();
        assert_matches!(&error, SystemError::Unauthorized { why } if why.contains("NodeBuilder::trust"));
    }
}

async fn joins(first: NodeBuilder) -> bool {
    let first = first.start().await.unwrap();
    let second = Node::builder().listen("mem://?").trust(|_| true).join([first.address()]).start().await.unwrap();
    second.cluster().wait_until(|view| view.alive() == 2, Duration::from_secs(30)).await.is_ok()
}

#[tokio::test(start_paused = true)]
async fn variables_found_a_cluster_only_with_trust() {
    let listen = ("SHOP_LISTEN", "mem://?");
    assert!(!joins(Node::builder().from_vars("SHOP", [listen]).unwrap()).await);
    assert!(joins(Node::builder().from_vars("SHOP", [listen, ("SHOP_TRUST", "all")]).unwrap()).await);
    assert!(joins(Node::builder().trust(|_| true).from_vars("SHOP", [listen]).unwrap()).await);
}

#[tokio::test(start_paused = true)]
async fn no_peer_joins_through_a_listener_for_guests() {
    let first = Node::builder().listen("mem://?").guests().listen("mem://?");
    assert!(!joins(first.trust(|_| true).join([""; 0])).await);
}

#[tokio::test(start_paused = true)]
async fn a_refused_member_is_reported_on_both_sides_whichever_lacks_trust() {
    for first_refuses in [true, false] {
        let (log, _guard) = Log::begin(Level::WARN);
        let network = Network::seeded(1);
        let first = network.node_with(|node| node.trust(move |_| !first_refuses).join([""; 0])).await;
        let second = network.node_with(|node| node.trust(move |_| first_refuses).join([first.address()])).await;
        let waited = second.cluster().wait_until(|view| view.alive() == 2, Duration::from_secs(30)).await;
        let (refusing, refused) = if first_refuses { (&first, &second) } else { (&second, &first) };
        let cure = format!("`NodeBuilder::trust` on node {}", refusing.id());
        let error = waited.unwrap_err();
        assert!(error.contact_failure().is_some() && error.to_string().contains(&cure), "{error}");
        let lines = log.lines(&["refused a node as a member", &refused.id().to_string(), &cure]);
        assert!(!lines.is_empty(), "{}", log.text());
        assert_eq!(first.cluster().view().alive(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_trusts_the_host_of_its_entities_asks_no_other_server_for_them() {
    for seed in 0..8 {
        let network = Network::seeded(seed);
        let host = |builder: NodeBuilder| builder.entities::<Vault>("Vault", MemoryStore::new());
        let bank = network.node_with(host).await;
        let other = network.node_with(host).await;
        let trusted = bank.id();
        let shop = network.node_with(|builder| builder.trust(move |peer| peer.node() == trusted)).await;
        for server in [&other, &bank] {
            shop.connect(server.address()).await.unwrap();
        }
        assert_eq!(shop.entity::<Vault>("a").deposit().await, Ok(1));
        assert_eq!(bank.entity::<Vault>("a").deposit().await, Ok(2), "seed {seed}");
    }
}

#[tokio::test]
async fn each_name_of_a_certificate_counts_and_a_refusal_shows_them() {
    let key = rcgen::KeyPair::generate().unwrap();
    let names = ["mill", "mill.farm", "mill.farm.svc", "127.0.0.1"].map(String::from);
    let pem = rcgen::CertificateParams::new(names).unwrap().self_signed(&key).unwrap().pem();
    let tls =
        Tls::mutual(Identity::from_pem(&pem, key.serialize_pem()).unwrap(), Trust::from_pem(&pem).unwrap()).unwrap();
    let builder = || Node::builder().transport(TlsTransport::new(tls.clone()));
    for (listed, is_trusted) in [("*.farm.svc", true), ("Mill.Farm", true), ("mill", true), ("*.svc", false)] {
        let server = builder().listen("tls://127.0.0.1:0").trust(named([listed])).start().await.unwrap();
        server.register("vault", &server.spawn(Vault(0))).unwrap();
        let client = builder().start().await.unwrap();
        let vault: ActorRef<Vault> = client.lookup(server.address(), "vault").await.unwrap();
        let how = vault.stop().await.to_string();
        let expected = if is_trusted { "it was stopped" } else { "the names `mill`, `mill.farm`, `mill.farm.svc`" };
        assert!(how.contains(expected), "{listed}: {how}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_stop_is_logged_with_its_cure_for_an_actor_and_for_an_entity() {
    for is_entity in [false, true] {
        let (log, _guard) = Log::begin(Level::WARN);
        let vaults =
            distributed_actor::entities::Entities::new(MemoryStore::new()).open_to_guests().guest_methods(["deposit"]);
        let server = Node::builder().listen("mem://?").entities::<Vault>("Vault", vaults).start().await.unwrap();
        server.register("vault", &server.spawn(Vault(0))).unwrap();
        let guest = Node::builder().start().await.unwrap();
        guest.connect(server.address()).await.unwrap();
        let vault =
            if is_entity { guest.entity("a") } else { guest.lookup::<Vault>(server.address(), "vault").await.unwrap() };
        assert_matches!(vault.stop().await, distributed_actor::Terminated::Refused { .. });
        assert_eq!(log.lines(&["refused to stop", "`NodeBuilder::trust`"]).len(), 1, "{}", log.text());
    }
}

#[tokio::test(start_paused = true)]
async fn a_guard_knows_the_names_and_groups_that_an_actor_has_had_in_the_cluster() {
    let network = Network::seeded(1);
    let guard = async |mut call: Intercepted| {
        if call.is_for("admin") { Err(Rejection::forbidden("closed")) } else { Ok(call.run().await) }
    };
    let [server, client] = network.cluster(|node| node.intercept(guard)).await;
    let registry = Registry::of(&server).unwrap();
    let [with_name, in_group, other] = [(); 3].map(|()| server.spawn(Vault(0)));
    registry.claim("admin", &with_name).unwrap().release();
    let group = Key::new("admin");
    registry.join(&group, &in_group).unwrap();
    assert!(registry.leave(&group, &in_group));
    for (vault, is_open) in [(&with_name, false), (&in_group, false), (&other, true)] {
        assert_eq!(client.resolve::<Vault>(vault.id()).unwrap().deposit().await.is_ok(), is_open);
    }
}
