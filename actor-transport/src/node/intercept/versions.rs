//! Compares a peer's version of a method with this node's, after the interceptors have let its call in.
//!
//! The comparison sends this node's schema to the peer, which a rejected caller must not get. So on a node with interceptors the
//! reader never asks for a schema. The calls do, one at a time, as the protocol requires.

use std::{
    pin::pin,
    sync::{Arc, Mutex},
};

use actor_core::SystemError;
use actor_wire::lock;
use bytes::Bytes;
use tokio::sync::Notify;

use crate::{
    node::{
        PeerLink,
        calls::{begin::CalledMethod, versions::CallerVersions},
        runtimes::before,
    },
    waiting::wait_for,
};

#[derive(Default)]
struct LateVersions {
    /// Locked while a call waits for the peer's schema.
    versions: tokio::sync::Mutex<CallerVersions>,
    /// The peer's latest answer: a structure, and its schema.
    answer: Mutex<Option<(u64, Bytes)>>,
    answered: Notify,
}

/// Finds out how the peer writes the arguments of a method. The future must run to its end, because the peer may be answering.
///
/// # Errors
/// If the two versions do not fit, or if the connection ends first.
pub(super) async fn compare(link: Arc<PeerLink>, mut callee: CalledMethod) -> Result<CalledMethod, SystemError> {
    let late = link.state::<LateVersions>();
    let mut versions = late.versions.lock().await;
    loop {
        if let Some(written) = versions.compare(&link, &callee.method, callee.info, callee.types) {
            callee.written = written?;
            callee.is_compared = true;
            return Ok(callee);
        }
        while versions.is_waiting() {
            let answer = wait_for(&late.answered, || lock(&late.answer).take());
            let (structure, schema) = before(pin!(link.closed()), answer).await.ok_or(SystemError::Cancelled)?;
            versions.answered(structure, &schema);
        }
    }
}

impl PeerLink {
    /// Passes the peer's schema to the call that has asked for it.
    pub(crate) fn schema_has_arrived(&self, structure: u64, schema: &Bytes) {
        let late = self.state::<LateVersions>();
        *lock(&late.answer) = Some((structure, schema.clone()));
        late.answered.notify_waiters();
    }
}
