//! Translates between Protocol Buffers and the nodes' encoding, without a tree of values in between.

mod fuzz;
mod invalid;
mod named;
mod part;
mod postcard;
mod read;
mod types;
mod wire;
mod write;

pub use self::fuzz::fuzz;
pub(crate) use self::{
    invalid::Invalid,
    part::{Envelope, Part},
    postcard::Reader,
    read::{StraysIn, check_strays},
    types::{Absent, Format, Integer, Member, Named, Node, Type, number},
    wire::{Fields, VALUE, put_field},
};
