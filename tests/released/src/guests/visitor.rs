//! A guest that takes each way into the server.

use std::{assert_matches, future::pending, io, sync::Arc};

use distributed_actor::{ActorId, ActorRef, CallError, Dial, Node, Outcome, SystemError, transport::IntoAddresses};
use tokio::{
    io::{DuplexStream, copy_bidirectional},
    net::TcpStream,
    sync::Notify,
};

use super::{Lobby, Safe, Seat, with_secret};
use crate::{
    PATIENCE,
    users::needs_user,
    wire::{Named, Peer},
};

struct Guest {
    node: Node,
    lobby: ActorRef<Lobby>,
    given: ActorRef<Peer>,
    hidden: ActorId,
}

/// Takes the addresses that `serve` has returned.
pub async fn visit(listener: &str, lines: &str, site: &str) {
    let guest = Guest::enter(with_secret().start().await.unwrap(), listener).await;
    guest.visit(None).await;

    for (address, user) in [(listener.trim_start_matches("tcp://"), None), (lines, Some("line"))] {
        let cut = Arc::new(Notify::new());
        let guest = Guest::enter(with_secret().start().await.unwrap(), dial(address, &cut)).await;
        guest.keeps_its_references_when_the_line_is_cut(&cut).await;
        guest.visit(user).await;
    }

    // A page needs no secret.
    let page = Node::builder().call_timeout(PATIENCE).start().await.unwrap();
    let guest = Guest::enter(page, format!("ws://{site}/actors/user/anna")).await;
    guest.visit(Some("anna")).await;
}

/// Returns a closure for lines that `cut` ends on this side only.
fn dial(address: &str, cut: &Arc<Notify>) -> Dial {
    let address = address.to_owned();
    let cut = cut.clone();
    Dial::with(move || open_line(address.clone(), cut.clone()))
}

async fn open_line(address: String, cut: Arc<Notify>) -> io::Result<DuplexStream> {
    let mut socket = TcpStream::connect(address).await?;
    let (near, mut far) = tokio::io::duplex(4096);
    tokio::spawn(async move {
        tokio::select! {
            _ = copy_bidirectional(&mut far, &mut socket) => return,
            () = cut.notified() => drop(far),
        }
        // The socket stays open, so the server does not notice.
        pending::<()>().await;
    });
    Ok(near)
}

impl Guest {
    async fn enter(node: Node, way: impl IntoAddresses) -> Self {
        let lobby: ActorRef<Lobby> = node.service(way, "lobby").unwrap();
        let (given, hidden) = lobby.enter(node.spawn(Peer::create("guest".into())).into()).await.unwrap();
        Self { node, lobby, given, hidden }
    }

    async fn keeps_its_references_when_the_line_is_cut(&self, cut: &Notify) {
        let lost = self.node.watch_node(self.given.id().node());
        cut.notify_one();
        lost.await;
        assert_eq!(self.lobby.call_back().await, Ok(Some("guest".into())));
        assert_eq!(self.given.name().await.unwrap(), "given");
    }

    async fn visit(self, user: Option<&str>) {
        assert_eq!(self.lobby.user().await.unwrap().as_deref(), user);
        self.each_call_runs_on_a_clone().await;
        self.reaches_only_what_it_was_given().await;
        // The other logins only attach a value.
        let has_user = user == Some("anna");
        self.reaches_only_open_entities(has_user).await;
        self.comes_back_without_its_references_after_a_logout().await;
        self.node.shutdown().await;
    }

    async fn each_call_runs_on_a_clone(&self) {
        assert_eq!(tokio::join!(self.lobby.meet(), self.lobby.meet()), (Ok(()), Ok(())));
        let CallError::System(failure) = self.lobby.panic().await.unwrap_err();
        assert_matches!(failure, SystemError::Panicked { .. });
        assert_eq!(tokio::join!(self.lobby.meet(), self.lobby.meet()), (Ok(()), Ok(())));
    }

    async fn reaches_only_what_it_was_given(&self) {
        assert_eq!(self.lobby.call_back().await, Ok(Some("guest".into())));
        assert_eq!(self.lobby.ask_name(self.given.clone().into()).await, Ok(Some("given".into())));

        let guessed: ActorRef<dyn Named> = self.node.resolve(&self.hidden).unwrap();
        assert_is_unknown(guessed.name().await);
        let CallError::System(refusal) = self.lobby.ask_name(guessed).await.unwrap_err();
        assert!(refusal.to_string().contains("`NodeBuilder::trust`"), "{refusal}");
        assert_eq!(refusal.outcome(), Outcome::NotExecuted);

        let refusal = ActorRef::kill(&self.given).await;
        assert_matches!(refusal, Err(SystemError::Unauthorized { .. }));
        assert_eq!(self.given.name().await.unwrap(), "given");
    }

    async fn reaches_only_open_entities(&self, has_user: bool) {
        let key = self.node.id().to_string();
        let seat = self.node.entity::<Seat>(key.clone());
        for _ in 0..2 {
            let booking = seat.book().exactly_once().key("first").await;
            assert!(booking == Ok(1) || (!has_user && needs_user(&booking)), "{booking:?}");
        }
        seat.keep(self.node.spawn(Peer::create("seated".into())).into()).await.unwrap();
        assert_eq!(seat.call_back().await.unwrap(), [Some("seated".into())]);

        let CallError::System(refusal) = self.node.entity::<Safe>(key).open().await.unwrap_err();
        assert_matches!(refusal, SystemError::Unauthorized { .. });
    }

    async fn comes_back_without_its_references_after_a_logout(&self) {
        // The reply is lost with the connection.
        self.lobby.log_out().await.unwrap_err();
        assert_eq!(self.lobby.call_back().await, Ok(None));
        assert_is_unknown(self.given.name().await);
    }
}

fn assert_is_unknown(name: Result<String, CallError>) {
    assert_matches!(name, Err(CallError::System(SystemError::UnknownActor { .. })));
}
