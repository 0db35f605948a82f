//! Entities: stored state, posts, reminders, and calls that take effect once.
//!
//! Every program has what users call, so that an entity compiles without a store:
//!
//! | topic | files |
//! |---|---|
//! | what the context of an entity offers | `entity_context.rs`, `reminders.rs`, `effects.rs` |
//! | posts, and the methods that take their results | `post.rs`, `replies.rs` |
//! | `exactly_once`, which also works for other actors | `exactly_once.rs` |
//! | live values, and following a log | `query.rs` |
//! | what has to wait until a change is saved | `pending_change.rs` |
//!
//! What runs an entity needs the feature `entities`:
//!
//! | topic | files |
//! |---|---|
//! | how a cell loads and saves its state | `stored.rs`, `storage.rs` |
//! | the calls of an entity that has moved | `moved.rs` |
//! | how a host calls an entity, and reads it for a subscription | `stored_calls.rs`, `reading.rs` |

mod effects;
pub(crate) mod entity_context;
pub(crate) mod exactly_once;
#[cfg(feature = "entities")]
mod moved;
pub(crate) mod pending_change;
pub(crate) mod post;
pub(crate) mod query;
#[cfg(feature = "entities")]
pub(crate) mod reading;
pub(crate) mod reminders;
pub(crate) mod replies;
#[cfg(feature = "entities")]
pub(crate) mod storage;
#[cfg(feature = "entities")]
pub(crate) mod stored;
#[cfg(feature = "entities")]
mod stored_calls;
