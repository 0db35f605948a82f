//! Checks what a peer may do.

use actor_core::{MethodInfo, SystemError, catch_panic};

use crate::node::{Link, calls::operation::Operation};

impl Link {
    /// Checks that the peer may call a method or constructor.
    ///
    /// # Errors
    /// [`SystemError::Unauthorized`] if it may not, or if the hook panicked.
    pub(crate) fn may_call(&self, method: &MethodInfo) -> Result<(), SystemError> {
        self.check(method, !method.constructs())
    }

    /// Checks that the peer may use an operation of the node itself.
    ///
    /// # Errors
    /// As [`may_call`](Self::may_call).
    pub(crate) fn may_ask(&self, operation: Operation) -> Result<(), SystemError> {
        self.check(operation.info(), matches!(operation, Operation::LookUp | Operation::Watch))
    }

    /// Checks that the peer may link its actors to actors of this node.
    ///
    /// Linked actors are notified of each other's end, and can end each other. So a peer that may not watch or stop
    /// actors may not link to them either.
    ///
    /// # Errors
    /// As [`may_call`](Self::may_call).
    pub(crate) fn may_link(&self) -> Result<(), SystemError> {
        [Operation::Link, Operation::Stop, Operation::Watch].into_iter().try_for_each(|needed| self.may_ask(needed))
    }

    /// Calls the `authorize` hook. Without a hook, peers without a certificate on a transport that uses certificates
    /// may do only what is `public`. All other peers may do everything.
    fn check(&self, method: &MethodInfo, public: bool) -> Result<(), SystemError> {
        let why = match (self.identity.get(), &self.inner.authorize) {
            (None, _) => "",
            // A panic must not end the task that serves all calls of this peer.
            (Some(peer), Some(authorize)) => match catch_panic(|| authorize(peer, method)) {
                Ok(true) => return Ok(()),
                Ok(false) => "",
                Err(_) => ": the `authorize` hook of the node asked has panicked",
            },
            (Some(peer), None) if public || !peer.is_stranger() => return Ok(()),
            (Some(_), None) => ": peers without a certificate need an `authorize` hook that allows it",
        };
        Err(SystemError::Unauthorized { why: format!("{}{why}", method.name()).into() })
    }
}
