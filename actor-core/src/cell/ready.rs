//! An idle actor that has got work, and waits for its turn in a round.

use std::sync::Arc;

use super::{
    ActorCell, CellState, DropState, Envelope,
    activity::{Runner, TurnEnd},
    task::ActorTask,
};
use crate::{
    ActorSystem, Terminated,
    context::frame::{as_method, notice_yield},
    scheduler::{estimate::RunMode, pool::Ready, turns::UNKNOWN_NANOS},
};

impl<S: ActorSystem> Ready for CellState<S> {
    /// Runs the actor's turn. A state without a cell has lost its last reference, and is only dropped.
    fn run(mut self: Box<Self>) -> u32 {
        let Some(cell) = self.cell.take() else {
            CellState::end(Some(self));
            return UNKNOWN_NANOS;
        };
        let (TurnEnd { nanos, rest }, has_yielded) = notice_yield(|| cell.work(self, Runner::Round));
        if let Some(rest) = rest {
            ActorTask::new(cell, rest).go_on_later(has_yielded);
        } else if let Some(mut cell) = Arc::into_inner(cell) {
            // This turn held the last reference.
            cell.end_unreferenced(DropState::Now);
        }
        nanos
    }

    fn abandon(mut self: Box<Self>) {
        let Some(cell) = self.cell.take() else { return drop(CellState::end(Some(self))) };
        if let Some(job) = self.first.take() {
            // The arguments of a message that has found the actor idle are dropped with the state.
            if let Envelope::Message(_) = job {
                self.packed = self.packed.saturating_sub(1);
            }
            cell.refuse(job, cell.stopped());
        }
        cell.finish(Some(self), Terminated::Stopped);
    }
}

/// Runs `job` with this state: on this task if it has proved short, else when the actor's turn comes.
pub(super) fn start<S: ActorSystem>(
    cell: &ActorCell<S>,
    mut state: Box<CellState<S>>,
    job: Envelope<S>,
    mode: RunMode,
) {
    if mode != RunMode::Schedule
        && let Some(cell) = cell.me.upgrade()
    {
        state.first = Some(job);
        if let Some(rest) = as_method(|| cell.work(state, Runner::Caller)).rest {
            ActorTask::new(cell, rest).spawn();
        }
        return;
    }
    cell.schedule(state, Some(job));
}
