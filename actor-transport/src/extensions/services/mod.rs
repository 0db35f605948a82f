//! Services: references that name a role, and find the actor that has it.

mod address_search;
mod by_name;
mod offer;
mod role;
mod search;

use std::{any::TypeId, sync::Arc, task::Waker, time::Duration};

use actor_core::{ActorId, AnyLocal, BoxFuture, EntityNames, Hold, NameTable, SystemError};
use actor_wire::{IN_PAGE, runtime::sleep};

use self::role::Role;
use crate::{
    node::{
        Inner, Node, PeerLink,
        actors::lent::KeepAlive,
        calls::{
            here::run_here,
            operation::Handler,
            passing::Passed,
            reply::NodeReply,
            request::Request,
            send::{Replying, Sending, failed},
        },
        extension::{Extension, Route, ShutdownStep},
        forwarder::{Locator, forward_request},
    },
    protocol::feature::ENTITY_NAMES,
    weak_table::WeakTable,
};

/// Pause between checks whether the last messages have found their services.
const DRAIN_POLL: Duration = Duration::from_millis(5);

/// The services that this node refers to.
#[derive(Default)]
pub(crate) struct Services {
    roles: WeakTable<ActorId, Role>,
}

impl Services {
    fn known(&self, id: &ActorId) -> Result<Arc<Role>, SystemError> {
        self.roles.get(id).ok_or_else(|| SystemError::UnknownActor { actor: id.to_string().into() })
    }
}

impl Extension for Services {
    fn operations(&self) -> Vec<Handler> {
        offer::operations()
    }

    fn serves_while_leaving(&self, _: &Inner, instance: u64, request: &NodeReply, _: &[u8]) -> bool {
        offer::is_promised(instance, request)
    }

    fn destinations(&self) -> Vec<ActorId> {
        self.roles.values().iter().filter_map(|role| role.forwarder.actor()).collect()
    }

    /// Waits until the one-way messages to services have left their forwarders, so that the shutdown does not lose
    /// them.
    fn shut_down(&self, inner: &Arc<Inner>, step: ShutdownStep) -> Option<BoxFuture<'static, ()>> {
        let ShutdownStep::Save = step else { return None };
        let inner = inner.clone();
        Some(Box::pin(async move {
            let has_messages = |role: &Arc<Role>| {
                let queue = role.forwarder.queue();
                queue.has_waiting_messages() || queue.has_messages_in_flight()
            };
            while Self::of(&inner).roles.values().iter().any(has_messages) {
                sleep(DRAIN_POLL).await;
            }
        }))
    }
}

impl Route for Services {
    fn claims(&self, id: &ActorId) -> bool {
        Role::is_id(id)
    }

    fn resolve(&self, id: &ActorId, _: TypeId, _: &str) -> Result<Option<AnyLocal<Node>>, SystemError> {
        self.known(id).map(|_| None)
    }

    /// Returns the service's role. An unknown one is created from the description in the message that is being decoded.
    fn hold(&self, inner: &Arc<Inner>, id: &ActorId) -> Option<Hold> {
        if let Some(role) = self.roles.get(id) {
            return Some(role);
        }
        let description = NameTable::find(id.node())?;
        let role = Role::described(inner, id, &description)?;
        Some(role)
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

    /// Takes the services out of `references`, because they are not lent. A peer that reads names gets their
    /// descriptions instead, and finds the actors itself.
    fn send_references(
        &self,
        link: &PeerLink,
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

    fn leads_to_aliases(&self, id: &ActorId) -> bool {
        self.roles.get(id).is_some_and(|role| role.is_at_aliases)
    }

    fn signals_through(&self, id: &ActorId) -> Option<Result<Arc<dyn Locator>, SystemError>> {
        Some(self.known(id).map(|role| role as _))
    }
}

/// Sends a request to the actor that has the service's name, which may be on this node.
fn send_to_holder(node: Node, request: Request) -> Sending {
    if !IN_PAGE && request.target.node() == node.id() {
        Sending::Later(run_here(&node.inner, node.inner.local(&request.target), request))
    } else {
        node.send(request, Waker::noop())
    }
}
