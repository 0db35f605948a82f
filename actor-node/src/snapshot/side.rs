//! The sides of a call.

use serde::{Deserialize, Serialize};

/// A side of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Side {
    /// Calls that ran on this node, wherever they came from. The latency is the run time of the method.
    #[default]
    Callee,
    /// Calls from this node to actors on other nodes. The latency is the time until the reply has arrived.
    Caller,
}
