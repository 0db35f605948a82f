//! The parts of a call beside its method and arguments: when it begins, on its way to another node, when it arrives, and
//! in the mailbox.

use std::{
    any::Any,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use actor_wire::{FOR_EVER, after, now};

use super::{
    reply_cell::ReplyReceiver,
    spans::{span_of_caller, span_of_sender},
};
use crate::{
    CallScope, CancelToken, Credential, MethodTypes, OnceId, OnceReply, Repeat, SystemError, TraceParent, later,
};

/// The deadline, parent and trace of a call that begins.
#[derive(Debug, Clone)]
pub(crate) struct Opened {
    /// `None` for a one-way message without a timeout.
    pub(crate) deadline: Option<Instant>,
    pub(crate) timeout: Duration,
    pub(crate) parent: Option<CallScope>,
    pub(crate) trace: Option<TraceParent>,
}

/// The deadline, parent and trace that are sent with a call to another node.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct RemoteCall {
    /// The time that the call has: its own timeout, or what is left of its parent's time if that is shorter.
    /// [`UNLIMITED`](Self::UNLIMITED) for a one-way message without a deadline.
    pub timeout: Duration,
    /// The instant at which `timeout` is over.
    pub deadline: Instant,
    /// The call that made this one. `None` for a root call and for a one-way call.
    pub parent: Option<CallScope>,
    /// The W3C trace context, already a child of the parent's.
    pub trace: Option<TraceParent>,
    /// The types of the arguments and results, which the callee may have in another version.
    pub types: Option<MethodTypes>,
    /// Set for a call that is to take effect once, however often it is sent.
    pub once: Option<OnceId>,
    #[doc(hidden)]
    pub credential: Option<Credential>,
}

impl RemoteCall {
    /// The timeout of a one-way message without a deadline: a century.
    pub const UNLIMITED: Duration = FOR_EVER;

    #[inline]
    pub(crate) fn of(opened: Opened, types: MethodTypes, credential: Option<&Credential>) -> Self {
        let Opened { deadline, timeout, parent, trace } = opened;
        Self {
            timeout,
            deadline: deadline.unwrap_or_else(|| after(timeout)),
            parent,
            trace,
            types: Some(types),
            once: None,
            credential: credential.cloned(),
        }
    }

    pub(crate) fn open(self) -> Opened {
        let Self { timeout, deadline, parent, trace, .. } = self;
        Opened { deadline: (timeout < Self::UNLIMITED).then_some(deadline), timeout, parent, trace }
    }

    /// Describes a root call with this timeout, counted from now. The timeout is at most a century.
    #[must_use]
    pub fn new(timeout: Duration) -> Self {
        let timeout = timeout.min(FOR_EVER);
        let deadline = now() + timeout;
        Self { timeout, deadline, parent: None, trace: None, types: None, once: None, credential: None }
    }

    /// Returns the error of this call for a deadline that has passed.
    #[must_use]
    pub fn deadline_passed(&self, outcome: crate::Outcome) -> SystemError {
        SystemError::Deadline { after: self.timeout, outcome }
    }
}

/// A call from another node, without its arguments.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct IncomingCall {
    /// The time that the caller had left when the call arrived. [`RemoteCall::UNLIMITED`](crate::RemoteCall::UNLIMITED)
    /// for a one-way message without a deadline.
    pub timeout: Duration,
    /// The end of that time, on this system's clock. `None` for a one-way message without a deadline.
    pub deadline: Option<Instant>,
    /// The chain of calls that this call descends from, made by [`CallScope::from_links`]. For a call from outside any
    /// actor, [`CallScope::of_peer`] tells the method which node it came from.
    pub parent: Option<CallScope>,
    /// The trace context that came with the call.
    pub trace: Option<TraceParent>,
    /// `true` if a method that has proved short may run before `execute` returns.
    pub inline: bool,
    /// Set for a call that is to take effect once. The result handler then has to record the result here.
    pub once: Option<Arc<OnceReply>>,
    /// Set to pass the call on to an entity like [`Call::exactly_once`](crate::Call::exactly_once). Only
    /// [`AnyRef::call`](crate::AnyRef::call) reads it.
    pub repeat: Option<Box<Repeat>>,
    #[doc(hidden)]
    pub credential: Option<Credential>,
}

