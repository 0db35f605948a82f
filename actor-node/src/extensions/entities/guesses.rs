//! Finds a peer to ask for an entity, on a node that knows no member which hosts its type.
//!
//! Any server may have a type of the same name. So the servers that the program has named with `connect` come first.

use std::{
    collections::{BTreeSet, HashMap},
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use actor_core::{ActorId, Code, NodeId, SystemError};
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
        if let Some(host) = connected.filter(|host| inner.peers.is_requested(*host)) {
            return Ok(host);
        }
        let Candidates { first, .. } = Candidates::of(inner);
        let likeliest = first.iter().find(|peer| Some(peer.id) == connected).or_else(|| first.first());
        likeliest.map(|peer| peer.id).ok_or_else(|| not_hosted(id))
    }

    /// Returns a peer that knows the entity, or the only one that could.
    pub(super) async fn ask_around(
        &self,
        inner: &Arc<Inner>,
        id: &EntityId,
        timeout: Duration,
    ) -> Result<NodeId, SystemError> {
        let host = self.host(id.kind());
        let Candidates { first, mut others } = Candidates::of(inner);
        // A type that was found on the first ones is only away for a moment, as while its hosts restart.
        if others.is_empty() || first.iter().any(|peer| Some(peer.id) == host) {
            return self.ask_any(inner, id, first, timeout).await;
        }
        let refusal = match self.ask_each(inner, id, &first, timeout).await {
            Ok(peer) => return Ok(peer),
            Err(error) if lacks_type(&error) => error,
            // The type was found elsewhere before, when all of them lacked it.
            Err(error) if others.iter().any(|peer| Some(peer.id) == host) => {
                others.retain(|peer| Some(peer.id) == host);
                error
            }
            Err(error) => return Err(error),
        };
        // The refusal of a named server says more than that of one which the program has not meant.
        let round = self.next_round(others, host);
        let found = self.ask_round(inner, id, &round, timeout).await;
        found.map_err(|error| if host.is_none() && lacks_type(&error) { refusal } else { error })
    }

    /// Asks all of these peers, and returns the first one that knows the entity.
    ///
    /// # Errors
    /// One for which [`lacks_type`] holds only if it does for all.
    async fn ask_each(
        &self,
        inner: &Arc<Inner>,
        id: &EntityId,
        peers: &[PeerInfo],
        timeout: Duration,
    ) -> Result<NodeId, SystemError> {
        let mut answers: FuturesUnordered<_> = peers.iter().map(|peer| self.ask(inner, id, peer, timeout)).collect();
        let mut failure = None;
        let mut refusal = not_hosted(id);
        while let Some((peer, answer)) = answers.next().await {
            match answer {
                Ok(()) => return Ok(peer.id),
                Err(error) if lacks_type(&error) => refusal = error,
                Err(error) => failure = Some(error),
            }
        }
        Err(failure.unwrap_or(refusal))
    }

    /// Asks some of these peers, unless there is nothing to choose.
    async fn ask_any(
        &self,
        inner: &Arc<Inner>,
        id: &EntityId,
        peers: Vec<PeerInfo>,
        timeout: Duration,
    ) -> Result<NodeId, SystemError> {
        match &*self.next_round(peers, self.host(id.kind())) {
            [only] => Ok(only.id),
            round => self.ask_round(inner, id, round, timeout).await,
        }
    }

    /// Asks the former host and other peers at the same time. Returns the first one that knows the entity.
    ///
    /// # Errors
    /// If the former host was asked, its error, so that other peers do not affect the wait for its return. Otherwise a
    /// final error of any peer is preferred, then `ShuttingDown`, and then the error of the first peer.
    async fn ask_round(
        &self,
        inner: &Arc<Inner>,
        id: &EntityId,
        round: &[PeerInfo],
        timeout: Duration,
    ) -> Result<NodeId, SystemError> {
        let host = self.host(id.kind());
        let first = round.first().ok_or_else(|| not_hosted(id))?.id;
        // A peer without a connection may be silent, so its answer is not awaited. Asking dials it, so a later round
        // awaits it if it is there.
        let is_awaited = |peer: &PeerInfo| peer.id == first || peer.connected;
        let mut awaited = round.iter().filter(|peer| is_awaited(peer)).count();
        let mut answers: FuturesUnordered<_> = round.iter().map(|peer| self.ask(inner, id, peer, timeout)).collect();
        let mut failure = None;
        let mut refusal = None;
        let mut leaving = None;
        while awaited > 0
            && let Some((peer, answer)) = answers.next().await
        {
            match answer {
                Ok(()) => return Ok(peer.id),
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

    /// Asks a peer at once whether it knows the entity.
    fn ask<'a>(
        &'a self,
        inner: &'a Arc<Inner>,
        id: &'a EntityId,
        peer: &'a PeerInfo,
        timeout: Duration,
    ) -> impl Future<Output = (&'a PeerInfo, Result<(), SystemError>)> {
        let link = inner.link_by_id(peer.id).inspect_err(|error| self.note_restart(inner, id, error));
        let asking = link.map(|link| LOOK_UP.ask_within(&link, &Sought(look_up_name(id), None), timeout));
        async move {
            let found = async { asking?.await }.await;
            (peer, found.map(|found| release_found(inner, peer.id, &found)))
        }
    }

    /// Tries all known peers, until `wanted` turns out to have replaced one of them. Returns `true` if each has answered instead.
    pub(super) async fn try_addresses(&self, inner: &Arc<Inner>, id: &EntityId, wanted: NodeId) -> bool {
        let reach = async |peer: NodeId| {
            let link = inner.link_by_id(peer)?;
            link.settled().await;
            // A connection may have outlived its peer.
            link.round_trip().await;
            link.failure().map_or(Ok(()), Err)
        };
        let with_address = inner.peers_to_ask().into_iter().filter(|peer| !peer.addresses.is_empty());
        let known: BTreeSet<_> = with_address.map(|peer| peer.id).collect();
        let mut answers: FuturesUnordered<_> = known.iter().copied().map(reach).collect();
        let mut have_all_answered = true;
        while !is_known(inner, wanted)
            && let Some(answer) = answers.next().await
        {
            match answer {
                Ok(()) => {}
                // A successor that was known before answers for itself.
                Err(SystemError::NodeReplaced { new, .. }) if known.contains(&new) => {}
                Err(error) => {
                    self.note_restart(inner, id, &error);
                    have_all_answered = false;
                }
            }
        }
        have_all_answered
    }

    /// Returns the former host if it is among these peers, and then those whose turn it is.
    fn next_round(&self, mut others: Vec<PeerInfo>, host: Option<NodeId>) -> Vec<PeerInfo> {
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

/// Returns `true` if this is a peer's answer that it has no such type, or none that it would show.
pub(super) fn lacks_type(error: &SystemError) -> bool {
    matches!(error, SystemError::WrongNode { .. } | SystemError::UnknownName { .. })
        || error.code() == Code::PermissionDenied
}

/// Returns `true` if this node has a connection to a node, or an address of it.
pub(super) fn is_known(inner: &Inner, node: NodeId) -> bool {
    inner.peers.attached(node).is_some() || !inner.peers.addresses(node).is_empty()
}

/// The peers that may know of entities. Each list has the connected ones first, and is then ordered by id.
pub(super) struct Candidates {
    pub(super) first: Vec<PeerInfo>,
    /// These are asked only if all of the first ones lack the type.
    pub(super) others: Vec<PeerInfo>,
}

impl Candidates {
    pub(super) fn of(inner: &Inner) -> Self {
        let mut peers = inner.peers_to_ask();
        peers.sort_by_key(|peer| (!peer.connected, peer.id));
        let is_requested = |peer: &PeerInfo| inner.peers.is_requested(peer.id);
        let is_trusted_server = |peer: &PeerInfo| !peer.addresses.is_empty() && inner.peers.is_trusted(peer.id);
        if peers.iter().any(is_trusted_server) || !peers.iter().any(is_requested) {
            return Self { first: peers, others: Vec::new() };
        }
        let (first, others) = peers.into_iter().partition(is_requested);
        Self { first, others }
    }
}
