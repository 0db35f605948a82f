//! A call's header as actor systems see it: when the call leaves, on its way, and when it arrives.

use std::{fmt, sync::Arc, time::Duration};

use actor_wire::{FOR_EVER, Instant, RareFields, forms, now};
use serde::{Deserialize, Serialize};

use super::caller_types;
use crate::{
    ActorSystem, CallScope, ChainLink, MethodInfo, MethodTypes, OnceId, OnceReply, Repeat, SystemError, TraceParent,
    context::header::Header,
};

/// The deadline, parent and trace that are sent with a call to another node.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct RemoteCall {
    /// The time for which the caller waits. [`UNLIMITED`](Self::UNLIMITED) for a one-way message without a deadline.
    ///
    /// A nested call may have less [time to begin](Self::time_to_begin).
    pub timeout: Duration,
    /// The instant at which `timeout` is over.
    pub deadline: Instant,
    /// The call that made this one. `None` for a root call and for a one-way call.
    pub parent: Option<CallScope>,
    /// The W3C trace context, already a child of the parent's.
    pub trace: Option<TraceParent>,
    /// The types of the arguments and results, which the callee may have in another version.
    pub types: Option<MethodTypes>,
    /// Set for a call that is to take effect once, however often it is sent. Only a system that
    /// [stores results](crate::ActorSystem::stores_results) has to send it.
    pub once: Option<OnceId>,
    /// The rest of the header. The fields above take precedence.
    rest: Header,
}

impl RemoteCall {
    /// The timeout of a one-way message without a deadline: a century.
    pub const UNLIMITED: Duration = FOR_EVER;

    /// Describes a root call with this timeout, counted from now. The timeout is at most a century.
    #[must_use]
    pub fn new(timeout: Duration) -> Self {
        Self::of(Header::new(timeout.min(FOR_EVER)), None)
    }

    /// Shows a header to an actor system.
    #[doc(hidden)]
    #[inline]
    #[must_use]
    pub fn of(mut header: Header, types: Option<MethodTypes>) -> Self {
        let times = header.times_to_reply();
        let trace = header.trace();
        let once = header.rare.as_ref().and_then(|rare| rare.once);
        let parent = header.parent.take();
        Self { timeout: times.timeout, deadline: times.end(), parent, trace, types, once, rest: header }
    }

    /// Returns the header, with what the actor system has changed.
    #[doc(hidden)]
    #[inline]
    #[must_use]
    pub fn into_header(self) -> Header {
        let timeout = self.time_to_begin();
        let overtime = self.timeout - timeout;
        let Self { deadline, parent, trace, once, rest, .. } = self;
        let deadline = if timeout < FOR_EVER { deadline.checked_sub(overtime) } else { None };
        let mut header = Header { timeout, deadline, parent, ..rest };
        if header.has_overtime {
            header.set_overtime(overtime);
        }
        if header.rare.is_some() || trace.is_some() || once.is_some() {
            header.with_rare(|rare| {
                rare.trace = trace;
                rare.once = once;
            });
        }
        header
    }

    /// Returns the timeout for the callee's system. For a nested call, that is at most what is left of its parent's time.
    ///
    /// A [`CallHeader`] contains it.
    #[must_use]
    pub fn time_to_begin(&self) -> Duration {
        if self.rest.has_overtime { self.timeout.min(self.rest.timeout) } else { self.timeout }
    }

