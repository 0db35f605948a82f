//! Users' types in optional parts. The values are those of `tests/types`.

#![allow(dead_code, unused_imports, reason = "these tests use a part of the shared files")]

#[path = "../../types/by_hand.rs"]
pub(crate) mod by_hand;
mod messages;
mod posts;
#[path = "../../types/random.rs"]
pub(crate) mod random;
#[path = "../../types/sending.rs"]
pub(crate) mod sending;
#[path = "../../types/zoo.rs"]
mod zoo;
