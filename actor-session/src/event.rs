//! The events, calls and replies that a session and its owner exchange.

use std::{sync::Arc, time::Duration};

use actor_wire::{EncodeBuffer, Instant, NodeId, SystemError, Terminated, compression::Compression};
use bytes::Bytes;

use super::{
    close::Goodbye,
    frame::{CallId, TRACE_LENGTH},
    methods::{MethodKey, RemoteMethod},
};

/// A call or a cast to an actor on the peer. The arguments are passed separately.
#[derive(Debug, Clone, Copy)]
pub struct OutgoingCall<'a> {
    /// The instance number of the actor on its node.
    pub instance: u64,
    /// The method.
    pub method: MethodKey<'a>,
    /// The deadline that the peer is told. The call ends then, unless it has an `overtime`. It is at most
    /// [`Limits::call_deadline_max`](crate::limits::Limits::call_deadline_max) from now; a later deadline is shortened to that.
    pub deadline: Instant,
    /// The timeout that the caller chose, for the error message.
    pub timeout: Duration,
    /// For how many milliseconds after the deadline the caller waits, if the call is on its way by then. A follow-up
    /// has this time in any case.
    pub overtime_ms: u32,
    /// The trace context to send with the call.
    pub trace: Option<[u8; TRACE_LENGTH]>,
    /// The chain of calls that led to this one. The session does not interpret it. Empty if there is none, at most 8
    /// KiB.
    pub chain: &'a [u8],
}

/// Identifies a call made by this node.
///
/// Pass it to [`Session::poll_reply`](super::Session::poll_reply) until that returns `Ready`, or to
/// [`Session::cancel`](super::Session::cancel).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CallKey {
    pub(crate) index: u32,
    pub(crate) generation: u32,
}

/// Identifies a cast made by this node.
///
/// Pass it to [`Session::poll_cast`](super::Session::poll_cast) until that returns `Ready`, or to
/// [`Session::cancel_cast`](super::Session::cancel_cast).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CastKey(pub(crate) Option<CallKey>);

impl CastKey {
    /// Returns `false` if the cast was written at once.
    #[doc(hidden)]
    #[inline]
    pub fn is_waiting(self) -> bool {
        self.0.is_some()
    }
}

/// A caller that waits for its reply outside the session.
pub trait Recipient: std::fmt::Debug + Send + Sync {
    /// Delivers a short reply. `None` means that the session holds the outcome of the call.
    ///
    /// Returns the waker of the caller, or `None` if the caller has gone. In that case the reply is dropped.
    fn deliver(&self, reply: Option<ReplyBody>) -> Option<std::task::Waker>;
}

/// A reply to deliver to a caller, or a notice that the session holds the outcome of its call.
#[derive(Debug)]
pub struct Delivery {
    /// The caller that receives the delivery.
    pub to: std::sync::Arc<dyn Recipient>,
    /// The reply, or `None` if the session holds the outcome of the call.
    pub reply: Option<ReplyBody>,
}

/// The encoded reply of a method.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReplyBody {
    /// The method's result.
    Value(Bytes),
    /// The method's own error.
    Thrown(Bytes),
}

/// The reply to a call from the peer.
#[derive(Debug)]
pub enum Reply {
    /// The method's result.
    Value(EncodeBuffer),
    /// The method's own error.
    Thrown(EncodeBuffer),
    /// A system error: the method did not return a result or an error of its own.
    System(SystemError),
}

/// Identifies a call from the peer.
///
/// Every call must be answered with [`Session::reply`](super::Session::reply), even after the peer has cancelled it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct InboundKey(pub(crate) CallId);

impl InboundKey {
    /// Returns the slot that the call occupies until it is answered.
    #[doc(hidden)]
    #[inline]
    pub fn slot(self) -> usize {
        self.0.slot.into()
    }
}

/// The credit that a cast from the peer takes up until [`Session::cast_done`](super::Session::cast_done) returns it.
#[derive(Debug, PartialEq, Eq)]
#[must_use = "the peer runs out of credit unless `Session::cast_done` gives it back"]
pub struct InboundCastKey {
    pub(crate) instance: u64,
    pub(crate) cost: u64,
}

/// A call or a cast from the peer.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct InboundCall {
    /// The actor.
    pub instance: u64,
    /// The method, as named by the peer.
    pub method: Arc<RemoteMethod>,
    /// The time left until the deadline, at most [`Limits::call_deadline_max`](crate::limits::Limits::call_deadline_max).
    /// Unlimited for a cast without a deadline.
    pub remaining: Duration,
    /// `None` for a call from outside an actor that is not traced.
    pub ancestry: Option<Box<Ancestry>>,
    /// The encoded arguments, in one piece. Short arguments are a slice of the buffer they were read into and keep that
    /// buffer alive. Copy them before queueing the call for long.
    pub body: Bytes,
    /// Set if the arguments are compressed. The session has checked their plain length, and charged it as credit.
    #[doc(hidden)]
    pub compression: Option<Compression>,
}

/// What led to a call from the peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ancestry {
    /// The trace context that the caller sent.
    pub trace: Option<[u8; TRACE_LENGTH]>,
    /// The chain of calls that led to this one, as written by the peer. It is not verified.
    pub chain: Box<[u8]>,
}

/// An event that a session reports to its owner.
#[derive(Debug)]
#[non_exhaustive]
pub enum Event {
    /// The peer called a method.
    Call(InboundKey, InboundCall),
    /// The peer sent a cast, which has no reply.
    Cast(InboundCastKey, InboundCall),
    /// A partly received cast was dropped: see [`Session::refuse_incomplete`](super::Session::refuse_incomplete).
    Refused {
        /// The actor.
        instance: u64,
        /// The method, as named by the peer.
        method: Arc<RemoteMethod>,
        /// The reason.
        error: SystemError,
    },
    /// The peer cancelled its call, or the session was closed. The call must still be answered when its handler has
    /// finished.
    Cancel(InboundKey),
    /// A reply has arrived whose caller had given up. It was dropped.
    LateReply,
    /// The addresses of a node that a later message refers to.
    Introduced {
        /// The node.
        node: NodeId,
        /// The addresses of the node. They are not verified.
        addresses: Vec<String>,
    },
    /// The schema of a method whose types the two nodes have in different versions.
    Schema {
        /// The hash of the caller's structure, as in its definition of the method.
        structure: u64,
        /// `false` if the peer is the callee and asks for this node's schema, `true` if it answers.
        is_answer: bool,
        /// The peer's schema. It is not verified.
        schema: Bytes,
    },
    /// The peer watches an actor of this node. Report its end with [`Session::terminated`](super::Session::terminated),
    /// immediately if there is no such actor.
    Watch {
        /// The actor.
        instance: u64,
    },
    /// The peer stopped watching an actor of this node.
    Unwatch {
        /// The actor.
        instance: u64,
    },
    /// An actor watched with [`Session::watch`](super::Session::watch) has terminated.
    Terminated {
        /// The actor.
        instance: u64,
        /// How the actor terminated.
        how: Terminated,
    },
    /// A system message, for services that are built on nodes.
    System(Bytes),
    /// The last frame from the peer. Close the session with
    /// [`CloseReason::PeerGoodbye`](super::CloseReason::PeerGoodbye).
    Goodbye(Goodbye),
}
