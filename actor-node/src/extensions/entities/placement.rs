//! Decides which member of a cluster runs an entity.
//!
//! Every member computes this by itself, from the members that it sees. While two members disagree, the store lets only
//! one of them save.
//!
//! Members of different versions have to agree, so these hashes never change:
//!
//! - The id of a reference comes from the SHA-256 hash of the kind, a zero byte, and the key. `node` is its first 16
//!   bytes. The lower 48 bits of `instance` are the next 6, and the upper 16 are `e471`.
//! - The host is chosen among the members with the label `entities/<kind>`. It is the one with the highest
//!   `split_mix(member ^ node)`, of the lower 64 bits of both, and then with the highest id.

use std::{sync::Arc, time::Duration};

use actor_core::{NodeId, Pauses, SystemError};
use actor_entity::EntityId;
use actor_wire::now;

use super::{
    names::{PRIVATE, can_stand_in, label, look_up_name},
    table::Entities,
};
use crate::{
    extensions::cluster::{
        ClusterView, Member,
        state::{ClusterState, board},
    },
    node::{Inner, extension::Extension},
    operations::lookup::{LOOK_UP, Sought},
};

/// How long a former owner may take to answer, before it is asked again.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(2);
/// How long a former owner that is connected may take for the methods that run or wait there.
pub(super) const FINISH_TIME_MAX: Duration = Duration::from_mins(1);
/// The pauses between questions to such an owner.
const PAUSES: Pauses = Pauses::new(Duration::from_millis(5), Duration::from_millis(200));
/// How long a node that has just started waits for its cluster, before it takes entities from nodes that it does not know.
pub(super) const JOIN_TIME_MAX: Duration = Duration::from_secs(5);

/// Returns the member that runs an entity: the one with the highest hash of member and entity. If a member joins or
/// leaves, only the entities that it wins or had move.
pub(crate) fn owner(view: &ClusterView, id: &EntityId) -> Option<NodeId> {
    owner_among(view.members().iter(), id)
}

fn owner_among<'a>(members: impl Iterator<Item = &'a Member>, id: &EntityId) -> Option<NodeId> {
    // A node that belongs to no cluster has no labels.
    let mut members = members.filter(|member| !member.labels().is_empty()).peekable();
    // Return early without members, before the label is allocated.
    members.peek()?;
    let label = label(id.kind());
    let entity = id.actor_id().node().to_bits() as u64;
    let hosts = members.filter(|member| member.labels().contains_key(&label)).map(Member::id);
    hosts.max_by_key(|host| (actor_wire::split_mix(host.to_bits() as u64 ^ entity), *host))
}

/// Returns an error text if several members host the kind, but cannot share a store.
pub(crate) fn conflict(view: &ClusterView, kind: &str) -> Option<String> {
    // A node that is alone has no conflict.
    view.others().next()?;
    let label = label(kind);
    let own = view.get(view.own_id())?;
    // A former incarnation of this node may still be a member.
    let is_another = |member: &&Member| member.id() == own.id() || member.addresses() != own.addresses();
    let hosts: Vec<_> = view
        .members()
        .iter()
        .filter(is_another)
        .filter_map(|member| Some((member, member.labels().get(&label)?)))
        .collect();
    if hosts.len() < 2 || hosts.iter().all(|(_, store)| *store != PRIVATE) {
        return None;
    }
    let names: Vec<_> = hosts.iter().map(|(member, _)| member.to_string()).collect();
    Some(format!(
        "several nodes host it, but one of them keeps it in a store that the others cannot open ({}); use a store \
         that all of them can reach, such as `PostgresStore`",
        names.join(", ")
    ))
}

