//! Where the result of a method goes.

use std::{fmt, sync::Arc};

use super::{peer_answer::PeerAnswer, reply_cell::ReplyCell, spans::note_returned};
use crate::{ActorSystem, CallError, ErrorType, Permit, Reply};

/// Where the result of a method goes.
///
/// This is one type and not a closure for each case. Otherwise, all code that handles the closures would be compiled for
/// each method several times.
#[doc(hidden)]
pub struct ResultTo<R: Reply<S::Requirement>, S: ActorSystem>(pub(crate) Receiver<R, S>);

/// Who receives the result of a method.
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

impl<R: Reply<S::Requirement>, S: ActorSystem> ResultTo<R, S> {
    /// Delivers the result.
    #[inline]
    pub(crate) fn send(self, returned: Result<R::Value, R::Error>) {
        note_returned(&returned);
        let has_failed = returned.is_err() && !matches!(self.0, Receiver::OneWay);
        ErrorType::set_latest(has_failed.then(ErrorType::own::<R::Error>));
        match self.0 {
            Receiver::OneWay => {}
            Receiver::Caller(cell) => cell.fill(returned.map_err(CallError::Actor)),
            Receiver::Peer(answer, _permit) => answer.answer(move |handler| R::answer(returned, handler)),
            Receiver::Other(receive) => receive(returned),
        }
    }
}

impl<R: Reply<S::Requirement>, S: ActorSystem> fmt::Debug for ResultTo<R, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ResultTo")
    }
}
