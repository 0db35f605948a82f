//! Replies that a method leaves to another actor, or to a task.

use std::fmt;

use crate::{BoxFuture, SystemError};

/// A reply that comes from another actor, or from a task.
///
/// The caller of a method that returns `Delegated<T>` receives a `T`, as if the method had returned that. The method's
/// actor does not wait for it, and is free for its next call. `T` may be a `Result`.
///
#[doc = include_str!("../examples/delegated.md")]
///
/// Like a method, the reply runs to its end although its caller gives up, unless the method is `cancellable`. If the
/// other actor is lost, the call fails with its error, and never with the outcome
/// [`NotExecuted`](crate::Outcome::NotExecuted): the method itself has run.
///
/// For calls with [`exactly_once`](crate::Call::exactly_once), the actor waits for the reply, because it has to store it.
/// If the reply fails, an entity keeps the method's changes and stores the failure. The call is not repeated.
#[must_use = "the caller gets a reply only if the method returns this"]
pub struct Delegated<T>(pub(crate) ReplySource<T>);

pub(crate) enum ReplySource<T> {
    Ready(T),
    Later {
        reply: BoxFuture<'static, Result<T, SystemError>>,
        /// `true` for the call of a `cancellable` method.
        is_cancellable: bool,
    },
}

impl<T: Send + 'static> Delegated<T> {
    /// Replies with the output of a future, which runs beside the actor.
    ///
    /// The calls that it makes are nested calls. They have their usual timeouts, and inherit the deadline of the original call.
    pub fn new(reply: impl Future<Output = T> + Send + 'static) -> Self {
        Self(ReplySource::Later { reply: Box::pin(async move { Ok(reply.await) }), is_cancellable: false })
    }
}

/// Replies at once.
impl<T> From<T> for Delegated<T> {
    fn from(reply: T) -> Self {
        Self(ReplySource::Ready(reply))
    }
}

impl<T> fmt::Debug for Delegated<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Delegated")
    }
}