    /// Returns what the callee's system has to know about this call, with the types of the caller's version of `method`.
    ///
    /// If the callee's version differs, the call fails with [`SignatureMismatch`](SystemError::SignatureMismatch), and is not
    /// executed. The receiving system needs no code for that.
    ///
    /// The names of the parameters must be equal, and so must the [schemas](crate::Codec::schema) of the parameters, the value and
    /// the error. With `Postcard`, those have the names and the order of all fields and variants.
    #[must_use]
    #[doc(alias = "header")]
    pub fn header_with_types(&self, system: &impl ActorSystem, method: &MethodInfo) -> CallHeader {
        let types = self.types.map(|types| caller_types::describe(system, method, types));
        // Each field is named, so that a new option cannot be forgotten here. Only a node has those from `is_json` on.
        let RareFields {
            credential,
            trace: _,
            once: _,
            is_json: _,
            is_live: _,
            interceptors: _,
            approach: _,
            untied_once: _,
        } = self.rest.rare.as_deref().cloned().unwrap_or_default();
        CallHeader {
            timeout: self.time_to_begin(),
            chain: self.parent.as_ref().map(CallScope::to_links).unwrap_or_default(),
            options: forms::join_options(self.trace, types.as_deref(), credential.as_ref()),
        }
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
    /// Set if the caller has sent its [types](RemoteCall::header_with_types).
    caller_types: Option<Box<str>>,
    /// The rest of the header. The fields above take precedence.
    rest: Header,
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
        Self::of(Header::begun(at, timeout))
    }

    /// Creates the call with this header, which does not run inline. It lacks the fields that concern only the way here.
    #[doc(hidden)]
    #[inline]
    #[must_use]
    pub fn of(mut header: Header) -> Self {
        header.arrive();
        let trace = header.trace();
        let parent = header.parent.take();
        let Header { timeout, deadline, .. } = header;
        Self {
            timeout,
            deadline,
            parent,
            trace,
            inline: false,
            once: None,
            repeat: None,
            caller_types: None,
            rest: header,
        }
    }

    /// Fails if the caller has sent its types, and they differ from these.
    #[inline]
    pub(crate) fn check_types(
        &self,
        system: &impl ActorSystem,
        method: &MethodInfo,
        types: MethodTypes,
    ) -> Result<(), SystemError> {
        let Some(of_caller) = &self.caller_types else { return Ok(()) };
        caller_types::compare(method, of_caller, &caller_types::describe(system, method, types))
    }

    /// Returns the header, with what the actor system has changed.
    #[doc(hidden)]
    #[inline]
    #[must_use]
    pub fn into_header(self) -> Header {
        let Self { timeout, deadline, parent, trace, rest, .. } = self;
        let mut header = Header { timeout, deadline, parent, ..rest };
        if header.trace() != trace {
            header.with_rare(|rare| rare.trace = trace);
        }
        header
    }
}

/// The timeout, the chain of calls, the metadata, the trace and the credential of a call, in a form that serde can encode.
///
/// An actor system takes it from [`RemoteCall::header_with_types`] and sends it with the arguments. The receiving system converts
/// it to the [`IncomingCall`] that it passes to [`execute_distributed_target`](crate::execute_distributed_target).
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallHeader {
    timeout: Duration,
    /// The metadata travels among these links.
    chain: Vec<ChainLink>,
    /// The trace, the caller's types and the credential. A further field would change the encoding.
    #[serde(rename = "trace")]
    options: Option<String>,
}

impl CallHeader {
    /// Returns what the caller has passed to [`ActorRef::with_credential`](crate::ActorRef::with_credential).
    ///
    /// The receiving system checks it before it executes the call. The method never sees it.
    #[must_use]
    pub fn credential(&self) -> Option<&str> {
        forms::credential_in(self.options.as_deref()?)
    }

    fn trace(&self) -> Option<TraceParent> {
        forms::trace_in(self.options.as_deref()?)
    }
}

/// Leaves out the credential.
impl fmt::Debug for CallHeader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CallHeader")
            .field("timeout", &self.timeout)
            .field("chain", &self.chain)
            .field("trace", &self.trace())
            .finish_non_exhaustive()
    }
}

/// The call's timeout counts from this conversion. As W3C requires, a malformed trace is dropped.
impl From<CallHeader> for IncomingCall {
    fn from(header: CallHeader) -> Self {
        let mut call = Self::new(header.timeout);
        call.trace = header.trace();
        call.caller_types = header.options.as_deref().and_then(forms::types_in).map(Box::from);
        call.parent = CallScope::from_links(header.chain, None);
        call
    }
}
