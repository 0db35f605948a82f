//! Services and replicas: references that name a role, and find the actors that have it.

mod address_search;
mod by_name;
mod causes;
mod look_up;
mod offer;
pub(crate) mod replicas;
mod role;
mod search;
pub(crate) mod servers;

use std::{any::TypeId, sync::Arc, task::Waker, time::Duration};

use actor_core::{
    __intercept::TargetName, ActorId, AnyLocal, BoxFuture, EntityNames, Hold, NameTable, NodeId, SystemError,
};
use actor_transport::Address;
use actor_wire::{forms, runtime::sleep};

use self::{
    look_up::send_to_holder,
    replicas::{Replicas, Warnings},
    role::{Role, RoleKind},
    search::Service,
};
use crate::{
    actors::lent::KeepAlive,
    client::{
        forwarder::{Locator, forward_request},
        request::Request,
        send::{Sending, failed},
    },
    message::passing::{Passed, may_leave_node},
    node::{
        Inner, Node,
        extension::{Extension, Route, ShutdownStep},
    },
    operations::operation::Handler,
    server::reply::NodeReply,
    weak_table::WeakTable,
};

/// Pause between checks whether the last messages have found their services.
const DRAIN_POLL: Duration = Duration::from_millis(5);

/// Why watches and signals for replicas fail.
const NOT_ONE_ACTOR: &str =
    "a reference from `replicas` stands for several actors, so it cannot be watched, linked, stopped or killed";

/// The roles that this node refers to.
#[derive(Default)]
pub(crate) struct Services {
    services: WeakTable<ActorId, Service>,
    replicas: WeakTable<ActorId, Replicas>,
    warnings: Warnings,
}

/// What the references with one id share.
enum SharedRole {
    Service(Arc<Service>),
    Replicas(Arc<Replicas>),
}

impl Services {
    fn get(&self, id: &ActorId) -> Option<SharedRole> {
        match RoleKind::of(id)? {
            RoleKind::Service => self.services.get(id).map(SharedRole::Service),
            RoleKind::Replicas => self.replicas.get(id).map(SharedRole::Replicas),
        }
    }

    fn get_or_add(&self, id: ActorId, role: impl FnOnce() -> Role) -> SharedRole {
        if is_of_replicas(&id) {
            SharedRole::Replicas(self.replicas.get_or_add(id, || Replicas::new(role())))
        } else {
            SharedRole::Service(self.services.get_or_add(id, || Service::new(role())))
        }
    }

    fn known(&self, id: &ActorId) -> Result<SharedRole, SystemError> {
        self.get(id).ok_or_else(|| SystemError::UnknownActor { actor: id.to_string().into() })
    }

    /// Returns `true` if one-way messages wait for a server, or for room on its connection.
    fn has_unsent_messages(&self) -> bool {
        let has_messages = |service: &Arc<Service>| {
            let queue = service.forwarder.queue();
            queue.has_waiting_messages() || queue.has_messages_in_flight()
        };
        self.services.values().iter().any(has_messages)
            || self.replicas.values().iter().any(|replicas| replicas.has_unsent_messages())
    }
}

impl SharedRole {
    fn role(&self) -> &Role {
        match self {
            Self::Service(service) => &service.role,
            Self::Replicas(replicas) => &replicas.role,
        }
    }

    fn into_hold(self) -> Hold {
        Arc::new(self)
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        Services::of(&self.role.inner).services.forget(&self.role.id);
    }
}

impl Drop for Replicas {
    fn drop(&mut self) {
        Services::of(&self.role.inner).replicas.forget(&self.role.id);
        self.release_drawn();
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
        let mut actors: Vec<_> =
            self.services.values().iter().filter_map(|service| service.forwarder.actor()).collect();
        for replicas in self.replicas.values() {
            actors.extend(replicas.destinations());
        }
        actors
    }

    /// Waits until the one-way messages to services have left their forwarders, so that the shutdown does not lose
    /// them.
    fn shut_down(&self, inner: &Arc<Inner>, step: ShutdownStep) -> Option<BoxFuture<'static, ()>> {
        let ShutdownStep::Save = step else { return None };
        let inner = inner.clone();
        Some(Box::pin(async move {
            while Self::of(&inner).has_unsent_messages() {
                sleep(DRAIN_POLL).await;
            }
        }))
    }
}

impl Route for Services {
    fn claims(&self, id: &ActorId) -> bool {
        RoleKind::of(id).is_some()
    }

    fn resolve(&self, id: &ActorId, _: TypeId, _: &str) -> Result<Option<AnyLocal<Node>>, SystemError> {
        self.known(id).map(|_| None)
    }

