//! Codes that travel in the texts of errors: `NOT_FOUND: no such item`. So does an error's text for guests.

use crate::{Code, SystemError};

/// What follows the code in the last cause of a `TextError`.
const OF_CAUSE: &str = "the code of this error";

/// What precedes the text for guests among the causes of a `TextError`.
const BEFORE_BRIEF: &str = "the text of this error for guests: ";

/// Returns the code that a text begins with, and the rest of the text.
#[must_use]
pub fn code_in(text: &str) -> Option<(Code, &str)> {
    let (name, rest) = text.split_once(": ")?;
    let code = Code::ALL.into_iter().find(|code| code.grpc_name() == name)?;
    Some((code, rest))
}

/// Returns a text that stands for `code`. One without a code stands for `default`.
fn with_code(code: Code, default: Code, text: &str) -> Box<str> {
    // A text of the user's may look like a code by itself.
    let needs_code = code_in(text).map_or(code != default, |(found, _)| found != code);
    if needs_code { format!("{}: {text}", code.grpc_name()).into() } else { text.into() }
}

/// Returns the error of a method or of a stream whose type is not sent.
#[must_use]
pub fn opaque(code: Code, text: &str) -> SystemError {
    SystemError::Opaque { text: with_code(code, Code::Internal, text) }
}

/// Returns the error for a caller whose credential is missing or not valid.
#[must_use]
pub fn unauthenticated(why: &str) -> SystemError {
    SystemError::Unauthorized { why: with_code(Code::Unauthenticated, Code::Unauthenticated, why) }
}

/// Returns the error for a caller that lacks a right, whatever credential it sends.
#[must_use]
pub fn forbidden(why: &str) -> SystemError {
    SystemError::Unauthorized { why: with_code(Code::PermissionDenied, Code::Unauthenticated, why) }
}

/// Returns the reason that was given to [`forbidden`], if `why` is that of its error.
pub(crate) fn denial_in(why: &str) -> Option<&str> {
    match code_in(why) {
        Some((Code::PermissionDenied, reason)) => Some(reason),
        _ => None,
    }
}

/// Appends the code of a `TextError` to its causes, unless they stand for that code anyway.
pub(crate) fn push_code(code: Code, causes: &mut Vec<String>) {
    if code != Code::Internal || last_code(causes).is_some() {
        causes.push(format!("{}: {OF_CAUSE}", code.grpc_name()));
    }
}

/// Removes the code of a `TextError` from its causes, and returns it.
pub(crate) fn pop_code(causes: &mut Vec<String>) -> Code {
    let Some(code) = last_code(causes) else { return Code::Internal };
    causes.pop();
    code
}

/// Appends the text for guests to the causes of a `TextError`, if it has one beside its `text`.
pub(crate) fn push_brief(brief: Option<&str>, text: &str, causes: &mut Vec<String>) {
    // A cause of the user's may look like such a text by itself.
    if brief.is_some() || causes.last().is_some_and(|last| last.starts_with(BEFORE_BRIEF)) {
        causes.push([BEFORE_BRIEF, brief.unwrap_or(text)].concat());
    }
}

/// Removes the text for guests from the causes of a `TextError`, and returns it.
pub(crate) fn pop_brief(causes: &mut Vec<String>) -> Option<Box<str>> {
    let brief = causes.last()?.strip_prefix(BEFORE_BRIEF)?.into();
    causes.pop();
    Some(brief)
}

fn last_code(causes: &[String]) -> Option<Code> {
    let (code, rest) = code_in(causes.last()?)?;
    if rest == OF_CAUSE { Some(code) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXTS: [&str; 5] = ["", "x", "NOT_FOUND: x", "PERMISSION_DENIED: x", "DATA_LOSS: the code of this error"];

    #[test]
    fn no_text_changes_the_code_that_travels_with_it() {
        for text in TEXTS {
            assert_eq!(unauthenticated(text).code(), Code::Unauthenticated);
            assert_eq!(forbidden(text).code(), Code::PermissionDenied);
            for code in Code::ALL {
                assert_eq!(opaque(code, text).code(), code);
                let mut causes = vec![text.to_owned()];
                push_code(code, &mut causes);
                assert_eq!((pop_code(&mut causes), causes), (code, vec![text.to_owned()]));
            }
        }
    }

    #[test]
    fn no_cause_is_taken_for_the_text_for_guests() {
        for cause in ["x", "the text of this error for guests: x"] {
            for brief in [None, Some("outer")] {
                let mut causes = vec![cause.to_owned()];
                push_brief(brief, "outer: inner", &mut causes);
                let read = pop_brief(&mut causes).unwrap_or_else(|| "outer: inner".into());
                assert_eq!((&*read, causes), (brief.unwrap_or("outer: inner"), vec![cause.to_owned()]));
            }
        }
    }

    #[test]
    fn the_usual_codes_leave_their_texts_as_they_are() {
        assert_eq!(opaque(Code::Internal, "x"), SystemError::Opaque { text: "x".into() });
        assert_eq!(unauthenticated("x"), SystemError::Unauthorized { why: "x".into() });
        assert_eq!(forbidden("x").to_string(), "not authorized: x");
    }
}
