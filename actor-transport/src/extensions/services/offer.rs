//! Tells the clients of a service where to call it.

use std::sync::Arc;

use actor_core::later;
use actor_wire::{lock, now};

use super::Services;
use crate::node::{
    Link,
    actors::lookup::{LOOK_UP, registered},
    calls::operation::{Needs, Operation, Permission, Responder},
    extension::Extension,
    forwarder::PROMISE_TIME,
};

/// A name, the hashes of methods of which its actor has to have one, and `true` if the client sends one-way messages.
type SoughtService = (String, Vec<u64>, bool);

/// Returns an instance number that stands for whichever actor has a name.
pub(super) static LOOK_UP_SERVICE: Operation<SoughtService, u64> =
    Operation::new(Permission::new("distributed_actor::Node::service"), Needs::Other(&LOOK_UP.permission));

pub(super) fn serve(link: &Arc<Link>, (name, methods, sends_messages): SoughtService, reply: Responder<u64>) {
    let inner = &link.inner;
    let number = registered(inner, &name, &methods).map(|_| inner.kept.name_number(&name, || inner.actors.mint()));
    if sends_messages && number.is_ok() {
        *lock(&Services::of(inner).promised_until) = Some(later(now(), PROMISE_TIME));
    }
    reply.send(number);
}
