//! Reports the single timers and futures that an entity loses when it is unloaded.
//!
//! The state of an ordinary actor ends with its timers. That of an entity outlasts them, and may wait for their calls forever.

use std::{sync::Weak, time::Duration};

use crate::{
    ActorSystem, CancelToken, DeadLetter, Outcome, SystemError,
    cell::{ActorCell, CellCore},
    system::report,
};

/// A call that an input has still to make. It becomes a dead letter if this is dropped, unless the program has cancelled it.
pub(super) struct OwedInput<S: ActorSystem>(Option<Box<OwedCall<S>>>);

struct OwedCall<S: ActorSystem> {
    actor: CellCore<S>,
    method: &'static str,
    token: CancelToken,
}

impl<S: ActorSystem> OwedInput<S> {
    /// Notes a call that is due after `delay` at the earliest. Only an entity owes it, and only outside its start hook, which runs
    /// again at the next load.
    ///
    /// # Panics
    /// If an idle entity is unloaded before that time.
    #[track_caller]
    pub(super) fn of(actor: &Weak<ActorCell<S>>, method: &'static str, delay: Duration, token: &CancelToken) -> Self {
        let Some(cell) = actor.upgrade() else { return Self(None) };
        let Some(idle) = cell.owner().and_then(|owner| owner.idle_time()) else { return Self(None) };
        if cell.starting_life().is_some() {
            return Self(None);
        }
        assert!(
            delay <= idle,
            "a timer of {delay:?} would be lost, because an idle entity of type `{}` is unloaded after {idle:?} (see \
             `Entities::idle`); use `ctx.remind`, which is saved with the state",
            (cell.actor_type.name)()
        );
        Self(Some(Box::new(OwedCall { actor: cell.core.clone(), method, token: token.clone() })))
    }

    /// Notes that the call is made, or is reported in another way.
    pub(super) fn settle(mut self) {
        self.0 = None;
    }
}

impl<S: ActorSystem> Drop for OwedInput<S> {
    fn drop(&mut self) {
        if let Some(call) = &self.0
            && !call.token.is_cancelled_by_choice()
        {
            let error = SystemError::ActorStopped { outcome: Outcome::NotExecuted };
            report(&call.actor.system, DeadLetter::new(call.actor.id.to_string(), call.method, error));
        }
    }
}
