//! The W3C trace context that is sent with each call.

use std::{fmt, str::FromStr};

/// The flags that W3C has defined: sampled, and random.
const KNOWN_FLAGS: u8 = 0b11;

/// A W3C trace context (`traceparent`): the trace, the caller's span, and the flags.
///
/// It is sent with a call to the actor's node, and passed on to every call made there in turn, each with its own span
/// id. Set one at the root with `Call::trace_parent`. It is printed and parsed in the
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
        let version = parts.next().ok_or(ParseTraceParentError)?;
        let trace = parts.next().ok_or(ParseTraceParentError)?;
        let span = parts.next().ok_or(ParseTraceParentError)?;
        let flags = parts.next().ok_or(ParseTraceParentError)?;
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

/// The error for a text that is not a `traceparent`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not a W3C traceparent: expected `00-<32 hex digits>-<16 hex digits>-<2 hex digits>`, ids not zero")]
pub struct ParseTraceParentError;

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
