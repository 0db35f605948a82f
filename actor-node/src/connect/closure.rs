//! Connections that a closure of the program makes whenever the node needs one.
//!
//! To the rest of the node, a `Dial` is an address that stands for its closure.

use std::{
    any::Any,
    error::Error,
    fmt, io,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use actor_core::{BoxFuture, NodeId, SystemError};
use actor_transport::{Address, Connection, IntoAddresses};
use actor_wire::{Instant, later, lock, now, runtime::sleep};

use super::{
    failure::{Failure, is_refused_login},
    terms::Terms,
};
use crate::{
    link::peer_key::PeerKey,
    node::{Inner, NodeStage, PeerLink},
    protocol::feature,
};

/// Pause between checks whether the connection of a closure without services is still needed.
const LINGER_TIME: Duration = Duration::from_secs(1);

/// The future of one call of the closure.
type Making = BoxFuture<'static, Result<Box<dyn Connection>, Failure>>;

/// A closure that makes connections, which [`Node::service`](crate::Node::service) takes in place of an address.
///
/// Use it for what no transport dials: a serial line, a proxy, or a WebSocket with a login. The node at the other end
/// calls [`accept`](crate::Node::accept), or listens there.
///
/// The node calls the closure when a request finds no connection. If that fails, it tries again with its usual pauses,
/// while requests wait. `Limits::backoff_min` makes them longer. The closure and the handshake together have 5 s, or
/// `Limits::dial_time_max`.
///
/// The node does not call the closure while an earlier connection from it is in use, unless that server shuts down. New calls
/// can then reach its successor, while earlier ones finish. A second connection would disturb the first on a serial line. So the
/// node waits for the end of the first if the `Dial` or the server's [`Accept`](crate::Accept::silence_max) has a
/// [`silence_max`](Self::silence_max).
///
/// Services that are given clones of one `Dial` share its connection. The node closes that a second or two after the last of
/// them is dropped, unless references or streams still depend on it. A copy of such a service on another node cannot
/// connect, and its calls fail with `BadAddress`.
///
/// **Two nodes have one connection.** If the closure leads to a node that this one has dialed already:
///
/// - It shares that connection if the peer gives both the same [user](crate::Accept::user), or neither a user nor a
///   [value](crate::Accept::with).
/// - Otherwise it replaces the connection of a `Dial` whose services, references and streams were dropped.
/// - Otherwise its calls fail with `Unauthorized`.
///
/// # Logins
/// **A node is one user for its life:** the first [user](crate::Accept::user) that a server names for its connection, whether it dials
/// a closure or a URL. If a server later names another user, or none where it has named one, the node closes that connection and sends
/// nothing over it. The calls fail with `Unauthorized`, and each further call dials again.
///
/// To log out or to change the user, [shut the node down](crate::Node::shutdown), and start a new one. For several users on one node,
/// use [credentials](actor_core::ActorRef::with_credential).
///
/// ## Refusals
/// The closure reports a refused login with an `io::Error` of the kind `PermissionDenied`, by itself or in a `Box<dyn Error>`. An error
/// of the operating system does not count as a refusal, and the node cannot look into other types, such as `anyhow::Error`. After a
/// refusal, the waiting calls fail with `Unauthorized` at once. Each further call dials again, so do not retry in a loop.
///
/// ```
/// # use std::io;
/// # use actor_node::Dial;
/// use tokio::{io::{AsyncReadExt, AsyncWriteExt}, net::TcpStream};
///
/// fn dial(session: [u8; 32]) -> Dial {
///     Dial::with(move || async move {
///         let mut stream = TcpStream::connect("127.0.0.1:5302").await?;
///         stream.write_all(&session).await?;
///         match stream.read_u8().await? {
///             1 => Ok(stream),
///             _ => Err(io::Error::from(io::ErrorKind::PermissionDenied)),
///         }
///     })
/// }
/// ```
///
/// The statuses 401 and 403 of a WebSocket are refusals, too. They may come from a proxy. So a client that has never had a user at that
/// URL goes on dialing while it has references or callbacks.
///
/// If only some replicas refuse a login, calls go to the others, and the client keeps dialing the refusing ones. So call `dismiss_user`
/// on each server.
///
#[cfg_attr(not(doctest), doc = include_str!("../examples/dial.md"))]
#[doc(alias("connector", "custom_io"))]
#[derive(Clone)]
pub struct Dial {
    /// Stands for the closure. It is random, so that no other closure on any node has it.
    address: Address,
    make: Arc<Mutex<dyn FnMut() -> Making + Send>>,
    silence_max: Option<Duration>,
}

/// What a node knows of a `Dial`. The services that use the `Dial` share this, and dropping it closes its connection.
pub(crate) struct Closure {
    dial: Dial,
    /// The link that has got the latest connection, and its peer.
    latest: Mutex<Option<(NodeId, Weak<PeerLink>)>>,
    /// `true` unless the server has ruled out that the latest connection is a serial line, which the next one would use
    /// again.
    may_be_line: AtomicBool,
    /// A link that was made in another way, and that the peer has let this closure use.
    shared: Mutex<Weak<PeerLink>>,
    /// The number of services that dial with this closure.
    services: AtomicUsize,
    /// When a service was last dropped. `Some` while the task of `linger` runs.
    dropped_at: Mutex<Option<Instant>>,
}

impl Dial {
    /// Creates a `Dial` that calls `make` for each connection.
    ///
    /// Its result is any `AsyncRead + AsyncWrite`, or anything else that [`connect_over`](crate::Node::connect_over)
    /// takes. A call that finds no connection until its deadline fails with `Connect`, and with the text of the last error.
    ///
    /// If the login is refused, return an [`io::Error`] of the kind `PermissionDenied`, by itself or in a `Box<dyn Error>`. The waiting
    /// calls then fail with `Unauthorized` at once, and only the next call runs the closure again. An error of the operating system,
    /// such as that of a socket whose mode is not set yet, is no refusal. Neither is one within another type, such as `anyhow::Error`.
    pub fn with<F, C, E>(mut make: impl FnMut() -> F + Send + 'static) -> Self
    where
        F: Future<Output = Result<C, E>> + Send + 'static,
        C: Into<Box<dyn Connection>>,
        E: fmt::Display,
    {
        let make = move || -> Making {
            let making = make();
            Box::pin(async move {
                let made = making.await;
                let is_denied = error_of::<F>(&made).is_some_and(is_denial);
                let failure = if is_denied { Failure::Denied } else { Failure::Other };
                made.map(Into::into).map_err(|error| failure(format!("{error:#}")))
            })
        };
        let address = Address::of_closure(actor_wire::runtime::random());
        Self { address, make: Arc::new(Mutex::new(make)), silence_max: None }
    }

    /// Sets how long the other end of each connection may be silent, or take no bytes. The default is 5 s.
    ///
    /// See [`ConnectOver::silence_max`](crate::ConnectOver::silence_max). Here it does not apply to the handshake, because
    /// the node can call the closure again.
    #[must_use]
    pub fn silence_max(self, time: Duration) -> Self {
        Self { silence_max: Some(time), ..self }
    }

    /// Returns the `Dial` that was given in place of addresses, if there is one.
    pub(crate) fn among(addresses: &impl IntoAddresses) -> Option<Self> {
        addresses.as_any()?.downcast_ref().cloned()
    }

    /// Registers the closure with a node, which may call it until the result is dropped. Clones of a `Dial` get the
    /// same result.
    pub(crate) fn lend_to(self, inner: &Inner) -> Result<Arc<Closure>, SystemError> {
        Terms::check_silence(inner, self.silence_max)?;
        let address = self.address.clone();
        let silence_max = self.silence_max;
        let new = || Closure {
            dial: self,
            latest: Mutex::default(),
            may_be_line: AtomicBool::new(false),
            shared: Mutex::default(),
            services: AtomicUsize::new(0),
            dropped_at: Mutex::default(),
        };
        let closure = inner.connector.closures.get_or_add(address, new);
        if silence_max.is_some() && silence_max != closure.dial.silence_max {
            let why = "clones of a `Dial` share their connection, and one with another `silence_max` is in use";
            return Err(SystemError::BadLimits { why: why.into() });
        }
        Ok(closure)
    }
}

/// Lets `error_of` name the error type of a future's `Result`.
trait Fallible {
    type Error;

    fn error(&self) -> Option<&Self::Error>;
}

impl<T, E> Fallible for Result<T, E> {
    type Error = E;

    fn error(&self) -> Option<&E> {
        self.as_ref().err()
    }
}

/// Returns the error of a future's output as `Any`, so that `is_denial` can find out its type.
///
/// `Any` needs `'static`, which `Dial::with` demands of the future but not of its error. The compiler infers it for the
/// error only if that is named through the future.
fn error_of<F: Future<Output: Fallible> + 'static>(output: &F::Output) -> Option<&dyn Any> {
    Some(output.error()?)
}

/// Returns `true` if the error of a closure says that its login was refused.
fn is_denial(error: &dyn Any) -> bool {
    let error: &(dyn Error + 'static) = if let Some(error) = error.downcast_ref::<io::Error>() {
        error
    } else if let Some(error) = error.downcast_ref::<Box<dyn Error + Send + Sync>>() {
        &**error
    } else if let Some(error) = error.downcast_ref::<Box<dyn Error>>() {
        &**error
    } else {
        return error.downcast_ref::<io::ErrorKind>() == Some(&io::ErrorKind::PermissionDenied);
    };
    let causes = std::iter::successors(Some(error), |error| (*error).source());
    causes.filter_map(|cause| cause.downcast_ref::<io::Error>()).any(is_refused_login)
}

impl IntoAddresses for Dial {
    fn into_addresses(self) -> Result<Vec<Address>, SystemError> {
        Ok(vec![self.address])
    }

    fn as_any(&self) -> Option<&dyn Any> {
        Some(self)
    }
}

impl fmt::Debug for Dial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Dial").field(&self.address).finish()
    }
}

