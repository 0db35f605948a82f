//! In whose name a subscription is made.

use std::sync::Arc;

use actor_core::{ActorId, CallScope, Header, MethodInfo, SystemError};

/// A subscription, as the guards of the entity's node see it.
#[derive(Debug, Clone)]
pub struct Subscriber {
    /// The id of the entity.
    pub entity: ActorId,
    /// The method that is read.
    pub method: &'static MethodInfo,
    /// Has the subscriber's metadata, and the credential and the interceptors of its reference.
    pub header: Header,
}

impl Subscriber {
    /// Returns `true` if the method, or one that it waits for, can see who asks. Others have the same result for all subscribers.
    #[must_use]
    pub fn is_personal(method: &MethodInfo) -> bool {
        method.uses_context() || method.is_async() || method.result().contains("Delegated")
    }

    /// Returns who is present through the subscription.
    pub(super) fn user(&self) -> Option<Arc<str>> {
        self.header.parent.as_ref()?.user().map(Arc::from)
    }

    /// Returns `true` if the reference has a credential or interceptors.
    pub(super) fn has_options(&self) -> bool {
        self.credential().is_some() || self.has_interceptors()
    }

    pub(super) fn has_interceptors(&self) -> bool {
        self.header.rare.as_ref().is_some_and(|rare| rare.interceptors.is_some())
    }

    /// Returns `true` if guards can tell the subscriber's calls from those in no name.
    pub(super) fn is_named(&self) -> bool {
        self.has_options() || !self.metadata().is_empty()
    }

    /// Returns `true` if the subscriber should ask in its own name after this refusal of a request in no name. Without a name, it can
    /// still wait for a rate limit.
    pub(super) fn may_overcome(&self, refusal: &SystemError) -> bool {
        self.is_named() || refusal.retry_after().is_some()
    }

    /// Returns a text that is equal for subscribers with the same metadata and the same credential, which it quotes.
    pub(super) fn name(&self) -> String {
        let mut metadata = self.metadata();
        metadata.sort_unstable();
        format!("{metadata:?} {:?}", self.credential())
    }

    fn metadata(&self) -> Vec<(&str, &str)> {
        self.header.parent.as_ref().map(CallScope::to_chain).unwrap_or_default().metadata
    }

    fn credential(&self) -> Option<&str> {
        Some(self.header.rare.as_ref()?.credential.as_ref()?.reveal())
    }
}
