//! Clients that log in, log out, and move to another server.

use std::{
    assert_matches,
    fmt::Debug,
    io,
    sync::{Arc, Mutex},
};

use distributed_actor::{ActorRef, CallError, Dial, Node, SystemError, transport::IntoAddresses};
use tokio::{io::AsyncWriteExt, net::TcpStream, sync::Notify};

use super::{Porter, Wallet, client};

const NO_USER: &str = "";

struct Guest {
    node: Node,
    porter: ActorRef<Porter>,
}

/// Decides where the next line of a `Dial` leads.
#[derive(Default)]
struct Route {
    /// The address and the user, or `None` during an outage.
    target: Mutex<Option<(String, &'static str)>>,
    failed: Notify,
}

/// Takes the addresses that `serve` has returned, and that of a second server's lines.
pub async fn visit(lines: &str, site: &str, successor: &str) {
    calls_have_the_user_of_their_connection(lines, site).await;
    each_user_has_its_own_keys(lines, site).await;
    two_dials_share_a_connection_only_without_a_login(lines).await;
    a_logout_ends_only_the_connections_of_its_user(lines, site).await;
    a_waiting_call_moves_to_another_server_only_as_its_own_user(lines, successor).await;
}

async fn calls_have_the_user_of_their_connection(lines: &str, site: &str) {
    for (guest, role) in [(Guest::line(lines, "anna").await, None), (Guest::page(site, "anna").await, Some("reader"))] {
        let anna = Ok(Some("anna".into()));
        assert_eq!(guest.porter.user().await, anna);
        assert_eq!(guest.porter.user().metadata("user", "bert").await, anna);
        assert_eq!(guest.porter.user_at(guest.node.spawn(Porter)).await, anna);
        assert_eq!(guest.porter.role().await.unwrap().as_deref(), role);
    }

    let stranger = client().await;
    let porter: ActorRef<Porter> = stranger.service(format!("ws://{site}/actors/stranger"), "porter").unwrap();
    assert_is_unauthorized(porter.user().await);
}

async fn each_user_has_its_own_keys(lines: &str, site: &str) {
    for (guest, user, number) in [
        (Guest::line(lines, "anna").await, Some("anna"), 1),
        (Guest::line(lines, "bert").await, Some("bert"), 2),
        (Guest::line(lines, NO_USER).await, None, 3),
        (Guest::page(site, "anna").await, Some("anna"), 1),
    ] {
        let payment = guest.node.entity::<Wallet>("shared").pay().exactly_once().key("order").await;
        if user.is_some() || !super::needs_user(&payment) {
            assert_eq!(payment, Ok((user.map(Into::into), number)));
        }
    }
}

async fn two_dials_share_a_connection_only_without_a_login(lines: &str) {
    for (first, second) in [(NO_USER, NO_USER), ("anna", "bert"), ("anna", NO_USER), (NO_USER, "bert")] {
        let guest = Guest::line(lines, first).await;
        let other: ActorRef<Porter> = guest.node.service(Route::to(lines, second).dial(), "porter").unwrap();
        if [first, second] == [NO_USER; 2] {
            assert_eq!(other.user().await, Ok(None));
        } else {
            assert_is_unauthorized(other.user().await);
        }
        assert_eq!(guest.porter.user().await.unwrap().unwrap_or_default(), first);
    }
}

async fn a_logout_ends_only_the_connections_of_its_user(lines: &str, site: &str) {
    let bert = Guest::line(lines, "bert").await;
    let kept = bert.porter.give().await.unwrap();
    let mut devices = Vec::new();
    for guest in [Guest::line(lines, "cleo").await, Guest::page(site, "cleo").await] {
        let given = guest.porter.give().await.unwrap();
        let lost = guest.node.watch_node(given.id().node());
        devices.push((guest, given, lost));
    }
    // A device may log in again while the logout runs. The logout may then end and count that connection, too.
    assert!(bert.porter.log_out("cleo".into()).await.unwrap() >= 2);
    for (guest, given, lost) in devices {
        lost.await;
        // This call may be lost with such a connection.
        let _ = guest.porter.user().await;
        assert_eq!(guest.porter.user().await, Ok(Some("cleo".into())));
        let name = given.name().await;
        assert_matches!(name, Err(CallError::System(SystemError::UnknownActor { .. })));
    }
    assert_eq!(kept.name().await.unwrap(), "given");
}

/// The client compares the hashes that the two servers announce for their users.
async fn a_waiting_call_moves_to_another_server_only_as_its_own_user(lines: &str, successor: &str) {
    for next in ["dora", "emil"] {
        let route = Route::to(lines, "dora");
        let guest = Guest::enter(route.dial()).await;
        *route.target.lock().unwrap() = None;
        // The reply is lost with the connection.
        guest.porter.log_out("dora".into()).await.unwrap_err();
        let end_outage = async {
            route.failed.notified().await;
            route.set(successor, next);
        };
        let (user, ()) = tokio::join!(biased; guest.porter.user(), end_outage);
        if next == "dora" {
            assert_eq!(user, Ok(Some("dora".into())));
        } else {
            assert_is_unauthorized(user);
        }
    }
}

impl Guest {
    async fn line(lines: &str, user: &'static str) -> Self {
        Self::enter(Route::to(lines, user).dial()).await
    }

    async fn page(site: &str, user: &str) -> Self {
        Self::enter(format!("ws://{site}/actors/user/{user}")).await
    }

    /// Returns a guest that is connected.
    async fn enter(way: impl IntoAddresses) -> Self {
        let node = client().await;
        let porter: ActorRef<Porter> = node.service(way, "porter").unwrap();
        porter.user().await.unwrap();
        Self { node, porter }
    }
}

impl Route {
    fn to(address: &str, user: &'static str) -> Arc<Self> {
        let route = Self::default();
        route.set(address, user);
        Arc::new(route)
    }

    fn set(&self, address: &str, user: &'static str) {
        *self.target.lock().unwrap() = Some((address.into(), user));
    }

    fn dial(self: &Arc<Self>) -> Dial {
        let route = self.clone();
        Dial::with(move || route.clone().open_line())
    }

    async fn open_line(self: Arc<Self>) -> io::Result<TcpStream> {
        let Some((address, user)) = self.target.lock().unwrap().clone() else {
            self.failed.notify_waiters();
            return Err(io::ErrorKind::ConnectionRefused.into());
        };
        let mut line = TcpStream::connect(address).await?;
        line.write_all(format!("{user}\n").as_bytes()).await?;
        Ok(line)
    }
}

#[track_caller]
fn assert_is_unauthorized(result: Result<impl Debug, CallError>) {
    assert_matches!(result, Err(CallError::System(SystemError::Unauthorized { .. })));
}
