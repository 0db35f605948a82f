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

/// Unused entries are kept, for the servers that they know, while there are at most this many.
const ENTRIES_KEPT_MAX: usize = 64;

#[derive(Default)]
pub(crate) struct Uplinks(Mutex<HashMap<String, Arc<LazyUplink>>>);

/// The uplink for one address, which is connected on demand, and the servers that it can connect to.
struct LazyUplink {
    servers: Arc<Servers>,
    /// Locked while the uplink is connected, so that only one is made.
    uplink: tokio::sync::Mutex<Weak<Uplink>>,
}

impl Uplinks {
    /// Returns the uplink to the server at `host:port` or to another of its cluster, and connects if there is none.
    pub(crate) async fn get(&self, authority: &str, access: &Access) -> Result<Arc<Uplink>, TransportError> {
        let entry = self.entry(authority, access);
        let mut current = entry.uplink.lock().await;
        if let Some(uplink) = current.upgrade().filter(|uplink| !uplink.has_ended()) {
            return Ok(uplink);
        }
        let server = entry.servers.connect().await?;
        let uplink = Arc::new(Uplink::start(server, entry.servers.clone())?);
        *current = Arc::downgrade(&uplink);
        Ok(uplink)
    }

    /// Returns the entry for `host:port`, and adds it if there is none.
    fn entry(&self, authority: &str, access: &Access) -> Arc<LazyUplink> {
        let mut entries = lock(&self.0);
        // Peers may name any server, so forget those that are not used.
        let has_room = entries.len() <= ENTRIES_KEPT_MAX;
        entries.retain(|name, entry| {
            let is_needed = name == authority || is_used(entry);
            is_needed || (has_room && entry.servers.has_learned())
        });
        let new =
            || Arc::new(LazyUplink { servers: Arc::new(Servers::new(authority, access)), uplink: Default::default() });
        entries.entry(authority.to_owned()).or_insert_with(new).clone()
    }
}

/// Returns `true` if a call of `get` holds this entry, or its uplink is alive.
fn is_used(entry: &Arc<LazyUplink>) -> bool {
    Arc::strong_count(entry) > 1 || entry.uplink.try_lock().is_ok_and(|uplink| uplink.strong_count() > 0)
}
