//! The server's side: tells clients where to call a service, and when they can leave it.

use std::{pin::pin, sync::Arc};

use actor_core::{ActorId, ResultHandler, SystemError};

use crate::{
    node::{Inner, NodeStage, PeerLink},
    operation_names::NODE_INSTANCE,
    operations::{
        lookup::{LOOK_UP, registered},
        operation::{Handler, Needs, Operation, Responder},
    },
    runtime::before,
    server::{permission::Permission, reply::NodeReply},
};

/// The request of a client: the name, the hashes of methods of which the actor must have at least one, and whether the
/// client sends one-way messages.
type SoughtService = (String, Vec<u64>, bool);

/// Returns an instance number that stands for whichever actor has a name.
pub(super) static LOOK_UP_SERVICE: Operation<SoughtService, u64> =
    Operation::new(Permission::new("distributed_actor::Node::service"), Needs::Other(&LOOK_UP.permission));

/// Tells a client when it can go on with another server. A node that shuts down answers once the actor with this number
/// has begun all calls, and has run the client's messages.
pub(super) static LEAVE_SERVICE: Operation<u64, ()> =
    Operation::new(Permission::new("distributed_actor::Node::leave_service"), Needs::Other(&LOOK_UP.permission));

pub(super) fn operations() -> Vec<Handler> {
    vec![LOOK_UP_SERVICE.handler(look_up), LEAVE_SERVICE.handler(leave)]
}

/// Serves `LOOK_UP_SERVICE`. A client with one-way messages is promised that the node accepts them for a while, even if
/// it shuts down.
fn look_up(link: &Arc<PeerLink>, (name, methods, sends_messages): SoughtService, reply: Responder<u64>) {
    let inner = &link.inner;
    let found = link.check_name(&name).and_then(|()| find(inner, &name, &methods));
    let number = found.map(|_| inner.kept.name_number(&name, || inner.actors.mint()));
    if sends_messages && number.is_ok() {
        link.make_promise();
    }
    reply.send(number);
}

/// Returns the actor of this node that has the name. If that has ended, the error says so.
pub(super) fn find(inner: &Inner, name: &str, methods: &[u64]) -> Result<ActorId, SystemError> {
    registered(inner, name, methods).map_err(|error| inner.kept.ended.error_for(name).unwrap_or(error))
}

/// Serves `LEAVE_SERVICE`.
fn leave(link: &Arc<PeerLink>, number: u64, reply: Responder<()>) {
    let actor = link.inner.kept.by_name_number(number).filter(|_| link.may_reach(number));
    let Some(actor) = actor else { return reply.send(Ok(())) };
    if link.inner.stage() == NodeStage::Running {
        drop(actor);
        return reply.send(Ok(()));
    }
    // A caller that needs the effect of a call awaits its reply, so calls only have to begin. Messages have to end.
    let has_messages = link.serves_casts();
    let calls_passed = link.calls_passed(number..=number);
    reply.later(async move {
        if let Some(calls_passed) = calls_passed {
            calls_passed.await;
        }
        if has_messages {
            actor.next_turn().await;
        } else {
            before(pin!(actor.clone().last_call_begun()), actor.next_turn()).await;
        }
        Ok(())
    });
}

/// Returns `true` for a request that is served although the node is shutting down: `LEAVE_SERVICE`, or a request to a
/// service while the promise that `look_up` has made to the client lasts.
pub(super) fn is_promised(instance: u64, request: &NodeReply) -> bool {
    if instance == NODE_INSTANCE {
        return *request.method().name == *LEAVE_SERVICE.name();
    }
    // Calls are served, too, because a message would overtake a call that is refused.
    request.link.inner.kept.is_name_number(instance) && request.link.is_promised(request.is_one_way())
}
