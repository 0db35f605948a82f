//! A server treats a user alike, whether a login, a token or the gateway has named it.

use distributed_actor::{ActorRef, Gateway, Node, gateway::Admission};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, duplex},
    net::TcpStream,
    time::sleep,
};

use super::site::{Account, Desk, MS, Screen, Site, is_unauthorized, user_at};
use crate::tab::Tab;

/// Returns a client that is connected as a user, as "guest" or as "trusted".
async fn enter(site: &Site, user: &'static str) -> (Node, ActorRef<Desk>) {
    let client = site.trusting_client().await;
    let desk = client.service(site.dial(0, user), "desk").unwrap();
    user_at(&desk).await.unwrap();
    (client, desk)
}

#[tokio::test(start_paused = true)]
async fn a_token_names_the_user_whatever_the_caller_claims() {
    let site = Site::start().await;
    for (login, without_token) in [("trusted", "cleo"), ("guest", ""), ("ben", "ben")] {
        let (_client, desk) = enter(&site, login).await;
        let claim = async |desk: ActorRef<Desk>| desk.work(String::new(), 0).metadata("user", "cleo").await;
        assert_eq!(claim(ActorRef::with_credential(&desk, "anna")).await, Ok("anna".into()));
        assert_eq!(claim(desk.clone()).await, Ok(without_token.into()));
        for length in [0, 1025] {
            assert!(is_unauthorized(&claim(ActorRef::with_credential(&desk, "x".repeat(length))).await));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_user_has_its_own_keys_and_the_same_ones_by_a_token_and_by_a_login() {
    let site = Site::start().await;
    for (login, token) in [("trusted", "anna"), ("trusted", "ben"), ("guest", "anna"), ("anna", "anna"), ("ben", "")] {
        let (client, _desk) = enter(&site, login).await;
        let mut account: ActorRef<Account> = client.entity("a");
        if !token.is_empty() {
            account = ActorRef::with_credential(&account, token);
        }
        let user = account.work("order".into(), 0).exactly_once().key("order-1").await.unwrap();
        assert_eq!(user, if token.is_empty() { login } else { token });
    }
    assert_eq!(site.take_runs().iter().filter(|(maker, _)| maker == "order").count(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_key_that_an_actor_passes_on_is_refused_for_other_users() {
    let site = Site::start().await;
    for user in ["anna", "ben", "guest", "anna", "cleo"] {
        let (_client, desk) = enter(&site, user).await;
        match desk.order_for("order-1".into()).await {
            Ok(result) => assert_eq!((user, &*result), ("anna", "anna")),
            Err(error) => assert!(user != "anna" && error.to_string().contains("another user's call"), "{error}"),
        }
    }
    assert_eq!(site.take_runs().iter().filter(|(maker, _)| maker == "passed").count(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_guest_gets_of_another_users_call_only_the_metadata_that_the_method_sets() {
    for (owner, seen) in [("anna", &["anna", "admin", "news"][..]), ("ben", &["news"]), ("guest", &["news"])] {
        for caller in ["anna", "trusted"] {
            let site = Site::start().await;
            let (page, desk) = enter(&site, owner).await;
            desk.join(page.spawn(Screen)).await.unwrap();
            let (_client, desk) = enter(&site, caller).await;
            let screen = desk.latest_screen().await.unwrap();
            let shown = desk.show(screen).metadata("user", "anna").metadata("role", "admin").await;
            assert_eq!(shown.unwrap().unwrap(), seen, "{owner}, {caller}");
        }
    }
}

#[tokio::test]
async fn a_guest_gets_nothing_of_what_the_hook_of_a_gateway_has_set_for_another_user() {
    for (owner, seen) in [("anna", r#"["anna","admin"]"#), ("ben", "[]"), ("guest", "[]")] {
        let site = Site::start().await;
        let (page, desk) = enter(&site, owner).await;
        desk.join(page.spawn(Screen)).await.unwrap();
        let gateway = Gateway::new(&site.server(0)).expose("desk").admit(async |request: &mut Admission| {
            request.set_metadata("user", "anna");
            request.set_metadata("role", "admin");
            Ok(())
        });
        let gateway = gateway.serve("127.0.0.1:0").await.unwrap();
        let mut socket = TcpStream::connect(gateway.address()).await.unwrap();
        let request = "POST /desk/show_latest HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n";
        socket.write_all(request.as_bytes()).await.unwrap();
        let mut reply = String::new();
        socket.read_to_string(&mut reply).await.unwrap();
        assert!(reply.trim_end().ends_with(seen), "{owner}: {reply}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_peer_with_a_user_is_not_dialed_back() {
    let site = Site::start().await;
    let server = site.server(0);
    let client = Node::builder().listen("mem://a-peer-with-a-user").start().await.unwrap();
    let (near, far) = duplex(4096);
    let (_, line) = tokio::try_join!(server.accept(far).user("anna"), client.connect_over(near)).unwrap();
    let desk: ActorRef<Desk> = client.lookup(&line, "desk").await.unwrap();
    desk.join(client.spawn(Screen)).await.unwrap();
    assert_eq!(server.dismiss_user("anna"), 1);
    sleep(1000 * MS).await;
    assert_eq!(server.find::<Desk>("desk").unwrap().show_latest().await, Ok(None));
    assert!(user_at(&desk).await.is_err());
    assert_eq!(server.connect(client.address()).await, Ok(client.id()));
}

#[tokio::test(start_paused = true)]
async fn a_reference_to_the_screen_of_one_user_does_not_reach_the_next_user_of_a_hostile_page() {
    for (holder, is_dismissed) in [("carl", false), ("carl", true), ("guest", false), ("trusted", false)] {
        let site = Site::start().await;
        let page = site.client().await;
        let tab = Tab::hostile(&site.server(0), "anna");
        let desk: ActorRef<Desk> = page.service(tab.dial.clone(), "desk").unwrap();
        let (_client, carls) = enter(&site, holder).await;
        let screen = page.spawn(Screen);
        desk.join(screen.clone()).await.unwrap();
        let annas = carls.latest_screen().await.unwrap();
        assert!(carls.show(annas.clone()).await.unwrap().is_some());

        tab.jar().user = Some("ben");
        site.server(0).dismiss_user("anna");
        if is_dismissed {
            site.server(0).dismiss_user(holder);
        }
        sleep(100 * MS).await;
        desk.join(screen.clone()).await.unwrap();
        let bens = carls.latest_screen().await.unwrap();
        assert_eq!(carls.show(annas).await.ok().flatten(), None, "{holder}");
        assert!(carls.show(bens.clone()).await.unwrap().is_some(), "{holder}");

        site.server(0).dismiss_user("ben");
        sleep(100 * MS).await;
        desk.join(screen.clone()).await.unwrap();
        assert_eq!(carls.latest_screen().await == Ok(bens), holder != "trusted");
        assert_eq!(desk.latest_screen().await, Ok(screen));
    }
}

#[tokio::test(start_paused = true)]
async fn the_user_of_a_connection_is_present_while_it_subscribes() {
    let site = Site::start().await;
    let here: ActorRef<Account> = site.server(0).entity("a");
    for (login, present) in [("anna", &["anna"][..]), ("guest", &[]), ("trusted", &[])] {
        let (client, _desk) = enter(&site, login).await;
        let account: ActorRef<Account> = client.entity("a");
        let mut first = account.present().live().await.unwrap();
        assert_eq!(first.next().await.unwrap().unwrap(), present);
        let second = account.reader().live().await.unwrap();
        drop(first);
        sleep(100 * MS).await;
        assert_eq!(here.present().await.unwrap(), present);
        drop(second);
        sleep(100 * MS).await;
        assert_eq!(here.present().await.unwrap(), [""; 0]);
    }
}