impl Closure {
    /// Calls the closure on a task of the actors' runtime, because it is the user's code.
    pub(super) async fn call(&self, inner: &Inner) -> Result<Box<dyn Connection>, Failure> {
        // The closure may open a device that the former connection still holds.
        if let Some(former) = self.link().filter(|link| link.is_closed()) {
            former.abort();
        }
        let make = self.dial.make.clone();
        let made = inner.run_hook(async move {
            let making = lock(&make)();
            making.await
        });
        made.await.unwrap_or_else(|| Err(Failure::Other("the closure has panicked".into())))
    }

    /// Returns `true` if the closure may be called while it has a connection.
    ///
    /// If either end has its own `silence_max`, the closure may open a serial line. A second handshake there would end
    /// the first session.
    pub(crate) fn may_overlap(&self) -> bool {
        self.dial.silence_max.is_none() && !self.may_be_line.load(Ordering::Relaxed)
    }

    pub(super) fn terms(&self) -> Terms {
        Terms::of_closure(self.dial.silence_max)
    }

    /// Records the link that has got the closure's new connection. `features` are those that the server has announced.
    pub(super) fn has_connected(&self, link: &Arc<PeerLink>, features: u64) {
        self.may_be_line.store(features & feature::SEPARATE == 0, Ordering::Relaxed);
        *lock(&self.latest) = Some((link.peer(), Arc::downgrade(link)));
    }

