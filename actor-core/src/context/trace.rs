//! The W3C `tracestate` of a call, and the connection to libraries that export spans.

use tracing::Span;

use crate::TraceParent;

/// The key of the metadata that carries a `tracestate`. An empty value stands for none.
pub(crate) const TRACE_STATE: &str = "tracestate";
/// The most entries that W3C allows in a `tracestate`.
const STATE_ENTRIES_MAX: usize = 32;
/// The longest `tracestate` that is passed on whole. W3C asks for at least 512 bytes.
const STATE_LENGTH_MAX: usize = 1024;
/// Entries that are longer than this are the first to be dropped from a `tracestate` that is too long.
const LONG_ENTRY: usize = 128;

/// Returns a `tracestate` as it is passed on: without empty entries and repeated keys, and not too long. Returns an empty
/// text for one that W3C does not allow.
pub(crate) fn checked_trace_state(text: &str) -> String {
    let is_key = |key: &str| {
        let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
        key.len() <= 256
            && key.bytes().next().is_some_and(is_plain)
            && key.bytes().all(|byte| is_plain(byte) || b"_-*/@".contains(&byte))
    };
    let is_value = |value: &str| {
        (1..=256).contains(&value.len()) && value.bytes().all(|byte| matches!(byte, b' '..=b'<' | b'>'..=b'~'))
    };
    let mut entries = Vec::<(&str, &str)>::new();
    for entry in text.split(',').map(|entry| entry.trim_matches([' ', '\t'])).filter(|entry| !entry.is_empty()) {
        match entry.split_once('=').filter(|(key, value)| is_key(key) && is_value(value)) {
            Some((key, _)) if entries.iter().any(|(known, _)| *known == key) => {}
            Some((key, _)) if entries.len() < STATE_ENTRIES_MAX => entries.push((key, entry)),
            _ => return String::new(),
        }
    }
    let mut entries: Vec<_> = entries.into_iter().map(|(_, entry)| entry).collect();
    // Each entry is counted with a comma, which the last one does not have.
    while entries.iter().map(|entry| entry.len() + 1).sum::<usize>() > STATE_LENGTH_MAX + 1 {
        let last_long = entries.iter().rposition(|entry| entry.len() > LONG_ENTRY);
        entries.remove(last_long.unwrap_or(entries.len() - 1));
    }
    entries.join(",")
}

/// Returns the `tracestate` of the current span, if that span is in this trace.
pub(crate) fn trace_state_in(propagator: &dyn TracePropagator, trace: TraceParent) -> Option<String> {
    let state = checked_trace_state(&propagator.current_state()?);
    if state.is_empty() {
        return None;
    }
    let is_in_trace = propagator.current()?.trace_id() == trace.trace_id();
    if is_in_trace { Some(state) } else { None }
}

/// Connects the spans of calls with a tracing library that exports them, such as OpenTelemetry.
///
/// Each call has a `tracing` span. Only the exporting library knows the ids of spans, so a node asks it for the current
/// span's context before a call, and hands the context to it where the method runs. All spans of a request are then in
/// one trace, on whichever nodes they are.
///
/// With a propagator, the spans have the level `INFO` instead of `DEBUG`. Its methods are called only if a subscriber wants that level.
pub trait TracePropagator: Send + Sync + 'static {
    /// Returns the context of the current span, or `None` if there is none.
    fn current(&self) -> Option<TraceParent>;

    /// Makes `span` a child of a span that may be on another node. Called before `span` is entered.
    fn set_parent(&self, span: &Span, parent: TraceParent);

    /// Returns the `tracestate` of the current span, in the format of the HTTP header.
    fn current_state(&self) -> Option<String> {
        None
    }

    /// Makes `span` a child of a span that has a `tracestate`. The default ignores the state.
    fn set_parent_and_state(&self, span: &Span, parent: TraceParent, state: &str) {
        let _ = state;
        self.set_parent(span, parent);
    }
}
