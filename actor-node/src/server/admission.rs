//! The hook that admits the calls of peers.

use std::{any::Any, fmt, sync::Arc};

use actor_core::{
    __macro::MethodParts, CallScope, Credential, Header, MethodInfo, Outcome, SystemError, catch_panic,
    find_instance_method,
};
use actor_wire::forms;

use crate::{
    connect::{
        identity::{PeerIdentity, PeerValues},
        login::check_name,
    },
    node::PeerLink,
};

/// What the hooks see of a method and of a constructor that this program does not have.
pub(crate) static UNKNOWN_METHOD: MethodInfo = MethodInfo::new(MethodParts::BLANK);
static UNKNOWN_CONSTRUCTOR: MethodInfo = MethodInfo::new(MethodParts { constructs: true, ..MethodParts::BLANK });

/// The hook. Its error is the reason for a refusal.
pub(crate) type Admit = Box<dyn Fn(Admission<'_>) -> Result<Admitted, String> + Send + Sync>;

/// What the hook has added to a call.
#[derive(Default)]
pub(crate) struct Admitted {
    pub(crate) user: Option<String>,
    values: PeerValues,
}

/// A call or a message of another node, as the hook of [`NodeBuilder::admit`](crate::NodeBuilder::admit) sees it.
pub struct Admission<'a> {
    peer: &'a PeerIdentity,
    method: &'a MethodInfo,
    credential: Option<&'a str>,
    caller: Option<&'a CallScope>,
    pub(crate) added: Admitted,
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

    /// Returns what the caller has passed to [`ActorRef::with_credential`](actor_core::ActorRef::with_credential), or what
    /// an interceptor of its reference has set.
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

    /// Names the user of the call, which the method and all that it calls read with [`ctx.user()`](actor_core::Context::user).
    ///
    /// This replaces a user that the caller claims, and that of its connection. An idempotency key of the call then belongs to this
    /// user. The call is refused unless the name has 1 to 1,024 bytes.
    ///
    /// ```
    /// # use actor_node::Node;
    /// # fn user_of(_: &str) -> Option<String> { None }
    /// let builder = Node::builder().admit(|call| match call.credential().and_then(user_of) {
    ///     Some(name) => Ok(call.user(name)),
    ///     None if call.metadata("user").is_some() => Ok(call), // a trusted node has passed its user on
    ///     None => Err("log in first"),
    /// });
    /// ```
    #[must_use]
    pub fn user(mut self, name: impl Into<String>) -> Self {
        self.added.user = Some(name.into());
        self
    }

    /// Attaches a value, which the method gets with `ctx.get`. The methods that it calls do not get it.
    #[must_use]
    pub fn with(mut self, value: impl Any + Send + Sync) -> Self {
        self.added.values.push(Arc::new(value));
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

/// Checks a call of a method, and gives it its user and the values that the hook attaches.
#[inline(always)]
pub(super) fn admit_call(link: &PeerLink, method: &MethodInfo, call: &mut Header) -> Result<(), SystemError> {
    link.may_call(method)?;
    // Without a hook or an idempotency key, the scope of the connection is all that the call needs.
    if link.inner.admit.is_some() || call.rare.is_some() {
        complete(link, method, call)?;
    }
    // Interceptors may still name a user.
    if link.is_stranger_among_users() && !link.inner.intercepting.is_used() {
        link.mark_if_without_user(call)?;
    }
    Ok(())
}

/// Checks a subscription to a live method like a call of it. Returns the user that the hook has named.
pub(crate) fn admit_subscription(
    link: &PeerLink,
    method: &MethodInfo,
    request: &mut Header,
) -> Result<Option<String>, SystemError> {
    link.may_call(method)?;
    complete(link, method, request)
}

/// Asks the `admit` hook about a call, and adds what it returns to the caller's scope. Returns the user that it names.
#[inline(never)]
fn complete(link: &PeerLink, method: &MethodInfo, call: &mut Header) -> Result<Option<String>, SystemError> {
    let credential = call.rare.as_ref().and_then(|rare| rare.credential.as_ref());
    let Admitted { user, values } = ask(link, method, credential.map(Credential::reveal), call.parent.as_ref())?;
    if !values.is_empty() {
        call.parent = call.parent.as_ref().map(|caller| caller.with_peer_values(values));
    }
    link.set_user(call, user.as_deref())?;
    Ok(user)
}

/// Asks the hooks about a call whose actor, method or constructor was not found. A refusal has the usual text, so it
/// does not show the peer what exists. Returns the method that they have seen.
#[cold]
pub(super) fn admit_unknown(
    link: &PeerLink,
    name: &str,
    constructs: bool,
    call: &mut Header,
) -> Result<&'static MethodInfo, SystemError> {
    // A hook that allows some methods must see the real one, or its caller would not learn that the actor has moved.
    let unknown = if constructs { &UNKNOWN_CONSTRUCTOR } else { &UNKNOWN_METHOD };
    let method = listed_method(name, constructs).unwrap_or(unknown);
    admit_call(link, method, call).map_err(|refusal| renamed(refusal, method, name))?;
    Ok(method)
}

/// Returns the method or the constructor of this program that has this name.
pub(super) fn listed_method(name: &str, constructs: bool) -> Option<&'static MethodInfo> {
    // An instance of a generic protocol that was never used here is listed only without its generic arguments.
    let listed = match (name.split_once('<'), name.rsplit_once(">::")) {
        (Some((protocol, _)), Some((_, method))) => {
            find_instance_method(name).or_else(|| MethodInfo::find(&format!("{protocol}::{method}")))
        }
        _ => None,
    };
    listed.or_else(|| MethodInfo::find(name)).filter(|method| method.constructs() == constructs)
}

