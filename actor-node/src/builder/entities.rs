//! Adds types of entities to a builder.

use std::{any::TypeId, sync::Arc};

use actor_core::{
    __macro::{has_generic_protocols, remote_methods_of},
    DistributedActor,
};
use actor_entity::{Entities as EntityOptions, Host, kind_of};
use serde::{Serialize, de::DeserializeOwned};

use super::NodeBuilder;
use crate::{
    extensions::entities::{
        guest_methods::GuestSettings,
        names::{POOLED, PRIVATE, label},
        owners::Owners,
        same_store::StoreCheck,
        table::HostedType,
        types::EntityType,
    },
    node::{Inner, Node},
};

impl NodeBuilder {
    /// Hosts entities of type `A`, whose state is kept in a store.
    ///
    /// An entity is an actor that is addressed by its key: see [`Node::entity`]. Call this once for each type.
    ///
    /// `name` is the name under which the states are stored, such as `"Account"`, or `"Cell<u8>"` for a generic type. It
    /// has to be the type's own name, or the one in its `#[distributed_actor(name = "..")]`. Otherwise
    /// [`start`](Self::start) fails, so that a type cannot lose its states by being renamed. The start also
    /// fails if a [change of its fields](EntityOptions#changes-of-the-type) would lose stored values.
    ///
    /// The type's state is created with `Default` and stored with serde. A method with `&mut self` replies when its
    /// change is durable. A method with `&self` writes nothing. Nothing is saved after the method under `#[on_stop]`, so the start
    /// fails if that takes `&mut self`.
    ///
    /// In a cluster, the members that host the type share its entities. They must open the same store: see
    /// [below](#hosts-with-different-stores).
    ///
    /// Pass a store, or [`Entities`](EntityOptions) to set more than that. Needs the feature `entities`.
    ///
    /// # When entities move
    /// - If a host joins, some entities move to it. Each first gets up to a minute to finish its pending calls.
    /// - If a host shuts down, its entities get the drain time to finish their calls. The host forwards late messages
    ///   for about 0.75 s, and `ctx.peer()` then returns that host, not the sender.
    /// - If a host cannot reach the store, other hosts run its entities. They begin 0.3 s after an error of the store,
    ///   or after 3.3 s of silence.
    /// - While an entity moves, a call that has no reply yet may be overtaken by later calls and messages. A call with a
    ///   stream as an argument may fail.
    /// - If an entity returns to a host that it has only just left, the messages that were sent after it may be overtaken.
    ///
    /// # Hosts with different stores
    /// When hosts meet, each claims a fresh row, and asks the other to look for it. That also tells a database from its clone. A host
    /// of version 0.2.0, or one whose store is down, counts as having the same store.
    ///
    /// - A start waits up to a second to find the cluster, and then for the answer. It fails if a host that has loaded entities has
    ///   another store, unless that is a single host with an empty store and the new one has states.
    /// - Between any other two hosts, the one stays whose store has states and is that of several hosts. After that, it counts whether a
    ///   host has saved entities, then a store with states, then a store that several hosts have, and then the earlier start.
    /// - If the other one has started already, it is not ready, and the others run its entities. That lasts until it is restarted, or
    ///   until a serving host has its store.
    /// - If both had saved entities before they met, both refuse until one is gone. But a single host yields to several that agree.
    /// - A host that is not ready because it has not found its cluster loads nothing from a store without any state. Its calls wait for
    ///   5 s, and then fail. This needs a store that can list its contents.
    ///
    /// # Costs
    /// Each method with `&mut self` asks the store whether its node is still the owner, even if it changes nothing. If
    /// a method panics, or has posted more than the limit allows, the node claims the row and decodes the state again.
    ///
    /// Any call of an unknown key creates an empty row in the store. If nothing is saved, the row is removed when the
    /// entity is unloaded. After a crash, an hourly sweep removes it.
    ///
    #[cfg_attr(not(doctest), doc = include_str!("../examples/entity.md"))]
    #[must_use]
    pub fn entities<A>(mut self, name: &str, store: impl Into<EntityOptions<A>>) -> Self
    where
        A: DistributedActor<System = Node> + Default + Serialize + DeserializeOwned,
    {
        let kind = kind_of::<A>();
        let former_kind = self.entity_types.former_kind::<A>();
        let options = store.into().with_former_kind(former_kind);
        // Only members that share the store share the entities.
        let is_shared = options.is_shared();
        let guests = GuestSettings {
            is_open: options.is_open_to_guests(),
            listed: options.listed_guest_methods(),
            methods: remote_methods_of::<A>,
            has_generic_protocols: has_generic_protocols::<A>(),
        };
        let store = if is_shared { POOLED } else { PRIVATE };
        // The host needs the node, so it is created when that starts.
        let host = Box::new(move |inner: &Arc<Inner>, guest_methods| {
            let node = Node::without_guard(inner.clone());
            let host = Host::<A>::erased(&node, inner.id, options, Arc::new(Owners(inner.clone())));
            HostedType { ty: TypeId::of::<A>(), guest_methods, former_kind, host, check: StoreCheck::new(kind) }
        });
        let stated_kind = name.into();
        self.entity_types.0.push(EntityType {
            kind,
            stated_kind,
            former_kind,
            is_reentrant: A::IS_REENTRANT,
            has_exclusive_stop_hook: A::STOP_HOOK.is_exclusive,
            guests,
            host,
        });
        self.label(label(kind), store)
    }
}
