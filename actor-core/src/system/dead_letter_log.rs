//! Logs the one-way messages that have failed.

use std::fmt::Display;

use crate::{DeadLetter, LogLimit, MethodInfo, OneLine, Outcome};

/// How many methods get a line in each minute.
const METHODS_MAX: usize = 256;

/// Writes a warning for a dead letter, once a minute for each method.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct DeadLetterLog(LogLimit);

impl DeadLetterLog {
    pub(crate) const fn new() -> Self {
        Self(LogLimit::new())
    }

    /// Logs `letter` with this cause. `remote` is the address of its sender, if that is another node.
    #[cold]
    pub fn note(&self, letter: &DeadLetter, cause: &dyn Display, remote: Option<&dyn Display>) {
        let outcome = letter.error.outcome();
        // A peer can make up any number of names, which must not hide the methods of this program.
        let may_be_made_up = remote.is_some() && outcome == Outcome::NotExecuted;
        let is_known = !may_be_made_up || MethodInfo::find(&letter.method).is_some();
        let subject = if is_known { Some(&letter.method) } else { None };
        let Some(line) = self.0.admit_among(METHODS_MAX, subject) else { return };
        tracing::warn!(
            target: "distributed_actor",
            method = %OneLine(&letter.method),
            actor = %letter.actor,
            remote = remote.map(|remote| tracing::field::display(OneLine(remote))),
            error = %OneLine(cause),
            ?outcome,
            skipped = line.skipped,
            "a one-way message has failed, and is a dead letter"
        );
    }
}
