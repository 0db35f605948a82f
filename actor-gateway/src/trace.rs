//! Reads the headers of W3C Trace Context.

use actor_core::{CallScope, TraceParent};
use axum::http::HeaderMap;

/// Returns the trace of a request, and `scope` with its `tracestate`.
///
/// As W3C requires, a `traceparent` that is malformed or repeated is ignored, and then the state is, too.
pub(crate) fn read(headers: &HeaderMap, scope: CallScope) -> (Option<TraceParent>, CallScope) {
    let mut parents = headers.get_all("traceparent").iter();
    let trace = parents.next().filter(|_| parents.next().is_none()).and_then(|text| text.to_str().ok()?.parse().ok());
    if trace.is_none() {
        return (None, scope);
    }
    let states: Result<Vec<_>, _> = headers.get_all("tracestate").iter().map(|text| text.to_str()).collect();
    (trace, scope.and_trace_state(&states.unwrap_or_default().join(",")))
}
