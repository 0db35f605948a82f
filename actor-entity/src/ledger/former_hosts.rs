//! Whether an entity may move to a member of version 0.1.1, which reads a ledger only from its row.

use std::{
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use actor_wire::lock;
use tokio::time::Instant;

/// How long such a member counts after it has left the view. It may restart, or only be cut off. Or this node has left.
const ABSENCE_MAX: Duration = Duration::from_secs(5 * 60);
/// One that is seen so soon after this node has started was there before it.
const JOIN_TIME: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct FormerHosts {
    were_seen: AtomicBool,
    /// `None` while one is a member.
    gone_since: Mutex<Option<Instant>>,
    has_returned: AtomicBool,
}

impl FormerHosts {
    pub(crate) fn new() -> Self {
        Self { were_seen: false.into(), gone_since: Some(Instant::now()).into(), has_returned: false.into() }
    }

    /// Notes whether one is a member now.
    pub(crate) fn note(&self, is_member: bool) {
        let mut gone_since = lock(&self.gone_since);
        if !is_member {
            gone_since.get_or_insert_with(Instant::now);
        } else if let Some(since) = gone_since.take() {
            let were_seen = self.were_seen.swap(true, Ordering::Relaxed);
            let absence_min = if were_seen { ABSENCE_MAX } else { JOIN_TIME };
            let has_returned = since.elapsed() >= absence_min;
            self.has_returned.fetch_or(has_returned, Ordering::Relaxed);
        }
    }

    pub(crate) fn are_near(&self) -> bool {
        self.were_seen.load(Ordering::Relaxed) && lock(&self.gone_since).is_none_or(|at| at.elapsed() < ABSENCE_MAX)
    }

    /// Returns `true` once after one has joined a cluster that may have written long ledgers.
    pub(crate) fn take_return(&self) -> bool {
        self.has_returned.swap(false, Ordering::Relaxed)
    }
}
