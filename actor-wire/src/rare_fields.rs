//! The options that few calls have. A header keeps them behind one pointer, so that it stays small for all other calls.
//!
//! To add an option of calls:
//!
//! 1. Add a field to `RareFields`. The header carries it from there on, through mailboxes, forwarders and repeats.
//! 2. Give it a form in `forms/chain.rs`. A node of the last release must be able to ignore that, or to do without it.
//! 3. In the core's `call/options.rs`, add the method of `Call` that sets it, and the method of `Context` that reads
//!    it.
//! 4. Pass it to other actor systems in `RemoteCall::header_with_types`, which does not compile until it names the field.

use std::{any::Any, fmt, panic::AssertUnwindSafe, sync::Arc};

use crate::{OnceId, TraceParent};

/// The fields of a call's header that most calls lack.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct RareFields {
    /// The W3C trace context.
    pub trace: Option<TraceParent>,
    /// The caller's secret for the callee's node, which removes it before the method runs.
    pub credential: Option<Credential>,
    /// Set for a call that is to take effect once, however often it is sent.
    pub once: Option<OnceId>,
    /// `true` for a call from a gateway. Its arguments are tokens of JSON, and its result has to be, too.
    pub is_json: bool,
    /// `true` for the call by which a subscription reads an entity. An overloaded entity does not refuse it: it is repeated until
    /// it has run, and so would only lose its place in the queue.
    pub is_live: bool,
    /// The interceptors of the reference through which the call is made. They are not sent.
    pub interceptors: Option<LocalOption>,
    /// The call's place among those that approach its actor through interceptors. It is not sent.
    pub approach: Option<LocalOption>,
    /// The id in `once` as it has arrived, once that was tied to a user. An interceptor may name another one. It is not sent.
    pub untied_once: Option<OnceId>,
}

impl RareFields {
    /// Returns `true` if no field is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// A secret for the node of a called actor. Unlike metadata, it is not passed on to the calls that the method makes.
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

/// An option of a call that stays on its node, and whose type this crate does not know.
#[derive(Debug)]
pub struct LocalOption(AssertUnwindSafe<Arc<dyn Any + Send + Sync>>);

impl LocalOption {
    /// Wraps a value.
    #[must_use]
    pub fn new(value: Arc<dyn Any + Send + Sync>) -> Self {
        Self(AssertUnwindSafe(value))
    }

    /// Returns the value, if it has this type.
    #[must_use]
    pub fn get<T: Any + Send + Sync>(&self) -> Option<Arc<T>> {
        self.0.0.clone().downcast().ok()
    }
}

impl Clone for LocalOption {
    fn clone(&self) -> Self {
        Self::new(self.0.0.clone())
    }
}

impl PartialEq for LocalOption {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}
