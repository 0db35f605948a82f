//! Which types of actors call which others.

use std::{cell::Cell, collections::BTreeMap, sync::Mutex};

use actor_wire::{lock, try_lock};

use crate::{MethodInfo, NodeId};

thread_local! {
    static CALLER: Cell<CallOrigin> = const { Cell::new(CallOrigin::Outside) };
}

/// The maximum number of pairs of methods that a thread tells apart.
const FLOWS_MAX: usize = 2_000;
/// The number of calls between two checks whether flows are still wanted.
const CALLS_PER_CHECK: u32 = 256;

/// Counts the calls of one thread by caller and callee.
#[derive(Default)]
pub(super) struct Flows(Mutex<FlowCounts>);

#[derive(Default)]
struct FlowCounts {
    /// The number of the recording that the counts belong to.
    recording: u64,
    calls: BTreeMap<Pair, FlowTotals>,
    unchecked: u32,
}

/// The address of the calling method's name, the hash of the called method, and its node.
type Pair = (usize, u64, Option<NodeId>);

/// Calls from one method to another.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct FlowTotals {
    /// The name of the calling method; empty for calls from outside any actor.
    pub from: &'static str,
    /// The called method.
    pub to: &'static MethodInfo,
    /// The node of the called actors. `None` for this one.
    pub node: Option<NodeId>,
    /// The number of calls since recording began.
    pub calls: u64,
}

impl FlowTotals {
    pub(super) fn first(from: &'static str, to: &'static MethodInfo, node: Option<NodeId>) -> Self {
        Self { from, to, node, calls: 1 }
    }

    fn pair(&self) -> Pair {
        (self.from.as_ptr().addr(), self.to.hash(), self.node)
    }
}

impl Flows {
    /// Counts a call, unless a reader holds the lock. Returns whether it is time to check if flows are still wanted.
    pub(super) fn try_count(&self, recording: u64, flow: &FlowTotals) -> Option<bool> {
        Some(try_lock(&self.0)?.count(recording, flow))
    }

    pub(super) fn count(&self, recording: u64, flow: &FlowTotals) -> bool {
        lock(&self.0).count(recording, flow)
    }

    /// Adds the counts of a recording to `sums`.
    pub(super) fn add_to(&self, recording: u64, sums: &mut BTreeMap<Pair, FlowTotals>) {
        let state = lock(&self.0);
        for (pair, flow) in state.calls.iter().filter(|_| state.recording == recording) {
            sums.entry(*pair).and_modify(|sum| sum.calls += flow.calls).or_insert_with(|| flow.clone());
        }
    }
}

impl FlowCounts {
    fn count(&mut self, recording: u64, flow: &FlowTotals) -> bool {
        if self.recording != recording {
            *self = Self { recording, ..Self::default() };
        }
        let pair = flow.pair();
        if let Some(known) = self.calls.get_mut(&pair) {
            known.calls += 1;
        } else if self.calls.len() < FLOWS_MAX {
            self.calls.insert(pair, flow.clone());
        }
        self.unchecked += 1;
        let is_due = self.unchecked >= CALLS_PER_CHECK;
        if is_due {
            self.unchecked = 0;
        }
        is_due
    }
}

/// Where a call comes from, for tools that record the calls between actors.
#[derive(Clone, Copy)]
pub(crate) enum CallOrigin {
    Outside,
    Method(&'static MethodInfo),
    /// Another node, which counts the call itself.
    Peer,
}

/// Notes where the calls come from that this thread makes, until it is dropped.
#[must_use]
pub struct Calling(CallOrigin);

impl Calling {
    #[cold]
    pub(crate) fn from(caller: CallOrigin) -> Self {
        Self(CALLER.replace(caller))
    }
}

impl Drop for Calling {
    fn drop(&mut self) {
        CALLER.set(self.0);
    }
}

/// Returns where a call comes from that this thread makes now. Methods are known only while a tool wants to know them.
pub(crate) fn caller() -> CallOrigin {
    CALLER.get()
}
