//! Lets a node that has lost a session replace it, although its peer has not noticed the loss yet.
//!
//! Each side puts a token into its hello: a tag and a secret. An acceptor that has a session with the dialer's id already
//! names the tag of that session. The dialer shows the secret only if it has lost the session. Other nodes do not know the
//! secret, so they cannot end a session by claiming an id.

use std::{
    collections::BTreeSet,
    hash::{Hash, Hasher},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
};

use actor_wire::{lock, runtime::random};

use crate::protocol::{PeerHello, SessionToken};

/// The tokens of a node. They are hashes with a random key, so nothing has to be kept of a session that was lost.
pub(crate) struct Tokens {
    key: (u64, u64),
    minted: AtomicU64,
    in_use: Arc<Mutex<BTreeSet<u64>>>,
}

/// The token of a handshake or a session. Once this is dropped, the session counts as lost.
pub(crate) struct OwnToken {
    pub(super) token: SessionToken,
    in_use: Arc<Mutex<BTreeSet<u64>>>,
}

impl Tokens {
    /// Creates the token for a new handshake.
    pub(super) fn mint(&self) -> OwnToken {
        let tag = self.hash(("tag", self.minted.fetch_add(1, Ordering::Relaxed)));
        lock(&self.in_use).insert(tag);
        OwnToken { token: self.token_of(tag), in_use: self.in_use.clone() }
    }

    /// Returns the token with this tag, by which a dialer proves that it has lost that session. Returns `None` while
    /// the token is still in use.
    pub(super) fn lost(&self, tag: u64) -> Option<SessionToken> {
        let in_use = lock(&self.in_use);
        if in_use.contains(&tag) { None } else { Some(self.token_of(tag)) }
    }

    /// Derives the secret of a token from its tag and the node's key.
    fn token_of(&self, tag: u64) -> SessionToken {
        let half = |name: &str| u128::from(self.hash((name, tag)));
        SessionToken { tag, secret: (half("high") << 64 | half("low")).to_le_bytes() }
    }

    fn hash(&self, value: (&str, u64)) -> u64 {
        #[allow(deprecated, reason = "its successor takes no key, and has none that is secret in a web page")]
        let mut hasher = std::hash::SipHasher::new_with_keys(self.key.0, self.key.1);
        value.hash(&mut hasher);
        hasher.finish()
    }
}

impl Default for Tokens {
    fn default() -> Self {
        Self { key: (random(), random()), minted: AtomicU64::new(0), in_use: Arc::default() }
    }
}

impl Drop for OwnToken {
    fn drop(&mut self) {
        lock(&self.in_use).remove(&self.token.tag);
    }
}

/// Returns `true` if the sender of a hello has lost the session for which it gave this token.
pub(super) fn has_lost(hello: &PeerHello, token: Option<SessionToken>) -> bool {
    token.is_some() && hello.lost_token == token
}
