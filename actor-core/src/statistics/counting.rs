//! Counts an actor's calls for the system's statistics.

use std::time::Duration;

use crate::{
    ActorSystem, CallSide, Calling, DistributedActor, ErrorType, ExitReason, Measured, MethodInfo,
    cell::actor_cell::ActorCell, statistics::CallOrigin,
};

impl<A: DistributedActor> ActorCell<A> {
    /// Counts a `fn` that begins. The result has to live until it ends.
    ///
    /// Inlined, because saving registers for a call would take a third of it.
    #[inline(always)]
    pub(crate) fn count(&self, method: &'static MethodInfo) -> Option<Calling> {
        self.count_begun(method);
        note_running(&self.system, method)
    }

    /// Counts a method that begins. That is before its reply, so that its caller finds the call counted.
    #[inline(always)]
    pub(crate) fn count_begun(&self, method: &'static MethodInfo) {
        self.mailbox.set_latest(method.place());
        if let Some(statistics) = self.system.statistics() {
            statistics.count(method, CallSide::Callee);
        }
    }

    /// Counts a call or message that this thread makes, if a tool records the calls between actors.
    #[inline(always)]
    pub(crate) fn note_call(&self, method: impl FnOnce() -> Option<&'static MethodInfo>) {
        if let Some(statistics) = self.system.statistics()
            && statistics.records_flows()
            && let Some(method) = method()
        {
            statistics.flow(method, None);
        }
    }

    /// Records how long a `fn` took, for its estimate and for the statistics.
    pub(crate) fn has_run_for(&self, method: &'static MethodInfo, elapsed: Duration, measured: Measured) {
        self.measured(method, elapsed);
        took(&self.system, method, elapsed, measured);
    }

    /// Records the end of the actor, or of one of its states.
    pub(crate) fn note_end(&self, reason: &ExitReason) {
        if let Some(statistics) = self.system.statistics() {
            statistics.ended(&self.id, std::any::type_name::<A>(), reason);
        }
    }
}

/// Notes which method runs, if a tool records the calls between actors.
#[inline(always)]
pub(crate) fn note_running(system: &impl ActorSystem, method: &'static MethodInfo) -> Option<Calling> {
    let is_wanted = system.statistics()?.records_flows();
    is_wanted.then(|| Calling::from(CallOrigin::Method(method)))
}

/// Records how long a whole method took.
pub(crate) fn took(system: &impl ActorSystem, method: &'static MethodInfo, elapsed: Duration, measured: Measured) {
    if let Some(statistics) = system.statistics() {
        statistics.took(method, CallSide::Callee, elapsed, measured);
        if measured == Measured::Always
            && let Some(error) = ErrorType::take_latest()
        {
            statistics.failed_after(method, CallSide::Callee, error, elapsed);
        }
    }
}
