//! The types of entities that a node hosts.

use std::{mem::DropGuard, sync::Arc};

use actor_core::{BoxFuture, DistributedActor, SystemError};
use actor_entity::{AnyHost, EntityId, former_kind_of};
use actor_wire::assumptions::type_names::split_arguments;
use futures_util::future::join_all;

use super::{
    guest_methods::{GuestMethods, GuestSettings},
    names::refused,
    same_store::comparison::Comparison,
    table::{Entities, HostedType},
    troubles::log_unclaimed_states,
};
use crate::{
    extensions::cluster::{Member, state::board},
    node::{Inner, Node, extension::Extension},
};

/// The types of entities that a builder has collected.
#[derive(Default)]
pub(crate) struct EntityTypes(pub(crate) Vec<EntityType>);

pub(crate) struct EntityType {
    pub(crate) kind: &'static str,
    /// The name under which the program expects the states.
    pub(crate) stated_kind: String,
    pub(crate) former_kind: Option<&'static str>,
    pub(crate) is_reentrant: bool,
    pub(crate) has_exclusive_stop_hook: bool,
    pub(crate) guests: GuestSettings,
    pub(crate) host: MakeHost,
}

type MakeHost = Box<dyn FnOnce(&Arc<Inner>, Option<GuestMethods>) -> HostedType + Send>;
type StartStep = for<'a> fn(&'a dyn AnyHost<Node>) -> BoxFuture<'a, Result<(), Box<str>>>;

impl EntityTypes {
    /// Returns the kind under which version 0.1.0 has stored `A`, unless a type that was added earlier has it. That version
    /// stores only one instance of a generic type, so its states go to the first one.
    pub(crate) fn former_kind<A: DistributedActor>(&self) -> Option<&'static str> {
        former_kind_of::<A>().filter(|kind| self.0.iter().all(|earlier| earlier.former_kind != Some(*kind)))
    }

    /// Creates and starts the hosts.
    ///
    /// # Errors
    /// If a type has another name than the stated one, two types have the same name, a type cannot be an entity, its
    /// list for guests is missing or wrong, or it would lose values that earlier programs have stored.
    pub(crate) async fn start(self, inner: &Arc<Inner>) -> Result<(), SystemError> {
        let mut hosts = Vec::<HostedType>::new();
        for EntityType { kind, stated_kind, former_kind, is_reentrant, has_exclusive_stop_hook, guests, host } in self.0
        {
            if stated_kind != kind {
                return Err(refused(kind, &other_name(kind, &stated_kind)));
            }
            let guest_methods = guests.check().map_err(|why| refused(kind, &why))?;
            if is_reentrant {
                return Err(refused(
                    kind,
                    "a reentrant actor cannot be an entity, since a commit could contain half of a method",
                ));
            }
            if has_exclusive_stop_hook {
                let why = "its method under `#[on_stop]` takes `&mut self`, but nothing is saved after that hook; take \
                           `&self`, and change the state in the methods";
                return Err(refused(kind, why));
            }
            let is_taken = |name: &&str| {
                hosts.iter().any(|hosted| hosted.host.kind() == *name || hosted.former_kind == Some(*name))
            };
            if let Some(kind) = [kind].into_iter().chain(former_kind).find(is_taken) {
                let why = "two types have this name; give one another by `#[distributed_actor(name = \"..\")]`";
                return Err(refused(kind, why));
            }
            hosts.push(host(inner, guest_methods));
        }
        if hosts.is_empty() {
            return Ok(());
        }
        Entities::of(inner).host_types(hosts);
        // The hosts keep the node and their stores open, also if the start is cancelled.
        let closing = DropGuard::new(inner, |inner| inner.close());
        // All types are compared first, so that a program which is refused records none of them.
        on_each_host(inner, |host| host.compare_program()).await?;
        on_each_host(inner, |host| host.start()).await?;
        DropGuard::dismiss(closing);
        for hosted in &*Entities::of(inner).hosts() {
            let comparison = Comparison::new(inner, hosted);
            inner.clone().run_until_closed(|_| comparison.run());
        }
        inner.clone().run_until_closed(follow_members);
        inner.clone().run_until_closed(log_unclaimed_states);
        Ok(())
    }
}

/// Takes a step of the start on all hosts side by side. Its error says why the host's type is refused.
async fn on_each_host(inner: &Inner, step: StartStep) -> Result<(), SystemError> {
    let hosts = Entities::of(inner).hosts();
    let results = join_all(hosts.iter().map(|hosted| step(&*hosted.host)).collect::<Vec<_>>()).await;
    for (hosted, result) in hosts.iter().zip(results) {
        result.map_err(|why| refused(hosted.host.kind(), &why))?;
    }
    Ok(())
}

/// Says how a type of this `kind` finds the states that are stored under the `stated` name.
fn other_name(kind: &str, stated: &str) -> String {
    let (_, arguments) = split_arguments(kind);
    let (name, stated_arguments) = split_arguments(stated);
    let cure = if arguments.is_empty() {
        format!("write `#[distributed_actor(name = {stated:?})]` on the type's own impl")
    } else if arguments == stated_arguments {
        format!("write `#[distributed_actor(name = {name:?})]` on the type's own impl")
    } else {
        "give its type arguments their former names, which are part of its own".into()
    };
    format!(
        "the host states the name {stated:?}, but this type is stored as {kind:?}; to keep the states of {stated:?}, {cure}; \
         if nothing is stored under that name, state {kind:?}"
    )
}

/// Returns the id of an entity that a stored reference may name by its former kind.
pub(crate) fn with_current_kind(inner: &Inner, id: EntityId) -> EntityId {
    let hosts = Entities::of(inner).hosts();
    match hosts.iter().find(|hosted| hosted.former_kind == Some(id.kind())) {
        Some(hosted) => EntityId::new(hosted.host.kind(), id.key()),
        None => id,
    }
}

/// Moves entities whenever the members have changed.
async fn follow_members(inner: Arc<Inner>) {
    let mut views = board(&inner).views();
    let mut lost = Vec::new();
    while views.changed().await.is_ok() {
        views.mark_unchanged();
        let view = board(&inner).view();
        // A departed member is back, as after a network partition. It may have taken entities meanwhile.
        let is_division_over = lost.iter().any(|id| view.get(*id).is_some());
        lost = view.departed().iter().map(Member::id).collect();
        for hosted in &*Entities::of(&inner).hosts() {
            hosted.host.rebalance();
            if is_division_over {
                hosted.host.check_owned();
            }
        }
    }
}
