//! How actors end, and why.

use std::{error::Error, fmt};

use serde::{Deserialize, Serialize};

use crate::{NetworkError, concealed};

/// The maximum number of causes. A longer chain loses causes in the middle, never the root.
const CAUSES_MAX: usize = 16;
/// The maximum length of one text, in bytes. A longer text is cut off.
const TEXT_LENGTH_MAX: usize = 256;

/// The way an actor ended, ordered by severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Exit {
    /// The actor was asked to stop, or its last reference was dropped.
    Stopped,
    /// Its supervisor or its node shut it down. The text says so if the node or the runtime has ended without a shutdown.
    Shutdown,
    /// It did not stop in time, and was abandoned.
    Killed,
    /// There was no such actor.
    NoSuchActor,
    /// It could not start.
    StartFailed,
    /// It stopped itself with `ctx.fail(error)`.
    Failed,
    /// One of its methods panicked.
    Panicked,
    /// Its node was lost.
    NodeLost,
    /// It is a supervisor, and its children failed too often.
    Escalated,
    /// An actor that it was linked to ended abnormally.
    Linked,
}

/// The reason why an actor ended, with the chain of causes.
///
/// Reasons are ordered by the way the actor ended, then by their text. `Display` prints the chain on one line, with
/// `: ` before each cause. Guests and the clients of a gateway get no causes.
///
#[doc = include_str!("examples/exit_reason.md")]
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ExitReason {
    exit: Exit,
    #[serde(serialize_with = "concealed::quoting")]
    why: Box<str>,
    #[serde(serialize_with = "concealed::causes")]
    causes: Vec<Cause>,
}

/// One cause in the chain of an [`ExitReason`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Cause {
    exit: Exit,
    #[serde(serialize_with = "concealed::quoting")]
    why: Box<str>,
}

/// The way an actor ended, as reported to its watchers.
///
#[doc = include_str!("examples/how_terminated.md")]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Terminated {
    /// It was stopped, or its last reference was dropped.
    Stopped,
    /// One of its methods panicked.
    Panicked,
    /// It failed for this reason: for example, it could not start, or it called `ctx.fail(error)`.
    Failed(Box<ExitReason>),
    /// Its node was lost, or could not be reached. Whether the actor still runs there is unknown.
    ///
    /// An actor system that cannot watch or stop remote actors reports this, too. The text then names what it lacks.
    NodeLost(NetworkError),
    /// There is no such actor: it ended long ago, or never existed.
    NoSuchActor,
    /// It has not ended, because its node has refused the request to stop it. Only `stop` returns this.
    Refused {
        /// The reason for the refusal.
        #[serde(serialize_with = "concealed::quoting")]
        why: Box<str>,
    },
}

impl ExitReason {
    /// Creates a reason of this kind. `why` describes it in words.
    pub fn new(exit: Exit, why: impl fmt::Display) -> Self {
        let (why, quoted) = concealed::text_and_cause(&why);
        let causes = quoted.iter().map(|why| Cause { exit, why: text(why) }).collect();
        Self { exit, why: text(&why), causes }
    }

    /// Creates a reason from an actor's own error and its [`source`](Error::source)s. If the error or one of its
    /// sources is an `ExitReason`, the causes of that reason are kept as they are.
    #[doc(hidden)]
    pub fn of_error(exit: Exit, error: &(dyn Error + 'static)) -> Self {
        if let Some(known) = error.downcast_ref::<Self>() {
            return Self { exit, ..known.clone() };
        }
        let mut reason = Self::new(exit, error);
        let mut next = error.source();
        while let Some(source) = next {
            match source.downcast_ref::<Self>() {
                Some(known) => {
                    reason.add(known.self_and_causes());
                    break;
                }
                None => reason.add([Cause { exit, why: text(&source) }]),
            }
            next = source.source();
        }
        reason
    }

    /// Adds a cause, together with its own causes.
    #[must_use]
    pub fn caused_by(mut self, cause: &Self) -> Self {
        self.add(cause.self_and_causes());
        self
    }

    /// Returns how the actor ended.
    #[must_use]
    pub fn exit(&self) -> Exit {
        self.exit
    }

    /// Returns `true` if the actor ended as intended: it was stopped or shut down.
    #[must_use]
    pub fn is_normal(&self) -> bool {
        matches!(self.exit, Exit::Stopped | Exit::Shutdown)
    }

    /// Returns the reason in words, without its causes.
    #[must_use]
    pub fn why(&self) -> &str {
        &self.why
    }

    /// Returns the chain of causes. The last one is the root.
    #[must_use]
    pub fn causes(&self) -> &[Cause] {
        &self.causes
    }

    /// Returns the root cause: the last cause, or the reason itself if it has none.
    #[must_use]
    pub fn root(&self) -> Cause {
        self.causes.last().cloned().unwrap_or_else(|| Cause { exit: self.exit, why: self.why.clone() })
    }

    fn self_and_causes(&self) -> impl Iterator<Item = Cause> {
        std::iter::once(Cause { exit: self.exit, why: self.why.clone() }).chain(self.causes.iter().cloned())
    }

    /// Appends causes. In a full chain each one replaces the last, so that the root is kept.
    fn add(&mut self, causes: impl IntoIterator<Item = Cause>) {
        for cause in causes {
            if self.causes.len() >= CAUSES_MAX {
                self.causes.pop();
            }
            self.causes.push(cause);
        }
    }
}

impl Cause {
    /// Returns the kind of exit that this cause was.
    #[must_use]
    pub fn exit(&self) -> Exit {
        self.exit
    }

