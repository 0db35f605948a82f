//! Completes the end of an actor whose cell is gone.

use std::sync::Arc;

use super::{CellCore, CellState, plain_ends::PlainEnd, resigned::resign, stop_hook::StopHookRun};
use crate::{ActorSystem, Ending, Terminated, cell::link_kind::ActorEnd};

/// The rest of an actor without references. Dropping it completes the actor's end.
pub(super) struct FinalState<S: ActorSystem> {
    pub(super) state: Option<Box<CellState<S>>>,
    /// Set if the actor keeps its id, has listeners, or may have to wait for tasks or children.
    pub(super) core: Option<CellCore<S>>,
    pub(super) counted: Option<Arc<Ending>>,
    pub(super) id: KeptId<S>,
}

/// A [`FinalState`] whose stop hook has to run first, even if the runtime drops the task for that.
pub(super) struct HookedState<S: ActorSystem> {
    pub(super) hook: StopHookRun<S>,
    pub(super) final_state: FinalState<S>,
}

impl<S: ActorSystem> Drop for HookedState<S> {
    fn drop(&mut self) {
        if let Some(state) = &mut self.final_state.state {
            self.hook.run_at_abrupt_end(state);
        }
    }
}

/// Says whether an actor without references has still to give its id back.
pub(super) enum KeptId<S: ActorSystem> {
    No,
    /// The actor has a stop hook, tasks or children.
    ForRemains,
    ForDrop(PlainEnd<S>),
}

impl<S: ActorSystem> Drop for FinalState<S> {
    fn drop(&mut self) {
        let remains = CellState::end(self.state.take());
        if let Some(core) = self.core.take() {
            let counted = self.counted.take();
            let id = std::mem::replace(&mut self.id, KeptId::No);
            remains.when_gone(&core.clone(), None, move || {
                match id {
                    KeptId::No => {}
                    KeptId::ForRemains => resign(&core.system, &core.id),
                    // The waits in `resigned.rs` ignore this actor, and need not read their tables again.
                    KeptId::ForDrop(_listed) => core.system.resign_id(&core.id),
                }
                core.announce(&ActorEnd::of(Terminated::Stopped, None), &mut None);
                drop(counted);
            });
        }
    }
}
