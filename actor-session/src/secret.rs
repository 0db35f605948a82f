//! Proves that two nodes know the same secret, without sending it (`docs/protocol.md`, section 3).

#[cfg(feature = "proofs")]
mod proving {
    use std::fmt;

    use hmac::{Hmac, KeyInit, Mac};
    use sha2::Sha256;

    use super::{PROOF_LENGTH, Role};

    /// A secret that both nodes of a connection know. Its proofs are valid for this connection only.
    #[derive(Clone)]
    pub struct Secret {
        key: [u8; 32],
        nonce: [u8; 32],
        binding: Option<[u8; 32]>,
        /// `true` if the acceptor may lack the binding.
        allows_unbound: bool,
    }

    impl Secret {
        /// Creates a secret.
        ///
        /// `nonce` is random bits that are used only once. `binding` is the value that the transport binds this
        /// connection to, if it has one.
        #[must_use]
        pub fn new(key: [u8; 32], nonce: [u8; 32], binding: Option<[u8; 32]>) -> Self {
            Self { key, nonce, binding, allows_unbound: false }
        }

        /// Lets a dialer do without the binding if the acceptor does, because a proxy has ended TLS in front of it.
        #[doc(hidden)]
        #[must_use]
        pub fn allow_unbound(self) -> Self {
            Self { allows_unbound: true, ..self }
        }

        /// Returns the secret as an acceptor has proven it, with or without the binding. `None` if the proof is wrong.
        pub(crate) fn as_proven(&self, proof: &[u8; PROOF_LENGTH], hello: &[u8], nonce: &[u8; 32]) -> Option<Self> {
            if self.is_proof(proof, Role::Acceptor, hello, nonce) {
                return Some(self.clone());
            }
            let unbound = Self { binding: None, ..self.clone() };
            if self.allows_unbound && unbound.is_proof(proof, Role::Acceptor, hello, nonce) {
                Some(unbound)
            } else {
                None
            }
        }

        pub(crate) fn nonce(&self) -> &[u8; 32] {
            &self.nonce
        }

        /// Returns the proof that `side` sends. On both sides, `hello` is the dialer's, and `nonce` is the acceptor's.
        /// The hello contains the dialer's nonce, so neither node accepts a proof from an earlier connection.
        pub(crate) fn prove(&self, side: Role, hello: &[u8], nonce: &[u8; 32]) -> [u8; PROOF_LENGTH] {
            self.mac(side, hello, nonce).finalize().into_bytes().into()
        }

        /// Returns `true` if the proof from `side` is valid. Takes the same time for every wrong proof.
        pub(crate) fn is_proof(&self, proof: &[u8; PROOF_LENGTH], side: Role, hello: &[u8], nonce: &[u8; 32]) -> bool {
            self.mac(side, hello, nonce).verify_slice(proof).is_ok()
        }

        fn mac(&self, side: Role, hello: &[u8], nonce: &[u8; 32]) -> Hmac<Sha256> {
            #[allow(clippy::expect_used, reason = "HMAC takes a key of any length")]
            let mut mac = Hmac::<Sha256>::new_from_slice(&self.key).expect("a key of 32 bytes");
            // All fields except the last have a fixed length, so different inputs never give the same bytes.
            mac.update(match side {
                Role::Acceptor => b"distributed-actor, secret, acceptor",
                Role::Dialer => b"distributed-actor, secret, dialer..",
            });
            mac.update(&[u8::from(self.binding.is_some())]);
            mac.update(&self.binding.unwrap_or_default());
            mac.update(nonce);
            mac.update(hello);
            mac
        }
    }

    impl fmt::Debug for Secret {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.debug_struct("Secret").field("binding", &self.binding.is_some()).finish_non_exhaustive()
        }
    }
}

#[cfg(feature = "proofs")]
pub use self::proving::Secret;

/// Length of a proof, in bytes.
pub(crate) const PROOF_LENGTH: usize = 32;

/// The node that a proof comes from. This is part of the proof, so a node cannot send back the proof it has received.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Dialer,
    Acceptor,
}

/// A secret cannot exist in a build that cannot prove one.
#[cfg(not(feature = "proofs"))]
#[derive(Debug, Clone)]
pub enum Secret {}

#[cfg(not(feature = "proofs"))]
impl Secret {
    pub(crate) fn nonce(&self) -> &[u8; 32] {
        match *self {}
    }

    pub(crate) fn as_proven(&self, _: &[u8; PROOF_LENGTH], _: &[u8], _: &[u8; 32]) -> Option<Self> {
        match *self {}
    }

    pub(crate) fn prove(&self, _: Role, _: &[u8], _: &[u8; 32]) -> [u8; PROOF_LENGTH] {
        match *self {}
    }

    pub(crate) fn is_proof(&self, _: &[u8; PROOF_LENGTH], _: Role, _: &[u8], _: &[u8; 32]) -> bool {
        match *self {}
    }
}
