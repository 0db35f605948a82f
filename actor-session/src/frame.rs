//! Typed frames: everything that can be sent once the handshake is over (`docs/protocol.md`, section 4).

mod encoding;

use actor_wire::{NodeId, Terminated, compression::Compression};

pub(super) use self::encoding::{
    COMPRESSED, ITEMS_END, clip_addresses, put_addresses, put_node, read_addresses, read_node,
};

/// Longest name of a method, in bytes.
///
/// This limit and those below are part of the protocol, so that the length of every frame is bounded.
pub const METHOD_NAME_LENGTH_MAX: usize = 1024;
/// Longest signature of a method, in bytes.
pub const SIGNATURE_LENGTH_MAX: usize = 4096;
/// Longest schema of a method, in bytes.
pub const SCHEMA_LENGTH_MAX: usize = 16 * 1024;
/// Longest call chain, in bytes.
pub const CHAIN_LENGTH_MAX: usize = 8192;
/// Largest number of addresses for one node in an introduction or a hello.
pub const ADDRESSES_MAX: usize = 16;
/// Longest address, in bytes.
pub const ADDRESS_LENGTH_MAX: usize = 256;
/// Longest text of a goodbye, in bytes.
pub const GOODBYE_TEXT_LENGTH_MAX: usize = 256;
/// Longest encoded system error, in bytes.
pub const ERROR_LENGTH_MAX: usize = 8192;
/// Length of a trace context, in bytes.
pub const TRACE_LENGTH: usize = 25;
/// Largest number of bytes by which a frame's body can exceed a chunk: the largest sum of the limits above that one
/// frame can reach.
pub const FRAME_OVERHEAD_MAX: u32 = 16 * 1024;

