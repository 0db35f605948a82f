//! Relays messages between nodes that cannot connect to each other.
//!
//! A node that does not listen can be reached only over the connections that it has made. Other nodes reach it through
//! the node that sent them a reference: they open a [tunnel](super::tunnel) through it, and run a session over that as
//! over any connection. The nodes in between keep no state, because each packet contains its route.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use actor_core::{EncodeBuffer, NodeId, Postcard, RemoteCall, SystemError};
use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

use super::{
    tunnel::{Packet, Tunnel},
    tunnels::TunnelNumber,
};
use crate::{
    Address,
    node::{
        Inner, Link,
        calls::{operation::Operation, reply::NodeReply},
        connect::{
            announced::retain_meaningful,
            peers::{address_through, relay_in},
        },
    },
};

/// Maximum number of nodes between the two ends of a tunnel.
const RELAYS_MAX: usize = 4;

/// Connects to a node through another one.
///
/// # Errors
/// Fails if there is no connection to `relay`, or if `relay` cannot reach the node or refuses to relay.
pub(crate) async fn connect(inner: &Arc<Inner>, relay: NodeId, to: NodeId) -> Result<Tunnel, SystemError> {
    let link = match inner.direct(relay) {
        Some(link) => link,
        None => {
            inner.link_by_id(relay)?.settled().await;
            inner.direct(relay).ok_or(SystemError::UnknownNode { node: relay })?
        }
    };
    let number = inner.mint_call();
    let open = Packet::Open { to, route: vec![inner.id], tunnel: number };
    let route: Vec<NodeId> = inner.send_packet(&link, &open, Bytes::new()).await?;
    if route.len() > RELAYS_MAX + 2 || route.get(..2) != Some(&[inner.id, relay]) || route.last() != Some(&to) {
        return Err(Operation::Relay.bad_arguments(&"the route does not lead there"));
    }
    Tunnel::new(link, route, TunnelNumber { is_openers: true, number })
}

impl Link {
    /// Relays a packet, or processes it if this node is the last on its route.
    pub(crate) fn relay(self: &Arc<Self>, body: &Bytes, reply: NodeReply) {
        let bad = |why: &str| Operation::Relay.bad_arguments(&why);
        let (packet, rest) = match Postcard::take_own::<Packet>(body) {
            Ok((packet, rest)) => (packet, body.slice_ref(rest)),
            Err(error) => return reply.fail(bad(&error.to_string())),
        };
        match packet {
            Packet::Open { to, route, tunnel } => match self.find_way(to, route) {
                Ok((route, None)) => self.accept_tunnel(route, tunnel, reply),
                Ok((route, Some(next))) => {
                    self.pass_on::<Vec<NodeId>>(next, Packet::Open { to, route, tunnel }, rest, reply);
                }
                Err(error) => reply.fail(error),
            },
            Packet::Data { route, tunnel } => {
                let position = route.iter().position(|node| *node == self.inner.id);
                let before = position.and_then(|position| route.get(position.checked_sub(1)?));
                if before != Some(&self.peer()) || route.len() > RELAYS_MAX + 2 {
                    return reply.fail(bad("the packet has left its route"));
                }
                let Some(next) = position.and_then(|position| route.get(position + 1)) else {
                    return self.inner.tunnels.receive(&route, tunnel, rest, reply.into());
                };
                match self.may_ask(Operation::Relay).map(|()| self.inner.direct(*next)) {
                    Ok(Some(link)) => self.pass_on::<()>(link, Packet::Data { route, tunnel }, rest, reply),
                    Ok(None) => reply.fail(SystemError::UnknownNode { node: *next }),
                    Err(error) => reply.fail(error),
                }
            }
        }
    }

    /// Returns the addresses that the peer gives for a node. If none of them can be dialed, adds the peer itself as a
    /// relay.
    pub(crate) fn ways_to(&self, addresses: &[String]) -> Vec<Address> {
        let mut addresses = addresses.to_vec();
        // A relayed peer may be on this machine, and cannot be a relay in place of these addresses.
        if let Some(peer) = self.identity.get().filter(|peer| !peer.is_relayed()) {
            retain_meaningful(&mut addresses, peer.remote(), peer.proof());
        }
        let mut ways: Vec<Address> = addresses.iter().filter_map(|address| address.parse().ok()).collect();
        ways.retain(|address| relay_in(address) != Some(self.inner.id));
        if ways.iter().all(|address| relay_in(address).is_some()) && !self.is_relayed() {
            ways.extend(address_through(self.peer()));
        }
        ways
    }

