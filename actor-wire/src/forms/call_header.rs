//! The options in a `CallHeader`, which actor systems other than the node send.
//!
//! It ends with an optional text for the trace. The caller's types and a credential follow the trace in that text,
//! each on a line of its own.

use crate::{Credential, TraceParent};

const TYPES: &str = "\ntypes ";
/// The last line, because a credential may contain any text.
const CREDENTIAL: &str = "\ncredential ";

/// Returns the text for these options.
#[must_use]
pub fn join_options(
    trace: Option<TraceParent>,
    types: Option<&str>,
    credential: Option<&Credential>,
) -> Option<String> {
    let mut options = trace.map(|trace| trace.to_string());
    if let Some(types) = types {
        options.get_or_insert_default().extend([TYPES, types]);
    }
    if let Some(credential) = credential {
        options.get_or_insert_default().extend([CREDENTIAL, credential.reveal()]);
    }
    options
}

/// Returns the trace in such a text, unless it is malformed.
#[must_use]
pub fn trace_in(options: &str) -> Option<TraceParent> {
    options.split(CREDENTIAL).next()?.split(TYPES).next()?.parse().ok()
}

/// Returns the caller's types in such a text.
#[must_use]
pub fn types_in(options: &str) -> Option<&str> {
    let before_credential = options.split(CREDENTIAL).next()?;
    Some(before_credential.split_once(TYPES)?.1)
}

/// Returns the credential in such a text.
#[must_use]
pub fn credential_in(options: &str) -> Option<&str> {
    Some(options.split_once(CREDENTIAL)?.1)
}
