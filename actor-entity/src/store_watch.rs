//! Finds out whether a node has lost its store, and when it has it again.

use std::{
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use actor_core::ActorSystem;
use tokio::time::{sleep, timeout};

use crate::{Placement, committer::Committer};

/// The pause between an error and the first probe, in which a store can connect again.
const FIRST_PAUSE: Duration = Duration::from_millis(300);
/// The pause between later probes, and how long a probe may take.
const PAUSE: Duration = Duration::from_secs(1);
const PROBE_TIME_MAX: Duration = Duration::from_secs(3);
/// How many probes in a row have to succeed before the node takes its entities back.
const RECOVERY_PROBES: u32 = 2;

/// Probes the store after an error. An error alone may be that of one entity.
#[derive(Default)]
pub(crate) struct StoreWatch {
    is_probing: AtomicBool,
    is_lost: AtomicBool,
}

impl StoreWatch {
    /// Returns `true` while other nodes run this node's entities.
    pub(crate) fn is_lost(&self) -> bool {
        self.is_lost.load(Ordering::Acquire)
    }

    /// Returns `true` if the caller has to [probe](Self::probe).
    pub(crate) fn begins(&self) -> bool {
        !self.is_probing.swap(true, Ordering::AcqRel)
    }

    /// Probes the store until it works, or the host is gone.
    pub(crate) async fn probe<S: ActorSystem>(
        self: Arc<Self>,
        committer: Weak<Committer<S>>,
        placement: Arc<dyn Placement>,
        kind: Arc<str>,
    ) {
        sleep(FIRST_PAUSE).await;
        let mut missing = 1;
        while let Some(committer) = committer.upgrade().filter(|committer| committer.is_open()) {
            if let Ok(Ok(())) = timeout(PROBE_TIME_MAX, committer.probe()).await {
                missing -= 1;
            } else {
                missing = RECOVERY_PROBES;
            }
            drop(committer);
            let is_lost = missing > 0;
            if self.is_lost.swap(is_lost, Ordering::AcqRel) != is_lost {
                match is_lost {
                    true => tracing::warn!("the store of {kind} does not work here; other members run its entities"),
                    false => tracing::info!("the store of {kind} works again"),
                }
                placement.set_has_store(&kind, !is_lost);
            }
            if !is_lost {
                break;
            }
            sleep(PAUSE).await;
        }
        self.is_probing.store(false, Ordering::Release);
    }
}
