//! The errors that say why no server with a name was found.

use actor_core::SystemError;
use actor_transport::Address;

/// Returns the error for an address that is being dialed.
pub(super) fn unanswered(address: &Address) -> SystemError {
    not_reached(address, "no answer has come yet")
}

pub(super) fn not_reached(address: &Address, why: &str) -> SystemError {
    SystemError::Connect { address: address.shown().into(), why: why.into() }
}

/// Returns how much an error says about why a service was not found.
pub(super) fn weight(error: &SystemError) -> u8 {
    match error {
        SystemError::Connect { .. } => 0,
        SystemError::UnknownName { .. } => 1,
        _ => 2,
    }
}

/// Returns the most telling answer of a server, or else why none could be reached.
pub(super) fn main_cause(causes: &[&SystemError]) -> Option<SystemError> {
    let mut addresses = Vec::new();
    let mut reasons = Vec::new();
    for cause in causes {
        let SystemError::Connect { address, why } = cause else {
            return causes.iter().copied().rev().max_by_key(|cause| weight(cause)).cloned();
        };
        addresses.push(&**address);
        reasons.push(&**why);
    }
    // A reason that all addresses share is given only once.
    if reasons.iter().all(|reason| reasons.first() == Some(reason)) {
        reasons.truncate(1);
    }
    if causes.is_empty() {
        return None;
    }
    Some(SystemError::Connect { address: addresses.join(", ").into(), why: reasons.join("; ").into() })
}
