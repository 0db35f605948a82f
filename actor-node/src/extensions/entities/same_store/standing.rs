//! Decides which of two hosts with different stores goes on.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

/// What speaks for a host's store.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Standing {
    pub(super) stage: Stage,
    pub(super) merit: Merit,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Stage {
    #[default]
    Starting,
    /// The host has started, and has loaded no entity yet.
    Idle,
    /// The host has loaded an entity, or has the store of a host that has.
    Serving,
    /// The host has made way for one with another store.
    Yielded,
}

/// The fields count in this order, after [`is_backed`](Self::is_backed). That is part of the protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Merit {
    /// `true` if `has_saved` held when the two hosts met.
    pub(super) had_saved: bool,
    /// `true` if the host, or one with the same store, has saved an entity since its start.
    pub(super) has_saved: bool,
    pub(super) has_states: bool,
    /// `true` if another host has the same store.
    pub(super) has_companion: bool,
    /// The host's start in milliseconds since 1970, and its id.
    pub(super) seniority: Reverse<(u128, u128)>,
}

/// What a host does about one with another store. The last counts most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verdict {
    Serves,
    /// Each store has changes that the other lacks, so both hosts refuse until one is gone.
    Disputes,
    Yields,
}

impl Merit {
    /// Returns `true` if several hosts have this store, and it has states. No single host stops these, whatever it has saved.
    fn is_backed(self) -> bool {
        self.has_companion && self.has_states
    }

    /// Returns `true` if nothing but the host's start speaks for its store.
    fn is_bare(self) -> bool {
        !self.has_saved && !self.has_states && !self.has_companion
    }
}

impl Standing {
    pub(super) fn against(self, other: Self) -> Verdict {
        let are_level =
            self.merit.had_saved && other.merit.had_saved && self.merit.has_companion == other.merit.has_companion;
        match (self.stage, other.stage) {
            (_, Stage::Yielded) => Verdict::Serves,
            // A wrong host that has only read its empty store must not keep out those with the states.
            (Stage::Serving, Stage::Starting) if self.merit.is_bare() && other.merit.has_states => Verdict::Yields,
            (Stage::Starting, Stage::Serving) if other.merit.is_bare() && self.merit.has_states => Verdict::Serves,
            (Stage::Serving, Stage::Starting) => Verdict::Serves,
            (Stage::Starting, Stage::Serving) => Verdict::Yields,
            (Stage::Serving, Stage::Serving) if are_level => Verdict::Disputes,
            _ if (self.merit.is_backed(), self.merit) > (other.merit.is_backed(), other.merit) => Verdict::Serves,
            _ => Verdict::Yields,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(id: u128) -> impl Iterator<Item = Standing> {
        [Stage::Starting, Stage::Idle, Stage::Serving].into_iter().flat_map(move |stage| {
            (0..32).map(move |bits| Standing {
                stage,
                merit: Merit {
                    had_saved: bits & 17 == 17,
                    has_saved: bits & 1 != 0,
                    has_states: bits & 2 != 0,
                    has_companion: bits & 4 != 0,
                    seniority: Reverse((bits & 8, id)),
                },
            })
        })
    }

    #[test]
    fn of_two_hosts_one_serves_unless_both_had_saved() {
        for (one, other) in all(1).flat_map(|one| all(2).map(move |other| (one, other))) {
            match (one.against(other), other.against(one)) {
                (Verdict::Serves, Verdict::Yields) | (Verdict::Yields, Verdict::Serves) => {}
                (Verdict::Disputes, Verdict::Disputes) => assert!(one.merit.had_saved && other.merit.had_saved),
                verdicts => panic!("{verdicts:?} for {one:?} and {other:?}"),
            }
        }
    }
}
