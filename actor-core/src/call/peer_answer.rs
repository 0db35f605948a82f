//! The answer to a call from another node.

use std::sync::Mutex;

use actor_wire::lock;

use super::reply_cell::ReplyReceiver;
use crate::{ResultHandler, SystemError};

/// The result handler of a call from another node. `None` once it was used.
pub(crate) struct PeerAnswer<H>(Mutex<Option<Answering<H>>>);

enum Answering<H> {
    Now(H),
    /// The answer is kept back, and may be there already.
    Later(H, Option<Box<dyn FnOnce(H) + Send>>),
}

impl<H> PeerAnswer<H> {
    pub(crate) fn new(handler: Option<H>) -> Self {
        Self(Mutex::new(handler.map(Answering::Now)))
    }

    pub(crate) fn answer(&self, answer: impl FnOnce(H) + Send + 'static) {
        let mut answering = lock(&self.0);
        match answering.take() {
            Some(Answering::Now(handler)) => {
                drop(answering);
                answer(handler);
            }
            Some(Answering::Later(handler, _)) => {
                *answering = Some(Answering::Later(handler, Some(Box::new(answer))));
            }
            None => {}
        }
    }

    fn take(&self) -> Option<Answering<H>> {
        lock(&self.0).take()
    }
}

impl<H: ResultHandler> ReplyReceiver for PeerAnswer<H> {
    fn begin(&self) -> bool {
        H::on_begin();
        true
    }

    fn fail(&self, error: SystemError) {
        if let Some(Answering::Now(handler) | Answering::Later(handler, _)) = self.take() {
            handler.on_failure(error);
        }
    }

    fn is_one_way(&self) -> bool {
        matches!(&*lock(&self.0), Some(Answering::Now(handler)) if handler.is_one_way())
    }

    fn forwarded(&self) {
        if let Some(Answering::Now(handler)) = self.take() {
            handler.on_forwarded();
        }
    }

    fn hold(&self) {
        let mut answering = lock(&self.0);
        *answering = match answering.take() {
            Some(Answering::Now(handler)) => Some(Answering::Later(handler, None)),
            other => other,
        };
    }

    fn release(&self) {
        let mut answering = lock(&self.0);
        match answering.take() {
            Some(Answering::Later(handler, Some(answer))) => {
                drop(answering);
                answer(handler);
            }
            // The method has delegated its reply, which is not there yet.
            Some(Answering::Later(handler, None) | Answering::Now(handler)) => {
                *answering = Some(Answering::Now(handler))
            }
            None => {}
        }
    }
}
