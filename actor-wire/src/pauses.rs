//! The pauses between the attempts of something that has failed.

use std::time::Duration;

use crate::SystemError;

/// Pauses that double until they reach a maximum.
#[derive(Debug, Clone)]
pub struct Pauses {
    next: Duration,
    longest: Duration,
}

impl Pauses {
    /// The pauses before a call is sent again that was not executed.
    pub const OF_CALLS: Self = Self::new(Duration::from_millis(10), Duration::from_millis(500));

    /// Creates pauses that begin with `first`.
    #[must_use]
    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self { next: first, longest }
    }

    /// Returns the next pause, without using it up.
    #[must_use]
    pub const fn peek(&self) -> Duration {
        self.next
    }

    /// Returns the next pause. The one after it is twice as long.
    pub fn take(&mut self) -> Duration {
        let pause = self.next;
        self.next = self.longest.min(pause.saturating_mul(2));
        pause
    }

    /// Returns the next pause, or the one that the error asks for if that is longer.
    pub fn take_after(&mut self, error: Option<&SystemError>) -> Duration {
        self.take().max(error.and_then(SystemError::retry_after).unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_longest() {
        let mut pauses = Pauses::new(Duration::from_millis(10), Duration::from_millis(35));
        assert_eq!([(); 4].map(|()| pauses.take().as_millis()), [10, 20, 35, 35]);
    }
}