/// Returns `true` if a hook or an interceptor has refused a request, also for its rate, or has panicked at it.
pub(crate) fn is_refusal(error: &SystemError) -> bool {
    matches!(error, SystemError::Unauthorized { .. } | SystemError::Service { outcome: Outcome::NotExecuted, .. })
        || error.retry_after().is_some()
}

/// Replaces the name of the method in a refusal, so that the peer does not learn which one the hook has seen.
pub(crate) fn renamed(refusal: SystemError, method: &MethodInfo, name: &str) -> SystemError {
    match refusal {
        SystemError::Unauthorized { why } => {
            // The name of an unknown method is empty, and the code has to stay in front.
            let text = forms::code_in(&why).map_or(&*why, |(_, text)| text);
            let code = why.strip_suffix(text).unwrap_or_default();
            SystemError::Unauthorized { why: format!("{code}{}", text.replacen(method.name(), name, 1)).into() }
        }
        SystemError::Service { why, outcome, .. } => SystemError::Service { method: name.into(), why, outcome },
        error => error,
    }
}

/// Checks a request that has neither a credential nor metadata.
pub(crate) fn admit_request(link: &PeerLink, method: &MethodInfo) -> Result<Admitted, SystemError> {
    ask(link, method, None, link.caller())
}

/// Calls the `admit` hook, if there is one. Returns its refusal as `Unauthorized`.
fn ask(
    link: &PeerLink,
    method: &MethodInfo,
    credential: Option<&str>,
    caller: Option<&CallScope>,
) -> Result<Admitted, SystemError> {
    let Some(hook) = &link.inner.admit else { return Ok(Admitted::default()) };
    let refusal = |reason: &str| SystemError::Unauthorized { why: format!("{}: {reason}", method.name()).into() };
    let peer = link.identity.get().ok_or_else(|| refusal("the peer is not connected"))?;
    // A panic must not end the task that serves all calls of this peer.
    let answer = catch_panic(|| hook(Admission { peer, method, credential, caller, added: Admitted::default() }));
    let answer = answer.map_err(|_| forms::broken_interceptor(method.name(), "the hook `admit` has panicked"))?;
    let admitted = answer.map_err(|reason| refusal(&reason))?;
    if let Some(user) = &admitted.user {
        check_name(user).map_err(|reason| refusal(&reason))?;
    }
    Ok(admitted)
}
