//! What the client and the server both know of a message: its values, and the references and streams in them.
//!
//! | topic | files |
//! |---|---|
//! | encoding and decoding | `arguments.rs`, `any_value.rs`, `payload.rs` |
//! | references and streams in a message | `passing.rs` |
//! | methods that two nodes have in different versions | `versions.rs`, `callee_versions.rs` |
//! | compression | `compression.rs` |

pub(crate) mod any_value;
pub(crate) mod arguments;
pub(crate) mod callee_versions;
pub(crate) mod compression;
pub(crate) mod encoded;
pub(crate) mod error_policy;
pub(crate) mod passing;
pub(crate) mod payload;
pub(crate) mod stream_list;
pub(crate) mod versions;
