//! Keeps the addresses of backends and stores, and the causes of errors and exits, out of the errors that strangers are sent.
//!
//! An error may be anywhere in a user's value, so this happens while its texts are serialized.

use std::{borrow::Cow, cell::Cell, fmt::Display, mem::DropGuard, sync::OnceLock};

use serde::{Serialize, Serializer};

use crate::forms::REFUSED_CHANGE;

const NOT_SHOWN: &str = "(not shown)";
const NO_REASON: &str = "the reason stays on the server";
/// These precede another error with its causes, in the text of an error that has no field for those.
const BEFORE_QUOTE: [&str; 2] = ["could not start: ", "its reply has failed: "];
/// Separates a text from its cause.
const BEFORE_CAUSE: &str = ": ";

static IS_CONCEALED: OnceLock<fn() -> bool> = OnceLock::new();

thread_local! {
    /// The whole text of the latest error that was shortened, for the server's log.
    static SHORTENED: Cell<Option<String>> = const { Cell::new(None) };
    /// Set while [`brief`] runs.
    static IS_BRIEF: Cell<bool> = const { Cell::new(false) };
}

/// Sets the function that returns `true` while this thread encodes a message for a stranger. Only the first call counts.
pub fn conceal_addresses_if(is_for_stranger: fn() -> bool) {
    IS_CONCEALED.get_or_init(|| is_for_stranger);
}

/// Runs `encode`. If that leaves out a part of a `TextError`, also returns the error's text with all of its causes.
pub fn with_shortened_error<R>(encode: impl FnOnce() -> R) -> (R, Option<String>) {
    replace_shortened(None);
    let encoded = encode();
    (encoded, replace_shortened(None))
}

pub(crate) fn note_shortened(whole: String) {
    replace_shortened(Some(whole));
}

fn replace_shortened(whole: Option<String>) -> Option<String> {
    // The destructor of another thread-local may send a reply.
    SHORTENED.try_with(|shortened| shortened.replace(whole)).ok().flatten()
}

pub(crate) fn is_concealed() -> bool {
    IS_CONCEALED.get().is_some_and(|is_concealed| is_concealed())
}

/// Returns the text of an error, in which the errors of nested calls show neither their causes nor their reasons.
pub fn brief(error: &dyn Display) -> String {
    let _restore = DropGuard::new(IS_BRIEF.replace(true), |outer| IS_BRIEF.set(outer));
    error.to_string()
}

pub(crate) fn is_brief() -> bool {
    IS_BRIEF.get()
}

/// Returns a [`reason`] for the `Display` of its error.
pub(crate) fn displayed(reason: &str) -> &str {
    if is_brief() { reason_for_stranger(reason) } else { reason }
}

/// Returns the text of an error. If it quotes what [`brief`] leaves out, that part and all that follows is its cause.
pub(crate) fn text_and_cause(error: &dyn Display) -> (String, Option<String>) {
    let whole = error.to_string();
    let brief = brief(error);
    if whole == brief {
        return (whole, None);
    }
    let shared = whole.bytes().zip(brief.bytes()).take_while(|(one, other)| one == other).count();
    match whole.match_indices(BEFORE_CAUSE).take_while(|(at, _)| *at <= shared).last() {
        Some((at, _)) => (whole[..at].into(), Some(whole[at + BEFORE_CAUSE.len()..].into())),
        None => (brief, Some(whole)),
    }
}

/// Writes the causes of an exit reason.
pub(crate) fn causes<T: Serialize, S: Serializer>(causes: &[T], serializer: S) -> Result<S::Ok, S::Error> {
    let shown = if is_concealed() { &[] } else { causes };
    shown.serialize(serializer)
}

/// Writes an exit reason whose causes are a part of its text.
pub(crate) fn exit_reason<S: Serializer>(text: &str, serializer: S) -> Result<S::Ok, S::Error> {
    quoting(if is_concealed() { up_to_cause(text) } else { text }, serializer)
}

/// Writes a text that has nothing but addresses.
pub(crate) fn place<S: Serializer>(text: &str, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(if is_concealed() { "a backend" } else { text })
}

/// Writes the words of a transport, a store or a foreign service, which name hosts and files in any form.
pub(crate) fn reason<S: Serializer>(text: &str, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(if is_concealed() { reason_for_stranger(text) } else { text })
}

fn reason_for_stranger(reason: &str) -> &'static str {
    // The error's code depends on these words.
    if reason.starts_with(REFUSED_CHANGE) { REFUSED_CHANGE } else { NO_REASON }
}

/// Writes the reason for a refusal. Unless a dial has failed, it is meant for the caller.
pub(crate) fn refusal<S: Serializer>(text: &str, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(if is_concealed() && is_of_dial(text) { "a backend has refused the server" } else { text })
}

/// Returns `true` if the reason for a refusal is that of a failed dial, which begins with an address.
#[must_use]
pub fn is_of_dial(why: &str) -> bool {
    address_start(why) == Some(0)
}

/// Writes a text that may quote another error.
pub(crate) fn quoting<S: Serializer>(text: &str, serializer: S) -> Result<S::Ok, S::Error> {
    if is_concealed() { serializer.serialize_str(&outermost(text)) } else { serializer.serialize_str(text) }
}

/// Returns a text without the causes of the error that it quotes. It also ends at its first address, because what follows may name the host again.
pub(crate) fn outermost(text: &str) -> Cow<'_, str> {
    let quote = BEFORE_QUOTE.iter().filter_map(|words| Some(text.find(words)? + words.len())).min();
    let kept = match quote {
        Some(start) => &text[..start + up_to_cause(&text[start..]).len()],
        None => text,
    };
    match address_start(kept) {
        Some(start) => [&kept[..start], NOT_SHOWN].concat().into(),
        None if kept.len() < text.len() => [kept, BEFORE_CAUSE, NOT_SHOWN].concat().into(),
        None => text.into(),
    }
}

fn up_to_cause(reason: &str) -> &str {
    reason.split_once(BEFORE_CAUSE).map_or(reason, |(outermost, _)| outermost)
}

/// Returns the position of the first address of the form `scheme://rest`.
fn address_start(text: &str) -> Option<usize> {
    let (before, _) = text.split_once("://")?;
    let is_of_scheme = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '+' | '-' | '.');
    Some(before.trim_end_matches(is_of_scheme).len())
}

#[cfg(test)]
mod tests {
    use super::outermost;

    #[test]
    fn a_text_loses_the_causes_of_the_error_that_it_quotes() {
        for (text, shown) in [
            ("the actor could not start: no database: wrong password", "the actor could not start: no database"),
            ("its reply has failed: Account/anna: the disk is full", "its reply has failed: Account/anna"),
            (
                "its reply has failed: it could not start: no database: wrong",
                "its reply has failed: it could not start",
            ),
        ] {
            assert_eq!(outermost(text), format!("{shown}: (not shown)"));
        }
        assert_eq!(outermost("no such item: 7"), "no such item: 7");
    }
}
