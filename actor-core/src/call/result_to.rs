//! Where the result of a method goes.

use std::sync::Arc;

use super::{peer_answer::PeerAnswer, reply_cell::ReplyCell, spans::note_returned};
use crate::{ActorSystem, BoxFuture, CallError, ErrorType, Permit, Reply};

/// Who receives the result of a method.
///
/// This is one type and not a closure for each case. Otherwise, all code that handles the closures would be compiled for
/// each method several times.
pub(crate) enum Receiver<R: Reply<S::Requirement>, S: ActorSystem> {
    /// The method was called one way, and its result is dropped.
    OneWay,
    /// A call of this process.
    Caller(Arc<ReplyCell<R::Value, R::Error, S::Error>>),
    /// A call of another node. The permit lasts until the method has ended.
    Peer(Arc<PeerAnswer<S::ResultHandler>>, Option<Permit>),
    Other(Receive<R::Value, R::Error>),
}

type Receive<V, E> = Box<dyn FnOnce(Result<V, E>) + Send>;

impl<R: Reply<S::Requirement>, S: ActorSystem> Receiver<R, S> {
    /// Delivers the result.
    #[inline]
    pub(crate) fn send(self, returned: Result<R::Value, R::Error>) {
        note_result(&returned, !matches!(self, Self::OneWay));
        match self {
            Self::OneWay => {}
            Self::Caller(cell) => cell.fill(returned.map_err(CallError::Actor)),
            Self::Peer(answer, _permit) => answer.answer(move |handler| R::answer(returned, handler)),
            Self::Other(receive) => receive(returned),
        }
    }

    /// Returns a future that delivers the result of `method`.
    pub(crate) fn send_later(self, method: BoxFuture<'static, Result<R::Value, R::Error>>) -> BoxFuture<'static, ()> {
        Box::pin(async move { self.send(method.await) })
    }
}

/// Notes how the running method ends, for its span and the statistics. An error counts only if there is a caller.
#[inline]
pub(crate) fn note_result<V, E>(returned: &Result<V, E>, has_caller: bool) {
    note_returned(returned);
    ErrorType::set_latest((returned.is_err() && has_caller).then(ErrorType::own::<E>));
}
