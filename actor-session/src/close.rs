//! The reasons for the end of a connection, and who is at fault.

use std::time::Duration;

use super::frame::{FrameError, GOODBYE_TEXT_LENGTH_MAX};

/// The reason why a session was closed. Failed calls report its text to their callers.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CloseReason {
    /// The peer sent bytes that are not a valid frame.
    #[error("the peer sent {0}")]
    Garbage(FrameError),
    /// The peer announced an empty frame, or one longer than agreed.
    #[error("the peer sent a frame of {length} bytes, and frames have 1 to {limit}")]
    FrameLength {
        /// The announced length, in bytes.
        length: u32,
        /// The agreed limit, in bytes.
        limit: u32,
    },
    /// The checksum of a frame is wrong.
    #[error("a frame was damaged in transit: its checksum is wrong")]
    ChecksumMismatch,
    /// The peer sent more than it had credit for.
    #[error("the peer sent more than it had credit for ({of})")]
    CreditExceeded {
        /// The kind of credit: bytes of calls and casts, bytes of replies, or number of casts.
        of: &'static str,
    },
    /// The peer returned more credit than was taken.
    #[error("the peer gave back more credit than was taken ({of})")]
    CreditOverflow {
        /// The kind of credit: bytes of calls and casts, bytes of replies, or number of casts.
        of: &'static str,
    },
    /// The peer has more calls in flight than was agreed.
    #[error("the peer has more calls in flight than the limit of {limit} (see `Limits::calls_in_flight_max`)")]
    TooManyCalls {
        /// The agreed limit.
        limit: u32,
    },
    /// The peer used the same call id twice.
    #[error("the peer used the id of a call twice")]
    CallIdReused,
    /// The peer used a method index that it had not defined, or defined one beyond the size of the table.
    #[error("the peer used the method index {index}, which is not defined")]
    UndefinedMethod {
        /// The index.
        index: u32,
    },
    /// The peer sent a chunk of the wrong length, or split a message that fits into one frame.
    #[error("the peer sent a chunk of {length} bytes instead of {expected}")]
    ChunkLength {
        /// The actual length, in bytes.
        length: u64,
        /// The expected length, in bytes.
        expected: u64,
    },
    /// The peer announced a cast or a reply that is longer than agreed. A call that is too long is answered with an
    /// error instead.
    #[error(
        "the peer announced a message of {length} bytes, and the limit is {limit} (see `Limits::message_length_max`)"
    )]
    MessageLength {
        /// The announced length, in bytes.
        length: u64,
        /// The agreed limit, in bytes.
        limit: u64,
    },
    /// The peer watches more actors than allowed.
    #[error("the peer watches more than {limit} actors (see `Limits::watches_max`)")]
    TooManyWatches {
        /// The limit.
        limit: usize,
    },
    /// The peer has opened more streams of items than was agreed.
    #[error("the peer has more streams open than the {limit} that were agreed (see `Limits::streams_max`)")]
    TooManyStreams {
        /// The agreed limit.
        limit: u32,
    },
    /// The peer sent too many frames that are harmless but make no sense.
    #[error("the peer sent more than {limit} invalid frames, the last one {last} (see `Limits::anomalies_max`)")]
    TooManyAnomalies {
        /// The number of such frames that are tolerated.
        limit: u32,
        /// A description of the last one.
        last: &'static str,
    },
    /// The peer does not read the replies that it asked for.
    #[error("the peer does not read its replies (see `Limits::message_stall_max`)")]
    Unread,
    /// The node has no memory left for messages from peers, and this peer uses more of it than others.
    #[error(
        "the node has no memory left for the methods that the peer has defined \
         (see `Limits::inbound_bytes_per_node_max`)"
    )]
    NoMemory,
    /// The peer closed the connection.
    #[error("the peer closed the connection: {0}")]
    PeerGoodbye(Goodbye),
    /// This node closed the connection.
    #[error("this node closed the connection: {0}")]
    OwnGoodbye(Goodbye),
    /// The peer sent nothing for too long.
    #[error("the peer was silent for {ms} ms (see `Limits::silence_max`)")]
    Silent {
        /// The duration, in milliseconds.
        ms: u64,
    },
    /// The transport accepted no bytes for too long, or the peer did not confirm their arrival.
    #[error("the connection accepted no bytes for {ms} ms (see `Limits::write_stall_max`)")]
    WriteStalled {
        /// The duration, in milliseconds.
        ms: u64,
    },
    /// The peer sent part of a message and did not continue it for too long.
    #[error(
        "the peer sent only part of a message, and then nothing more of it for {ms} ms \
         (see `Limits::message_stall_max`)"
    )]
    MessageStalled {
        /// The duration, in milliseconds.
        ms: u64,
    },
    /// The connection ended in the middle of a frame.
    #[error("the connection ended in the middle of a frame")]
    Truncated,
    /// The connection ended without a goodbye.
    #[error("the connection ended without a goodbye")]
    EndOfStream,
    /// The transport failed.
    #[error("the transport failed: {0}")]
    TransportError(Box<str>),
    /// A task that serves the connection has ended unexpectedly.
    #[error("this node no longer serves the connection: {why}")]
    Abandoned {
        /// The reason for its end.
        why: &'static str,
    },
    /// A greeting has arrived in place of a frame, on a line that outlasts its nodes.
    #[doc(hidden)]
    #[error("the peer has restarted, or has given up the session: it sent a greeting in place of a frame")]
    PeerRestarted,
}

