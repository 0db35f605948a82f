//! The policies of a supervisor: what it restarts, when, and how long it waits.

use std::time::Duration;

use actor_core::ExitReason;

/// Decides which children are restarted when one has crashed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Strategy {
    /// Only the child that crashed.
    OneForOne,
    /// All children. They are stopped in reverse order and started in order.
    OneForAll,
    /// The child that crashed, and all children that were started after it.
    RestForOne,
}

/// Decides whether a child is restarted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
#[non_exhaustive]
pub enum Restart {
    /// Always, whatever its exit reason.
    #[default]
    Permanent,
    /// Unless it ended normally: it was stopped, or its last reference was dropped.
    Transient,
    /// As the actor last requested by `ctx.want_restart(..)`, whatever its exit reason. Without such a request, as
    /// `Transient`. The same holds for supervisors and for children on other nodes.
    Ask,
    /// Never. The child is removed when it ends, even if it was stopped because its siblings restart.
    Temporary,
}

/// Why a child has ended.
pub(crate) enum EndedBy<'a> {
    /// By itself. `wants_restart` is what its actor has requested, if anything.
    Itself { reason: &'a ExitReason, wants_restart: Option<bool> },
    /// It was stopped, because it restarts together with a sibling.
    Sibling,
    /// It was stopped on request.
    Request,
}

/// What the supervisor does with a child that has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AfterEnd {
    Restart,
    /// It stays stopped until it is started on request.
    Keep,
    Remove,
}

impl Restart {
    /// Decides what the supervisor does with a child that has ended.
    pub(crate) fn after(self, ended_by: &EndedBy<'_>) -> AfterEnd {
        let restarts = match (self, ended_by) {
            (Self::Temporary, _) => return AfterEnd::Remove,
            (_, EndedBy::Sibling) | (Self::Permanent, EndedBy::Itself { .. }) => true,
            (_, EndedBy::Request) => false,
            (Self::Transient, EndedBy::Itself { reason, .. }) => !reason.is_normal(),
            (Self::Ask, EndedBy::Itself { reason, wants_restart }) => wants_restart.unwrap_or(!reason.is_normal()),
        };
        if restarts { AfterEnd::Restart } else { AfterEnd::Keep }
    }
}

/// Decides what happens to the calls of a child while it restarts.
///
/// The call whose method panicked fails in any case.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
#[non_exhaustive]
pub enum Queued {
    /// Calls wait until the child has restarted, or until their deadline. This holds for calls in the mailbox and for
    /// new ones.
    #[default]
    Kept,
    /// Calls fail at once with `ActorStopped`, as not executed. This holds for calls in the mailbox and for new ones.
    Refused,
}

/// Limits how long a child may take to stop.
///
/// A child that stops for good first runs its queue, for at most half of this time. Its last method and its hook then have the whole time.
///
/// In `Node::shutdown`, all children of a supervisor together have `Limits::hook_time_max`. What hooks send to them may use a quarter of that.
///
/// The time does not limit the actors that a child has started with `ctx.spawn`. `Tree::stop` and a restart wait up to 9 s for those
/// that end with the child, and never cancel them. After the child's own time, they wait only for hooks. In a shutdown, the node waits
/// for these actors, and the supervisor does not. The time of a supervised pool does cover the actors that its workers have started.
///
/// A child that blocks its thread cannot be cancelled, so the supervisor goes on without it after another second. If that child is to
/// be restarted, and still blocks after 10 s, the restart counts as a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Shutdown {
    /// The child has this much time. Then it is killed at its next await. The default for actors is 5 s.
    ///
    /// If you change `Limits::hook_time_max` and set no time for a child, its method under `#[on_stop]` has that time. The 5 s
    /// then limit only the method that is running.
    Within(Duration),
    /// The child is killed at once, at its next await.
    Immediate,
    /// The child may take as long as it needs. This is the default for supervisors, whose children have limits of their
    /// own.
    Unlimited,
}

