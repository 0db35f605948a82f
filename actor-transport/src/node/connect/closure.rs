//! Connections that a closure of the program makes whenever the node needs one.

use std::{
    fmt,
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use actor_core::{BoxFuture, NodeId, SystemError};
use actor_wire::{Instant, OnDrop, later, lock, now, runtime::sleep};
use tokio::sync::oneshot;

use super::terms::Terms;
use crate::{
    Address, Connection, IntoAddresses,
    node::{Inner, Link, NodeStage},
};

/// Pause between checks whether the connection of a closure without services is still needed.
const LINGER_TIME: Duration = Duration::from_secs(1);

type Making = BoxFuture<'static, Result<Box<dyn Connection>, String>>;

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
/// can then reach its successor, while earlier ones finish. A `Dial` with a [`silence_max`](Self::silence_max) always waits
/// for the end of its connection, so set one if the closure returns the same line each time.
///
/// Services that are given clones of one `Dial` share its connection. The node closes that a second or two after the last of
/// them is dropped, unless references or streams still depend on it. A copy of such a service on another node cannot
/// connect, and its calls fail with `BadAddress`.
///
/// **Two nodes have one connection.** If the closure leads to a node that is connected already, calls use the existing
/// connection, and so its login. For several users, start several nodes, or use
/// [credentials](actor_core::ActorRef::with_credential).
///
#[cfg_attr(not(doctest), doc = include_str!("../../examples/dial.md"))]
#[derive(Clone)]
pub struct Dial {
    /// Random, so that it is the same for no other closure on any node.
    address: Address,
    make: Arc<Mutex<dyn FnMut() -> Making + Send>>,
    silence_max: Option<Duration>,
}

/// A closure that a node may call. Its connection ends with it.
pub(crate) struct Closure {
    dial: Dial,
    /// The link that has got the latest connection, and its peer.
    latest: Mutex<Option<(NodeId, Weak<Link>)>>,
    /// When the latest service was dropped, while a task keeps the closure for what is left of its services.
    dropped_at: Mutex<Option<Instant>>,
}

impl Dial {
    /// Creates a `Dial` that calls `make` for each connection.
    ///
    /// Its result is any `AsyncRead + AsyncWrite`, or anything else that [`connect_over`](crate::Node::connect_over)
    /// takes. A call that finds no connection until its deadline fails with `Connect`, and with the text of the last error.
    pub fn with<F, C, E>(mut make: impl FnMut() -> F + Send + 'static) -> Self
    where
        F: Future<Output = Result<C, E>> + Send + 'static,
        C: Into<Box<dyn Connection>>,
        E: fmt::Display,
    {
        let make = move || -> Making {
            let making = make();
            Box::pin(async move { making.await.map(Into::into).map_err(|error| format!("{error:#}")) })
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

    /// Lets a node call the closure until the result is dropped.
    pub(crate) fn lend_to(self, inner: &Inner) -> Result<Arc<Closure>, SystemError> {
        Terms::check_silence(inner, self.silence_max)?;
        let (address, silence_max) = (self.address.clone(), self.silence_max);
        let new = || Closure { dial: self, latest: Mutex::default(), dropped_at: Mutex::default() };
        let closure = inner.connector.closures.get_or_add(address, new);
        if silence_max.is_some() && silence_max != closure.dial.silence_max {
            let why = "clones of a `Dial` share their connection, and one with another `silence_max` is in use";
            return Err(SystemError::BadLimits { why: why.into() });
        }
        Ok(closure)
    }
}

impl IntoAddresses for Dial {
    fn into_addresses(self) -> Result<Vec<Address>, SystemError> {
        Ok(vec![self.address])
    }

    fn to_dial(&self) -> Option<Dial> {
        Some(self.clone())
    }
}

impl fmt::Debug for Dial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Dial").field(&self.address).finish()
    }
}

impl Closure {
    /// Calls the closure on a task of the actors' runtime, because it is the user's code.
    pub(super) async fn call(&self, inner: &Inner) -> Result<Box<dyn Connection>, String> {
        // The closure may open a device that the former connection still holds.
        if let Some(former) = self.link().filter(|link| link.is_closed()) {
            former.abort();
        }
        let (make, (sender, made)) = (self.dial.make.clone(), oneshot::channel());
        let task = inner.runtimes.run(Box::pin(async move {
            let making = lock(&make)();
            drop(sender.send(making.await));
        }));
        let _abort = OnDrop(|| task.abort());
        made.await.unwrap_or_else(|_| Err("the closure has panicked".into()))
    }

    /// Returns `true` if the closure may be called while it has a connection. With a silence of its own, it may stand for
    /// one line, on which a hello would end the session.
    pub(crate) fn may_overlap(&self) -> bool {
        self.dial.silence_max.is_none()
    }

    pub(super) fn terms(&self) -> Terms {
        Terms::of_closure(self.dial.silence_max)
    }

    pub(super) fn has_connected(&self, link: &Arc<Link>) {
        *lock(&self.latest) = Some((link.peer(), Arc::downgrade(link)));
    }

    /// Keeps the closure of a service that was dropped, for as long as something else depends on its peer.
    pub(crate) fn linger(self: Arc<Self>, inner: &Arc<Inner>) {
        if lock(&self.latest).is_none() || lock(&self.dropped_at).replace(now()).is_some() {
            return;
        }
        inner.clone().run_until_closed(|inner| async move {
            loop {
                sleep(LINGER_TIME).await;
                // The last messages have to arrive first.
                if let Some(link) = self.link().filter(|_| !self.is_needed(&inner)) {
                    link.round_trip().await;
                }
                let is_due = |at: &mut Instant| now() >= later(*at, LINGER_TIME);
                if !self.is_needed(&inner) && lock(&self.dropped_at).take_if(is_due).is_some() {
                    return;
                }
            }
        });
    }

    fn is_needed(&self, inner: &Inner) -> bool {
        let Some(peer) = lock(&self.latest).as_ref().map(|(peer, _)| *peer) else { return false };
        inner.lent.has(peer) || !inner.held.from(peer).is_empty() || self.link().is_some_and(|link| link.is_in_use())
    }

    fn link(&self) -> Option<Arc<Link>> {
        lock(&self.latest).as_ref()?.1.upgrade()
    }
}

impl Drop for Closure {
    fn drop(&mut self) {
        // The connection may hold a device that the program has no other way to free.
        if let Some(link) = self.link().filter(|link| link.is_attached() && link.inner.stage() == NodeStage::Running) {
            link.dismiss();
        }
    }
}
