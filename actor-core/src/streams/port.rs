//! One end of a stream, for code that does not know the type of its system.

use std::{future::poll_fn, pin::pin, sync::Arc, task::Poll, time::Duration};

use actor_wire::Instant;
use tokio::sync::{mpsc, oneshot};

use super::{
    inbox::Requests,
    message::{Message, Request},
};
use crate::{BoxFuture, CodecError, DecodeContext, Header, Hold, Outcome, Settings, SystemError};

/// The timeout of the calls between the two ends, and so the time after which a silent peer counts as lost.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(30);

/// A system that can spawn the actor of an end.
pub(crate) trait OpensPorts {
    /// Spawns the actor, which drops `alive` when it ends. Returns the port, and the only reference to the actor.
    fn open_port(&self, requests: Requests, alive: oneshot::Sender<()>) -> (Arc<dyn Port>, Hold);
}

/// The actor of an end, and its system. An *address* is the id of such an actor, as text.
pub(crate) trait Port: OpensPorts + Send + Sync {
    fn address(&self) -> Result<String, CodecError>;
    /// Has the system keep the actor for the receiver of its address. Returns `false` if the system has no holds.
    fn lend(&self) -> bool;
    /// Does for the other end what the runtime does for any reference to a remote actor.
    fn hold(&self, peer: &str) -> Result<Option<Hold>, CodecError>;
    /// Calls the other end. Such a call always fails.
    fn call<'a>(&'a self, peer: &'a str, header: Header) -> BoxFuture<'a, SystemError>;
    fn stop(&self);
    fn context(&self) -> DecodeContext;
    fn settings(&self) -> &Settings;
    /// Returns `false` if there is no runtime for the task.
    fn execute(&self, task: BoxFuture<'static, ()>) -> bool;
    fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()>;
}

/// An end whose actor was just spawned.
pub(super) struct OpenedPort {
    pub(super) port: Arc<dyn Port>,
    pub(super) actor: Hold,
    pub(super) requests: mpsc::Receiver<Request>,
    pub(super) ended: oneshot::Receiver<()>,
}

impl OpenedPort {
    pub(super) fn on(system: &dyn OpensPorts) -> Self {
        let (sender, requests) = Requests::channel();
        let (alive, ended) = oneshot::channel();
        let (port, actor) = system.open_port(sender, alive);
        Self { port, actor, requests, ended }
    }
}

/// Runs the work of an end on a task. The work and the actor end together.
pub(super) fn start(
    port: &Arc<dyn Port>,
    ended: oneshot::Receiver<()>,
    work: BoxFuture<'static, ()>,
) -> Result<(), CodecError> {
    let stopping = port.clone();
    let stop = actor_wire::OnDrop(move || stopping.stop());
    let task = async move {
        let _stop = stop;
        race(ended, work).await;
    };
    if port.execute(Box::pin(task)) {
        return Ok(());
    }
    Err(CodecError::new("a stream needs a task, but this thread has no runtime"))
}

/// Sends a message to the other end. Returns the failure with which that call has ended, also if the message has arrived.
pub(super) async fn send(port: &dyn Port, peer: &str, message: Message) -> SystemError {
    let timeout = CALL_TIMEOUT.min(port.settings().call_timeout_max);
    let header = Header { parent: message.to_scope(), ..Header::new(timeout) };
    let overdue = port.sleep_until(header.end());
    match race(port.call(peer, header), overdue).await {
        Either::First(error) => error,
        Either::Second(()) => SystemError::Deadline { after: timeout, outcome: Outcome::Unknown },
    }
}

pub(super) enum Either<A, B> {
    First(A),
    Second(B),
}

/// Returns the output of the future that ends first, and drops the other one. If both are ready, `first` wins.
pub(super) async fn race<A: Future, B: Future>(first: A, second: B) -> Either<A::Output, B::Output> {
    let mut first = pin!(first);
    let mut second = pin!(second);
    poll_fn(|cx| match first.as_mut().poll(cx) {
        Poll::Ready(output) => Poll::Ready(Either::First(output)),
        Poll::Pending => second.as_mut().poll(cx).map(Either::Second),
    })
    .await
}