    /// Returns `true` if this link has the closure's latest connection.
    pub(super) fn has_made(&self, link: &Arc<PeerLink>) -> bool {
        self.link().is_some_and(|own| Arc::ptr_eq(&own, link))
    }

    /// Records that the closure's requests may use a link that it has not made.
    pub(super) fn shares(&self, link: &Arc<PeerLink>) {
        *lock(&self.shared) = Arc::downgrade(link);
    }

    /// Returns `true` if the closure has made this link, or shares it. Any other link may have another login.
    pub(super) fn may_use(&self, link: &Arc<PeerLink>) -> bool {
        self.has_made(link) || lock(&self.shared).as_ptr() == Arc::as_ptr(link)
    }

    /// Returns `true` if the program may still call through a link with this closure.
    pub(super) fn needs(&self, link: &Arc<PeerLink>) -> bool {
        self.may_use(link) && (self.services.load(Ordering::Relaxed) > 0 || link.has_references_or_streams())
    }

    /// Forgets the closure's link, so that another closure can replace it.
    pub(super) fn give_up(&self) {
        lock(&self.latest).take();
    }

    /// Counts a service that uses the closure. The service calls `linger` when it is dropped.
    pub(crate) fn add_service(&self) {
        self.services.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a service as dropped. A task keeps the closure, and so its connection, for at least `LINGER_TIME`, and
    /// then for as long as references or calls depend on the peer.
    pub(crate) fn linger(self: Arc<Self>, inner: &Arc<Inner>) {
        self.services.fetch_sub(1, Ordering::Relaxed);
        let has_connected = lock(&self.latest).is_some();
        if !has_connected {
            return;
        }
        // If the task runs already, the new time makes it wait longer.
        let has_task = lock(&self.dropped_at).replace(now()).is_some();
        if has_task {
            return;
        }
        inner.clone().run_until_closed(|inner| async move {
            loop {
                sleep(LINGER_TIME).await;
                // The last messages have to arrive before the connection is closed.
                if let Some(link) = self.link()
                    && !self.is_needed(&inner)
                {
                    link.round_trip().await;
                }
                if !self.is_needed(&inner) && self.end_lingering_if_due() {
                    return;
                }
            }
        });
    }

    /// Returns `true` if `LINGER_TIME` has passed since a service was last dropped. The next `linger` then starts a new
    /// task.
    fn end_lingering_if_due(&self) -> bool {
        let mut dropped_at = lock(&self.dropped_at);
        let is_due = dropped_at.is_some_and(|at| now() >= later(at, LINGER_TIME));
        if is_due {
            *dropped_at = None;
        }
        is_due
    }

    /// Returns `true` if one of the two nodes has references to the other's actors, or the link is in use.
    fn is_needed(&self, inner: &Inner) -> bool {
        let Some(peer) = lock(&self.latest).as_ref().map(|(peer, _)| *peer) else { return false };
        inner.lent.has(PeerKey::of_node(peer))
            || inner.held.has_from(peer)
            || self.link().is_some_and(|link| link.is_in_use())
    }

    /// Returns the link that has got the latest connection, if it still exists.
    fn link(&self) -> Option<Arc<PeerLink>> {
        lock(&self.latest).as_ref()?.1.upgrade()
    }
}

impl Drop for Closure {
    fn drop(&mut self) {
        // The connection may hold a device that the program has no other way to free.
        if let Some(link) = self.link()
            && link.is_attached()
            && link.inner.stage() == NodeStage::Running
        {
            link.dismiss();
        }
    }
}
