//! The original of a server whose runtime has ended. Other threads may still be ending its calls, and its stop hook has to follow them.

use std::{
    sync::{Arc, Mutex},
    task::Wake,
};

use actor_wire::lock;

use crate::{
    ActorSystem,
    cell::{ActorCell, CellState, clones::Clones},
};

pub(super) struct Orphan<S: ActorSystem> {
    front: Arc<ActorCell<S>>,
    calls: Arc<Clones>,
    original: Mutex<Option<Box<CellState<S>>>>,
}

impl<S: ActorSystem> Orphan<S> {
    /// Runs or logs the stop hook when the last call is gone, and then drops the original.
    pub(super) fn end(front: Arc<ActorCell<S>>, calls: Arc<Clones>, original: Box<CellState<S>>) {
        Arc::new(Self { front, calls, original: Mutex::new(Some(original)) }).wake();
    }
}

impl<S: ActorSystem> Wake for Orphan<S> {
    fn wake(self: Arc<Self>) {
        if self.calls.listen_if_busy(&self.clone().into()) {
            return;
        }
        let Some(mut original) = lock(&self.original).take() else { return };
        self.front.run_hook_at_abrupt_end(Some(&mut original));
        self.front.discard(original);
    }
}
