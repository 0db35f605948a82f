//! What version 1 of the wire protocol has no field or variant for, and the forms in which it travels all the same.
//!
//! These bytes are part of the protocol. No other module knows them: the rest of the code sees fields and variants.
//!
//! | what | travels as | file |
//! |---|---|---|
//! | metadata, the id of a post, and the options of a call except its trace | parts of the chain of calls | `chain.rs` |
//! | a credential between other actor systems | a second line of the trace | `call_header.rs` |
//! | a refusal that the calling node acts on | another error, with a fixed reason | `refusal.rs` |
//! | the code of a rejection, or of an error whose type is not sent | the beginning of a text | `code.rs` |
//! | the code of a `TextError`, and its text for guests | its last causes | `code.rs` |
//! | the search for an entity, and news about its store | the look-up of a name that no actor can have | `look_up.rs` |
//! | the generic type that a look-up expects | the hash of one more method, which no actor has | `look_up.rs` |
//! | the request for a receipt | the watch of an actor that does not exist | this one |

mod call_header;
mod chain;
mod code;
mod look_up;
mod refusal;

pub use self::{call_header::*, chain::*, code::*, look_up::*, refusal::*};

/// An instance number that no actor has. A node answers a watch of it at once, when it has served all
/// requests before it. Unlike a call, that needs no slot, credit or permission.
pub const RECEIPT_INSTANCE: u64 = u64::MAX;
