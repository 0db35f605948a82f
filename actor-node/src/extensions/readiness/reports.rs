//! The messages by which a client learns whether a server is ready (`docs/protocol.md`, section 13).

use std::sync::{
    Arc, Mutex, OnceLock, Weak,
    atomic::{AtomicBool, Ordering},
};

use actor_wire::{IN_PAGE, lock};
use bytes::Bytes;

use super::Readiness;
use crate::{
    extensions::inspect::health::{is_ready, may_change_by_itself},
    node::{Inner, PeerLink, extension::Extension},
};

/// The first and only byte of each system message.
const QUESTION: u8 = 64;
const READY: u8 = 65;
const NOT_READY: u8 = 66;

/// What a server has last reported. It counts as ready until it has.
#[derive(Default)]
pub(crate) struct ServerReadiness {
    is_asked: AtomicBool,
    is_unready: AtomicBool,
}

impl ServerReadiness {
    /// Asks the peer of `link`, or this node if there is no link. The report arrives before the reply to any later request.
    pub(crate) fn ask(inner: &Arc<Inner>, link: Option<&Arc<PeerLink>>) -> Arc<Self> {
        let Some(link) = link else { return ask_own(inner) };
        let readiness = link.state::<Self>();
        if !readiness.is_asked.load(Ordering::Relaxed) {
            readiness.is_asked.store(send(link, QUESTION), Ordering::Relaxed);
        }
        readiness
    }

    #[inline]
    pub(crate) fn is_ready(&self) -> bool {
        !self.is_unready.load(Ordering::Relaxed)
    }

    fn set(&self, is_ready: bool) {
        self.is_unready.store(!is_ready, Ordering::Relaxed);
    }
}

/// The clients that have asked whether this node is ready.
#[derive(Default)]
pub(super) struct Askers {
    peers: Mutex<Vec<Asker>>,
    /// Set if the node is one of its own replicas.
    own: OnceLock<Arc<ServerReadiness>>,
}

struct Asker {
    link: Weak<PeerLink>,
    /// What the peer believes.
    is_ready: bool,
}

/// Set once the peer of a link is among the askers.
#[derive(Default)]
struct HasAsked(AtomicBool);

impl Askers {
    pub(super) fn has_any(&self) -> bool {
        self.own.get().is_some() || !lock(&self.peers).is_empty()
    }

    /// Reports to the clients that believe otherwise. Returns `false` if a connection had no room for that.
    pub(super) fn report(&self, is_ready: bool) -> bool {
        if let Some(own) = self.own.get() {
            own.set(is_ready);
        }
        let mut peers = lock(&self.peers);
        peers.retain(Asker::is_connected);
        for asker in peers.iter_mut() {
            asker.report(is_ready);
        }
        peers.iter().all(|asker| asker.is_ready == is_ready)
    }

    fn add(&self, link: &Arc<PeerLink>) {
        let mut peers = lock(&self.peers);
        // Remove the lost peers before the list grows. Then make room for as many again, so that this happens rarely.
        if peers.len() == peers.capacity() {
            peers.retain(Asker::is_connected);
            let length = peers.len();
            peers.reserve(length);
        }
        let mut asker = Asker { link: Arc::downgrade(link), is_ready: true };
        // Under the lock, so that the report of a later change includes this peer.
        let is_ready = is_ready(&link.inner);
        asker.report(is_ready);
        let is_reported = asker.is_ready == is_ready;
        peers.push(asker);
        drop(peers);
        if !is_reported || may_change_by_itself(&link.inner) {
            Readiness::of(&link.inner).look_again(&link.inner);
        }
    }
}

impl Asker {
    fn is_connected(&self) -> bool {
        self.link.upgrade().is_some_and(|link| !link.is_closed())
    }

    fn report(&mut self, is_ready: bool) {
        if self.is_ready != is_ready
            && let Some(link) = self.link.upgrade()
            && send(&link, if is_ready { READY } else { NOT_READY })
        {
            self.is_ready = is_ready;
        }
    }
}

/// Returns `true` for a system message that is meant for this module.
pub(crate) fn is_about_readiness(payload: &[u8]) -> bool {
    matches!(payload, [QUESTION | READY | NOT_READY, ..])
}

/// Handles a system message of a peer.
pub(super) fn receive(link: &PeerLink, payload: &[u8]) {
    match payload {
        [READY, ..] => link.state::<ServerReadiness>().set(true),
        [NOT_READY, ..] => link.state::<ServerReadiness>().set(false),
        [QUESTION, ..] if !IN_PAGE => {
            let has_asked = link.state::<HasAsked>().0.swap(true, Ordering::Relaxed);
            if !has_asked && let Some(link) = link.this() {
                Readiness::of(&link.inner).askers.add(&link);
            }
        }
        _ => {}
    }
}

fn ask_own(inner: &Arc<Inner>) -> Arc<ServerReadiness> {
    let readiness = Readiness::of(inner);
    let own = readiness.askers.own.get_or_init(Arc::default).clone();
    if !IN_PAGE && !own.is_asked.swap(true, Ordering::Relaxed) {
        own.set(is_ready(inner));
        // That also corrects the value, if it has changed since it was read.
        readiness.look_again(inner);
    }
    own
}

/// Returns `false` if the connection has ended, or has no room.
fn send(link: &PeerLink, message: u8) -> bool {
    link.with(|session| session.system(Bytes::copy_from_slice(&[message]))).is_ok()
}