/// Returns the member that runs an entity, or that stands in for it. Returns `None` if no member hosts its type.
pub(crate) fn owner_of(inner: &Inner, id: &EntityId) -> Option<NodeId> {
    let current = board(inner).view();
    // A node that has left its cluster leaves the entities to the former members, as long as it is connected to them.
    let left = board(inner).left_view();
    let counts = |member: &&Member| left.is_none() || inner.peers.attached(member.id()).is_some();
    let members = || left.unwrap_or(&current).members().iter().filter(counts);
    let Some(first) = owner_among(members(), id) else {
        return if left.is_some() { owner(&current, id) } else { None };
    };
    // If that member has lost its store, or may have another one, choose again among those that can stand in for it.
    let entities = Entities::of(inner);
    let is_unproven = |node| entities.store_check(id.kind()).is_some_and(|check| check.withholds_from(inner, node));
    let lacks_store = |node| entities.moves.lacks_store(node, id.kind()) || (node != inner.id && is_unproven(node));
    if !lacks_store(first) {
        return Some(first);
    }
    let stand_ins = members().filter(|member| can_stand_in(member, id.kind()) && !lacks_store(member.id()));
    owner_among(stand_ins, id).or(Some(first))
}

/// Lets this node's references call an entity directly, if it runs here. Returns `true` if it does.
pub(crate) fn arrive(inner: &Inner, id: &EntityId) -> bool {
    Entities::of(inner).host(id.kind()).is_some_and(|host| host.arrive(id.key()))
}

/// Asks the owner of an entity to save it and to let it go. Returns `true` if this node may take the entity, also if
/// the owner is gone or does not answer in time. Returns `false` if the entity is still placed on another node.
pub(crate) async fn lets_go(inner: &Arc<Inner>, id: &EntityId, owner: NodeId) -> bool {
    if owner == inner.id {
        return true;
    }
    let mut views = board(inner).views();
    let has_joined = |view: &ClusterView| view.others().next().is_some() || !view.departed().is_empty();
    if ClusterState::of(inner).has_contacts() {
        // The owner may be a member that this node has not heard of yet.
        let joined = async { views.wait_for(has_joined).await.is_ok() };
        let _ = tokio::time::timeout(JOIN_TIME_MAX, joined).await;
    }
    if board(inner).view().get(owner).is_none() && inner.peers.attached(owner).is_none() {
        return true;
    }
    let patience_ends = now() + FINISH_TIME_MAX;
    let mut pauses = PAUSES;
    // An owner without its store cannot save anything.
    while now() < patience_ends && !Entities::of(inner).moves.lacks_store(owner, id.kind()) {
        if owner_of(inner, id).is_some_and(|next| next != inner.id) {
            return false;
        }
        let Ok(link) = inner.link_by_id(owner) else { break };
        match LOOK_UP.ask_within(&link, &Sought(look_up_name(id), None), ANSWER_TIME_MAX).await {
            Ok(found) => return found.node() != owner,
            // The owner is still finishing its methods. If it is silent instead, its connection ends within seconds.
            Err(SystemError::ShuttingDown | SystemError::Deadline { .. }) if link.is_attached() => {}
            Err(_) => break,
        }
        tokio::time::sleep(pauses.take()).await;
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{Labels, MemberState};

    fn view(ids: impl IntoIterator<Item = u128>) -> ClusterView {
        let labels = || Labels::from([(label("Account"), String::new())]);
        let member = |id| Member::new(NodeId::from_bits(id), String::new(), Vec::new(), labels(), MemberState::Alive);
        ClusterView::new(NodeId::from_bits(1), ids.into_iter().map(member).collect(), Vec::new())
    }

    #[test]
    fn entities_are_spread_evenly_and_few_move_when_a_member_leaves() {
        let four = view([1, 2, 3, 4]);
        let three = view([1, 2, 4]);
        let mut counts = [0; 5];
        for key in 0..10_000 {
            let id = EntityId::new("Account", &key.to_string());
            let before = owner(&four, &id).unwrap();
            counts[before.to_bits() as usize] += 1;
            let after = owner(&three, &id).unwrap();
            assert!(before == after || before == NodeId::from_bits(3), "{id} has moved without need");
        }
        assert!(counts[1..].iter().all(|count| (2300..2700).contains(count)), "{counts:?}");
    }

    #[test]
    fn members_that_do_not_host_the_type_get_no_entities() {
        assert_eq!(owner(&view([1, 2]), &EntityId::new("Room", "1")), None);
    }
}
