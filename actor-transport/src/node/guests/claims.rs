//! What the node believes of a peer's calls, and what it shows a guest of the users of its own calls.
//!
//! A trusted peer may speak for any user, as a gateway does. A guest speaks for none, and a connection with a user only for that one.
//!
//! The node puts the user of a connection into the metadata of each call, and into the hash of its idempotency key.

use std::sync::atomic::Ordering;

use actor_core::{ChainLink, Header, OnceId};
use actor_wire::{RareFields, compat};

use crate::node::{PeerLink, connect::login::USER};

/// The name under which entities count the idempotency keys of all guests without a user.
const NO_USER: &str = "guests without a user";

impl PeerLink {
    /// Returns `true` if the peer's calls may name any user, and any post.
    pub(crate) fn speaks_for_all(&self) -> bool {
        self.is_trusted() && self.user().is_none()
    }

    /// Replaces what a call claims about its user by what this node knows.
    pub(crate) fn correct_claims(&self, chain: &mut Vec<ChainLink>, rare: &mut RareFields) {
        if self.speaks_for_all() {
            return;
        }
        chain.retain(|entry| !compat::needs_trust(entry));
        // Mix the user into the id of an `exactly_once` call, so that the peer cannot get another user's stored result.
        if let Some(once) = &mut rare.once {
            for route in self.inner.extensions.routes() {
                route.tie_to_user(once, self.user());
            }
        }
        match self.user() {
            Some(user) => chain.push(compat::metadata_link(USER, user)),
            None if rare.once.is_some() => chain.push(compat::metadata_link(OnceId::OWNER, NO_USER)),
            None => {}
        }
    }

    /// Encodes the chain of a call to a guest. Once a connection of this node has had a user, the chain names no other
    /// user than the guest's own.
    pub(crate) fn chain_for_guest(&self, header: &Header) -> Vec<u8> {
        let Some(parent) = &header.parent else { return header.encode_chain() };
        let mut links = parent.to_links();
        if self.inner.guests.hides_users.load(Ordering::Relaxed) {
            links.retain(|link| match compat::metadata_in(link) {
                Some((USER | OnceId::OWNER, name)) => Some(name) == self.user(),
                _ => true,
            });
        }
        compat::encode_chain(Some(links), header.rare.as_deref().unwrap_or(&RareFields::default()))
    }
}
