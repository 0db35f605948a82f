//! Takes calls through their interceptors. `actor-core` has the interceptors' side, and the rules for outcomes.
//!
//! | file | job |
//! |---|---|
//! | `passage.rs` | adds a call's turn and its time limit to its interceptors |
//! | `queues.rs` | keeps the calls to one actor in order, while their interceptors run side by side |
//! | `names.rs` | the names by which interceptors know an actor |
//!
//! The client and the server each have an `intercepted.rs`, which uses these.

pub(crate) mod names;
pub(crate) mod passage;
pub(crate) mod queues;

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use actor_core::{
    __intercept::{InterceptedCall, InterceptingSystem, Interceptors, Repeats},
    ActorId, MethodInfo, MethodTypes,
};

use self::{
    names::{GivenNames, NameSources},
    queues::GateQueues,
};
use crate::node::{Inner, Node};

/// The interceptors of a node, and the calls that are in them or in those of its references.
#[derive(Default)]
pub(crate) struct Intercepting {
    /// `None` if the node has no interceptors.
    of_node: Option<Arc<Interceptors>>,
    /// The calls of peers that have not reached their actors.
    pub(crate) arriving: Arc<GateQueues>,
    /// The calls of references that have not left.
    pub(crate) leaving: Arc<GateQueues>,
    /// The number of calls and messages whose interceptors a shutdown has to wait for.
    unfinished: AtomicUsize,
    pub(crate) name_sources: NameSources,
    given_names: GivenNames,
}

impl Intercepting {
    pub(crate) fn new(of_node: Option<Interceptors>) -> Self {
        Self { of_node: of_node.map(Arc::new), ..Self::default() }
    }

    /// Returns `true` if the node has interceptors.
    #[inline]
    pub(crate) fn is_used(&self) -> bool {
        self.of_node.is_some()
    }

    /// Returns `true` while interceptors run for accepted work.
    pub(crate) fn has_unfinished(&self) -> bool {
        self.unfinished.load(Ordering::Acquire) > 0
    }
}

impl Inner {
    /// Describes a call for the node's own interceptors.
    pub(crate) fn served_call(
        self: &Arc<Self>,
        target: ActorId,
        method: &'static MethodInfo,
        types: Option<MethodTypes>,
        arguments_length: usize,
    ) -> InterceptedCall {
        let interceptors = self.intercepting.of_node.clone().unwrap_or_default();
        let directory = self.clone();
        InterceptedCall { interceptors, method, types, target, directory, arguments_length, repeats: Repeats::Served }
    }
}

impl InterceptingSystem for Node {}
