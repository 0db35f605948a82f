//! Relays messages between nodes that cannot connect to each other.
//!
//! A node that does not listen can be reached only over the connections that it has made. Other nodes reach it through
//! the node that sent them a reference: they open a [tunnel](super::tunnel) through it, and run a session over that as
//! over any connection. The nodes in between keep no state, because each packet contains its route.

use std::sync::Arc;

use actor_core::{NodeId, SystemError};
use actor_transport::{Address, Connection};
use bytes::Bytes;

use super::{
    packet::{Hops, Packet, RELAY, Relayed, TunnelNumber, send_packet},
    tunnel,
    tunnels::Tunnels,
};
use crate::{
    connect::{accept::welcome_unlisted, terms::Terms},
    link::peer_key::PeerKey,
    node::{Inner, PeerLink, extension::Extension},
    operations::operation::Responder,
};

/// Maximum number of nodes between the two ends of a tunnel.
const RELAYS_MAX: usize = 4;

/// Connects to a node through another one.
///
/// # Errors
/// Fails if there is no connection to `relay`, or if `relay` cannot reach the node or refuses to relay.
pub(crate) async fn connect(inner: &Arc<Inner>, relay: NodeId, to: NodeId) -> Result<Box<dyn Connection>, SystemError> {
    let link = match direct(inner, relay) {
        Some(link) => link,
        None => {
            inner.link_by_id(relay)?.settled().await;
            direct(inner, relay).ok_or(SystemError::UnknownNode { node: relay })?
        }
    };
    let number = inner.mint_call();
    let open = Packet::Open { to, route: vec![inner.id], tunnel: number };
    let Hops(route) = send_packet(&link, open, Bytes::new()).await?;
    let route = route.unwrap_or_default();
    let leads_there = route.starts_with(&[inner.id, relay]) && route.last() == Some(&to);
    if route.len() > RELAYS_MAX + 2 || !leads_there {
        return Err(RELAY.bad_arguments(&"the route does not lead there"));
    }
    tunnel::open(link, route, TunnelNumber { is_openers: true, number })
}

/// Relays a packet, or processes it if this node is the last on its route.
pub(super) fn relay(link: &Arc<PeerLink>, Relayed(packet, rest): Relayed, reply: Responder<Hops>) {
    // A server that this node has dialed may still bring the answers for a tunnel that this node has opened.
    if link.guest.is_some() {
        return reply.send(RELAY.permission.check(link).map(|()| Hops(None)));
    }
    match packet {
        Packet::Open { to, route, tunnel } => match find_way(link, to, route) {
            Ok((route, None)) => accept_tunnel(link, route, tunnel, reply),
            Ok((route, Some(next))) => pass_on(link, &next, Packet::Open { to, route, tunnel }, rest, reply),
            Err(error) => reply.send(Err(error)),
        },
        Packet::Data { route, tunnel } => {
            let position = route.iter().position(|node| *node == link.inner.id);
            let previous = position.and_then(|position| route.get(position.checked_sub(1)?));
            if previous != Some(&link.peer()) || route.len() > RELAYS_MAX + 2 {
                return reply.send(Err(RELAY.bad_arguments(&"the packet has left its route")));
            }
            let Some(&node) = position.and_then(|position| route.get(position + 1)) else {
                return Tunnels::of(&link.inner).receive(link.peer(), &route, tunnel, rest, reply);
            };
            let next = || direct(&link.inner, node).ok_or(SystemError::UnknownNode { node });
            match RELAY.permission.check(link).and_then(|()| next()) {
                Ok(next) => pass_on(link, &next, Packet::Data { route, tunnel }, rest, reply),
                Err(error) => reply.send(Err(error)),
            }
        }
    }
}

/// Counts a peer's packets in flight through this node: each of them holds a clone of the `Arc` around this.
#[derive(Default)]
struct PacketsInFlight;

/// Sends a packet of a peer to the next node, and the answer back to the peer.
fn pass_on(link: &PeerLink, next: &Arc<PeerLink>, packet: Packet, rest: Bytes, reply: Responder<Hops>) {
    let in_flight = link.state::<PacketsInFlight>();
    // The link's own clone is not a packet.
    if Arc::strong_count(&in_flight) - 1 > link.inner.limits.relayed_per_peer_max {
        let what =
            format!("node {} relays too much through this node (see `Limits::relayed_per_peer_max`)", link.peer())
                .into();
        return reply.send(Err(SystemError::Overloaded { what }));
    }
    let answer = send_packet(next, packet, rest);
    link.inner.runtimes.serve(Box::pin(async move {
        let answer = answer.await;
        drop(in_flight);
        reply.send(answer);
    }));
}

/// Returns the route including this node, and the link to the next node. The link is `None` if this node is the
/// last.
fn find_way(
    link: &PeerLink,
    to: NodeId,
    mut route: Vec<NodeId>,
) -> Result<(Vec<NodeId>, Option<Arc<PeerLink>>), SystemError> {
    let inner = &link.inner;
    if route.last() != Some(&link.peer()) || route.contains(&inner.id) || route.len() > RELAYS_MAX + 1 {
        return Err(RELAY.bad_arguments(&"the route is too long or does not lead here"));
    }
    route.push(inner.id);
    if to == inner.id {
        return Ok((route, None));
    }
    RELAY.permission.check(link)?;
    let relays = inner.peers.addresses(to).iter().filter_map(Address::through).collect::<Vec<_>>();
    let mut next = std::iter::once(to).chain(relays).filter(|node| !route.contains(node));
    let next = next.find_map(|node| direct(inner, node)).ok_or(SystemError::UnknownNode { node: to })?;
    // Its answers would be refused.
    if !next.is_trusted() {
        return Err(next.lacks_trust(&format!("node {} cannot be reached through a relay", next.peer())));
    }
    Ok((route, Some(next)))
}

/// Opens this node's end of a tunnel that another node has asked for, and accepts a session over it.
fn accept_tunnel(link: &Arc<PeerLink>, route: Vec<NodeId>, number: u64, reply: Responder<Hops>) {
    // The peer at the other end would be a guest that was given nothing.
    if !link.is_trusted() {
        return reply.send(RELAY.permission.check(link).map(|()| Hops(None)));
    }
    // A peer that holds no reference from this node has none to pass on, so no node has a reason to connect through
    // it.
    if !link.inner.lent.has(PeerKey::of_node(link.peer())) {
        let why = format!("node {} holds no reference that it could have passed on", link.peer());
        return reply.send(Err(SystemError::Unauthorized { why: why.into() }));
    }
    let back = route.iter().rev().copied().collect();
    match tunnel::open(link.clone(), back, TunnelNumber { is_openers: false, number }) {
        Ok(tunnel) => {
            reply.send(Ok(Hops(Some(route))));
            let welcome = welcome_unlisted(link.inner.clone(), tunnel, Terms::default());
            link.inner.runtimes.serve(Box::pin(async { drop(welcome.await) }));
        }
        Err(error) => reply.send(Err(error)),
    }
}

/// Returns the link to a node, if it is connected directly, without a relay.
fn direct(inner: &Inner, node: NodeId) -> Option<Arc<PeerLink>> {
    inner.peers.attached(node).filter(|link| !link.is_relayed())
}
