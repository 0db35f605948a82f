//! The user of a connection, with its login and its logout.

pub mod stored;
pub mod visitor;

use axum::Router;
use distributed_actor::{
    ActorRef, CallError, Context, Login, MemoryStore, Node, Pages, SystemError, distributed_actor, entities::Entities,
};
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    net::TcpListener,
};

#[allow(unused_imports, reason = "only the last release needs it")]
use crate::exposing::Expose as _;
use crate::{PATIENCE, rooms::stored::CENTURY, wire::Peer};

/// The value that a page's login attaches to its connection.
struct Role(&'static str);

pub struct Porter;

#[distributed_actor]
impl Porter {
    #[distributed]
    fn user(&self, #[ctx] ctx: &Context<Self>) -> Option<String> {
        ctx.metadata("user").map(Into::into)
    }

    #[distributed]
    fn role(&self, #[ctx] ctx: &Context<Self>) -> Option<String> {
        ctx.try_get::<Role>().map(|role| role.0.into())
    }

    #[distributed]
    async fn user_at(&self, callback: ActorRef<Porter>) -> Option<String> {
        callback.user().await.unwrap()
    }

    #[distributed]
    fn give(&self, #[ctx] ctx: &Context<Self>) -> ActorRef<Peer> {
        ctx.system().spawn(Peer::create("given".into()))
    }

    /// Returns the number of connections that have ended.
    #[distributed]
    fn log_out(&self, #[ctx] ctx: &Context<Self>, user: String) -> usize {
        ctx.system().dismiss_user(&user)
    }
}

#[derive(Default, Serialize, Deserialize)]
pub struct Wallet {
    payments: usize,
}

#[distributed_actor]
impl Wallet {
    /// Returns the user, and the number of this payment.
    #[distributed]
    fn pay(&mut self, #[ctx] ctx: &Context<Self>) -> (Option<String>, usize) {
        self.payments += 1;
        (ctx.metadata("user").map(Into::into), self.payments)
    }

    #[distributed]
    fn lease(&mut self, #[ctx] ctx: &Context<Self>) {
        ctx.expire_after(CENTURY);
    }
}

/// Returns a client that trusts its server, so that callbacks have their user.
async fn client() -> Node {
    crate::trusting().call_timeout(PATIENCE).start().await.unwrap()
}

/// Returns the server, and the addresses of its lines and of its pages, with a space between them.
pub async fn serve() -> (Node, String) {
    let wallets = Entities::new(MemoryStore::new()).open_to_guests().guest_methods(["pay", "lease"]);
    let node = Node::builder().call_timeout(PATIENCE).entities::<Wallet>("Wallet", wallets).start().await.unwrap();
    node.register("porter", &node.spawn(Porter)).unwrap();

    let lines = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let site = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addresses = format!("{} {}", lines.local_addr().unwrap(), site.local_addr().unwrap());
    tokio::spawn(accept_lines(node.clone(), lines));
    let pages = Pages::new(&node).expose("porter").expose("Wallet").login(async |request| {
        let user = request.uri().path().strip_prefix("/user/")?;
        Some(Login::new(user).with(Role("reader")))
    });
    tokio::spawn(axum::serve(site, Router::new().nest_service("/actors", pages)).into_future());
    (node, addresses)
}

/// A client first sends the name of its user and a line break. An empty name stands for no user.
async fn accept_lines(node: Node, lines: TcpListener) {
    loop {
        let mut line = BufReader::new(lines.accept().await.unwrap().0);
        let mut user = String::new();
        line.read_line(&mut user).await.unwrap();
        let accept = node.accept(line).as_guest();
        tokio::spawn(match user.trim_end() {
            "" => accept,
            user => accept.user(user),
        });
    }
}

/// Returns `true` if a guest's key was refused because it has no user, as it is since 0.3.0.
pub fn needs_user<T>(result: &Result<T, CallError>) -> bool {
    matches!(result, Err(CallError::System(SystemError::BadArguments { why, .. })) if why.contains("needs a user"))
}
