//! Connections that a closure of the program makes whenever the node needs one.

use std::{
    fmt,
    hash::{BuildHasher, RandomState},
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use actor_core::{BoxFuture, SystemError};
use actor_wire::{OnDrop, lock};

use super::terms::Terms;
use crate::{
    Address, Connection, IntoAddresses,
    node::{Inner, Link},
};

type Making = BoxFuture<'static, Result<Box<dyn Connection>, String>>;

/// A closure that makes connections, which [`Node::service`](crate::Node::service) takes in place of an address.
///
/// Use it for what no transport dials: a serial line, a proxy, or a WebSocket with a login. The node at the other end
/// calls [`accept`](crate::Node::accept), or listens there.
///
/// The node calls the closure when a request finds no connection. If that fails, it tries again with its usual pauses,
/// while requests wait. It never calls the closure while an earlier connection from it is in use. The closure and the
/// handshake together have 5 s, or `Limits::dial_time_max`.
///
/// Services that are given clones of one `Dial` share its connection, which stays open when they are dropped. A copy of
/// such a service on another node cannot connect, and its calls fail with `BadAddress`.
///
#[cfg_attr(not(doctest), doc = include_str!("../../examples/dial.md"))]
#[derive(Clone)]
pub struct Dial {
    /// Random, so that it is the same for no other closure on any node.
    address: Address,
    make: Arc<Mutex<dyn FnMut() -> Making + Send>>,
    silence_max: Option<Duration>,
}

/// A closure that a node may call, for as long as a service has it.
pub(crate) struct Closure {
    dial: Dial,
    /// The link that has got the latest connection.
    latest: Mutex<Weak<Link>>,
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
        let address = Address::of_closure(RandomState::new().hash_one(()));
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
        let address = self.address.clone();
        Ok(inner.connector.closures.get_or_add(address, || Closure { dial: self, latest: Mutex::default() }))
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
        let former = lock(&self.latest).upgrade();
        former.filter(|link| link.is_closed()).inspect(|link| link.abort());
        let (make, (sender, made)) = (self.dial.make.clone(), tokio::sync::oneshot::channel());
        let task = inner.runtimes.run(Box::pin(async move {
            let making = lock(&make)();
            drop(sender.send(making.await));
        }));
        let _abort = OnDrop(|| task.abort());
        made.await.unwrap_or_else(|_| Err("the closure has panicked".into()))
    }

    pub(super) fn terms(&self) -> Terms {
        Terms::of_closure(self.dial.address.clone(), self.dial.silence_max)
    }

    pub(super) fn has_connected(&self, link: &Arc<Link>) {
        *lock(&self.latest) = Arc::downgrade(link);
    }
}
