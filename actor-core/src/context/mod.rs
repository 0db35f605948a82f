//! What travels with a call, and what a running method passes on to its own calls.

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