    /// Returns the cause in words.
    #[must_use]
    pub fn why(&self) -> &str {
        &self.why
    }
}

impl fmt::Display for ExitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.why)?;
        if concealed::is_brief() {
            return Ok(());
        }
        for cause in &self.causes {
            write!(f, ": {}", cause.why)?;
        }
        Ok(())
    }
}

impl Error for ExitReason {}

impl From<&Terminated> for ExitReason {
    fn from(how: &Terminated) -> Self {
        match how {
            Terminated::Stopped => Self::new(Exit::Stopped, "it was stopped"),
            Terminated::Panicked => Self::new(Exit::Panicked, "one of its methods panicked"),
            Terminated::Failed(reason) => (**reason).clone(),
            Terminated::NodeLost(lost) => lost.into(),
            Terminated::NoSuchActor => Self::new(Exit::NoSuchActor, "there was no such actor"),
            Terminated::Refused { .. } => Self::new(Exit::Failed, how),
        }
    }
}

impl From<&NetworkError> for ExitReason {
    fn from(lost: &NetworkError) -> Self {
        Self::new(Exit::NodeLost, lost)
    }
}

/// Formats a value, and cuts off the text at the maximum length.
fn text(of: &dyn fmt::Display) -> Box<str> {
    let mut text = of.to_string();
    if text.len() > TEXT_LENGTH_MAX {
        // A character has at most four bytes, so one of these positions is the boundary of one.
        let end = (0..4).map(|back| TEXT_LENGTH_MAX - back).find(|end| text.is_char_boundary(*end)).unwrap_or_default();
        text.truncate(end);
    }
    text.into()
}

impl fmt::Display for Terminated {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            // A reason would cut off the end, which names the cure.
            Self::Refused { why } => write!(f, "its node has refused to stop it: {why}"),
            _ => ExitReason::from(self).fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NodeId;

    #[derive(Debug, thiserror::Error)]
    #[error("{what}")]
    struct Layer {
        what: &'static str,
        #[source]
        source: Option<Box<dyn Error>>,
    }

    #[test]
    fn the_sources_of_an_error_are_its_causes_down_to_the_root() {
        let root = Layer { what: "no such file", source: None };
        let middle = Layer { what: "no configuration", source: Some(Box::new(root)) };
        let top = Layer { what: "cannot work", source: Some(Box::new(middle)) };
        let reason = ExitReason::of_error(Exit::Failed, &top);
        assert_eq!(reason.to_string(), "cannot work: no configuration: no such file");
        assert_eq!((reason.exit(), reason.root().why()), (Exit::Failed, "no such file"));
        let outer = ExitReason::new(Exit::Escalated, "gave up").caused_by(&reason);
        assert_eq!(outer.to_string(), "gave up: cannot work: no configuration: no such file");
        let again = ExitReason::of_error(Exit::Failed, &outer);
        assert_eq!(again.to_string(), outer.to_string());
        assert!(!again.is_normal() && ExitReason::from(&Terminated::Stopped).is_normal());
    }

    #[test]
    fn a_long_chain_keeps_its_root_and_a_long_text_its_front() {
        let mut reason = ExitReason::new(Exit::Panicked, "the root");
        for depth in 0..100 {
            reason = ExitReason::new(Exit::Escalated, format!("level {depth}")).caused_by(&reason);
        }
        assert_eq!(reason.causes().len(), CAUSES_MAX);
        assert_eq!((reason.root().exit(), reason.root().why()), (Exit::Panicked, "the root"));
        let long = ExitReason::new(Exit::Failed, "\u{20ac}".repeat(1000));
        assert!(long.why().len() <= TEXT_LENGTH_MAX && long.why().len() > TEXT_LENGTH_MAX - 4);
    }

    #[test]
    fn reasons_are_ordered_by_how_bad_they_are() {
        let of = |exit| ExitReason::new(exit, "");
        assert!(of(Exit::Stopped) < of(Exit::Failed) && of(Exit::Failed) < of(Exit::Escalated));
    }

    #[test]
    fn an_end_is_printed_with_its_reason() {
        let lost = NetworkError::new(NodeId::from_bits(1), "reset");
        let failed = ExitReason::new(Exit::Failed, "the disk is full");
        let text = [
            Terminated::Stopped,
            Terminated::Panicked,
            Terminated::Failed(Box::new(failed)),
            Terminated::NodeLost(lost.clone()),
            Terminated::NoSuchActor,
        ]
        .map(|how| how.to_string());
        let expected = [
            "it was stopped",
            "one of its methods panicked",
            "the disk is full",
            &lost.to_string(),
            "there was no such actor",
        ];
        assert_eq!(text, expected);
    }
}
