//! The hook that admits the calls of peers.

use std::{any::Any, fmt};

use actor_core::{
    __macro::MethodParts, CallScope, Credential, Header, MethodInfo, SystemError, catch_panic, find_instance_method,
};

use crate::node::{
    PeerLink,
    connect::identity::{PeerIdentity, PeerValues},
};

/// The description of a method of which nothing is known.
pub(super) const BLANK: MethodParts = MethodParts {
    name: "",
    module: "",
    actor: "",
    method: "",
    parameters: &[],
    result: "()",
    error: None,
    docs: "",
    signature: "",
    is_async: false,
    uses_context: false,
    completes: false,
    is_urgent: false,
    constructs: false,
    is_exclusive: false,
    of_protocol: false,
    position: 0,
};

/// What the hooks see of a method and of a constructor that this program does not have.
pub(crate) static UNKNOWN_METHOD: MethodInfo = MethodInfo::new(BLANK);
static UNKNOWN_CONSTRUCTOR: MethodInfo = MethodInfo::new(MethodParts { constructs: true, ..BLANK });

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

    /// Returns the called method, or the operation of the node. A method that this program does not have has empty names.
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
pub(super) fn admit_call(link: &PeerLink, method: &MethodInfo, call: &mut Header) -> Result<(), SystemError> {
    link.may_call(method)?;
    if link.inner.admit.is_some() { attach_values(link, method, call) } else { Ok(()) }
}

/// Asks the `admit` hook about a call, and adds the values that it returns to the caller's scope.
#[inline(never)]
fn attach_values(link: &PeerLink, method: &MethodInfo, call: &mut Header) -> Result<(), SystemError> {
    let credential = call.rare.as_ref().and_then(|rare| rare.credential.as_ref());
    let values = ask(link, method, credential.map(Credential::reveal), call.parent.as_ref())?;
    if !values.is_empty() {
        call.parent = call.parent.as_ref().map(|caller| caller.with_peer_values(values));
    }
    Ok(())
}

/// Asks the hooks about a call whose actor, method or constructor was not found. A refusal has the usual text, so it
/// does not show the peer what exists.
#[cold]
pub(super) fn admit_unknown(
    link: &PeerLink,
    name: &str,
    constructs: bool,
    call: &mut Header,
) -> Result<(), SystemError> {
    // A hook that allows some methods must see the real one, or its caller would not learn that the actor has moved.
    // An instance of a generic protocol that was never used here is listed only without its generic arguments.
    let listed = match (name.split_once('<'), name.rsplit_once(">::")) {
        (Some((protocol, _)), Some((_, method))) => {
            find_instance_method(name).or_else(|| MethodInfo::find(&format!("{protocol}::{method}")))
        }
        _ => None,
    };
    let known = listed.or_else(|| MethodInfo::find(name)).filter(|method| method.constructs() == constructs);
    let method = known.unwrap_or(if constructs { &UNKNOWN_CONSTRUCTOR } else { &UNKNOWN_METHOD });
    admit_call(link, method, call).map_err(|refusal| renamed(refusal, method, name))
}

/// Replaces the name of the method in a refusal, so that the peer does not learn which one the hook has seen.
pub(crate) fn renamed(refusal: SystemError, method: &MethodInfo, name: &str) -> SystemError {
    match refusal {
        SystemError::Unauthorized { why } => {
            SystemError::Unauthorized { why: why.replacen(method.name(), name, 1).into() }
        }
        error => error,
    }
}

/// Checks a request that has neither a credential nor metadata.
pub(crate) fn admit_request(link: &PeerLink, method: &MethodInfo) -> Result<(), SystemError> {
    ask(link, method, None, link.caller()).map(drop)
}

/// Calls the `admit` hook, if there is one. Returns the values that it attaches, or its refusal as `Unauthorized`.
fn ask(
    link: &PeerLink,
    method: &MethodInfo,
    credential: Option<&str>,
    caller: Option<&CallScope>,
) -> Result<PeerValues, SystemError> {
    let Some(hook) = &link.inner.admit else { return Ok(Vec::new()) };
    let reason = match link.identity.get() {
        // A panic must not end the task that serves all calls of this peer.
        Some(peer) => match catch_panic(|| hook(Admission { peer, method, credential, caller, values: Vec::new() })) {
            Ok(Ok(values)) => return Ok(values),
            Ok(Err(reason)) => reason,
            Err(_) => "the `admit` hook of the node asked has panicked".into(),
        },
        None => "the peer is not connected".into(),
    };
    Err(SystemError::Unauthorized { why: format!("{}: {reason}", method.name()).into() })
}