/// The party at fault for the end of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The peer broke the protocol.
    Peer,
    /// The network failed, or the peer died.
    Network,
    /// The connection was closed on purpose.
    Nobody,
}

impl CloseReason {
    #[doc(hidden)]
    #[must_use]
    pub fn write_stalled(after: Duration) -> Self {
        Self::WriteStalled { ms: milliseconds(after) }
    }

    pub(crate) fn message_stalled(after: Duration) -> Self {
        Self::MessageStalled { ms: milliseconds(after) }
    }

    /// Returns the party at fault.
    #[must_use]
    pub fn fault(&self) -> Fault {
        match self {
            Self::PeerGoodbye(_) | Self::OwnGoodbye(_) => Fault::Nobody,
            Self::Silent { .. }
            | Self::WriteStalled { .. }
            | Self::Truncated
            | Self::EndOfStream
            | Self::TransportError(_)
            | Self::Abandoned { .. }
            | Self::PeerRestarted
            | Self::ChecksumMismatch => Fault::Network,
            _ => Fault::Peer,
        }
    }

    /// Returns the goodbye that tells the peer the reason.
    #[must_use]
    pub fn goodbye(&self) -> Goodbye {
        match self {
            Self::OwnGoodbye(goodbye) => goodbye.clone(),
            Self::PeerGoodbye(_) => Goodbye::Done,
            reason => Goodbye::Protocol(reason.to_string().into()),
        }
    }

    /// Returns `true` if the peer has said that it ends, so that it will not come back.
    #[must_use]
    pub fn has_peer_ended(&self) -> bool {
        matches!(self, Self::PeerGoodbye(Goodbye::Done | Goodbye::ShuttingDown))
    }
}

pub(crate) fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

impl From<FrameError> for CloseReason {
    fn from(error: FrameError) -> Self {
        Self::Garbage(error)
    }
}

/// The reason that a node gives in its last frame on a connection (`docs/protocol.md`, section 7).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Goodbye {
    /// Nothing is left to do on this connection. A node sends it when it is dropped or closed.
    #[error("done, because the node was dropped or closed")]
    Done,
    /// The node is shutting down.
    #[error("the node is shutting down")]
    ShuttingDown,
    /// Another connection between the two nodes is used instead.
    #[error("another connection is used instead")]
    Duplicate,
    /// The peer was declared dead, and another incarnation was started in its place.
    #[error("the node was declared dead")]
    DeclaredDead,
    /// The peer broke the protocol or was unreachable. The text says how.
    #[error("{0}")]
    Protocol(Box<str>),
    /// A code from a later version of the protocol.
    #[error("code {code}: {text}")]
    Other {
        /// The reason code.
        code: u8,
        /// The text that came with the code.
        text: Box<str>,
    },
}

/// Added to the code of a goodbye if its sender has answered all calls that it has read. Those that have no reply were
/// not executed.
pub(crate) const ALL_ANSWERED: u8 = 0x80;

impl Goodbye {
    pub(crate) fn from_wire(code: u8, text: &str) -> Self {
        match code {
            0 => Self::Done,
            1 => Self::ShuttingDown,
            2 => Self::Duplicate,
            3 => Self::DeclaredDead,
            4 => Self::Protocol(text.into()),
            code => Self::Other { code, text: text.into() },
        }
    }

    /// Returns the code and the text. The text is clipped to the length that can be sent.
    pub(crate) fn to_wire(&self) -> (u8, &str) {
        match self {
            Self::Done => (0, ""),
            Self::ShuttingDown => (1, ""),
            Self::Duplicate => (2, ""),
            Self::DeclaredDead => (3, ""),
            Self::Protocol(text) => (4, clip(text, GOODBYE_TEXT_LENGTH_MAX)),
            Self::Other { code, text } => (*code, clip(text, GOODBYE_TEXT_LENGTH_MAX)),
        }
    }
}

/// Returns the beginning of `text`, at most `length_max` bytes.
pub(crate) fn clip(text: &str, length_max: usize) -> &str {
    let end = length_max.min(text.len());
    // A character takes at most four bytes, so one of these four positions is a character boundary.
    (0..4).find_map(|back| text.get(..end.saturating_sub(back))).unwrap_or_default()
}
