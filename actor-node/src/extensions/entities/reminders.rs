//! Passes due entities from the member that reads a type's reminders to the members that run them.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use actor_core::{BoxFuture, NodeId, SystemError};
use actor_entity::EntityId;

use super::{names::label, placement::owner_of, table::Entities};
use crate::{
    extensions::cluster::state::{ClusterState, board},
    node::{Inner, PeerLink, extension::Extension},
    operations::operation::{Needs, Operation, Responder},
    server::permission::Permission,
};

/// How long a member may take to answer. Its entities are passed again if they are still due.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(2);
/// Maximum number of keys in one message.
const KEYS_MAX: usize = 1024;

/// Calls the reminders of entities that are due. The arguments are their kind and their keys.
pub(crate) static REMIND: Operation<(String, Vec<String>), ()> =
    Operation::new(Permission::new("distributed_actor::Node::remind"), Needs::Own);

/// Returns the member that reads the reminders of a kind: the one that would run the entity with the empty key.
fn reminder_reader(inner: &Inner, kind: &str) -> Option<NodeId> {
    owner_of(inner, &EntityId::new(kind, ""))
}

/// Returns `true` if this node reads the reminders of a kind for all members.
pub(crate) fn reads_reminders(inner: &Inner, kind: &str) -> bool {
    let view = board(inner).view();
    // A node that has yet to join its cluster sees only itself, and would take itself for the reader.
    let is_joining = view.others().next().is_none() && ClusterState::of(inner).has_contacts();
    !is_joining && reminder_reader(inner, kind).is_none_or(|reader| reader == inner.id)
}

/// Returns a request for each other member that hosts the kind, with those of `ids` that it runs.
pub(crate) fn pass_reminders(inner: &Arc<Inner>, kind: &str, ids: &[EntityId]) -> Vec<BoxFuture<'static, ()>> {
    let view = board(inner).view();
    let label = label(kind);
    let hosts = view.others().filter(|member| member.labels().contains_key(&label));
    // A member without due entities gets a request, too. One from the reader keeps it from asking the store itself.
    let mut keys: BTreeMap<_, _> = hosts.map(|member| (member.id(), Vec::new())).collect();
    if keys.is_empty() {
        return Vec::new();
    }
    for id in ids {
        if let Some(keys) = owner_of(inner, id).and_then(|owner| keys.get_mut(&owner)) {
            keys.push(id.key().to_owned());
        }
    }
    let requests = keys.into_iter().filter_map(|(member, keys)| {
        let link = inner.link_by_id(member).ok()?;
        let due = (kind.to_owned(), keys);
        // A member that is not connected gets no request, and reads the store itself.
        if !link.is_attached() {
            return None;
        }
        let request: BoxFuture<'static, ()> = Box::pin(async move {
            let _ = REMIND.ask_within(&link, &due, ANSWER_TIME_MAX).await;
        });
        Some(request)
    });
    requests.collect()
}

/// Calls the reminders of the entities that a member has found to be due.
pub(crate) fn remind(link: &Arc<PeerLink>, (kind, keys): (String, Vec<String>), reply: Responder<()>) {
    if keys.len() > KEYS_MAX {
        return reply.send(Err(REMIND.bad_arguments(&format_args!("more than {KEYS_MAX} keys"))));
    }
    let kind = &*kind;
    let view = board(&link.inner).view();
    let is_host = view.get(link.peer()).is_some_and(|member| member.labels().contains_key(&label(kind)));
    // With `reads_for_all`, this node does not ask the store for some seconds. So if several members believe that they
    // are the reader, the one with the highest id goes on.
    let reads_for_all = link.peer() > link.inner.id || reminder_reader(&link.inner, kind) == Some(link.peer());
    let ids = keys.iter().map(|key| EntityId::new(kind, key));
    match Entities::of(&link.inner).host(kind) {
        Some(host) if is_host => {
            let called = host.call_reminders(ids.collect(), reads_for_all);
            reply.later(async move {
                called.await;
                Ok(())
            });
        }
        _ => reply
            .send(Err(SystemError::Unauthorized { why: "only members that host a type share its reminders".into() })),
    }
}
