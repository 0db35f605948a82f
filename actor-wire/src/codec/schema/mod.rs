//! Compares the types of two versions of a program, and reads what the other version has written.
//!
//! Values are always written in the compact encoding, without names. So a node that reads a value of another version has
//! to know its [`Schema`]. Types implement nothing for that: [`trace()`] finds out their structure from `Deserialize`.
//!
//! Nodes exchange only a hash for each method. If it differs, they exchange schemas, once. The reader compares them
//! (`compare.rs`). What it cannot read is refused before the method runs. Otherwise it reads the values by the writer's
//! schema (`read.rs`), and passes their fields to `Deserialize` by name.

mod aliases;
mod compare;
mod follows;
mod method;
mod read;
mod shape;
mod source;
#[cfg(test)]
mod tests;
mod trace;

pub use self::{
    compare::Mismatch,
    follows::Follows,
    method::{Described, MethodSchema, MethodTypes, Results},
    shape::{Member, Schema, Shape},
};
pub(super) use self::{
    read::read,
    shape::Quirk,
    trace::{trace, trace_with},
};
