//! The id of a call that is to take effect once.

use bytes::Bytes;

use crate::{SystemError, forms::Refusal};

/// Identifies a call that is to take effect once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OnceId {
    /// The caller, as a random number. One system may appear as several callers.
    pub caller: u64,
    /// The call's number. Each call of a caller has a higher one than those before.
    pub number: u64,
    /// The caller's oldest call that has no result yet. Results of earlier ones are no longer needed.
    pub oldest: u64,
}

impl OnceId {
    /// The key of the metadata that names the owner of an idempotency key, in a call without a `user`.
    #[doc(hidden)]
    pub const OWNER: &str = "idempotency-owner";
    /// The owner of the idempotency keys of all guests without a user.
    #[doc(hidden)]
    pub const GUESTS: &str = "guests without a user";

    /// Returns the id of a call with a key of its caller's choice. `fingerprint` stands for its method and arguments.
    ///
    /// Such an id reports all other numbers of its caller as over. So a node that knows nothing of keys also refuses a
    /// key that is reused.
    #[doc(hidden)]
    #[must_use]
    pub fn of_key(key: u64, fingerprint: u64) -> Self {
        Self { caller: key, number: fingerprint >> 1, oldest: u64::MAX }
    }

    /// Returns `true` if the call has a key of its caller's choice. `caller` then stands for the key.
    #[must_use]
    pub fn has_key(self) -> bool {
        self.oldest == u64::MAX
    }

    /// Returns what `Storage::result_of` returns for a key that another call has used.
    #[must_use]
    pub fn reused_key() -> Bytes {
        Bytes::from_static(b"\xffreused!")
    }

    /// Returns `true` if a call has failed because another call has used its key.
    #[must_use]
    pub fn is_reused_key(error: &SystemError) -> bool {
        Refusal::of(error) == Some(Refusal::ReusedKey)
    }
}