impl Shutdown {
    /// Returns the time limit, or `None` if there is none.
    pub(crate) fn limit(self) -> Option<Duration> {
        match self {
            Self::Within(limit) => Some(limit),
            Self::Immediate => Some(Duration::ZERO),
            Self::Unlimited => None,
        }
    }
}

impl Default for Shutdown {
    fn default() -> Self {
        Self::Within(Duration::from_secs(5))
    }
}

impl From<Duration> for Shutdown {
    fn from(time: Duration) -> Self {
        Self::Within(time)
    }
}

/// Decides whether a supervisor ends when significant children have ended and are not restarted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
#[non_exhaustive]
pub enum AutoShutdown {
    /// The supervisor keeps running.
    #[default]
    Never,
    /// The supervisor ends with the first significant child that ends.
    AnySignificant,
    /// The supervisor ends when all significant children have ended.
    AllSignificant,
}

/// The pauses before a child is restarted.
///
/// # Examples
/// ```
/// # use std::time::Duration;
/// # use distributed_actor::{Node, supervision::{Backoff, Child}};
/// # fn with(child: Child<Node>) -> Child<Node> {
/// child.backoff(Backoff::exponential().between(Duration::from_secs(1), Duration::from_mins(1)))
/// # }
/// ```
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Backoff {
    first: Duration,
    longest: Duration,
    factor: f64,
    jitter: f64,
}

impl Backoff {
    /// Restarts without a pause.
    #[must_use]
    pub const fn none() -> Self {
        Self { first: Duration::ZERO, longest: Duration::ZERO, factor: 1.0, jitter: 0.0 }
    }

    /// Starts with 100 ms, and doubles the pause with each further crash, up to 30 s.
    ///
    /// Each pause is shortened at random, by up to a fifth. The pauses start again at 100 ms when the child has run for
    /// longer than the last pause.
    #[must_use]
    pub const fn exponential() -> Self {
        Self { first: Duration::from_millis(100), longest: Duration::from_secs(30), factor: 2.0, jitter: 0.2 }
    }

    /// Sets the first and the longest pause.
    #[must_use]
    pub const fn between(mut self, first: Duration, longest: Duration) -> Self {
        self.first = first;
        self.longest = longest;
        self
    }

    /// Sets how much of each pause is random, from 0 to 1. With jitter, children that crashed together do not all
    /// restart at the same moment.
    #[must_use]
    pub const fn jitter(mut self, jitter: f64) -> Self {
        self.jitter = jitter;
        self
    }

    /// Returns the pause after this many crashes in a row. `random` is from 0 to 1.
    pub(crate) fn pause(&self, crashes: u32, random: f64) -> Duration {
        let exponent = i32::try_from(crashes.saturating_sub(1)).unwrap_or(i32::MAX);
        let seconds = (self.first.as_secs_f64() * self.factor.powi(exponent)).min(self.longest.as_secs_f64());
        let kept = 1.0 - self.jitter.clamp(0.0, 1.0) * random;
        Duration::try_from_secs_f64(seconds * kept).unwrap_or(self.longest)
    }
}

impl Default for Backoff {
    fn default() -> Self {
        Self::none()
    }
}

/// Defines what happens when a child ends.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Spec {
    pub(crate) restart: Restart,
    pub(crate) shutdown: Option<Shutdown>,
    pub(crate) backoff: Backoff,
    pub(crate) queued: Queued,
    pub(crate) is_significant: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_up_to_the_longest_and_are_shortened_at_random() {
        let backoff = Backoff::exponential();
        let pauses: Vec<_> = (1..=4).map(|crashes| backoff.pause(crashes, 0.0).as_millis()).collect();
        assert_eq!(pauses, [100, 200, 400, 800]);
        assert_eq!(backoff.pause(u32::MAX, 0.0), Duration::from_secs(30));
        assert_eq!(backoff.pause(1, 1.0), Duration::from_millis(80));
        assert_eq!(Backoff::none().pause(7, 0.5), Duration::ZERO);
    }
}
