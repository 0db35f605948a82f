//! Work that ends with an actor's state, and is killed with it, such as a supervision tree.

use std::{future::poll_fn, pin::pin, sync::atomic::Ordering::Relaxed, task::Poll};

use tokio::sync::watch;

use super::ActorCell;
use crate::{ActorSystem, Callable, Context, StopTime, context::frame::note_sent};

/// Ties work to the state of an actor, whose end waits until this is dropped. For crates that supervise actors.
#[derive(Debug)]
pub struct Tie {
    fate: watch::Receiver<Fate>,
    is_of_singleton: bool,
}

/// The other end of a state's ties.
#[derive(Clone, Default)]
pub(crate) struct Ties(watch::Sender<Fate>);

/// What has become of the state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Fate {
    #[default]
    Living,
    /// It lives, and will be the actor's last one.
    Last,
    Ended,
    /// It has ended, and the actor may get another one.
    Replaced,
    Killed,
}

impl Tie {
    /// Creates a tie to the present state of this context's actor.
    #[must_use]
    pub fn to<A: ?Sized + Callable>(context: &Context<A>) -> Self {
        note_sent();
        let ties = context.shared().ties.get_or_init(Ties::default);
        if let Some(me) = context.me.0.upgrade() {
            me.show_context(context.shared());
        }
        // The main work has a context of its own, which it may still use while the state ends.
        let fate = if context.state_mark().has_ended() { watch::channel(Fate::Ended).1 } else { ties.0.subscribe() };
        Self { fate, is_of_singleton: context.shared().is_singleton.load(Relaxed) }
    }

    /// Returns `true` if the actor is a singleton. Its work has to end quickly, because the next one is about to start elsewhere.
    #[must_use]
    pub fn is_of_singleton(&self) -> bool {
        self.is_of_singleton
    }

    /// Waits until the state has been dropped. Returns when the tied actors have to stop, or `None` if they have to be killed.
    pub async fn ended(&mut self) -> Option<StopTime> {
        match self.fate.wait_for(|fate| !matches!(fate, Fate::Living | Fate::Last)).await.as_deref() {
            Ok(Fate::Killed) => None,
            Ok(Fate::Ended) => Some(StopTime::AfterQueue),
            Ok(Fate::Living | Fate::Last | Fate::Replaced) | Err(_) => Some(StopTime::AfterMethod),
        }
    }

    /// Waits until the actor is killed, which may happen while its end waits for this tie.
    pub async fn killed(&mut self) {
        if self.fate.wait_for(|fate| *fate == Fate::Killed).await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

impl Ties {
    /// Notes that no other state will follow this one. Returns `true` if any work is tied to it.
    pub(super) fn announce_final_stop(&self) -> bool {
        self.0.send_if_modified(|fate| {
            if *fate == Fate::Living {
                *fate = Fate::Last;
            }
            false
        });
        !self.0.is_closed()
    }

    /// Ends the tied work, and waits until it is gone. `cell` is set unless the actor has lost its last reference.
    pub(crate) async fn end<S: ActorSystem>(self, cell: Option<&ActorCell<S>>) {
        let mut gone = pin!(self.0.closed());
        // The unload of an entity is no restart.
        let owner = cell.and_then(ActorCell::owner).filter(|owner| owner.presence().is_none());
        let may_restart = owner.is_some_and(|owner| owner.may_return()) && *self.0.borrow() != Fate::Last;
        let end = if may_restart { Fate::Replaced } else { Fate::Ended };
        poll_fn(|cx| -> Poll<()> {
            let is_killed = cell.is_some_and(|cell| cell.mailbox.poll_stop_now(cx.waker()));
            self.0.send_replace(if is_killed { Fate::Killed } else { end });
            gone.as_mut().poll(cx)
        })
        .await;
    }
}
