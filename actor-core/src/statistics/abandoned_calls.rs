//! The methods that still run although their remote callers have left.

use std::sync::Mutex;

use actor_wire::{LogLimit, lock};

use crate::CancelToken;

/// What a system knows of the methods whose remote callers have left.
#[derive(Default)]
pub(crate) struct AbandonedCalls {
    /// Some of these calls have ended.
    pub(crate) tokens: Mutex<Vec<CancelToken>>,
    /// Limits the warnings of those that hang.
    pub(crate) lines: LogLimit,
}

impl AbandonedCalls {
    /// Ends these methods at their next await. For a shutdown whose drain time is over.
    pub(crate) fn abort(&self) {
        let tokens = std::mem::take(&mut *lock(&self.tokens));
        for token in tokens {
            token.abort();
        }
    }
}
