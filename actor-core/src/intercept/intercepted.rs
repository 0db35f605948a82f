//! A call, as an interceptor sees it.

use std::{any::Any, fmt, future::poll_fn, mem, sync::Arc, task::Poll};

use actor_wire::{Instant, forms::USER};

use super::{ended::Ended, run::Run, state::Shared};
use crate::{CallScope, Credential, Header, MethodInfo, Peer, SystemError, context::metadata::Metadata};

/// A call or a one-way message on its way through an [`Interceptor`](super::interceptor::Interceptor).
///
/// It shows all of the call except its arguments and its result. What an interceptor sets applies to the interceptors inside it,
/// and to the call. Those around it see that after their `run`.
pub struct Intercepted {
    shared: Arc<Shared>,
    /// The position of the next interceptor.
    next: usize,
    /// `None` until an interceptor has set something.
    changes: Option<Arc<Changes>>,
    has_run: bool,
}

/// What interceptors have set.
#[derive(Clone)]
pub(super) struct Changes {
    pub(super) header: Header,
    /// `true` if the header's user comes from an interceptor, and is no mere claim of the caller.
    pub(super) has_named_user: bool,
    pub(super) values: Vec<Arc<dyn Any + Send + Sync>>,
    /// Why something could not be set. The call fails with this error instead of running.
    pub(super) fault: Option<SystemError>,
}

impl Intercepted {
    pub(super) fn new(shared: Arc<Shared>, next: usize, changes: Option<Arc<Changes>>) -> Self {
        Self { shared, next, changes, has_run: false }
    }

    /// Passes the call on to the next interceptor, or else to its method, and waits until it has ended.
    ///
    /// The call first waits until the earlier calls to the same actor have got as far, or were rejected. The method runs in the
    /// `tracing` span in which this is awaited.
    ///
    /// **Take a permit or a lock that you hold across `run` before any other await of the interceptor.** Otherwise a later call
    /// may get it first, and then wait for an earlier call that needs it. So give a login and a limit an interceptor each.
    ///
    /// **On a server,** the reply leaves as soon as the method has ended, or an inner interceptor has rejected the call. A second
    /// `run` only returns that end again.
    ///
    /// **On a client,** a second `run` sends the call again if the outcome so far is `NotExecuted`, or if the method is `idempotent`.
    /// Otherwise it only returns the earlier end. A call with a stream among its arguments is sent once. For a one-way message,
    /// `run` ends when the message is handed over.
    ///
    /// # Cancel safety
    /// On a client, dropping the future cancels a call that was sent. That call then fails with [`SystemError::Cancelled`], whose
    /// outcome is `Unknown`. On a server, a method that has begun goes on, and its caller gets the reply.
    pub async fn run(&mut self) -> Ended {
        if mem::replace(&mut self.has_run, true) {
            // A loop of runs that end at once must not keep its thread, nor outlast the deadline.
            let_others_run().await;
        }
        let mut run = Run::new(&self.shared, self.next);
        poll_fn(|cx| run.poll(cx, &mut self.changes).map(Ended)).await
    }

