//! The uplinks of a node: one for each server that an address names.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, Weak},
};

use actor_transport::TransportError;
use actor_wire::lock;

use crate::{
    servers::{Access, Servers},
    uplink::Uplink,
};

/// Unused slots are kept, for the servers that they know, while there are at most this many.
const SLOTS_KEPT_MAX: usize = 64;

#[derive(Default)]
pub(crate) struct Uplinks(Mutex<HashMap<String, Arc<Slot>>>);

struct Slot {
    servers: Arc<Servers>,
    /// Locked while the uplink is connected, so that only one is made.
    uplink: tokio::sync::Mutex<Weak<Uplink>>,
}

impl Uplinks {
    /// Returns the uplink to the server at `host:port` or to another of its cluster, and connects if there is none.
    pub(crate) async fn get(&self, authority: &str, access: &Access) -> Result<Arc<Uplink>, TransportError> {
        let slot = self.slot(authority, access);
        let mut current = slot.uplink.lock().await;
        if let Some(uplink) = current.upgrade().filter(|uplink| !uplink.has_ended()) {
            return Ok(uplink);
        }
        let server = slot.servers.connect().await?;
        let uplink = Arc::new(Uplink::start(server, slot.servers.clone())?);
        *current = Arc::downgrade(&uplink);
        Ok(uplink)
    }

    fn slot(&self, authority: &str, access: &Access) -> Arc<Slot> {
        let mut slots = lock(&self.0);
        // Peers may name any server, so forget those that are not used.
        let has_room = slots.len() <= SLOTS_KEPT_MAX;
        slots.retain(|name, slot| name == authority || is_used(slot) || has_room && slot.servers.has_learned());
        let new = || Arc::new(Slot { servers: Arc::new(Servers::new(authority, access)), uplink: Default::default() });
        slots.entry(authority.to_owned()).or_insert_with(new).clone()
    }
}

fn is_used(slot: &Arc<Slot>) -> bool {
    Arc::strong_count(slot) > 1 || slot.uplink.try_lock().is_ok_and(|uplink| uplink.strong_count() > 0)
}
