//! Placement: the choice of the node on which an actor is started.

use std::{
    hash::BuildHasher,
    sync::atomic::{AtomicU64, Ordering},
};

use actor_core::NodeId;
use actor_wire::{SPLIT_MIX_STEP, hash_bytes, mix_bits};

use super::member::Member;

/// Chooses the node on which an actor is started.
pub trait Placement: Send + Sync {
    /// Returns one of the candidates, or `None` if none is suitable.
    ///
    /// The candidates are the members that are alive, sorted by id, including this node.
    fn choose(&self, candidates: &[Member]) -> Option<NodeId>;
}

/// Chooses that node, if it is alive.
impl Placement for NodeId {
    fn choose(&self, candidates: &[Member]) -> Option<NodeId> {
        candidates.iter().map(Member::id).find(|id| id == self)
    }
}

impl<P: Placement + ?Sized> Placement for &P {
    fn choose(&self, candidates: &[Member]) -> Option<NodeId> {
        (**self).choose(candidates)
    }
}

/// Restricts another placement to members with a certain label.
///
#[cfg_attr(not(doctest), doc = include_str!("../../examples/spawn_where.md"))]
#[derive(Debug, Clone)]
pub struct WithLabel<P = RandomMember> {
    key: String,
    value: String,
    then: P,
}

impl WithLabel {
    /// Chooses any member with that label.
    #[must_use]
    pub fn new(key: impl Into<String>, value: impl Into<String>) -> Self {
        Self { key: key.into(), value: value.into(), then: RandomMember::default() }
    }
}

impl<P> WithLabel<P> {
    /// Lets `then` choose among the members with the label.
    #[must_use]
    pub fn then<Q: Placement>(self, then: Q) -> WithLabel<Q> {
        WithLabel { key: self.key, value: self.value, then }
    }
}

impl<P: Placement> Placement for WithLabel<P> {
    fn choose(&self, candidates: &[Member]) -> Option<NodeId> {
        let has_label = |member: &&Member| member.labels().get(&self.key) == Some(&self.value);
        self.then.choose(&candidates.iter().filter(has_label).cloned().collect::<Vec<_>>())
    }
}

/// Chooses a random member, each with the same probability.
#[derive(Debug)]
pub struct RandomMember(AtomicU64);

impl RandomMember {
    /// Creates a placement that makes the same choices for the same seed.
    #[must_use]
    pub fn seeded(seed: u64) -> Self {
        Self(AtomicU64::new(seed))
    }
}

impl Default for RandomMember {
    fn default() -> Self {
        // `RandomState` has random keys in each process, and different ones in each instance.
        Self::seeded(std::collections::hash_map::RandomState::new().hash_one(()))
    }
}

impl Clone for RandomMember {
    fn clone(&self) -> Self {
        Self::seeded(self.0.load(Ordering::Relaxed))
    }
}

impl Placement for RandomMember {
    fn choose(&self, candidates: &[Member]) -> Option<NodeId> {
        let step = self.0.fetch_add(SPLIT_MIX_STEP, Ordering::Relaxed);
        if candidates.is_empty() {
            return None;
        }
        let position = mix_bits(step) % candidates.len() as u64;
        candidates.get(position as usize).map(Member::id)
    }
}

/// Chooses the same member for the same key, as long as that member is alive.
///
/// Use it to find an actor again under the key it was started with. When a member joins or leaves, only the keys of
/// that member move (rendezvous hashing). Nodes make the same choice if they see the same members.
#[derive(Debug, Clone)]
pub struct ByKey(u64);

impl ByKey {
    /// Creates the placement for a key.
    #[must_use]
    pub fn new(key: impl AsRef<[u8]>) -> Self {
        Self(mix_bits(hash_bytes(key.as_ref())))
    }
}

impl Placement for ByKey {
    fn choose(&self, candidates: &[Member]) -> Option<NodeId> {
        candidates.iter().map(Member::id).max_by_key(|id| {
            let bits = id.to_bits();
            mix_bits(self.0 ^ mix_bits(bits as u64 ^ mix_bits((bits >> 64) as u64)))
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::cluster::{Labels, MemberState};

    fn members(count: u64) -> Vec<Member> {
        (0..count)
            .map(|number| {
                let labels = Labels::from([("zone".into(), format!("zone{}", number % 2))]);
                let id = NodeId::from_bits(u128::from(mix_bits(number + 1)) << 64 | u128::from(mix_bits(number + 100)));
                Member::new(id, format!("node{number}"), Vec::new(), labels, MemberState::Alive)
            })
            .collect()
    }

    fn counts(choices: impl Iterator<Item = NodeId>) -> BTreeMap<NodeId, usize> {
        choices.fold(BTreeMap::new(), |mut counts, id| {
            *counts.entry(id).or_default() += 1;
            counts
        })
    }

    #[test]
    fn a_random_member_is_each_as_often_as_the_others() {
        let members = members(5);
        let random = RandomMember::seeded(1);
        let counts = counts((0..5000).filter_map(|_| random.choose(&members)));
        assert!(counts.len() == 5 && counts.values().all(|count| (850..1150).contains(count)), "{counts:?}");
        assert_eq!(random.choose(&[]), None);
    }

    #[test]
    fn only_the_keys_of_a_member_that_goes_move() {
        let all = members(5);
        let keys: Vec<_> = (0..5000).map(|number| ByKey::new(format!("key{number}"))).collect();
        let before: Vec<_> = keys.iter().filter_map(|key| key.choose(&all)).collect();
        let counts = counts(before.iter().copied());
        assert!(counts.len() == 5 && counts.values().all(|count| (850..1150).contains(count)), "{counts:?}");
        let gone = all[2].id();
        let left: Vec<_> = all.into_iter().filter(|member| member.id() != gone).collect();
        for (key, was) in keys.iter().zip(before) {
            assert!(was == gone || key.choose(&left) == Some(was));
        }
    }

    #[test]
    fn a_label_and_an_id_choose_those_that_have_it() {
        let members = members(6);
        for _ in 0..50 {
            let chosen = WithLabel::new("zone", "zone1").choose(&members).unwrap();
            assert_eq!(members.iter().position(|member| member.id() == chosen).unwrap() % 2, 1);
        }
        assert_eq!(WithLabel::new("zone", "zone7").choose(&members), None);
        let id = members[3].id();
        assert_eq!(WithLabel::new("zone", "zone1").then(id).choose(&members), Some(id));
        assert_eq!(WithLabel::new("zone", "zone0").then(id).choose(&members), None);
    }
}
