//! Refusals that travel as other errors. Peers recognize them by their texts, so those must not change.

use std::time::Duration;

use crate::{NodeId, Outcome, SystemError};

/// What stands before and behind the pause in the refusal of a caller that has exceeded its rate.
const TOO_MANY: (&str, &str) = ("too many calls, try again in ", " s");

/// What the reason of a [`refused_change`] begins with.
pub(crate) const REFUSED_CHANGE: &str = "its change was not saved";

/// A reason to refuse a call that the calling side acts on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusal {
    /// Another call has used the idempotency key.
    ReusedKey,
    /// The call is in JSON, and has to be sent again with its types.
    NeedsTypes,
    /// The entity keeps no further idempotency key of the call's user.
    TooManyKeys,
}

impl Refusal {
    /// Returns the refusal that an error stands for.
    #[must_use]
    pub fn of(error: &SystemError) -> Option<Self> {
        match error {
            SystemError::BadArguments { why, .. } if **why == *Self::ReusedKey.reason() => Some(Self::ReusedKey),
            // A decoder that gives this reason adds the place in the value.
            SystemError::BadArguments { why, .. } if why.contains(Self::NeedsTypes.reason()) => Some(Self::NeedsTypes),
            SystemError::Overloaded { what } if **what == *Self::TooManyKeys.reason() => Some(Self::TooManyKeys),
            _ => None,
        }
    }

    /// Returns the error of a call of `method`.
    #[must_use]
    pub fn error(self, method: &str) -> SystemError {
        match self {
            Self::TooManyKeys => SystemError::Overloaded { what: self.reason().into() },
            _ => SystemError::BadArguments { method: method.into(), why: self.reason().into() },
        }
    }

    /// Returns the reason in words, for a decoder that refuses an argument.
    #[must_use]
    pub const fn reason(self) -> &'static str {
        match self {
            Self::ReusedKey => "its idempotency key was used before, with other arguments or for another method",
            Self::NeedsTypes => "this node does not take the call in JSON",
            Self::TooManyKeys => "the entity has as many idempotency keys of this user as `Entities::keys_max` allows",
        }
    }
}

/// Returns the error for a caller that has exceeded its rate, and may call again after `pause`.
#[must_use]
pub fn too_many(pause: Duration) -> SystemError {
    let (before, behind) = TOO_MANY;
    let seconds = format!("{}.{:09}", pause.as_secs(), pause.subsec_nanos());
    let seconds = seconds.trim_end_matches('0').trim_end_matches('.');
    SystemError::Overloaded { what: format!("{before}{seconds}{behind}").into() }
}

/// Returns the pause in an error from [`too_many`].
#[must_use]
pub fn pause_in(error: &SystemError) -> Option<Duration> {
    let SystemError::Overloaded { what } = error else { return None };
    let (before, behind) = TOO_MANY;
    let seconds = what.strip_circumfix(before, behind)?;
    let (whole, fraction) = seconds.split_once('.').unwrap_or((seconds, ""));
    if fraction.len() > 9 {
        return None;
    }
    let nanos = format!("{fraction:0<9}").parse().ok()?;
    Some(Duration::new(whole.parse().ok()?, nanos))
}

/// Returns the error that ends the streams of a user at a logout.
#[must_use]
pub fn logged_out() -> SystemError {
    super::unauthenticated("the user has logged out")
}

/// Returns the error for a call of `method` that has not run, because an interceptor or a hook is broken.
#[must_use]
pub fn broken_interceptor(method: &str, why: &str) -> SystemError {
    SystemError::Service { method: method.into(), why: why.into(), outcome: Outcome::NotExecuted }
}

/// Returns the error for a method that has had effects, and whose entity has then refused its change. No caller repeats the call.
#[must_use]
pub fn refused_change(method: &str, cause: &SystemError) -> SystemError {
    let why = match cause {
        // The text of this error says that the method did not run.
        SystemError::Storage { actor, why, .. } => format!("{REFUSED_CHANGE}: {actor}: {why}"),
        cause => format!("{REFUSED_CHANGE}: {cause}"),
    };
    SystemError::Service { method: method.into(), why: why.into(), outcome: Outcome::Unknown }
}

/// Returns `true` for an error from [`refused_change`].
pub(crate) fn is_refused_change(error: &SystemError) -> bool {
    matches!(error, SystemError::Service { why, .. } if why.starts_with(REFUSED_CHANGE))
}

/// Returns the error with which a node refuses an operation that it does not have.
#[must_use]
pub fn unknown_operation(name: &str, node: NodeId) -> SystemError {
    SystemError::UnknownConstructor { constructor: name.into(), node, why: "it has no such operation".into() }
}

/// Returns `true` if an operation has failed because the peer does not have it.
#[must_use]
pub fn is_unknown_operation(error: &SystemError) -> bool {
    matches!(error, SystemError::UnknownConstructor { .. })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_are_read_as_they_were_written() {
        for refusal in [Refusal::ReusedKey, Refusal::NeedsTypes, Refusal::TooManyKeys] {
            assert_eq!(Refusal::of(&refusal.error("m")), Some(refusal));
            assert!(!is_unknown_operation(&refusal.error("m")));
        }
        assert_eq!(Refusal::of(&SystemError::BadArguments { method: "m".into(), why: "too long".into() }), None);
        assert!(is_unknown_operation(&unknown_operation("kill", NodeId::from_bits(1))));
    }

    #[test]
    fn a_pause_is_read_as_it_was_written() {
        let pauses = [0, 1, 1_500_000_000, 10_000_000_000, 999_999_999].map(Duration::from_nanos);
        for pause in pauses.into_iter().chain([Duration::MAX]) {
            assert_eq!(pause_in(&too_many(pause)), Some(pause));
        }
        assert_eq!(too_many(Duration::from_millis(1500)).to_string(), "overloaded: too many calls, try again in 1.5 s");
    }

    #[test]
    fn other_overloads_have_no_pause() {
        let pauses = ["", "x", "-1", "1.x", "1.0000000001", "99999999999999999999"];
        let texts = pauses.map(|pause| format!("too many calls, try again in {pause} s"));
        for what in texts.into_iter().chain(["the mailbox is full".into()]) {
            assert_eq!(pause_in(&SystemError::Overloaded { what: what.into() }), None);
        }
    }
}
