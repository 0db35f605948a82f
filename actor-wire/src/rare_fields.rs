//! The options that few calls have.

use std::{fmt, sync::Arc};

use crate::{OnceId, TraceParent};

/// The fields of a call's header that most calls lack. A new option of calls belongs here.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct RareFields {
    /// The W3C trace context.
    pub trace: Option<TraceParent>,
    /// The callee's node removes it before the method runs.
    pub credential: Option<Credential>,
    /// Set for a call that is to take effect once, however often it is sent.
    pub once: Option<OnceId>,
    /// `true` if the arguments are the pieces of JSON, and the result has to be, too.
    pub is_json: bool,
}

impl RareFields {
    /// Returns `true` if no field is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// A secret for the node of a called actor. It never becomes a part of a call's scope, which later calls inherit.
#[derive(Clone, PartialEq)]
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
