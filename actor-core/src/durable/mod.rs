//! Stored state, reminders, and calls that take effect once.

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
