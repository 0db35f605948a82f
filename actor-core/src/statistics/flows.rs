//! Which types of actors call which others.

use std::{cell::Cell, collections::BTreeMap};

use crate::{MethodInfo, NodeId};

thread_local! {
    /// Where a call comes from that this thread makes now. Methods are known only while a tool wants to know them.
    pub(super) static CALLER: Cell<CallOrigin> = const { Cell::new(CallOrigin::Outside) };
}

/// The maximum number of pairs of methods that a thread tells apart.
const FLOWS_MAX: usize = 2_000;
/// The number of calls between two checks whether flows are still wanted.
const CALLS_PER_CHECK: u32 = 256;

/// Counts the calls of one thread by caller and callee.
#[derive(Default)]
pub(super) struct FlowCounts {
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

impl FlowCounts {
    /// Counts a call. Returns `true` if it is time to check whether flows are still wanted.
    pub(super) fn count(&mut self, recording: u64, flow: FlowTotals) -> bool {
        if self.recording != recording {
            *self = Self { recording, ..Self::default() };
        }
        let pair = (flow.from.as_ptr().addr(), flow.to.hash(), flow.node);
        if let Some(known) = self.calls.get_mut(&pair) {
            known.calls += 1;
        } else if self.calls.len() < FLOWS_MAX {
            self.calls.insert(pair, flow);
        }
        self.unchecked = (self.unchecked + 1) % CALLS_PER_CHECK;
        self.unchecked == 0
    }

    /// Adds the counts of a recording to `sums`.
    pub(super) fn add_to(&self, recording: u64, sums: &mut BTreeMap<Pair, FlowTotals>) {
        if self.recording != recording {
            return;
        }
        for (pair, flow) in &self.calls {
            sums.entry(*pair).and_modify(|sum| sum.calls += flow.calls).or_insert_with(|| flow.clone());
        }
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
