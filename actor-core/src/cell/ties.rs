//! Work that ends with an actor's state, and is killed with it, such as a supervision tree.

use std::{future::poll_fn, pin::pin, task::Poll};

use tokio::sync::watch;

use super::ActorCell;
use crate::{ActorSystem, Callable, Context, context::frame::note_sent};

/// Ties work to the state of an actor, whose end waits until this is dropped. For crates that supervise actors.
#[derive(Debug)]
pub struct Tie(watch::Receiver<Fate>);

/// The other end of a state's ties.
#[derive(Clone, Default)]
pub(crate) struct Ties(watch::Sender<Fate>);

/// What has become of the state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Fate {
    #[default]
    Living,
    Ended,
    Killed,
}

impl Tie {
    /// Creates a tie to the present state of this context's actor.
    #[must_use]
    pub fn to<A: ?Sized + Callable>(context: &Context<A>) -> Self {
        note_sent();
        let ties = context.shared().ties.get_or_init(Ties::default);
        // The main work has a context of its own, which it may still use while the state ends.
        if context.state_mark().has_ended() {
            return Self(watch::channel(Fate::Ended).1);
        }
        Self(ties.0.subscribe())
    }

    /// Waits until the state has been dropped. Returns `true` if its actor was killed.
    pub async fn ended(&mut self) -> bool {
        self.0.wait_for(|fate| *fate != Fate::Living).await.is_ok_and(|fate| *fate == Fate::Killed)
    }

    /// Waits until the actor is killed, which may happen while its end waits for this tie.
    pub async fn killed(&mut self) {
        if self.0.wait_for(|fate| *fate == Fate::Killed).await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

impl Ties {
    /// Ends the tied work, and waits until it is gone. `cell` is set unless the actor has lost its last reference.
    pub(crate) async fn end<S: ActorSystem>(self, cell: Option<&ActorCell<S>>) {
        let mut gone = pin!(self.0.closed());
        poll_fn(|cx| -> Poll<()> {
            let is_killed = cell.is_some_and(|cell| cell.mailbox.poll_stop_now(cx.waker()));
            self.0.send_replace(if is_killed { Fate::Killed } else { Fate::Ended });
            gone.as_mut().poll(cx)
        })
        .await;
    }
}
