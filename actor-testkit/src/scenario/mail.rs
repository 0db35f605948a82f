//! The one-way messages that are sent around a shutdown. Each accepted one has to run, or to be reported.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use actor_core::{ActorId, DeadLetter};
use actor_wire::lock;

/// The name of the method that these messages call.
const METHOD: &str = "post";

/// Counts the messages to each clerk, because a dead letter does not tell which message it was. Clones share the counts.
#[derive(Clone, Default)]
pub(super) struct Mail(Arc<Mutex<BTreeMap<String, Counts>>>);

#[derive(Debug, Default)]
struct Counts {
    accepted: usize,
    ran: usize,
    reported: usize,
}

impl Mail {
    pub(super) fn accepted(&self, clerk: &ActorId) {
        self.count(clerk.to_string(), |counts| counts.accepted += 1);
    }

    pub(super) fn ran(&self, clerk: &ActorId) {
        self.count(clerk.to_string(), |counts| counts.ran += 1);
    }

    pub(super) fn reported(&self, letter: &DeadLetter) {
        if letter.method.contains(METHOD) {
            self.count(letter.actor.clone(), |counts| counts.reported += 1);
        }
    }

    /// Returns the violations for these clerks, and begins to count anew.
    ///
    /// If the network `was_healthy`, the nodes know the fate of each message, so none may be counted twice.
    pub(super) fn check(&self, clerks: &[ActorId], was_healthy: bool) -> Vec<String> {
        let all = std::mem::take(&mut *lock(&self.0));
        let mut violations = Vec::new();
        for clerk in clerks {
            let Some(counts) = all.get(&clerk.to_string()) else { continue };
            let known = counts.ran + counts.reported;
            if known < counts.accepted || (was_healthy && known > counts.accepted) {
                violations.push(format!("invariant 7: messages to {clerk} around a shutdown: {counts:?}"));
            }
        }
        violations
    }

    fn count(&self, clerk: String, add: fn(&mut Counts)) {
        add(lock(&self.0).entry(clerk).or_default());
    }
}
