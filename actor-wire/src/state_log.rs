//! Decides what the log says about a bad state that begins and ends, such as an overload.

use std::time::Duration;

use crate::{Instant, LogLine, later, log::PERIOD};

/// Gives one subject a warning when its bad state begins, and a line when that is over.
///
/// The last line must stay true, so a relapse is logged at once. Its end is logged only after a minute without another one.
#[derive(Debug, Default)]
pub struct StateLog(Stage);

#[derive(Debug, Default, Clone, Copy)]
enum Stage {
    #[default]
    Quiet,
    /// The limit has left out the warning. It is asked again a minute later.
    Skipped {
        at: Instant,
    },
    Warned,
    Over {
        at: Instant,
    },
    Relapsed {
        last_seen: Instant,
    },
}

/// The warning that a [`StateLog`] asks for.
#[derive(Debug, Clone, Copy)]
pub struct StateWarning {
    /// The number of warnings that the limit has left out since its last one, if any.
    pub skipped: Option<u64>,
    /// Ends the line. It is empty, unless the state has come back.
    pub remark: &'static str,
}

impl StateLog {
    /// How often the state is checked until the log [is settled](Self::is_settled).
    pub const INTERVAL: Duration = Duration::from_secs(1);

    /// Notes that the state holds. `admit` asks the limit that the subject shares with others.
    pub fn note_bad(&mut self, now: Instant, admit: impl FnOnce() -> Option<LogLine>) -> Option<StateWarning> {
        match self.0 {
            Stage::Warned => None,
            Stage::Skipped { at } if now < later(at, PERIOD) => None,
            Stage::Relapsed { .. } => {
                self.0 = Stage::Relapsed { last_seen: now };
                None
            }
            Stage::Over { at } if now < later(at, PERIOD) => {
                self.0 = Stage::Relapsed { last_seen: now };
                let remark = "; this comes and goes, so its end is logged only after a calm minute";
                Some(StateWarning { skipped: None, remark })
            }
            Stage::Quiet | Stage::Skipped { .. } | Stage::Over { .. } => {
                let line = admit();
                self.0 = if line.is_some() { Stage::Warned } else { Stage::Skipped { at: now } };
                Some(StateWarning { skipped: line?.skipped, remark: "" })
            }
        }
    }

    /// Notes that the state does not hold. Returns `true` if its end has to be logged now.
    pub fn note_good(&mut self, now: Instant) -> bool {
        match self.0 {
            Stage::Warned => self.0 = Stage::Over { at: now },
            Stage::Relapsed { last_seen } if now >= later(last_seen, PERIOD) => self.0 = Stage::Quiet,
            _ => return false,
        }
        true
    }

    /// Returns `true` unless a warning still lacks the line about its end.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        !matches!(self.0, Stage::Warned | Stage::Relapsed { .. })
    }
}
