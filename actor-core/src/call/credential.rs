//! Secrets that go with the calls of one reference.

use std::{fmt, sync::Arc};

/// A secret for the node of a called actor. It never becomes a part of a call's scope, which later calls inherit.
#[doc(hidden)]
#[derive(Clone)]
pub struct Credential(Arc<String>);

impl Credential {
    /// Wraps a secret.
    #[must_use]
    pub fn new(secret: &str) -> Self {
        Self(Arc::new(secret.into()))
    }

    /// Returns the secret.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Credential(..)")
    }
}
