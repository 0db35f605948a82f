//! Recognizes an end without a shutdown, as when `main` returns.

use std::sync::atomic::Ordering::Relaxed;

use actor_wire::LogLimit;
use tokio::sync::oneshot::{self, error::TryRecvError};

use super::CellCore;
use crate::{ActorSystem, Exit, ExitReason};

impl<S: ActorSystem> CellCore<S> {
    /// Returns the reason for the actor's stop hook, if the actor ends with its runtime, or with the last handle of its node.
    pub(super) fn abrupt_end(&self) -> Option<ExitReason> {
        let node = self.system.internals();
        let was_killed = self.listeners.get().is_some_and(|listeners| !listeners.link_state().links.kills.is_empty());
        let why = if was_killed || node.is_some_and(|node| node.was_closed()) {
            return None;
        } else if self.has_lost_runtime() {
            "its runtime has ended without a shutdown"
        } else if node.is_some_and(|node| node.was_dropped()) {
            "its node was dropped without a shutdown"
        } else {
            return None;
        };
        Some(ExitReason::new(Exit::Shutdown, why))
    }

    /// Returns `true` as soon as the runtime begins to drop its tasks, whichever it drops first.
    fn has_lost_runtime(&self) -> bool {
        let (sender, mut has_run) = oneshot::channel();
        drop(self.execute(Box::pin(async move { _ = sender.send(()) })));
        has_run.try_recv() == Err(TryRecvError::Closed)
    }

    /// Returns `true` if a method of the present state has not run to its end, so that the state may be half changed.
    pub(crate) fn has_cut_method(&self) -> bool {
        self.listeners.get().is_some_and(|listeners| listeners.has_cut_method.load(Relaxed))
    }

    /// Logs that the stop hook of an actor of this type has not run to its end, once a minute for each type.
    pub(super) fn warn_of_skipped_hook(&self, type_name: &'static str, reason: &ExitReason) {
        static WITHOUT_STATISTICS: LogLimit = LogLimit::new();
        if self.listeners.get().is_some_and(|listeners| listeners.hook_only_stops_others.load(Relaxed)) {
            return;
        }
        let lines = self.system.statistics().map_or(&WITHOUT_STATISTICS, |statistics| &statistics.skipped_hook_lines);
        let Some(line) = lines.admit(type_name) else { return };
        let obstacle = if self.has_cut_method() { "while one of its methods ran" } else { "and the hook is `async`" };
        tracing::warn!(
            target: "distributed_actor",
            actor = %self.id,
            skipped = line.skipped,
            "the method of `{type_name}` under `#[on_stop]` is skipped, because {reason} {obstacle}; await `shutdown` first"
        );
    }
}
