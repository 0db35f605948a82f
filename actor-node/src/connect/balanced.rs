//! Dials an address that has several nodes behind it, even if some of them are connected.

use std::sync::Arc;

use actor_core::SystemError;

use super::{dial::connect, failure::Failure, handshake::NO_NODE, known_addresses::Endpoint};
use crate::node::{Inner, PeerLink};

/// What a dial is for. The next one may reach another node, so one connection cannot do both.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Purpose {
    /// Asks for the node's id, which needs no login.
    Ask,
    /// Connects to the node, unless it is connected already.
    Connect,
    /// Connects, and then asks if that is needed to get a link.
    Link,
}

/// Which node a dial has reached.
pub(crate) enum Reached {
    ThisNode,
    Peer(Arc<PeerLink>),
    /// One that is connected already, and has not told its id.
    Connected,
    /// One that is not connected, and was only asked for its id.
    Unconnected,
}

impl Inner {
    /// Dials whichever node a load balancer leads to next.
    pub(crate) async fn dial_balanced(
        self: &Arc<Self>,
        endpoint: &Endpoint,
        purpose: Purpose,
    ) -> Result<Reached, SystemError> {
        self.caught_up().await;
        self.can_dial(&endpoint.address)?;
        self.connector.known_at.set_shared(&endpoint.address);
        let expected = if purpose == Purpose::Ask { Some(NO_NODE) } else { None };
        let mut answer = connect(self, endpoint, expected).await;
        if purpose == Purpose::Link && matches!(answer, Err(Failure::Duplicate)) {
            answer = connect(self, endpoint, Some(NO_NODE)).await;
        }
        let node = match answer {
            Ok(connection) => {
                let node = connection.agreed.peer().node;
                match self.adopt_at(endpoint, connection, None) {
                    Some(link) => return Ok(Reached::Peer(link)),
                    None => node,
                }
            }
            Err(Failure::Duplicate) => return Ok(Reached::Connected),
            Err(Failure::Replaced(node)) if node == self.id => return Ok(Reached::ThisNode),
            Err(Failure::Replaced(node)) => node,
            Err(failure) => return Err(failure.at(&endpoint.address.shown())),
        };
        if purpose == Purpose::Ask && self.peers.attached(node).is_none() {
            return Ok(Reached::Unconnected);
        }
        self.link_to_answering(endpoint, node).await.map(Reached::Peer)
    }
}
