//! Services: references that name a role, and find the actor that has it.

mod by_name;
mod holder;
mod offer;
mod queue;
mod role;
mod search;

use std::{
    any::TypeId,
    collections::HashMap,
    sync::{Arc, Mutex, Weak},
    time::{Duration, Instant},
};

use actor_core::{
    ActorId, AnyLocal, BoxFuture, EntityNames, Hold, NameTable, NetworkError, RemoteCall, SystemError, Terminated,
};
use actor_wire::{lock, now, now_or_never};
use tokio::time::{sleep, sleep_until};

use self::{
    holder::Answer,
    queue::{Delivery, deliver},
    role::Role,
};
use crate::{
    node::{
        Inner, Link, Node,
        actors::{lent::KeepAlive, signals::kill, watch::watch},
        calls::{
            operation::Handler,
            passing::Passed,
            reply::NodeReply,
            send::{RoutedCall, RoutedReply},
        },
        extension::{Extension, Killing, Route, ShutdownStep, Signal},
    },
    protocol::feature::ENTITY_NAMES,
};

/// Pause between checks whether the last messages have found their services.
const DRAIN_POLL: Duration = Duration::from_millis(5);

/// The services that this node refers to, and what it has promised to the clients of its own.
#[derive(Default)]
pub(crate) struct Services {
    roles: Mutex<HashMap<ActorId, Weak<Role>>>,
    /// Until then, a peer may send messages to a service of this node without asking first.
    promised_until: Mutex<Option<Instant>>,
}

impl Services {
    fn get(&self, id: &ActorId) -> Option<Arc<Role>> {
        lock(&self.roles).get(id)?.upgrade()
    }

    fn known(&self, id: &ActorId) -> Result<Arc<Role>, SystemError> {
        self.get(id).ok_or_else(|| SystemError::UnknownActor { actor: id.to_string().into() })
    }

    fn has_waiting_messages(&self) -> bool {
        // Collected first, because the drop of a role takes the lock.
        let roles: Vec<_> = lock(&self.roles).values().filter_map(Weak::upgrade).collect();
        roles.iter().any(|role| role.queue().has_waiting_messages())
    }
}

impl Extension for Services {
    fn operations(&self) -> Vec<Handler> {
        vec![offer::LOOK_UP_SERVICE.handler(offer::serve)]
    }

    fn into_route(self: Arc<Self>) -> Option<Arc<dyn Route>> {
        Some(self)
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
                    while Self::of(&inner).has_waiting_messages() {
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

    fn keep(&self, id: &ActorId) -> Option<Hold> {
        Some(self.get(id)?)
    }

    /// A reference that is being decoded has its description beside it.
    fn hold(&self, inner: &Arc<Inner>, id: &ActorId) -> Option<Hold> {
        Some(self.get(id).or_else(|| Role::described(inner, id, &NameTable::find(id.node())?))?)
    }

    fn is_here(&self, _: &Inner, _: &ActorId) -> bool {
        false
    }

    fn call(&self, _: &Arc<Inner>, call: RoutedCall) -> BoxFuture<'static, Result<RoutedReply, SystemError>> {
        let (role, after) = (self.known(&call.target), call.options.timeout);
        Box::pin(async move {
            match deliver(role?, Delivery::of_call(call, false)?).await {
                Ok(Answer::Reply(reply)) => Ok(reply),
                Ok(_) => Err(SystemError::Cancelled),
                // An attempt knows only the time that was left.
                Err(SystemError::Deadline { outcome, .. }) => Err(SystemError::Deadline { after, outcome }),
                Err(error) => Err(error),
            }
        })
    }

    fn cast(&self, _: &Arc<Inner>, call: RoutedCall) -> BoxFuture<'static, Result<(), SystemError>> {
        let role = self.known(&call.target);
        Box::pin(async move { deliver(role?, Delivery::of_call(call, true)?).await.map(drop) })
    }

    fn reference_encoded(&self, id: &ActorId) {
        EntityNames::note(id.node(), || self.get(id).map(|role| role.description()));
    }

    fn watch(&self, _: &Arc<Inner>, id: &ActorId) -> Option<BoxFuture<'static, Terminated>> {
        let (role, node) = (self.known(id), id.node());
        let begin = Delivery::of_signal(|node, actor| {
            let inner = node.inner.clone();
            let mut ended: BoxFuture<'static, _> = Box::pin(async move { watch(&inner, actor).await });
            // The first poll begins the watch, ahead of later requests.
            Answer::Watch(match now_or_never(ended.as_mut()) {
                Some(how) => Box::pin(std::future::ready(how)),
                None => ended,
            })
        });
        Some(Box::pin(async move {
            let Ok(role) = role else { return Terminated::NoSuchActor };
            match deliver(role.clone(), begin).await {
                Ok(Answer::Watch(ended)) => ended.await,
                Ok(_) | Err(SystemError::UnknownName { .. }) => Terminated::NoSuchActor,
                Err(error) => Terminated::NodeLost(NetworkError::new(node, error.to_string())),
            }
        }))
    }

    fn signal(&self, inner: &Arc<Inner>, id: &ActorId, signal: Signal) {
        let Some(role) = self.get(id) else { return };
        let delivery = Delivery::of_signal(move |node, actor| {
            signal(node, &actor);
            Answer::Sent
        });
        let mut sending: BoxFuture<'static, ()> = Box::pin(async move { drop(deliver(role, delivery).await) });
        // The first poll queues the signal, ahead of later requests.
        if now_or_never(sending.as_mut()).is_none() {
            inner.runtimes.run(sending);
        }
    }

    fn kill(&self, _: &Arc<Inner>, id: &ActorId) -> Option<Killing> {
        let (role, begin) =
            (self.known(id), Delivery::of_signal(|node, actor| Answer::Kill(kill(&node.inner, &actor))));
        Some(Box::pin(async move {
            let Answer::Kill(killing) = deliver(role?, begin).await? else { return Err(SystemError::Cancelled) };
            killing.await
        }))
    }
}

/// Returns the options of a request that has the node's usual time.
fn usual_time(inner: &Inner) -> RemoteCall {
    RemoteCall::new(inner.settings.call_timeout)
}
