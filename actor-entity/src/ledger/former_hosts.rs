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

/// How long such a member counts after it has left this node's view. It may be restarting, or one of the two may only
/// be cut off from the cluster.
const ABSENCE_MAX: Duration = Duration::from_secs(5 * 60);
/// Such a member was there before this node, if it is seen so soon after this node has started.
const JOIN_TIME: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct FormerHosts {
    were_seen: AtomicBool,
    /// Since when the cluster has had no such member; `None` while it has one.
    gone_since: Mutex<Option<Instant>>,
    has_returned: AtomicBool,
}

impl FormerHosts {
    pub(crate) fn new() -> Self {
        Self { were_seen: false.into(), gone_since: Some(Instant::now()).into(), has_returned: false.into() }
    }

    /// Notes whether the cluster has such a member now.
    pub(crate) fn note(&self, is_member: bool) {
        let mut gone_since = lock(&self.gone_since);
        if !is_member {
            gone_since.get_or_insert_with(Instant::now);
        } else if let Some(since) = gone_since.take() {
            // While such a member did not count, this node may have written long ledgers, which have to be shortened.
            let were_seen = self.were_seen.swap(true, Ordering::Relaxed);
            let absence_min = if were_seen { ABSENCE_MAX } else { JOIN_TIME };
            let has_returned = since.elapsed() >= absence_min;
            self.has_returned.fetch_or(has_returned, Ordering::Relaxed);
        }
    }

    /// Returns `true` if the cluster has such a member, or has had one within [`ABSENCE_MAX`].
    pub(crate) fn are_near(&self) -> bool {
        self.were_seen.load(Ordering::Relaxed) && lock(&self.gone_since).is_none_or(|at| at.elapsed() < ABSENCE_MAX)
    }

    /// Returns `true` once after such a member has joined a cluster that may have written long ledgers.
    pub(crate) fn take_return(&self) -> bool {
        self.has_returned.swap(false, Ordering::Relaxed)
    }
}