impl IncomingCall {
    /// Creates a root call that has `timeout` left and does not run inline.
    #[must_use]
    pub fn new(timeout: Duration) -> Self {
        Self::arrived(now(), timeout)
    }

    /// Creates a root call that arrived at `at`, had `timeout` left then, and does not run inline.
    #[must_use]
    #[inline]
    pub fn arrived(at: Instant, timeout: Duration) -> Self {
        let deadline = (timeout < FOR_EVER).then(|| later(at, timeout));
        Self { timeout, deadline, parent: None, trace: None, inline: false, once: None, repeat: None, credential: None }
    }

    pub(crate) fn open(self) -> Opened {
        let Self { timeout, deadline, parent, trace, .. } = self;
        Opened { deadline, timeout, parent, trace }
    }
}

/// The parts of a call that waits in a mailbox.
#[derive(Default)]
pub(crate) struct CallParts {
    /// The receiver of the result; `None` for a one-way message.
    pub(crate) answer: Option<Arc<dyn ReplyReceiver>>,
    pub(crate) parent: Option<CallScope>,
    pub(crate) trace: Option<TraceParent>,
    pub(crate) deadline: Option<Instant>,
    /// The time that the call was given.
    pub(crate) timeout: Duration,
    /// Cancelled when the caller gives up. Set for a call from another node, and for a local one if that matters.
    pub(crate) cancel: Option<CancelToken>,
    /// `true` if the caller is a task of this process.
    pub(crate) is_local: bool,
    /// The caller's span.
    pub(crate) span: Option<Box<tracing::Span>>,
    /// Set for a call that is to take effect once.
    pub(crate) once: Option<Arc<OnceReply>>,
    /// How many full mailboxes have redirected the call.
    pub(crate) redirects: u8,
    pub(crate) purpose: Purpose,
    /// Set for a local call of an actor that can move.
    pub(crate) unsent: Option<Arc<Unsent>>,
}

/// What a job is for. Stored actors have to know.
#[derive(Default, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// A call, a message or other work, whose result may depend on the state.
    #[default]
    Work,
    /// The work of a timer, which has no result.
    Timer,
    /// What a store has found to be due: a reminder, or work without any of the actor's code.
    Wake,
    /// Only marks a place in the mailbox.
    Mark,
}

/// Where the caller gets the arguments of its call back, if the actor has moved before the call's turn.
#[derive(Debug, Default)]
pub(crate) struct Unsent(pub(crate) Mutex<Option<Box<dyn Any + Send>>>);

impl CallParts {
    pub(crate) fn of_call(answer: Arc<dyn ReplyReceiver>, opened: Opened) -> Box<Self> {
        let Opened { deadline, timeout, parent, trace } = opened;
        Box::new(Self {
            answer: Some(answer),
            parent,
            trace,
            deadline,
            timeout,
            span: span_of_caller(),
            ..Self::default()
        })
    }

    /// Returns the parts of a one-way message, if there are any.
    pub(crate) fn of_message(opened: Opened) -> Option<Box<Self>> {
        let Opened { deadline, timeout, trace, parent } = opened;
        let span = span_of_sender();
        let is_bare = deadline.is_none() && trace.is_none() && parent.is_none() && span.is_none();
        (!is_bare).then(|| Box::new(Self { trace, deadline, timeout, parent, span, ..Self::default() }))
    }

    /// Creates the parts of work that is not a method call.
    pub(crate) fn of_work(answer: Arc<dyn ReplyReceiver>) -> Box<Self> {
        Box::new(Self { answer: Some(answer), timeout: Duration::MAX, ..Self::default() })
    }
}
