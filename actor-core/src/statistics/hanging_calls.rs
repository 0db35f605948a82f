//! The methods that still run although no caller waits for them.

use std::sync::{Arc, Mutex, Weak};

use actor_wire::{LogLimit, lock};

use crate::{CancelToken, MethodInfo, push_and_tidy};

/// A running method that seems to hang: see [`Statistics::hanging_methods`](crate::Statistics::hanging_methods).
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct HangingMethod {
    /// The id of its actor or its pool, as printed.
    pub actor: String,
    /// The method.
    pub method: &'static MethodInfo,
    /// `true` if calls wait in the actor's mailbox, or have timed out there meanwhile.
    pub has_queue: bool,
}

/// What a system knows of these methods.
#[derive(Default)]
pub(crate) struct HangingCalls {
    /// The calls whose remote callers have left. Some of them have ended.
    pub(crate) abandoned: Mutex<Vec<CancelToken>>,
    hangs: Mutex<Vec<Weak<Hang>>>,
    /// Limits the warnings.
    pub(crate) lines: LogLimit,
}

/// Exists while a method hangs.
pub(crate) struct Hang {
    pub(crate) actor: String,
    pub(crate) method: &'static MethodInfo,
    pub(crate) has_queue: Box<dyn Fn() -> bool + Send + Sync>,
}

impl HangingCalls {
    pub(crate) fn add(&self, hang: &Arc<Hang>) {
        push_and_tidy(&mut lock(&self.hangs), Arc::downgrade(hang), |known| known.strong_count() > 0);
    }

    pub(super) fn describe(&self) -> Vec<HangingMethod> {
        let hangs: Vec<_> = lock(&self.hangs).iter().filter_map(Weak::upgrade).collect();
        let mut methods = Vec::new();
        for hang in hangs {
            methods.push(HangingMethod {
                actor: hang.actor.clone(),
                method: hang.method,
                has_queue: (hang.has_queue)(),
            });
        }
        methods
    }

    /// Ends the methods whose remote callers have left, at their next await. For a shutdown whose drain time is over.
    pub(crate) fn abort_abandoned(&self) {
        let tokens = std::mem::take(&mut *lock(&self.abandoned));
        for token in tokens {
            token.abort();
        }
    }
}
