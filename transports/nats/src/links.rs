//! The links of a node: one for each server.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use actor_transport::TransportError;

use crate::{
    link::{Link, lock},
    server::Access,
};

/// Time that a server has to accept a connection and the login.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(10);

/// Holds the link to a server. Locked while it is connected, so that only one is made.
type Slot = Arc<tokio::sync::Mutex<Weak<Link>>>;

#[derive(Default)]
pub(crate) struct Links(Mutex<HashMap<String, Slot>>);

impl Links {
    /// Returns the link to the server at `host:port`, and connects if there is none.
    pub(crate) async fn get(&self, authority: &str, access: &Access) -> Result<Arc<Link>, TransportError> {
        let slot = self.slot(authority);
        let mut slot = slot.lock().await;
        if let Some(link) = slot.upgrade().filter(|link| !link.has_ended()) {
            return Ok(link);
        }
        let connected = tokio::time::timeout(CONNECT_TIME_MAX, access.connect(authority)).await.map_err(|_| {
            let seconds = CONNECT_TIME_MAX.as_secs();
            TransportError::Other(format!("the NATS server at {authority} did not answer within {seconds} s"))
        })?;
        let link = Arc::new(connected?);
        *slot = Arc::downgrade(&link);
        Ok(link)
    }

    fn slot(&self, authority: &str) -> Slot {
        let mut slots = lock(&self.0);
        // Peers may name any server, so forget those that are not used.
        slots
            .retain(|_, slot| Arc::strong_count(slot) > 1 || slot.try_lock().is_ok_and(|link| link.strong_count() > 0));
        slots.entry(authority.to_owned()).or_default().clone()
    }
}
