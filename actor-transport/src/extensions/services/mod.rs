//! Services: references that name a role, and find the actor that has it.

mod by_name;
mod offer;
mod role;
mod search;

use std::{
    any::TypeId,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use actor_core::{ActorId, AnyLocal, BoxFuture, EntityNames, Hold, NameTable, SystemError};
use actor_wire::{lock, now};
use tokio::time::{sleep, sleep_until};

use self::role::Role;
use crate::{
    node::{
        Inner, Link, Node,
        actors::lent::KeepAlive,
        calls::{
            here::run_here,
            operation::Handler,
            passing::Passed,
            reply::NodeReply,
            request::Request,
            send::{Replying, failed},
        },
        extension::{Extension, Route, ShutdownStep},
        forwarder::{Locator, forward_request},
    },
    protocol::feature::ENTITY_NAMES,
    weak_table::WeakTable,
};

/// Pause between checks whether the last messages have found their services.
const DRAIN_POLL: Duration = Duration::from_millis(5);

/// The services that this node refers to, and what it has promised to the clients of its own.
#[derive(Default)]
pub(crate) struct Services {
    roles: WeakTable<ActorId, Role>,
    /// Until then, a peer may send messages to a service of this node without asking first.
    promised_until: Mutex<Option<Instant>>,
}

impl Services {
    fn known(&self, id: &ActorId) -> Result<Arc<Role>, SystemError> {
        self.roles.get(id).ok_or_else(|| SystemError::UnknownActor { actor: id.to_string().into() })
    }
}

impl Extension for Services {
    fn operations(&self) -> Vec<Handler> {
        vec![offer::LOOK_UP_SERVICE.handler(offer::serve)]
    }

    fn serves_while_leaving(&self, inner: &Inner, instance: u64, _: &NodeReply, _: &[u8]) -> bool {
        // Calls are served, too, because a message would overtake a call that is refused.
        lock(&self.promised_until).is_some_and(|until| now() < until) && inner.kept.is_name_number(instance)
    }

    fn shut_down(&self, inner: &Arc<Inner>, step: ShutdownStep) -> Option<BoxFuture<'static, ()>> {
        match step {
            ShutdownStep::Drain => {
                let until = lock(&self.promised_until).filter(|until| now() < *until)?;
                Some(Box::pin(sleep_until(until.into())))
            }
            ShutdownStep::Save => {
                let inner = inner.clone();
                Some(Box::pin(async move {
                    let has_messages = |role: &Arc<Role>| role.forwarder.queue().has_waiting_messages();
                    while Self::of(&inner).roles.values().iter().any(has_messages) {
                        sleep(DRAIN_POLL).await;
                    }
                }))
            }
            ShutdownStep::Leave | ShutdownStep::Stop => None,
        }
    }
}

impl Route for Services {
    fn claims(&self, id: &ActorId) -> bool {
        Role::is_id(id)
    }

    fn resolve(&self, id: &ActorId, _: TypeId, _: &str) -> Result<Option<AnyLocal<Node>>, SystemError> {
        self.known(id).map(|_| None)
    }

    /// A reference that is being decoded has its description beside it.
    fn hold(&self, inner: &Arc<Inner>, id: &ActorId) -> Option<Hold> {
        Some(self.roles.get(id).or_else(|| Role::described(inner, id, &NameTable::find(id.node())?))?)
    }

    fn send(&self, inner: &Arc<Inner>, request: Request) -> Replying {
        match self.known(&request.target) {
            Ok(role) => Box::pin(forward_request(inner.clone(), role, request, send_to_holder)),
            Err(error) => failed(error),
        }
    }

    fn description(&self, id: &ActorId) -> Option<String> {
        Some(self.roles.get(id)?.description())
    }

    /// Services are described, and never lent.
    fn send_references(
        &self,
        link: &Link,
        references: &mut Vec<Passed>,
        names: &mut EntityNames,
    ) -> Result<(), Box<str>> {
        for passed in references.extract_if(.., |passed| matches!(passed, Passed::Actor { id, .. } if self.claims(id)))
        {
            if let Passed::Actor { id, keep: Some(KeepAlive::Routed(kept)) } = passed
                && let Ok(role) = kept.downcast::<Role>()
                && link.features().is_none_or(|features| features & ENTITY_NAMES != 0)
            {
                names.insert(id.node(), &role.description());
            }
        }
        Ok(())
    }

    fn signals_through(&self, id: &ActorId) -> Option<Result<Arc<dyn Locator>, SystemError>> {
        Some(self.known(id).map(|role| role as _))
    }
}

fn send_to_holder(node: Node, request: Request) -> Replying {
    if request.target.node() == node.id() {
        run_here(&node.inner, node.inner.local(&request.target), request)
    } else {
        node.send_owned(request)
    }
}
