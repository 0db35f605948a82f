//! The tables of a node. They know nothing of the node itself, and start no tasks.

pub(super) mod actors;
pub(super) mod alarms;
pub(super) mod callee_versions;
pub(super) mod constructors;
#[cfg(feature = "entities")]
pub(super) mod entities;
pub(super) mod foreign_actors;
pub(super) mod held;
pub(super) mod lent;
#[cfg(feature = "entities")]
pub(super) mod line;
pub(crate) mod memory;
#[cfg(feature = "entities")]
pub(super) mod moves;
pub(super) mod peers;
pub(super) mod retained;
pub(super) mod running;
pub(super) mod session_order;
pub(super) mod spawned;
pub(super) mod stalls;
pub(super) mod tunnels;
pub(super) mod watches;
pub(super) mod writer_turns;
