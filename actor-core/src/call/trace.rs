//! The W3C trace context that is sent with each call.

use std::{fmt, str::FromStr};

use tracing::{Span, level_filters::LevelFilter};

/// The key of the metadata that carries a `tracestate`. An empty value stands for none.
pub(crate) const TRACE_STATE: &str = "tracestate";
/// The most entries that W3C allows in a `tracestate`.
const STATE_ENTRIES_MAX: usize = 32;
/// The longest `tracestate` that is passed on whole. W3C asks for at least 512 bytes.
const STATE_LENGTH_MAX: usize = 1024;
/// Entries that are longer than this are the first to be dropped from a `tracestate` that is too long.
const LONG_ENTRY: usize = 128;
/// The flags that W3C has defined: sampled, and random.
const KNOWN_FLAGS: u8 = 0b11;

/// A W3C trace context (`traceparent`): the trace, the caller's span, and the flags.
///
/// It is sent with a call to the actor's node, and passed on to every call made there in turn, each with its own span
/// id. Set one at the root with [`Call::trace_parent`](crate::Call::trace_parent). It is printed and parsed in the
/// format of the HTTP header. Of a later version than 00, the parts that 00 has are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct TraceParent {
    trace: u128,
    span: u64,
    flags: u8,
}

impl TraceParent {
    /// The length of the encoded context, in bytes.
    pub const LENGTH: usize = 25;

    /// Creates a trace context, or returns `None` if one of the ids is zero, which W3C forbids.
    #[must_use]
    pub fn new(trace: u128, span: u64, flags: u8) -> Option<Self> {
        (trace != 0 && span != 0).then_some(Self { trace, span, flags })
    }

    /// Returns the id of the trace, which all calls of one origin share.
    #[must_use]
    pub fn trace_id(&self) -> u128 {
        self.trace
    }

    /// Returns the id of the caller's span.
    #[must_use]
    pub fn span_id(&self) -> u64 {
        self.span
    }

    /// Returns the flags. Bit 0 means that the trace is sampled.
    #[must_use]
    pub fn flags(&self) -> u8 {
        self.flags
    }

    /// Returns a context for another span of this trace.
    #[must_use]
    pub fn child(&self, span: u64) -> Self {
        Self { span: span.max(1), ..*self }
    }

    /// Encodes the context in 25 bytes: trace, span, flags, big-endian.
    #[must_use]
    pub fn to_bytes(&self) -> [u8; Self::LENGTH] {
        let mut bytes = [0; Self::LENGTH];
        bytes[..16].copy_from_slice(&self.trace.to_be_bytes());
        bytes[16..24].copy_from_slice(&self.span.to_be_bytes());
        bytes[24] = self.flags;
        bytes
    }

    /// Decodes a context encoded by [`to_bytes`](Self::to_bytes). Returns `None` if an id is zero.
    #[must_use]
    pub fn from_bytes(bytes: &[u8; Self::LENGTH]) -> Option<Self> {
        let (trace, rest) = bytes.split_first_chunk::<16>()?;
        let (span, flags) = rest.split_first_chunk::<8>()?;
        Self::new(u128::from_be_bytes(*trace), u64::from_be_bytes(*span), *flags.first()?)
    }
}

impl fmt::Display for TraceParent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "00-{:032x}-{:016x}-{:02x}", self.trace, self.span, self.flags)
    }
}

impl FromStr for TraceParent {
    type Err = ParseTraceParentError;

    fn from_str(text: &str) -> Result<Self, ParseTraceParentError> {
        let digits = |part: &str, length: usize| {
            part.len() == length && part.bytes().all(|b| b.is_ascii_digit() || (b'a'..=b'f').contains(&b))
        };
        let mut parts = text.trim_matches([' ', '\t']).split('-');
        let (Some(version), Some(trace), Some(span), Some(flags)) =
            (parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err(ParseTraceParentError);
        };
        // Later versions may add fields and flags, which must not be passed on as version 00.
        let known_flags = match version {
            "00" if parts.next().is_none() => u8::MAX,
            "00" | "ff" => return Err(ParseTraceParentError),
            _ => KNOWN_FLAGS,
        };
        if !digits(version, 2) || !digits(trace, 32) || !digits(span, 16) || !digits(flags, 2) {
            return Err(ParseTraceParentError);
        }
        let wrong = |_| ParseTraceParentError;
        Self::new(
            u128::from_str_radix(trace, 16).map_err(wrong)?,
            u64::from_str_radix(span, 16).map_err(wrong)?,
            u8::from_str_radix(flags, 16).map_err(wrong)? & known_flags,
        )
        .ok_or(ParseTraceParentError)
    }
}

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
    while entries.iter().map(|entry| entry.len() + 1).sum::<usize>() > STATE_LENGTH_MAX + 1 {
        entries.remove(entries.iter().rposition(|entry| entry.len() > LONG_ENTRY).unwrap_or(entries.len() - 1));
    }
    entries.join(",")
}

/// Returns the `tracestate` of the current span, if that span is in this trace.
pub(crate) fn trace_state_in(propagator: &dyn TracePropagator, trace: TraceParent) -> Option<String> {
    let state = checked_trace_state(&propagator.current_state()?);
    (!state.is_empty() && propagator.current()?.trace == trace.trace).then_some(state)
}

/// Connects the spans of calls with a tracing library that exports them, such as OpenTelemetry.
///
/// Each call has a `tracing` span. Only the exporting library knows the ids of spans, so a node asks it for the current
/// span's context before a call, and hands the context to it where the method runs. All spans of a request are then in
/// one trace, on whichever nodes they are.
///
/// The methods are called only if a subscriber wants the spans.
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

/// The error for a text that is not a `traceparent`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not a W3C traceparent: expected `00-<32 hex digits>-<16 hex digits>-<2 hex digits>`, ids not zero")]
pub struct ParseTraceParentError;

/// Returns `true` if a subscriber may want the spans of calls.
#[inline]
pub(crate) fn spans_are_wanted() -> bool {
    LevelFilter::current() >= LevelFilter::DEBUG
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trace_parent_is_parsed_from_what_it_prints() {
        let text = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
        let parent: TraceParent = text.parse().unwrap();
        assert_eq!(parent.to_string(), text);
        assert_eq!(TraceParent::from_bytes(&parent.to_bytes()), Some(parent));
        assert_eq!(parent.child(7).trace_id(), parent.trace_id());
        assert_ne!(parent.child(7).span_id(), parent.span_id());
    }

    #[test]
    fn a_header_of_another_form_is_refused() {
        for text in ["", "00-0-0-0", "00-00000000000000000000000000000000-00f067aa0ba902b7-01", "01-4bf9"] {
            assert_eq!(text.parse::<TraceParent>(), Err(ParseTraceParentError), "{text}");
        }
    }
}