/// One frame. It borrows its contents from the bytes it was parsed from, or that it is written from.
///
/// Frames are public for fuzzing and for tests that drive a peer by hand. Everything else uses a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Frame<'a> {
    /// A call, or the first chunk of one.
    Call {
        /// The id that the caller gave to the call.
        id: CallId,
        /// The actor, the method and the arguments.
        request: Request<'a>,
    },
    /// A cast, which has no reply, or the first chunk of one.
    Cast {
        /// The slot that later chunks refer to; 0 if the cast fits into one frame.
        slot: u16,
        /// The actor, the method and the arguments.
        request: Request<'a>,
    },
    /// The method's result or its own error, or the first chunk of it.
    Reply {
        /// The call that this frame answers.
        id: CallId,
        /// `true` if this is the method's own error. The frame is then THROW instead of REPLY.
        thrown: bool,
        /// Length of the whole result, if this is only its first chunk.
        total: Option<u64>,
        /// The encoded result.
        payload: &'a [u8],
    },
    /// A system error in reply to a call.
    Error {
        /// The call that this frame answers.
        id: CallId,
        /// The `SystemError`, encoded with postcard.
        error: &'a [u8],
    },
    /// The next part of a message.
    Chunk {
        /// The message that the chunk belongs to.
        of: ChunkOf,
        /// The next bytes of the message.
        payload: &'a [u8],
    },
    /// The caller no longer waits for the reply. If the call is incomplete, no more chunks of it follow.
    Cancel {
        /// The call.
        id: CallId,
    },
    /// Asks the peer to answer with a pong.
    Ping,
    /// Answers a ping.
    Pong,
    /// Returns credit, so that the peer can send more messages.
    Credit {
        /// Consumed bytes of calls and casts.
        requests: u64,
        /// Consumed bytes of replies.
        replies: u64,
        /// Number of consumed casts.
        casts: u32,
    },
    /// The last frame on a connection, with the reason for its end.
    Goodbye {
        /// The reason code (`docs/protocol.md`, section 7).
        code: u8,
        /// A human-readable explanation.
        text: &'a str,
    },
    /// Assigns an index to a method.
    DefineMethod {
        /// The index. It is below the table size that the receiver announced.
        index: u32,
        /// The hash of the method's name.
        hash: u64,
        /// The mangled name of the method.
        name: &'a str,
        /// The signature of the method.
        signature: &'a str,
        /// The hash of the structure of its parameters and results; 0 if it is not known.
        structure: u64,
    },
    /// The structure of a method's parameters and results, for a node whose version of the method has another one.
    Schema {
        /// The hash of the caller's structure, as in the definition of the method.
        structure: u64,
        /// `false` if the callee sends its schema and asks for the caller's, `true` for the caller's answer.
        is_answer: bool,
        /// The encoded schema.
        schema: &'a [u8],
    },
    /// The addresses of a node that a later frame refers to.
    Introduce {
        /// The node.
        node: NodeId,
        /// The addresses of the node.
        addresses: Vec<&'a str>,
    },
    /// Asks the peer to report when an actor terminates.
    Watch {
        /// The actor.
        instance: u64,
    },
    /// Cancels a watch.
    Unwatch {
        /// The actor.
        instance: u64,
    },
    /// A watched actor has terminated.
    Terminated {
        /// The actor.
        instance: u64,
        /// How the actor terminated.
        how: Terminated,
    },
    /// A system message, for services that are built on nodes, such as membership and the registry.
    System(&'a [u8]),
    /// Sent on a stream for large messages. The receiver must take this many bytes of the first stream before it takes
    /// the frames that follow.
    Behind {
        /// Bytes sent on the first stream since the handshake.
        bytes: u64,
    },
    /// Items of a stream, or the first chunk of them.
    Items {
        /// The stream: a number that its sender uses once on a connection.
        stream: u64,
        /// Number of items. 0 in the first frame of a stream, which announces it.
        count: u32,
        /// `true` if the sender has hardly any credit left for further items.
        needs_credit: bool,
        /// Length of the items, if this is only their first chunk.
        total: Option<u64>,
        /// The encoded items, one after the other.
        payload: &'a [u8],
    },
    /// The end of a stream of items.
    ItemsEnd {
        /// The stream.
        stream: u64,
        /// The `SystemError` with which the stream has failed, encoded with postcard. Empty if it has finished.
        error: &'a [u8],
    },
    /// Gives credit for a stream of items. The first one tells that the stream has a reader, and may be empty.
    ItemsCredit {
        /// The stream.
        stream: u64,
        /// Number of further items.
        count: u32,
        /// Further bytes.
        bytes: u64,
    },
    /// The reader of a stream of items needs no more of them.
    ItemsClose {
        /// The stream.
        stream: u64,
    },
    /// Reports that more bytes of chunked messages and of items have arrived.
    Arrived {
        /// The stream: 0 if the connection has no streams for large messages, otherwise the number of one, counted from
        /// 1.
        stream: u32,
        /// Number of bytes since the last report.
        bytes: u64,
    },
    /// Asks the peer to hold back its casts to an actor, or to resume them.
    Pause {
        /// The actor.
        instance: u64,
        /// `false` resumes the casts.
        is_paused: bool,
    },
    /// Wraps the first frame of a compressed message.
    Compressed {
        /// The algorithm of the message.
        algorithm: Compression,
        /// The body of a call, a cast, a reply or items.
        wrapped: &'a [u8],
    },
}

/// The id of a call: one of the caller's slots, and how often that slot was used before, modulo 2^16.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId {
    /// The slot, below the limit of calls in flight.
    pub slot: u16,
    /// The generation. It increases by one with each use of the slot.
    pub generation: u16,
}

/// The fields that calls and casts have in common.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Request<'a> {
    /// The actor.
    pub instance: u64,
    /// The index of the method.
    pub method: u32,
    /// Milliseconds until the deadline; 0 for a cast without a deadline.
    pub remaining_ms: u64,
    /// The trace context of the caller.
    pub trace: Option<[u8; TRACE_LENGTH]>,
    /// The chain of calls that led to this one. The protocol does not interpret it.
    pub chain: &'a [u8],
    /// Length of the whole message, if this is only its first chunk.
    pub total: Option<u64>,
    /// The encoded arguments.
    pub payload: &'a [u8],
}

/// The message that a chunk belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChunkOf {
    /// The arguments of a call.
    Call(CallId),
    /// The result of a call.
    Reply(CallId),
    /// The arguments of a cast.
    Cast(u16),
    /// Items of a stream.
    Items(u64),
}

/// The error for bytes that are not a valid frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The frame's kind is unknown in this version.
    #[error("a frame of the unknown kind {0}")]
    UnknownKind(u8),
    /// A field is missing or invalid.
    #[error("a frame of kind {kind} with a bad {field}")]
    Malformed {
        /// The kind of the frame.
        kind: u8,
        /// The name of the field.
        field: &'static str,
    },
}
