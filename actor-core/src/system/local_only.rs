//! Refuses the calls of methods under `#[local]` that would leave their node, or be encoded for another reason.

use super::target::Callee;
use crate::{ActorSystem, MethodInfo, SystemError};

/// Returns the error for a call through a reference that is not always local.
///
/// An entity refuses such calls even while it runs here. A program that works on one node then works on many.
#[cold]
pub(crate) fn not_here<S: ActorSystem>(callee: Callee<'_, S>, method: &MethodInfo) -> S::Error {
    let id = callee.id;
    let why = if callee.system.stores_results(id) {
        format!("{id} is an entity, which may run on any node")
    } else if callee.may_move_here() {
        format!("actor {id} may move to another node")
    } else {
        format!(
            "the reference to {id} is remote: its actor is on another node or has ended, or it is a service reference \
             (`node.find` returns a local one)"
        )
    };
    refusal(method, &why).into()
}

/// Fails for a method under `#[local]`. `why` says what would encode its arguments.
#[inline]
pub(crate) fn check_encodable(method: &MethodInfo, why: &str) -> Result<(), SystemError> {
    if method.is_local() { Err(refusal(method, why)) } else { Ok(()) }
}

#[cold]
fn refusal(method: &MethodInfo, why: &str) -> SystemError {
    SystemError::Unencodable {
        method: method.name().into(),
        why: format!("the method is `#[local]`, and {why}").into(),
    }
}