    /// Returns the route including this node, and the link to the next node. The link is `None` if this node is the
    /// last.
    fn find_way(&self, to: NodeId, mut route: Vec<NodeId>) -> Result<(Vec<NodeId>, Option<Arc<Link>>), SystemError> {
        let inner = &self.inner;
        if route.last() != Some(&self.peer()) || route.contains(&inner.id) || route.len() > RELAYS_MAX + 1 {
            return Err(Operation::Relay.bad_arguments(&"the route is too long or does not lead here"));
        }
        route.push(inner.id);
        if to == inner.id {
            return Ok((route, None));
        }
        self.may_ask(Operation::Relay)?;
        let relays = inner.peers.addresses(to).iter().filter_map(relay_in).collect::<Vec<_>>();
        let mut next = std::iter::once(to).chain(relays).filter(|node| !route.contains(node));
        let next = next.find_map(|node| inner.direct(node)).ok_or(SystemError::UnknownNode { node: to })?;
        Ok((route, Some(next)))
    }

    fn accept_tunnel(self: &Arc<Self>, route: Vec<NodeId>, number: u64, reply: NodeReply) {
        // A peer that holds no reference from this node has none to pass on, so no node has a reason to connect through
        // it.
        if !self.inner.lent.has(self.peer()) {
            let why = format!("node {} holds no reference that it could have passed on", self.peer());
            return reply.fail(SystemError::Unauthorized { why: why.into() });
        }
        let back = route.iter().rev().copied().collect();
        match Tunnel::new(self.clone(), back, TunnelNumber { is_openers: false, number }) {
            Ok(tunnel) => {
                reply.encoded(&route);
                self.inner.serve(Box::pin(self.inner.clone().welcome_relayed(Box::new(tunnel))));
            }
            Err(error) => reply.fail(error),
        }
    }

    /// Sends a packet of this peer to the next node, and the answer back to the peer.
    fn pass_on<R: DeserializeOwned + Serialize + Send + 'static>(
        &self,
        next: Arc<Link>,
        packet: Packet,
        rest: Bytes,
        reply: NodeReply,
    ) where
        Postcard: actor_core::Codec<R>,
    {
        match self.relayed.clone().try_acquire_owned().ok() {
            Some(place) => self.inner.send_in_order::<R>(next, packet, rest, move |answer| {
                drop(place);
                reply.answer_with(answer);
            }),
            None => {
                let what = format!("node {} relays too much through this node", self.peer()).into();
                reply.fail(SystemError::Overloaded { what });
            }
        }
    }
}

impl Inner {
    /// Returns the link to a node, if it is connected directly, without a relay.
    fn direct(&self, node: NodeId) -> Option<Arc<Link>> {
        self.peers.attached(node).filter(|link| !link.is_relayed())
    }

    /// Sends a packet before this method returns, so that packets keep their order. `done` receives the answer.
    pub(crate) fn send_in_order<R: DeserializeOwned + Send + 'static>(
        self: &Arc<Self>,
        link: Arc<Link>,
        packet: Packet,
        rest: Bytes,
        done: impl FnOnce(Result<R, SystemError>) + Send + 'static,
    ) {
        let inner = self.clone();
        let mut answer: Pin<Box<dyn Future<Output = Result<R, SystemError>> + Send>> =
            Box::pin(async move { inner.send_packet(&link, &packet, rest).await });
        match answer.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(answer) => done(answer),
            Poll::Pending => drop(self.serve(Box::pin(async move { done(answer.await) }))),
        }
    }

    async fn send_packet<R: DeserializeOwned>(
        &self,
        link: &Arc<Link>,
        packet: &Packet,
        rest: Bytes,
    ) -> Result<R, SystemError> {
        let mut body = EncodeBuffer::new();
        let header = postcard::to_allocvec(packet).map_err(|error| Operation::Relay.bad_arguments(&error))?;
        body.put_slice(&header);
        body.put_bytes(rest);
        // The timeout is the longest time for which any connection may stall.
        link.ask_encoded(Operation::Relay, body, &RemoteCall::new(self.limits.write_stall_max)).await
    }
}
