//! The metadata that an untrusted peer gets with the calls of this node.
//!
//! A value that was set for a call is meant for its callee. An inherited one comes from another caller, and may be its secret.

use actor_core::{Header, OnceId};
use actor_wire::forms::USER;

use crate::node::PeerLink;

/// The keys under which clients of other frameworks send their credentials.
const SECRET_KEYS: [&str; 3] = ["authorization", "cookie", "api-key"];

impl PeerLink {
    /// Encodes the chain of a call to a guest. It inherits metadata only from a call of the guest's own user.
    pub(crate) fn chain_for_guest(&self, header: &Header) -> Vec<u8> {
        let Some(parent) = &header.parent else { return header.encode_chain() };
        let mut chain = parent.to_chain();
        let (inherited, user) = parent.inherited_metadata();
        if user.is_none() || user != self.user() {
            chain.metadata.drain(..inherited.count());
        }
        // What is set together with a user, as by the hook of a gateway, belongs to that user.
        let names_other_user = chain.metadata.iter().any(|(key, user)| *key == USER && Some(*user) != self.user());
        if names_other_user && self.inner.guests.has_users() {
            chain.metadata.clear();
        }
        chain.metadata.retain(|(key, _)| *key != OnceId::OWNER);
        header.encode_with(Some(chain))
    }

    /// Encodes the chain of a call without the credentials that it inherits, if it has any and the server may be untrusted.
    #[inline]
    pub(crate) fn chain_for_untrusted_server(&self, header: &Header) -> Option<Vec<u8>> {
        if header.parent.is_none() || self.guest.is_some() || self.is_trusted() {
            return None;
        }
        without_inherited_secrets(header)
    }
}

fn without_inherited_secrets(header: &Header) -> Option<Vec<u8>> {
    let parent = header.parent.as_ref()?;
    let (inherited, _) = parent.inherited_metadata();
    let is_secret = |key: &&str| SECRET_KEYS.iter().any(|secret| secret.eq_ignore_ascii_case(key));
    let secrets: Vec<_> = inherited.map(|(key, _)| key).filter(is_secret).collect();
    if secrets.is_empty() {
        return None;
    }
    let mut chain = parent.to_chain();
    chain.metadata.retain(|(key, _)| !secrets.contains(key));
    Some(header.encode_with(Some(chain)))
}
