//! Finds a peer to ask for an entity, on a node that knows no member which hosts its type.

use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use actor_core::{ActorId, NodeId, SystemError};
use actor_entity::EntityId;
use actor_wire::{
    forms::{ASK_THERE, ASK_THERE_IF_KNOWN},
    lock,
};
use futures_util::{StreamExt, stream::FuturesUnordered};

use super::names::{look_up_name, not_hosted};
use crate::{
    connect::peers::PeerInfo,
    node::Inner,
    operations::lookup::{LOOK_UP, Sought},
};

/// How many peers are asked at once, besides the former host.
const ROUND_MAX: usize = 16;
/// Maximum number of kinds whose hosts are remembered. When it is reached, all are forgotten.
const KINDS_MAX: usize = 1024;

/// Which peers to ask for entities.
#[derive(Default)]
pub(crate) struct Guesses {
    /// For each kind, a peer through which one of its entities was found.
    hosts: Mutex<HashMap<Box<str>, NodeId>>,
    /// The index of the first peer to ask next time, if there are too many to ask all at once.
    turn: AtomicUsize,
}

impl Guesses {
    /// Returns the peer that is most likely to know the entity, without asking.
    pub(super) fn likeliest(&self, inner: &Inner, id: &EntityId) -> Result<NodeId, SystemError> {
        let connected = self.host(id.kind()).filter(|host| inner.peers.attached(*host).is_some());
        connected.or_else(|| peers_to_ask(inner).first().map(|peer| peer.id)).ok_or_else(|| not_hosted(id))
    }

    /// Asks the former host and other peers at the same time. Returns the first one that knows the entity.
    ///
    /// # Errors
    /// If the former host was asked, its error, so that other peers do not affect the wait for its return. Otherwise a
    /// final error of any peer is preferred, then `ShuttingDown`, and then the error of the first peer.
    pub(super) async fn ask_around(
        &self,
        inner: &Arc<Inner>,
        id: &EntityId,
        timeout: Duration,
    ) -> Result<NodeId, SystemError> {
        let host = self.host(id.kind());
        let round = self.next_round(inner, host);
        let first = match &*round {
            [] => return Err(not_hosted(id)),
            // With only one peer there is nothing to choose, so it is not asked here.
            [only] => return Ok(only.id),
            [first, ..] => first.id,
        };
        // A peer without a connection may be silent, so its answer is not awaited. Asking dials it, so a later round
        // awaits it if it is there.
        let is_awaited = |peer: &PeerInfo| peer.id == first || peer.connected;
        let mut awaited = round.iter().filter(|peer| is_awaited(peer)).count();
        let sought = Sought(look_up_name(id), None);
        let mut answers = FuturesUnordered::new();
        for peer in &round {
            let link = inner.link_by_id(peer.id).inspect_err(|error| self.note_restart(inner, id, error));
            let asking = link.map(|link| LOOK_UP.ask_within(&link, &sought, timeout));
            answers.push(async move { (peer, async { asking?.await }.await) });
        }
        let mut failure = None;
        let mut refusal = None;
        let mut leaving = None;
        while awaited > 0
            && let Some((peer, answer)) = answers.next().await
        {
            match answer {
                Ok(found) => {
                    release_found(inner, peer.id, &found);
                    return Ok(peer.id);
                }
                Err(error) if peer.id == first => failure = Some(error),
                Err(error) if host != Some(first) && is_final(&error) => refusal = Some(error),
                // This peer may be the entity's host, because a host leaves the cluster before it drains. A member
                // records no former host, so it cannot tell.
                Err(error @ SystemError::ShuttingDown) if host != Some(first) => leaving = Some(error),
                Err(_) => {}
            }
            if is_awaited(peer) {
                awaited -= 1;
            }
        }
        if failure.as_ref().is_some_and(is_final) {
            leaving = None;
        }
        Err(refusal.or(leaving).or(failure).unwrap_or_else(|| not_hosted(id)))
    }

    /// Returns the former host if it is still known, and then the peers whose turn it is.
    fn next_round(&self, inner: &Inner, host: Option<NodeId>) -> Vec<PeerInfo> {
        let mut others = peers_to_ask(inner);
        let mut round: Vec<_> = others.extract_if(.., |peer| Some(peer.id) == host).collect();
        if others.len() > ROUND_MAX {
            let turn = self.turn.fetch_add(ROUND_MAX, Ordering::Relaxed) % others.len();
            others.rotate_left(turn);
            others.truncate(ROUND_MAX);
        }
        round.append(&mut others);
        round
    }

    /// Returns the peer through which an entity of this kind was last found.
    pub(super) fn host(&self, kind: &str) -> Option<NodeId> {
        lock(&self.hosts).get(kind).copied()
    }

    /// Records that an entity was found by asking `peer` first.
    pub(super) fn found_through(&self, kind: &str, peer: NodeId) {
        let mut hosts = lock(&self.hosts);
        if hosts.len() >= KINDS_MAX {
            hosts.clear();
        }
        hosts.insert(kind.into(), peer);
    }

    /// Makes the successor of a peer known, if the error says that the peer was restarted.
    pub(super) fn note_restart(&self, inner: &Inner, id: &EntityId, error: &SystemError) {
        let SystemError::NodeReplaced { old, new } = error else { return };
        inner.peers.hear(*new, inner.peers.addresses(*old));
        if self.host(id.kind()) == Some(*old) {
            self.found_through(id.kind(), *new);
        }
    }
}

/// Releases the answer to a look-up, whose actor `peer` keeps alive for this node.
pub(super) fn release_found(inner: &Arc<Inner>, peer: NodeId, found: &ActorId) {
    if found.node() == peer && ![ASK_THERE, ASK_THERE_IF_KNOWN].contains(&found.instance()) {
        // Count the reference, and drop it at once: that has it released at the peer.
        drop(inner.hold_from(peer, found));
    }
}

/// Returns `true` if a look-up that has failed with this error would fail again.
pub(super) fn is_final(error: &SystemError) -> bool {
    !error.may_have_moved() && !matches!(error, SystemError::Deadline { .. })
}

/// Returns the peers that may know of entities: first the connected ones, and then by id.
pub(super) fn peers_to_ask(inner: &Inner) -> Vec<PeerInfo> {
    let mut peers = inner.peers_to_ask();
    peers.sort_by_key(|peer| (!peer.connected, peer.id));
    peers
}
