//! The parts of a call that waits in a mailbox, beside its method and arguments.

use std::{
    any::Any,
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_wire::Instant;

use super::reply_cell::ReplyReceiver;
use crate::{
    CancelToken, OnceReply,
    context::{header::Header, method_ending::Caller},
    scheduler::tick::Listed,
    system::spans::{span_of_caller, span_of_sender},
};

/// The parts of a call that waits in a mailbox.
#[derive(Default)]
pub(crate) struct CallParts {
    /// The receiver of the result; `None` for a one-way message.
    pub(crate) answer: Option<Arc<dyn ReplyReceiver>>,
    pub(crate) header: Header,
    /// Cancelled when the caller gives up. Set for a call from another node, and for a local one if that matters.
    pub(crate) cancel: Option<CancelToken>,
    /// `true` if the caller is a task of this process.
    pub(crate) is_local: bool,
    /// `true` if a caller on another node, or a gateway's client, waits for the result.
    pub(crate) has_remote_caller: bool,
    /// `true` if the call is refused when it has waited too long: see `cell/overload/`. That holds for calls with a waiting caller,
    /// except for urgent ones, posts, those of subscriptions, and those that were set aside for their condition.
    pub(crate) may_be_shed: bool,
    /// `true` if the actor limits its concurrency, and one of its running calls waits for this one, which so needs no place.
    pub(crate) is_nested: bool,
    /// Boxed, because the allocator is slower for parts of more than 120 bytes.
    pub(crate) wait: Option<Box<WaitParts>>,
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

/// What only some calls need for their wait.
#[derive(Default)]
pub(crate) struct WaitParts {
    /// When the call was queued, if its header does not tell: it has no deadline, or may be a repetition.
    pub(crate) arrived: Option<Instant>,
    /// Answers a nested call of another node at its deadline, unless it has begun: see `cell/overtime.rs`.
    pub(crate) deadline_watch: Option<Arc<dyn Listed>>,
}

/// What a job is for.
#[derive(Default, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// A call, a message or other work, whose result may depend on the state.
    #[default]
    Work,
    /// The call of an input or a timer, which has no result.
    Input,
    /// A hook of the actor.
    Hook,
    /// What a store has found to be due: a reminder, or work without any of the actor's code.
    #[cfg_attr(not(feature = "entities"), expect(dead_code))]
    Wake,
    /// Runs none of the actor's code, but needs the state of a stored actor.
    #[cfg_attr(not(feature = "entities"), expect(dead_code))]
    Load,
    /// Only marks a place in the mailbox.
    Mark,
}

/// Returns the arguments of a queued call to its caller, if the actor moves to another node before the call has run.
#[derive(Debug, Default)]
pub(crate) struct Unsent(pub(crate) Mutex<Option<Box<dyn Any + Send>>>);

impl CallParts {
    pub(crate) fn of_call(answer: Arc<dyn ReplyReceiver>, header: Header) -> Box<Self> {
        Box::new(Self { answer: Some(answer), header, span: span_of_caller(), ..Self::default() })
    }

    /// Returns the parts of a one-way message. Returns `None`, which saves the box, if it has no deadline, rare
    /// options, parent or span.
    pub(crate) fn of_message(header: Header) -> Option<Box<Self>> {
        let span = span_of_sender();
        let is_bare = header.deadline.is_none() && header.rare.is_none() && header.parent.is_none() && span.is_none();
        if is_bare { None } else { Some(Box::new(Self { header, span, ..Self::default() })) }
    }

    #[inline]
    pub(crate) fn caller(&self) -> Caller {
        if self.is_local {
            Caller::Local
        } else if self.has_remote_caller && self.once.is_none() {
            Caller::Remote
        } else {
            Caller::Absent
        }
    }

    /// Returns when the call was queued, if its header does not tell.
    #[inline]
    pub(crate) fn arrived(&self) -> Option<Instant> {
        self.wait.as_ref()?.arrived
    }

    /// Creates the parts of work that is not a method call.
    pub(crate) fn of_work(answer: Arc<dyn ReplyReceiver>) -> Box<Self> {
        let header = Header { timeout: Duration::MAX, ..Header::default() };
        Box::new(Self { answer: Some(answer), header, ..Self::default() })
    }
}
