//! Keeps an actor that joins a group in each of its starts from gaining a share with each restart.

use std::mem;

use crate::{ActorRef, Callable};

/// The joins of one group that an actor has got while its start hook ran.
///
/// A join outlasts the state that has made it, so that the actor gets work while it restarts. The next state takes that join
/// over instead of adding one.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct StartJoins {
    /// The number of the latest state that has joined.
    life: u64,
    /// The joins of that state.
    own: usize,
    /// The joins of earlier states that it has not taken over.
    inherited: usize,
}

impl StartJoins {
    /// Returns the number of the actor's state, if its start hook is running and it may be restarted.
    pub fn starting_life<A: ?Sized + Callable>(actor: &ActorRef<A>) -> Option<u64> {
        ActorRef::local(actor)?.0.starting_life()
    }

    /// Lets the state with the number `life` take over a join of an earlier one. Returns `false` if there is none.
    pub fn take_over(&mut self, life: u64) -> bool {
        self.turn_to(life);
        if self.inherited == 0 {
            return false;
        }
        self.inherited -= 1;
        self.own += 1;
        true
    }

    /// Records a new join of the state with the number `life`.
    pub fn add(&mut self, life: u64) {
        self.turn_to(life);
        self.own += 1;
    }

    /// Records that the actor has left the group once. That removes a join of a start hook, if there is one, because a
    /// stop hook may undo what the start hook did.
    pub fn leave(&mut self) {
        if self.own > 0 {
            self.own -= 1;
        } else {
            self.inherited = self.inherited.saturating_sub(1);
        }
    }

    /// If `life` is a new state, makes the joins of the previous one inherited.
    fn turn_to(&mut self, life: u64) {
        if self.life != life {
            self.life = life;
            self.inherited += mem::take(&mut self.own);
        }
    }
}