    /// Returns the service's role. An unknown one is created from the description in the message that is being decoded.
    fn hold(&self, inner: &Arc<Inner>, id: &ActorId) -> Option<Hold> {
        if let Some(shared) = self.get(id) {
            return Some(shared.into_hold());
        }
        let description = NameTable::find(id.node())?;
        let (addresses, name) = Role::parse(id, &description)?;
        Some(self.get_or_add(*id, || Role::new(inner, *id, addresses, name, None)).into_hold())
    }

    fn send(&self, inner: &Arc<Inner>, request: Request, waker: &Waker) -> Sending {
        match self.known(&request.target) {
            Ok(SharedRole::Service(service)) => forward_request(inner, service, request, waker, send_to_holder),
            Ok(SharedRole::Replicas(replicas)) => Sending::Later(replicas::send(replicas, request)),
            Err(error) => Sending::Later(failed(error)),
        }
    }

    fn description(&self, id: &ActorId) -> Option<String> {
        Some(self.get(id)?.role().description())
    }

    /// Returns a role with the addresses that a changing list has now. For other nodes, they have no secrets.
    fn fixed_copy(&self, inner: &Arc<Inner>, id: &ActorId) -> Option<(ActorId, Hold)> {
        let shared = self.get(id)?;
        let role = shared.role();
        let hides_secrets = may_leave_node() && (role.is_changing || role.has_secrets());
        if !role.is_changing && !hides_secrets {
            return None;
        }
        let mut addresses = role.marked_addresses();
        if hides_secrets {
            addresses = addresses.iter().map(Address::without_secrets).collect();
        }
        let id = RoleKind::of(id)?.id_for(&addresses, &role.name);
        Some((id, self.get_or_add(id, || Role::new(inner, id, addresses, &role.name, None)).into_hold()))
    }

    fn is_served_here(&self, inner: &Inner, id: &ActorId) -> bool {
        let Some(shared) = self.get(id) else { return false };
        let is_own = |address: &Address| {
            let address = address.without_secrets();
            inner.addresses.iter().any(|own| own.without_secrets() == address)
        };
        // Another spelling of an own address shows only once the actor was found.
        let found = match &shared {
            SharedRole::Service(service) => service.forwarder.actor().into_iter().collect(),
            SharedRole::Replicas(replicas) => replicas.destinations(),
        };
        shared.role().addresses().iter().any(is_own) || found.iter().any(|actor| actor.node() == inner.id)
    }

    fn name_of(&self, id: &ActorId) -> TargetName {
        TargetName { names: self.get(id).map(|shared| shared.role().name.clone()).into_iter().collect(), key: None }
    }

    fn keeps_order(&self, id: &ActorId) -> bool {
        !is_of_replicas(id)
    }

    /// Takes the services out of `references`, because they are not lent. The peer gets their descriptions instead, and
    /// finds the actors itself.
    fn send_references(&self, references: &mut Vec<Passed>, names: &mut EntityNames) {
        for passed in references.extract_if(.., |passed| matches!(passed, Passed::Actor { id, .. } if self.claims(id)))
        {
            if let Passed::Actor { id, keep: Some(KeepAlive::Routed(kept)) } = passed
                && let Some(shared) = kept.downcast_ref::<SharedRole>()
                // A message that was encoded for an entity of this node may follow that to another one.
                && !shared.role().has_secrets()
            {
                names.insert(id.node(), &shared.role().description());
            }
        }
    }

    fn guest_behind(&self, id: &ActorId) -> Option<NodeId> {
        self.get(id)?.role().first_guest
    }

    fn signals_through(&self, id: &ActorId) -> Option<Result<Arc<dyn Locator>, SystemError>> {
        match self.known(id) {
            Ok(SharedRole::Service(service)) => Some(Ok(service)),
            Ok(SharedRole::Replicas(_)) => Some(Err(forms::forbidden(NOT_ONE_ACTOR))),
            Err(error) => Some(Err(error)),
        }
    }

    fn why_unwatched(&self, id: &ActorId) -> Option<&'static str> {
        if is_of_replicas(id) { Some(NOT_ONE_ACTOR) } else { None }
    }
}

fn is_of_replicas(id: &ActorId) -> bool {
    RoleKind::of(id) == Some(RoleKind::Replicas)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_role_is_forgotten_with_its_last_reference() {
        let node = Node::builder().start().await.unwrap();
        let all = Services::of(&node.inner);
        for kind in [RoleKind::Service, RoleKind::Replicas] {
            let id = kind.id_for(&[], "shop");
            let shared = all.get_or_add(id, || Role::new(&node.inner, id, Vec::new(), "shop", None));
            assert!(all.get(&id).is_some());
            drop(shared);
            assert!(all.services.is_empty() && all.replicas.is_empty());
        }
    }
}
