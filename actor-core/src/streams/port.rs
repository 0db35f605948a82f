//! The system of a stream's end, for code that does not know its type.

use std::{future::poll_fn, pin::pin, sync::Arc, task::Poll, time::Duration};

use actor_wire::Instant;
use bytes::Bytes;
use tokio::sync::oneshot;

use super::message::SILENCE_MAX;
use crate::{BoxFuture, CodecError, DecodeContext, Hold, Settings, SystemError};

/// What both ends need of their system.
pub(crate) trait Port: Send + Sync {
    fn settings(&self) -> &Settings;
    /// Returns `false` if there is no runtime for the task.
    fn execute(&self, task: BoxFuture<'static, ()>) -> bool;
    fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()>;

    /// Runs the work of an end on a task.
    fn start(&self, work: BoxFuture<'static, ()>) -> Result<(), CodecError> {
        if self.execute(work) {
            return Ok(());
        }
        Err(CodecError::new("a stream needs a task, but this thread has no runtime"))
    }

    /// Returns how long a pull may take on this system.
    fn pull_timeout(&self) -> Duration {
        SILENCE_MAX.min(self.settings().call_timeout_max)
    }
}

/// A system that can spawn the actor of a source.
pub(crate) trait OpensPorts {
    /// Spawns the actor, which drops `alive` when it ends. Returns the port, and the only reference to the actor.
    fn open_port(&self, alive: oneshot::Sender<()>) -> (Arc<dyn SourcePort>, Hold);
}

/// The actor of a source, and its system.
pub(crate) trait SourcePort: Port + OpensPorts {
    fn encoded_id(&self) -> Result<Bytes, CodecError>;
    /// Returns the key of the actor's inbox. No other actor gets that key while this port exists.
    fn key(&self) -> usize;
    /// Has the system keep the actor for the stream's receiver. Fails if the system cannot carry streams.
    fn lend(&self) -> Result<(), CodecError>;
    fn stop(&self);
}

/// A reader's system, and the id of the source's actor.
pub(super) trait ReaderPort: Port {
    /// Does for the source what the runtime does for any reference to a remote actor.
    fn hold(&self) -> Option<Hold>;
    fn send(&self, request: Bytes) -> BoxFuture<'_, Result<Bytes, SystemError>>;
    fn context(&self) -> DecodeContext;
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
