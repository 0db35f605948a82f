//! The protocol between two nodes, without any I/O. Callers pass in bytes and the current time, and get bytes and
//! events back.
//!
//! A connection begins with a [`Handshake`]. A successful handshake yields an [`Agreed`], which attaches a [`Session`].
//! `docs/protocol.md` specifies the wire format and what each peer may expect of the other. The comments here explain
//! why the code is written as it is.
//!
//! Architecture invariants:
//!
//! - No clock, tasks, randomness, locks or logging. Only the memory of large messages is shared by all sessions, behind a
//!   lock of its own.
//! - No panic can be reached from received bytes.
//! - Every table, queue and buffer has a limit. Memory is allocated for bytes that have arrived, never for an announced
//!   length.
#![cfg_attr(docsrs, feature(doc_cfg))]
#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, clippy::arithmetic_side_effects)]

mod answer_queue;
mod assembly;
mod backlogs;
mod byte_stream;
mod checksum;
mod close;
mod congestion;
mod connection_facts;
mod counted;
mod credit;
mod delivery_rate;
mod errors;
mod event;
mod flights;
mod frame;
mod handshake;
mod hello;
mod inbound;
mod input;
mod items;
mod keepalive;
mod lanes;
pub mod limits;
mod loopback;
mod methods;
mod other_protocols;
mod output;
mod pacer;
mod passing;
mod paused;
mod payload;
mod probes;
mod queued_items;
mod reply_bytes;
mod request;
mod restart;
mod secret;
mod session;
mod shares;
#[cfg(test)]
mod tests;
mod unconfirmed;
mod watches;
mod window;
mod wire;

#[doc(hidden)]
pub use self::{
    byte_stream::ByteStreamId,
    connection_facts::{ConnectionFacts, SessionToken},
    loopback::LoopbackPorts,
    payload::ArrivedReply,
    session::IncompleteRequests,
};
pub use self::{
    close::{CloseReason, Fault, Goodbye},
    event::{
        Ancestry, CallKey, CastKey, Delivery, Event, InboundCall, InboundCastKey, InboundKey, OutgoingCall, Recipient,
        Reply, ReplyBody,
    },
    frame::{
        ADDRESS_LENGTH_MAX, ADDRESSES_MAX, CHAIN_LENGTH_MAX, CallId, ChunkOf, ERROR_LENGTH_MAX, FRAME_OVERHEAD_MAX,
        Frame, FrameError, GOODBYE_TEXT_LENGTH_MAX, METHOD_NAME_LENGTH_MAX, Request, SCHEMA_LENGTH_MAX,
        SIGNATURE_LENGTH_MAX, TRACE_LENGTH,
    },
    handshake::{Agreed, Handshake, HandshakeError, Progress, survives},
    hello::{
        Announced, CLUSTER_NAME_LENGTH_MAX, HELLO_LENGTH_MAX, HelloConfig, NODE_NAME_LENGTH_MAX, PeerHello, Reject,
        VersionRange, feature,
    },
    items::{InboundItems, ItemsPermit, OutgoingItems},
    methods::{MethodKey, RemoteMethod},
    secret::Secret,
    session::{Session, SessionStats},
};
#[doc(hidden)]
pub use actor_wire::message_buffer;
