//! The addresses that nodes announce to each other.

use std::net::IpAddr;

use actor_core::SystemError;
use actor_transport::{Address, Proof};

use crate::protocol::ADDRESS_LENGTH_MAX;

/// The addresses that the user has given to [`advertise`](crate::NodeBuilder::advertise).
pub(crate) struct Advertised(Vec<Address>);

impl Advertised {
    /// Checks that each address could lead to one of the listeners.
    pub(crate) fn new(advertised: Vec<Address>, listeners: &[Address]) -> Result<Self, SystemError> {
        if let Some(long) = advertised.iter().chain(listeners).find(|at| at.as_str().len() > ADDRESS_LENGTH_MAX) {
            let why = format!("it is longer than the {ADDRESS_LENGTH_MAX} bytes that a node can tell its peers").into();
            return Err(SystemError::BadAddress { address: long.shown().into(), why });
        }
        for address in &advertised {
            let wrong = |why: &str| SystemError::BadAddress { address: address.shown().into(), why: why.into() };
            let Some(listener) = listeners.iter().find(|listener| leads_to(address, listener, listeners)) else {
                return Err(wrong("it is advertised, but the node listens on no address with this scheme"));
            };
            if address.is_unspecified() {
                return Err(wrong("other nodes cannot connect to it; advertise a host name or an IP address"));
            }
            if listener.server().1.is_some() && address.server().1.is_none() {
                return Err(wrong("expected `host:port` after the scheme, with a port from 0 to 65535"));
            }
        }
        Ok(Self(advertised))
    }

    pub(crate) fn addresses(&self) -> &[Address] {
        &self.0
    }

    /// Returns `true` if another address is announced in place of a listener's own.
    pub(crate) fn replaces(&self, listener: &Address, listeners: &[Address]) -> bool {
        self.0.iter().any(|address| leads_to(address, listener, listeners))
    }

    /// Returns the addresses to announce, each with the position of its listener, in that order.
    pub(crate) fn announced(&self, listeners: &[Address]) -> Result<Vec<(usize, Address)>, SystemError> {
        let mut announced = Vec::new();
        for (place, listener) in listeners.iter().enumerate() {
            if !self.replaces(listener, listeners) {
                announced.push((place, listener.clone()));
                continue;
            }
            // The first address of a scheme belongs to its first listener, and so on. The last listener takes the rest.
            let count = |others: &[Address]| others.iter().filter(|other| other.scheme() == listener.scheme()).count();
            let (before, rest) = listeners.split_at(place);
            let own = self.0.iter().filter(|address| leads_to(address, listener, listeners)).skip(count(before));
            let is_last = count(rest) == 1;
            let own_max = if is_last { usize::MAX } else { 1 };
            for address in own.take(own_max) {
                // Port 0 stands for the port of the listener.
                announced.push(match (address.server().1, listener.server().1) {
                    (Some(0), Some(port)) => (place, address.with_port(port)?),
                    _ => (place, address.clone()),
                });
            }
        }
        Ok(announced)
    }
}

/// Returns `true` if an advertised address can stand for a listener. A proxy may end TLS in front of a `ws` listener.
fn leads_to(address: &Address, listener: &Address, listeners: &[Address]) -> bool {
    if address.scheme() == listener.scheme() {
        return true;
    }
    address.scheme() == "wss"
        && listener.scheme() == "ws"
        && listeners.iter().all(|listener| listener.scheme() != "wss")
}

/// Removes the addresses that mean something else at the other end of a connection. Between two machines, these are
/// `0.0.0.0` and `localhost`, at which each machine finds only its own nodes.
pub(crate) fn retain_meaningful(addresses: &mut Vec<String>, remote: &str, proof: &Proof) {
    let is_far = matches!(proof, Proof::Relayed { .. })
        || remote.parse::<IpAddr>().is_ok_and(|remote| !remote.to_canonical().is_loopback());
    if is_far {
        addresses.retain(|text| !text.parse().is_ok_and(|at: Address| at.is_unspecified() || at.is_loopback()));
    }
}