    /// Returns the called method. On a server, a method that this program does not have has empty names.
    #[must_use]
    pub fn method(&self) -> &'static MethodInfo {
        self.shared.call.method
    }

    /// Returns the node that calls, or the client of a gateway. Returns `None` in the interceptor of a reference.
    #[must_use]
    pub fn peer(&self) -> Option<&Peer> {
        if self.shared.call.is_served() { self.caller()?.peer() } else { None }
    }

    /// Returns `true` if the called actor has this name, however the caller has reached it. These are an actor's names:
    ///
    /// - each under which it is registered on this node, and its names and groups in the cluster's registry;
    /// - each under which a running gateway of this node exposes it. For `expose_found`, this asks the function again. A call
    ///   through that gateway has its name even if the function returns another actor by then;
    /// - in the interceptor of a reference, the name of its service.
    ///
    /// An actor of this node keeps these names for as long as it lives, because clients may still have references to it. A worker
    /// has the names of its pool. A call that a method of this node makes passes no interceptor of the node, even if a client has
    /// passed the reference.
    ///
    /// # Examples
    /// ```
    /// use distributed_actor::intercept::{Ended, Intercepted, Rejection};
    ///
    /// async fn guard(mut call: Intercepted) -> Result<Ended, Rejection> {
    ///     if call.is_for("admin") && call.user() != Some("root") {
    ///         return Err(Rejection::unauthorized("only for root"));
    ///     }
    ///     Ok(call.run().await)
    /// }
    /// ```
    #[doc(alias = "name")]
    #[must_use]
    pub fn is_for(&self, name: &str) -> bool {
        let call = &self.shared.call;
        self.shared.target().names.iter().any(|known| known == name)
            || call.directory.has_further_name(&call.target, self.key(), name)
    }

    /// Returns the key of the called entity.
    #[must_use]
    pub fn key(&self) -> Option<&str> {
        self.shared.target().key.as_deref()
    }

    /// Returns the call's deadline. A one-way message has none, unless its sender has set a timeout.
    #[must_use]
    pub fn deadline(&self) -> Option<Instant> {
        self.header().deadline
    }

    /// Returns the length of the encoded arguments, in bytes. That leaves out the items of streams.
    #[must_use]
    pub fn arguments_length(&self) -> usize {
        self.shared.call.arguments_length
    }

    /// Returns the call's credential: its token, or the bearer token of a gateway's client.
    #[must_use]
    pub fn credential(&self) -> Option<&str> {
        Some(self.header().rare.as_ref()?.credential.as_ref()?.reveal())
    }

    /// Sets the call's credential, in place of one from [`ActorRef::with_credential`](crate::ActorRef::with_credential).
    ///
    /// It goes to the actor's node and no further. The method does not see it.
    pub fn set_credential(&mut self, credential: impl AsRef<str>) {
        let credential = Credential::new(credential.as_ref());
        self.changes().header.with_rare(|rare| rare.credential = Some(credential));
    }

    /// Returns the call's [user](crate::Context::user).
    ///
    /// Until an interceptor, a hook or a login has named one, this is the user that a trusted peer claims. A guest cannot claim one.
    #[must_use]
    pub fn user(&self) -> Option<&str> {
        self.caller()?.user()
    }

    /// Names the call's user, which the method and all that it calls read with [`ctx.user()`](crate::Context::user).
    ///
    /// On a server, an idempotency key of the call then belongs to this user. The call is refused unless the name has 1 to 1,024
    /// bytes. On a client, this is a claim, which a server believes only from a trusted peer.
    pub fn set_user(&mut self, user: impl AsRef<str>) {
        self.set_metadata(USER, user);
    }

    /// Returns the call's [metadata](crate::Call::metadata) under this key.
    #[must_use]
    pub fn metadata(&self, key: &str) -> Option<&str> {
        self.caller()?.metadata_value(key)
    }

    /// Sets [metadata](crate::Call::metadata) of the call, which the method and all that it calls can read.
    ///
    /// If the keys and values then have more than 4,096 bytes together, `run` fails with [`SystemError::Unencodable`].
    pub fn set_metadata(&mut self, key: &str, value: impl AsRef<str>) {
        let mut added = Metadata::default();
        added.set(key, value.as_ref());
        match CallScope::with_own_metadata(self.caller(), &added) {
            Ok(scope) => self.changes().header.parent = Some(scope),
            Err(error) => self.changes().fault = Some(error),
        }
        if key == USER {
            self.changes().has_named_user = true;
        }
    }

    /// Returns the value of this type that was attached last: by an interceptor, by the hook `admit`, or to the connection.
    #[must_use]
    pub fn get<T: Send + Sync + 'static>(&self) -> Option<&T> {
        let attached = self.changes.iter().flat_map(|changes| &changes.values);
        attached.rev().find_map(|value| value.downcast_ref()).or_else(|| self.peer()?.value())
    }

    /// Attaches a value for other interceptors. On a server, the method gets it, too, with `ctx.get`. The methods that it calls do not.
    pub fn attach(&mut self, value: impl Any + Send + Sync) {
        self.changes().values.push(Arc::new(value));
    }

    fn caller(&self) -> Option<&CallScope> {
        self.header().parent.as_ref()
    }

    fn header(&self) -> &Header {
        self.changes.as_ref().map_or(&self.shared.header, |changes| &changes.header)
    }

    fn changes(&mut self) -> &mut Changes {
        let header = &self.shared.header;
        let unchanged = || Changes { header: header.clone(), has_named_user: false, values: Vec::new(), fault: None };
        Arc::make_mut(self.changes.get_or_insert_with(|| Arc::new(unchanged())))
    }
}

/// Leaves what was set to the interceptor around this one.
impl Drop for Intercepted {
    #[inline]
    fn drop(&mut self) {
        let is_outermost = self.next == 1;
        if !is_outermost && self.changes.is_some() {
            // The former changes are dropped without the lock, because they may hold the user's values.
            mem::swap(&mut self.shared.state().handed_back, &mut self.changes);
        }
    }
}

/// Leaves out the credential.
impl fmt::Debug for Intercepted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Intercepted")
            .field("method", &self.method().name())
            .field("peer", &self.peer())
            .field("user", &self.user())
            .finish_non_exhaustive()
    }
}

/// Yields once.
async fn let_others_run() {
    let mut has_yielded = false;
    poll_fn(|cx| {
        if mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
