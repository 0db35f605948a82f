//! The options in a `CallHeader`, which actor systems other than the node send.
//!
//! Its released form ends with an optional text for the trace. A credential follows the trace in that text, on a line of its
//! own. An earlier release takes such a text for a malformed trace, and runs the call without both.

use crate::{Credential, TraceParent};

const CREDENTIAL: &str = "\ncredential ";

/// Returns the text for these options. Without a credential, it is that of earlier releases.
#[must_use]
pub fn join_options(trace: Option<TraceParent>, credential: Option<&Credential>) -> Option<String> {
    let trace = trace.map(|trace| trace.to_string());
    let Some(credential) = credential else { return trace };
    Some([&trace.unwrap_or_default(), CREDENTIAL, credential.reveal()].concat())
}

/// Returns the trace in such a text, unless it is malformed.
#[must_use]
pub fn trace_in(options: &str) -> Option<TraceParent> {
    options.split(CREDENTIAL).next()?.parse().ok()
}

/// Returns the credential in such a text.
#[must_use]
pub fn credential_in(options: &str) -> Option<&str> {
    Some(options.split_once(CREDENTIAL)?.1)
}
