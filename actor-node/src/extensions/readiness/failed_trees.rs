//! The topmost supervisors that have failed without the program's notice. The node then has no server that could recover.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use actor_core::ExitReason;
use actor_wire::lock;

use super::Readiness;
use crate::{
    health::{Problem, ProblemKind},
    node::{Inner, extension::Extension},
};

/// How many reasons get a problem of their own.
const NAMED_MAX: usize = 32;

/// The number of such trees for each exit reason.
#[derive(Default)]
pub(crate) struct FailedTrees(Mutex<BTreeMap<ExitReason, usize>>);

impl FailedTrees {
    /// Adds a tree, and returns the function that removes it.
    pub(crate) fn add(inner: &Arc<Inner>, reason: &ExitReason) -> Box<dyn FnOnce() + Send> {
        let readiness = Readiness::of(inner);
        *lock(&readiness.failed_trees.0).entry(reason.clone()).or_default() += 1;
        readiness.look_again(inner);
        let node = Arc::downgrade(inner);
        let reason = reason.clone();
        Box::new(move || {
            let Some(inner) = node.upgrade() else { return };
            let readiness = Readiness::of(&inner);
            readiness.failed_trees.remove(&reason);
            readiness.look_again(&inner);
        })
    }

    pub(crate) fn problems(&self) -> Vec<Problem> {
        let blocks_readiness = true;
        let mut problems = Vec::new();
        for reason in lock(&self.0).keys().take(NAMED_MAX) {
            let message = format!(
                "a topmost supervisor has failed, and its actors are gone: {reason}; restart the process, or let the \
                 program await `tree.ended()` and decide"
            );
            problems.push(Problem::new(ProblemKind::SupervisorFailed, blocks_readiness, message));
        }
        problems
    }

    fn remove(&self, reason: &ExitReason) {
        let mut trees = lock(&self.0);
        let Some(count) = trees.get_mut(reason) else { return };
        *count -= 1;
        if *count == 0 {
            trees.remove(reason);
        }
    }
}
