//! Guests, `Dial`, cloned servers and pages.
//!
//! A node that dials a WebSocket stands in for a page, which sends the same bytes.

pub mod stored;
pub mod visitor;

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use axum::Router;
use distributed_actor::{
    ActorId, ActorRef, Context, Login, MemoryStore, Node, NodeBuilder, Pages, distributed_actor, entities::Entities,
};
use serde::{Deserialize, Serialize};
use tokio::{net::TcpListener, sync::Barrier};

#[allow(unused_imports, reason = "only the last release needs it")]
use crate::exposing::Expose as _;
use crate::{
    PATIENCE,
    wire::{Named, Peer},
};

/// The value that the server attaches to a connection.
struct User(String);

/// A cloned server.
#[derive(Clone)]
pub struct Lobby {
    pair: Arc<Barrier>,
    callback: Arc<Mutex<Option<ActorRef<dyn Named>>>>,
    /// No guest is given this actor.
    hidden: ActorRef<Peer>,
}

#[distributed_actor]
impl Lobby {
    /// Returns when a second call runs beside this one.
    #[distributed]
    async fn meet(&self) {
        self.pair.wait().await;
    }

    #[distributed]
    fn panic(&self) {
        // Unlike `panic!`, this prints nothing.
        std::panic::resume_unwind(Box::new("on purpose"));
    }

    #[distributed]
    fn user(&self, #[ctx] ctx: &Context<Self>) -> Option<String> {
        ctx.try_get::<User>().map(|user| user.0.clone())
    }

    /// Returns a new actor, and the id of the hidden one.
    #[distributed]
    fn enter(&self, #[ctx] ctx: &Context<Self>, callback: ActorRef<dyn Named>) -> (ActorRef<Peer>, ActorId) {
        *self.callback.lock().unwrap() = Some(callback);
        (ctx.system().spawn(Peer::create("given".into())), *self.hidden.id())
    }

    #[distributed]
    async fn call_back(&self) -> Option<String> {
        let callback = self.callback.lock().unwrap().clone();
        callback?.name().await.ok()
    }

    #[distributed]
    async fn ask_name(&self, other: ActorRef<dyn Named>) -> Option<String> {
        other.name().await.ok()
    }

    #[distributed]
    fn log_out(&self, #[ctx] ctx: &Context<Self>) {
        ctx.system().dismiss(ctx.peer().unwrap().node());
    }
}

/// An entity that is open to guests.
#[derive(Default, Serialize, Deserialize)]
pub struct Seat {
    bookings: u32,
    callbacks: Vec<ActorRef<dyn Named>>,
}

#[distributed_actor]
impl Seat {
    #[distributed]
    fn book(&mut self) -> u32 {
        self.bookings += 1;
        self.bookings
    }

    #[distributed]
    fn keep(&mut self, callback: ActorRef<dyn Named>) {
        self.callbacks.push(callback);
    }

    /// Returns the name of each callback that answers.
    #[distributed]
    async fn call_back(&self) -> Vec<Option<String>> {
        let mut names = Vec::new();
        for callback in &self.callbacks {
            names.push(callback.name().await.ok());
        }
        names
    }
}

/// An entity that is closed to guests.
#[derive(Default, Serialize, Deserialize)]
pub struct Safe;

#[distributed_actor]
impl Safe {
    #[distributed]
    fn open(&self) {}
}

fn with_secret() -> NodeBuilder {
    Node::builder().call_timeout(PATIENCE).shared_secret([7; 32])
}

/// Returns the server, and the addresses of its listener, of its lines and of its pages, with spaces between them.
pub async fn serve() -> (Node, String) {
    let store = MemoryStore::new();
    let seats = Entities::new(store.clone()).open_to_guests().guest_methods(["book", "keep", "call_back"]);
    let builder = with_secret().listen("tcp://127.0.0.1:0").guests();
    let node = builder.entities::<Seat>("Seat", seats).entities::<Safe>("Safe", store).start().await.unwrap();
    let hidden = node.spawn(Peer::create("hidden".into()));
    let lobby = Lobby { pair: Arc::new(Barrier::new(2)), callback: Arc::default(), hidden };
    node.register("lobby", &node.spawn_cloned(lobby)).unwrap();

    let lines = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let site = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addresses = format!("{} {} {}", node.address(), lines.local_addr().unwrap(), site.local_addr().unwrap());
    tokio::spawn(accept_lines(node.clone(), lines));
    let pages = Pages::new(&node).expose("lobby").expose("Seat").login(async |request| {
        let user = request.uri().path().strip_prefix("/user/")?;
        Some(Login::new(user).with(User(user.into())))
    });
    tokio::spawn(axum::serve(site, Router::new().nest_service("/actors", pages)).into_future());
    (node, addresses)
}

/// The node never gives a silent line up, so a guest can come back only with the token of its session.
async fn accept_lines(node: Node, lines: TcpListener) {
    loop {
        let (line, _) = lines.accept().await.unwrap();
        tokio::spawn(node.accept(line).as_guest().silence_max(Duration::MAX).with(User("line".into())));
    }
}
