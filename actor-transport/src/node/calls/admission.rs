//! The hook that admits the calls of peers.

use std::{any::Any, fmt};

use actor_core::{CallScope, Credential, IncomingCall, MethodInfo, SystemError, catch_panic};

use crate::node::{
    Link,
    connect::identity::{PeerIdentity, PeerValues},
};

/// The hook. Returns the attached values, or the reason for a refusal.
pub(crate) type Admit = Box<dyn Fn(Admission<'_>) -> Result<PeerValues, String> + Send + Sync>;

/// A call or a message of another node, as the hook of [`NodeBuilder::admit`](crate::NodeBuilder::admit) sees it.
pub struct Admission<'a> {
    peer: &'a PeerIdentity,
    method: &'a MethodInfo,
    credential: Option<&'a str>,
    caller: Option<&'a CallScope>,
    pub(crate) values: PeerValues,
}

impl<'a> Admission<'a> {
    /// Returns the node that calls.
    #[must_use]
    pub fn peer(&self) -> &'a PeerIdentity {
        self.peer
    }

    /// Returns the called method, or the operation of the node.
    #[must_use]
    pub fn method(&self) -> &'a MethodInfo {
        self.method
    }

    /// Returns what the caller has passed to [`ActorRef::with_credential`](actor_core::ActorRef::with_credential).
    #[must_use]
    pub fn credential(&self) -> Option<&'a str> {
        self.credential
    }

    /// Returns the call's [metadata](actor_core::Call::metadata) under this key.
    #[must_use]
    pub fn metadata(&self, key: &str) -> Option<&'a str> {
        self.caller?.metadata_value(key)
    }

    /// Returns the value of this type that was [attached to the connection](crate::Accept::with).
    #[must_use]
    pub fn get<T: Send + Sync + 'static>(&self) -> Option<&'a T> {
        self.caller?.peer()?.value()
    }

    /// Attaches a value, which the method gets with `ctx.get`. The methods that it calls do not get it.
    #[must_use]
    pub fn with(mut self, value: impl Any + Send + Sync) -> Self {
        self.values.push(Box::new(value));
        self
    }
}

impl fmt::Debug for Admission<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Admission")
            .field("peer", self.peer)
            .field("method", &self.method.name())
            .finish_non_exhaustive()
    }
}

/// Checks a call of a method, and gives it the values that the hook attaches.
#[inline(always)]
pub(super) fn admit_call(link: &Link, method: &MethodInfo, call: &mut IncomingCall) -> Result<(), SystemError> {
    link.may_call(method)?;
    if link.inner.admit.is_some() { attach_values(link, method, call) } else { Ok(()) }
}

#[inline(never)]
fn attach_values(link: &Link, method: &MethodInfo, call: &mut IncomingCall) -> Result<(), SystemError> {
    let credential = call.credential.take();
    let values = ask(link, method, credential.as_ref().map(Credential::reveal), call.parent.as_ref())?;
    if !values.is_empty() {
        call.parent = call.parent.as_ref().map(|caller| caller.with_peer_values(values));
    }
    Ok(())
}

/// Checks a request that has neither a credential nor metadata.
pub(crate) fn admit_request(link: &Link, method: &MethodInfo) -> Result<(), SystemError> {
    ask(link, method, None, link.caller()).map(drop)
}

fn ask(
    link: &Link,
    method: &MethodInfo,
    credential: Option<&str>,
    caller: Option<&CallScope>,
) -> Result<PeerValues, SystemError> {
    let Some(hook) = &link.inner.admit else { return Ok(Vec::new()) };
    let asked = link.identity.get().map(|peer| {
        // A panic must not end the task that serves all calls of this peer.
        catch_panic(|| hook(Admission { peer, method, credential, caller, values: Vec::new() }))
    });
    let reason = match asked {
        Some(Ok(Ok(values))) => return Ok(values),
        Some(Ok(Err(reason))) => reason,
        Some(Err(_)) => "the `admit` hook of the node asked has panicked".into(),
        None => "the peer is not connected".into(),
    };
    Err(SystemError::Unauthorized { why: format!("{}: {reason}", method.name()).into() })
}
