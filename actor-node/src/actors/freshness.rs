//! For how long a client relies on where an actor is. Its server has to know that, too.

use std::time::Duration;

/// For how long the result of a look-up is used for requests whose refusal this node would not learn of.
///
/// A one-way message has no reply that could report a move. So its sender asks again, and a node that shuts down accepts
/// messages until its last answer is outdated.
pub(crate) const TRUST_TIME: Duration = Duration::from_millis(500);
/// The age at which that result is renewed, so that a steady flow of messages need not wait for a look-up.
pub(crate) const RENEWAL_TIME: Duration = Duration::from_millis(250);
