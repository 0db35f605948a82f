//! Tells in which part of a value with names a fault was found.

use super::token::Token;
use crate::codec::{
    CodecError,
    postcard::Fault,
    source::{Form, Parts, Want},
};

/// The number of fields that an error names, the innermost ones.
const PATH_MAX: usize = 8;
/// The length up to which an error repeats a key, in characters.
pub(super) const KEY_LENGTH_MAX: usize = 64;

/// The fields that the latest fault was in.
#[derive(Default)]
pub(super) struct FaultPath {
    /// The innermost one comes first.
    steps: Vec<String>,
    /// The number of bytes that were left at the fault.
    left: usize,
}

impl FaultPath {
    /// Adds the key or the index of the part that was being read. Each value around a fault calls this, from the inside out.
    ///
    /// `left`, the number of bytes that were left at the fault, identifies the fault.
    #[cold]
    pub(super) fn note(&mut self, parts: &Parts<'_>, left: usize, is_json: bool) {
        // `true` if the fault is in a value that has a key or a variant's name, which then names the step.
        let is_in_key = match parts.want {
            Want::Enum => parts.form != Form::NameAlone || !is_json,
            _ => parts.is_in_value,
        };
        let step = if is_in_key {
            let mut key_reader = parts.key;
            let key = Token::read(&mut key_reader).ok().and_then(|key| key.as_key());
            let key = key.map(|key| key.chars().take(KEY_LENGTH_MAX).collect::<String>());
            key.map(|key| if parts.name.is_empty() || is_json { key } else { format!("{}.{key}", parts.name) })
        } else if is_json && parts.form == Form::List && !parts.is_over {
            parts.position.checked_sub(1).map(|index| index.to_string())
        } else {
            return;
        };
        // A type may have ignored an earlier fault.
        if self.left != left {
            self.left = left;
            self.steps.clear();
        }
        if self.steps.len() < PATH_MAX || is_json {
            self.steps.extend(step);
        }
    }

    /// Returns the path to a fault at which this many bytes are `left`.
    pub(super) fn at(&self, left: usize) -> &[String] {
        if self.left == left { &self.steps } else { &[] }
    }
}

/// Returns the error for a fault. `path` has the fields that it was in, the innermost first.
pub(super) fn refusal(fault: &Fault, path: &[String]) -> CodecError {
    let why = match fault {
        Fault::MissingField(field) => format!("the field `{field}` is not written, and has no default"),
        fault => fault.to_string(),
    };
    CodecError::of_fault(fault, if path.is_empty() { why } else { format!("in `{}`: {why}", path.join("` in `")) })
}
