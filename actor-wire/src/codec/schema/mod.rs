//! Compares the types of two versions of a program, and reads what the other version has written.
//!
//! Most values are written in the compact encoding, without names. So a node that reads a value of another version has
//! to know its [`Schema`]. Types implement nothing for that: [`trace()`] finds out their structure from `Deserialize`.
//!
//! Nodes exchange only a hash for each method. If it differs, they exchange schemas, once. The reader compares them
//! (`compare.rs`). What it cannot read is refused before the method runs. Otherwise it reads the values by the writer's
//! schema (`read.rs`), and passes their fields to `Deserialize` by name.
//!
//! A schema may have parts of unknown structure, in which equal hashes prove nothing. A value that reaches such a part is
//! written with names.

mod compare;
mod follows;
mod method;
mod notes;
mod read;
mod shape;
#[cfg(feature = "stored-names")]
pub(super) mod stored_names;
mod stream_search;
#[cfg(test)]
mod tests;
#[cfg(feature = "interface-text")]
pub(super) mod text;
mod trace;

pub use self::{
    compare::{Cure, Mismatch},
    follows::Follows,
    method::{Described, MethodSchema, MethodTypes, Results},
    shape::{Member, Schema, Shape},
    stream_search::ParameterType,
};
pub(super) use self::{
    follows::FOLLOWS,
    read::read,
    shape::{Finding, Quirk},
    trace::{trace, trace_for_writing},
};
