//! What travels with a call, and what a running method passes on to its own calls.
//!
//! This is the lowest layer. It knows neither actors nor their systems.
//!
//! | topic | files |
//! |---|---|
//! | the options of a call that has begun | `header.rs`, `metadata.rs`, `trace.rs`, `peer.rs` |
//! | the chain of calls that has led to a call | `scope.rs` |
//! | what a running method passes on to its own calls, and to code that runs later | `frame.rs`, `inherited.rs` |
//! | what a method knows of its own calls, and which of them an overloaded actor still serves | `nested_calls.rs`, `follow_up.rs` |
//! | callers that give up | `cancel.rs`, `method_ending.rs` |
//! | who waits for whom, so that a parent or a supervisor can break a cycle | `waits.rs`, `wait_recording.rs` |
//! | a method's error without its type | `own_error.rs`, `error_type.rs` |

pub(crate) mod cancel;
pub(crate) mod error_type;
pub(crate) mod follow_up;
pub(crate) mod frame;
pub(crate) mod header;
pub(crate) mod inherited;
pub(crate) mod metadata;
pub(crate) mod method_ending;
pub(crate) mod nested_calls;
pub(crate) mod own_error;
pub(crate) mod peer;
pub(crate) mod scope;
pub(crate) mod trace;
pub(crate) mod wait_recording;
pub(crate) mod waits;
