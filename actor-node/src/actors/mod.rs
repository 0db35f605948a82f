//! The table of actors, and the counts of the references that keep them alive.
//!
//! | topic | files |
//! |---|---|
//! | the actors of this node | `table.rs` |
//! | names, and why no call overtakes a refused one | `kept.rs` |
//! | references that this node has sent, and those that it has received | `lent.rs`, `held.rs` |
//! | counts that outlast a connection | `tally.rs` |
//! | which addresses a peer is told | `introductions.rs` |

pub(crate) mod ended;
pub(crate) mod ended_names;
pub(crate) mod freshness;
pub(crate) mod held;
pub(crate) mod introductions;
pub(crate) mod kept;
pub(crate) mod lent;
pub(crate) mod table;
pub(crate) mod tally;
