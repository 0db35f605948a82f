//! Stored state, reminders, and calls that take effect once.

mod effects;
pub(crate) mod entity_context;
pub(crate) mod exactly_once;
pub(crate) mod moved;
pub(crate) mod pending_change;
pub(crate) mod post;
pub(crate) mod query;
pub(crate) mod reminders;
pub(crate) mod replies;
pub(crate) mod storage;
pub(crate) mod stored;
