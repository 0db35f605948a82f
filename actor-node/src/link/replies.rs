//! Decides which task sends the replies of methods that have not run on the reader's task.
//!
//! The reply to a peer waits like the wake of a local caller, until its task has no more methods to run. If no further reply
//! is worth waiting for then, the task sends it. Waking the writer would cost a task switch, and often a thread's wake-up.

use std::{
    sync::{Arc, atomic::Ordering},
    task::{Wake, Waker},
};

use actor_core::{catch_panic, have_methods_ended, holds_wakes, wake_after_methods};

use super::shared_session::SentBy;
use crate::{
    node::PeerLink,
    protocol::{CloseReason, Session},
};

impl PeerLink {
    /// Runs an operation that leaves a reply in the session, and has that sent.
    #[inline]
    pub(crate) fn with_reply<R>(self: &Arc<Self>, run: impl FnOnce(&mut Session) -> R) -> R {
        let is_held = holds_wakes();
        let sent_by = if is_held { SentBy::NextOperation } else { SentBy::Writer };
        let result = self.session.update(sent_by, run);
        self.enforce_outbound_limit();
        if is_held {
            wake_after_methods(Some(Waker::from(self.clone())));
        }
        result
    }

    /// Sends a reply that was held back, because its value takes longer to drop than to send.
    pub(crate) fn send_reply_early(self: &Arc<Self>) {
        if holds_wakes() {
            self.send_replies();
        }
    }

    /// Returns `true` if a write should not wait for further calls or replies.
    pub(super) fn has_full_batch(&self) -> bool {
        let running = self.running_count.load(Ordering::Acquire);
        self.session.peek(|session| session.is_batch_complete(running))
    }

    fn send_replies(self: &Arc<Self>) {
        // The writer need not hurry for replies that have left.
        self.writer_turns.take_hurry();
        // A panic of the transport ends its link, and not the actor whose task this is.
        if catch_panic(|| self.session.update(SentBy::ThisTask, |_| ())).is_err() {
            self.end(&CloseReason::Abandoned { why: "its transport has panicked" });
        }
    }
}

/// Sends the replies that were held back, or wakes the writer for them.
impl Wake for PeerLink {
    fn wake(self: Arc<Self>) {
        let is_last = self.running_count.load(Ordering::Acquire) == 0;
        if have_methods_ended() && (is_last || self.has_full_batch()) {
            self.send_replies();
        } else {
            self.with(|_| ());
        }
    }
}
