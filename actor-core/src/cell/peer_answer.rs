//! The answer to a call from another node.

use std::{
    any::TypeId,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use actor_wire::{lock, system_error};

use super::reply_cell::ReplyReceiver;
use crate::{
    ActorSystem, InvocationEncoder, OnceReply, Outcome, ResultHandler, SystemError, SystemFailure,
    system::{any_result::AnyResult, encoding::answer_on},
};

/// The result handler of a call from another node.
pub(crate) struct PeerAnswer<S: ActorSystem> {
    /// `None` once the handler was used.
    answering: Mutex<Option<Answering<S>>>,
    /// The system that sends the streams in a result. `None` for a node, whose handler does that.
    system: Option<S>,
    panics: PanicPolicy,
    /// `true` for a one-way message, and for a post without a reply method.
    pub(crate) drops_error: bool,
    has_begun: AtomicBool,
    /// Set by whichever comes first: the method's turn, or a refusal.
    is_decided: AtomicBool,
}

enum Answering<S: ActorSystem> {
    Now(S::ResultHandler),
    /// The answer is kept back, and may be there already.
    #[cfg_attr(not(feature = "entities"), expect(dead_code))]
    Later(S::ResultHandler, Option<Box<dyn AnyResult<S>>>),
}

/// Whether a system's handlers get the text of a panic.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum PanicPolicy {
    WithText,
    WithoutText,
}

impl PanicPolicy {
    /// Returns the policy of a system. A node always gets the text: it shows it in its own statistics, and then removes it.
    #[inline(always)]
    pub(crate) fn of(system: &impl ActorSystem) -> Self {
        let keeps_text = system.internals().is_some() || system.settings().send_panic_text;
        if keeps_text { Self::WithText } else { Self::WithoutText }
    }

    /// Returns the error as a handler may see it.
    pub(crate) fn apply(self, error: SystemError) -> SystemError {
        match error {
            SystemError::Panicked { method, .. } if self == Self::WithoutText => {
                SystemError::Panicked { method, message: None }
            }
            error => error,
        }
    }

    /// Converts the failure of a call that was passed on, for the reply to the first call.
    ///
    /// A system's own error type converts only to its text, in which that of a panic cannot be found again. So such a text is
    /// left out if the method has run.
    pub(crate) fn convert<F: SystemFailure>(self, error: &F) -> SystemError {
        let is_own_type = TypeId::of::<F>() != TypeId::of::<SystemError>();
        if self == Self::WithText || !is_own_type || error.outcome() != Outcome::Executed {
            return system_error(error);
        }
        let text = "the call was passed on, and its method has panicked or its reply has failed; to see the error, set \
                    `Settings::send_panic_text`";
        SystemError::Opaque { text: text.into() }
    }
}

impl<S: ActorSystem> PeerAnswer<S> {
    pub(crate) fn new(system: &S, handler: Option<S::ResultHandler>, panics: PanicPolicy, drops_error: bool) -> Self {
        let system = if const { S::Encoder::CARRIES_STREAMS } { None } else { Some(system.clone()) };
        Self {
            answering: Mutex::new(handler.map(Answering::Now)),
            system,
            panics,
            drops_error,
            has_begun: AtomicBool::new(false),
            is_decided: AtomicBool::new(false),
        }
    }

    /// Notes that the method has begun.
    pub(crate) fn set_begun(&self) {
        self.has_begun.store(true, Relaxed);
    }

    /// Sends the result, or keeps it while the answer is held back.
    pub(crate) fn answer(&self, result: &mut dyn AnyResult<S>) {
        let mut answering = lock(&self.answering);
        match answering.take() {
            Some(Answering::Now(handler)) => {
                drop(answering);
                self.send(result, handler);
            }
            Some(Answering::Later(handler, _)) => {
                *answering = Some(Answering::Later(handler, Some(result.boxed())));
            }
            None => {}
        }
    }

    #[inline(always)]
    fn send(&self, result: &mut dyn AnyResult<S>, handler: S::ResultHandler) {
        match &self.system {
            Some(system) => answer_on(system, result, handler),
            None => result.answer(handler),
        }
    }

    fn take(&self) -> Option<Answering<S>> {
        lock(&self.answering).take()
    }
}

impl<S: ActorSystem> ReplyReceiver for PeerAnswer<S> {
    fn begin(&self) -> bool {
        if self.is_decided.swap(true, Relaxed) {
            return false;
        }
        self.set_begun();
        S::ResultHandler::on_begin();
        true
    }

    fn refuse(&self, error: SystemError) -> bool {
        let is_refused = !self.is_decided.swap(true, Relaxed);
        if is_refused {
            self.fail(error);
        }
        is_refused
    }

    fn fail(&self, error: SystemError) {
        if let Some(Answering::Now(mut handler) | Answering::Later(mut handler, _)) = self.take() {
            handler.__set_begun(self.has_begun.load(Relaxed));
            handler.on_failure(self.panics.apply(error));
        }
    }

    #[cfg(feature = "entities")]
    fn is_one_way(&self) -> bool {
        matches!(&*lock(&self.answering), Some(Answering::Now(handler)) if handler.is_one_way())
    }

    #[cfg(feature = "entities")]
    fn forwarded(&self) {
        if let Some(Answering::Now(handler)) = self.take() {
            handler.on_forwarded();
        }
    }

    #[cfg(feature = "entities")]
    fn hold(&self) {
        let mut answering = lock(&self.answering);
        *answering = match answering.take() {
            Some(Answering::Now(handler)) => Some(Answering::Later(handler, None)),
            other => other,
        };
    }

    #[cfg(feature = "entities")]
    fn release(&self) {
        let mut answering = lock(&self.answering);
        match answering.take() {
            Some(Answering::Later(handler, Some(mut result))) => {
                drop(answering);
                self.send(&mut *result, handler);
            }
            // The method has delegated its reply, which is not there yet.
            Some(Answering::Later(handler, None) | Answering::Now(handler)) => {
                *answering = Some(Answering::Now(handler))
            }
            None => {}
        }
    }
}

/// The answer to a call that is to take effect once. Its `handler` records the result in `once`, which sends it.
///
/// A job that fails may be dropped before its failure is reported. This keeps the handler until then: one that is dropped
/// without an answer reports that its actor has stopped.
pub(crate) struct OnceAnswer<S: ActorSystem> {
    pub(crate) once: Arc<OnceReply>,
    pub(crate) handler: Arc<PeerAnswer<S>>,
}

impl<S: ActorSystem> ReplyReceiver for OnceAnswer<S> {
    fn begin(&self) -> bool {
        let is_wanted = self.once.begin();
        if is_wanted {
            self.handler.set_begun();
        }
        is_wanted
    }

    fn fail(&self, error: SystemError) {
        ReplyReceiver::fail(&*self.once, error.clone());
        // The caller has its answer, but the system counts failures at the handler.
        self.handler.fail(error);
    }

    fn refuse(&self, error: SystemError) -> bool {
        let is_refused = self.once.refuse(error.clone());
        if is_refused {
            self.handler.fail(error);
        }
        is_refused
    }

    #[cfg(feature = "entities")]
    fn hold(&self) {
        self.once.hold();
    }

    #[cfg(feature = "entities")]
    fn release(&self) {
        self.once.release();
    }
}
