//! What two nodes have to agree on: ids, errors, exit reasons, the descriptions of methods, and the encoding of values.
//!
//! This crate runs no actor and has no I/O. It also has the tasks and timers that the other crates use. Applications depend on
//! the facade crate, `distributed-actor`, which re-exports what they need.

#![cfg_attr(docsrs, feature(doc_cfg))]

// What the compiler and other crates do, but do not promise.
#[doc(hidden)]
pub mod assumptions;

// Tools that know nothing of actors.
mod clock;
mod future;
mod hash;
#[doc(hidden)]
pub mod input;
mod lock;
mod log;
#[doc(hidden)]
pub mod message_buffer;
mod panics;
mod pauses;
#[cfg(rival_impls)]
mod rival_impls;
#[doc(hidden)]
pub mod runtime;
mod state_log;

// Ids and errors.
mod concealed;
mod dead_letter;
mod deadline_hint;
mod entity_names;
mod error;
mod exit;
mod identity;
mod once_id;
mod peer_process;
mod text_error;
mod trace_parent;

// Encoding, and the descriptions of methods.
mod codec;
#[doc(hidden)]
pub mod compression;
#[doc(hidden)]
pub mod fixed_names;
#[doc(hidden)]
pub mod forms;
mod invocation;
mod method_info;
mod rare_fields;
mod reply;

#[doc(hidden)]
pub use self::codec::Cure;
#[cfg(feature = "protobuf")]
#[doc(hidden)]
pub use self::codec::ProstMessage;
#[cfg(feature = "protobuf")]
pub use self::codec::Protobuf;
#[cfg(feature = "stored-names")]
#[doc(hidden)]
pub use self::codec::stored::*;
pub use self::{
    clock::later,
    codec::{
        Codec, CodecError, DecodeContext, DecodeLimits, DecodeMemory, EncodeBuffer, Follows, Member, MethodSchema,
        MethodTypes, Mismatch, Postcard, Results, Schema, Segments, Shape, Trial, Via,
    },
    dead_letter::DeadLetter,
    error::{CallError, Code, Coded, NetworkError, Never, Outcome, SystemError, SystemFailure},
    exit::{Cause, Exit, ExitReason, Terminated},
    forms::ChainLink,
    future::BoxFuture,
    identity::{ActorId, ActorIdentity, NodeId, ParseIdError},
    invocation::{Arguments, InvocationDecoder, InvocationEncoder, Permit, ResultHandler},
    log::{LogLimit, LogLine, OneLine},
    method_info::{MethodInfo, Parameter},
    once_id::OnceId,
    panics::catch_panic,
    pauses::Pauses,
    reply::{As, Reply},
    text_error::TextError,
    trace_parent::{ParseTraceParentError, TraceParent},
};
// For the other crates of the project.
#[doc(hidden)]
pub use self::{
    clock::{FOR_EVER, after},
    codec::{Described, JsonForms, KeptMessage, ParameterType, Piece},
    concealed::{brief, conceal_addresses_if, is_of_dial, with_shortened_error},
    entity_names::{EntityNames, NameTable},
    error::{ErrorRules, FindCode, FindText, Unexecuted, as_returned, returned_code, system_error},
    future::{now_or_never, store_waker, wake},
    hash::{SPLIT_MIX_STEP, hash_bytes, hash_more, mix_bits, split_mix},
    invocation::{decode_arguments, decode_with},
    lock::{lock, try_lock},
    method_info::{MethodParts, OF_PROTOCOLS, Registered, estimate_place},
    panics::drop_safely,
    peer_process::PeerProcess,
    rare_fields::{Credential, LocalOption, RareFields},
    reply::{NotResult, Probe},
    runtime::{IN_PAGE, Instant, now},
    state_log::{StateLog, StateWarning},
};
