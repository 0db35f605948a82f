//! A client that shuts down, and the user of a connection in `ctx.present()`.

use std::{sync::Arc, time::Duration};

use axum::Router;
use distributed_actor::{
    ActorRef, Context, Limits, Login, MemoryStore, Node, Pages, distributed_actor, entities::Entities,
};
use serde::{Deserialize, Serialize};
use tokio::{
    net::TcpListener,
    time::{sleep, timeout},
};

use crate::PATIENCE;
#[allow(unused_imports, reason = "only the last release needs it")]
use crate::exposing::Expose as _;

#[derive(Default, Serialize, Deserialize)]
pub struct Lobby {}

#[distributed_actor]
impl Lobby {
    #[distributed]
    fn present(&self, #[ctx] ctx: &Context<Self>) -> Vec<String> {
        ctx.present()
    }
}

#[derive(Default)]
pub struct Usher {
    /// Each living ticket has a clone.
    tickets: Arc<()>,
}

#[distributed_actor]
impl Usher {
    #[distributed]
    fn give(&self, #[ctx] ctx: &Context<Self>) -> ActorRef<Ticket> {
        ctx.system().spawn(Ticket { _counted: self.tickets.clone() })
    }

    #[distributed]
    fn tickets(&self) -> usize {
        Arc::strong_count(&self.tickets) - 1
    }
}

pub struct Ticket {
    _counted: Arc<()>,
}

#[distributed_actor]
impl Ticket {}

/// Returns the server and its URL. A client appends the name of its user to that.
pub async fn serve() -> (Node, String) {
    let mut limits = Limits::default();
    // If the server took a shutdown for a lost connection, it would keep the tickets longer than the visitor waits.
    limits.reconnect_time_max = 2 * PATIENCE;
    let lobbies = Entities::new(MemoryStore::new()).open_to_guests().guest_methods(["present"]);
    let node = Node::builder().limits(limits).entities::<Lobby>("Lobby", lobbies).start().await.unwrap();
    node.register("usher", &node.spawn(Usher::default())).unwrap();

    let site = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("ws://{}/actors/", site.local_addr().unwrap());
    let pages = Pages::new(&node)
        .expose("usher")
        .expose("Lobby")
        .login(async |request| Some(Login::new(request.uri().path().strip_prefix('/')?)));
    tokio::spawn(axum::serve(site, Router::new().nest_service("/actors", pages)).into_future());
    (node, url)
}

pub async fn visit(url: &str) {
    let (anna, usher_of_anna) = enter(url, "anna").await;
    let (bert, usher_of_bert) = enter(url, "bert").await;
    let _ticket = usher_of_anna.give().await.unwrap();
    assert_eq!(usher_of_bert.tickets().await, Ok(1));

    let mut seen_by_bert = bert.entity::<Lobby>("hall").present().live().await.unwrap();
    let _seen_by_anna = anna.entity::<Lobby>("hall").present().live().await.unwrap();
    let both_are_present = async { while seen_by_bert.next().await.unwrap().unwrap() != ["anna", "bert"] {} };
    timeout(PATIENCE, both_are_present).await.unwrap();

    anna.shutdown().await;
    let anna_is_forgotten = async {
        while seen_by_bert.next().await.unwrap().unwrap() != ["bert"] {}
        while usher_of_bert.tickets().await.unwrap() > 0 {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(PATIENCE, anna_is_forgotten).await.unwrap();
}

/// Returns a guest that is connected.
async fn enter(url: &str, user: &str) -> (Node, ActorRef<Usher>) {
    let node = Node::builder().call_timeout(PATIENCE).start().await.unwrap();
    let usher: ActorRef<Usher> = node.service(format!("{url}{user}"), "usher").unwrap();
    assert_eq!(usher.tickets().await, Ok(0));
    (node, usher)
}
