//! Converts what the runtime counts into what a snapshot shows.

use actor_core::{CallSide, ChildReport, DurationTotals, MethodInfo, MethodTotals, SupervisorReport};

use super::{ChildSnapshot, DurationSnapshot, Histogram, MethodSnapshot, RunningCalls, Side, SupervisorSnapshot};

impl From<MethodTotals> for MethodSnapshot {
    fn from(totals: MethodTotals) -> Self {
        Self {
            actor_type: actor_type(totals.method),
            method: totals.method.method_with_types().into(),
            side: side(totals.side),
            calls: totals.calls,
            failures: totals.failures,
            latency: Histogram::of(&totals.latencies, totals.seconds),
        }
    }
}

impl From<&MethodTotals> for RunningCalls {
    fn from(totals: &MethodTotals) -> Self {
        Self {
            actor_type: actor_type(totals.method),
            method: totals.method.method_with_types().into(),
            calls: totals.running,
        }
    }
}

impl From<DurationTotals> for DurationSnapshot {
    fn from(totals: DurationTotals) -> Self {
        Self {
            actor_type: actor_type(totals.method),
            method: totals.method.method_with_types().into(),
            side: side(totals.side),
            error_type: totals.error_type.unwrap_or_default().into(),
            code: totals.code,
            is_own_error: totals.is_own_error,
            latency: Histogram::of(&totals.latencies, totals.seconds),
        }
    }
}

/// Returns the name of a method's actor type, with its module.
fn actor_type(method: &MethodInfo) -> String {
    method.name().rsplit_once("::").map_or(method.name(), |(actor, _)| actor).into()
}

fn side(side: CallSide) -> Side {
    match side {
        CallSide::Callee => Side::Callee,
        CallSide::Caller => Side::Caller,
    }
}

impl From<SupervisorReport> for SupervisorSnapshot {
    fn from(report: SupervisorReport) -> Self {
        let SupervisorReport { id, strategy, children, .. } = report;
        Self { id, strategy, children: children.into_iter().map(Into::into).collect() }
    }
}

impl From<ChildReport> for ChildSnapshot {
    fn from(report: ChildReport) -> Self {
        Self {
            name: report.name,
            actor: report.actor.unwrap_or_default(),
            state: report.state,
            restarts: report.restarts,
            last_exit: report.last_exit.map(|reason| reason.to_string()).unwrap_or_default(),
            supervisor: report.supervisor.map(Into::into),
        }
    }
}
