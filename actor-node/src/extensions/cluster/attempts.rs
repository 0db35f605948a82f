//! What has come of a node's attempts to join its cluster.

use std::{collections::HashMap, sync::Mutex, time::Duration};

use actor_core::SystemError;
use actor_transport::Address;
use actor_wire::lock;

use super::view::ClusterView;
use crate::{
    connect::known_addresses::Endpoint,
    health::{Problem, ProblemKind},
    node::Inner,
};

/// How long a node may take to join, or its contacts to start, before that is reported.
const JOIN_TIME: Duration = Duration::from_secs(2);
/// How long that may take if a contact is slow, or if the node may be the first of its cluster.
const PATIENCE: Duration = Duration::from_secs(10);
/// How many addresses of a discovery are tried, and how many results are kept beside those.
const DISCOVERED_MAX: usize = 64;
const RESULTS_MAX: usize = 1024;
/// How many causes a problem names.
const CAUSES_MAX: usize = 4;

/// The latest result of each contact and each discovery, for reports on the node's health.
#[derive(Default)]
pub(crate) struct Attempts(Mutex<Outcomes>);

#[derive(Default)]
struct Outcomes {
    connections: HashMap<Address, Result<(), SystemError>>,
    /// By the position of the discovery; `None` until its first answer.
    discoveries: HashMap<usize, Option<Result<Vec<Address>, SystemError>>>,
    /// Why the contact that was tried last has not answered.
    latest_failure: Option<SystemError>,
}

/// A problem, and `true` if it has lasted long enough for a warning.
pub(crate) type Finding = (Problem, bool);

impl Attempts {
    /// Records the result of an attempt to connect to a contact.
    pub(crate) fn connected(&self, address: &Address, result: Result<(), SystemError>) {
        let mut results = lock(&self.0);
        results.latest_failure = result.clone().err();
        if results.connections.len() >= RESULTS_MAX && !results.connections.contains_key(address) {
            // The addresses that still matter are tried again.
            results.connections.clear();
        }
        results.connections.insert(address.clone(), result);
    }

    /// Records that the discovery at this position is being asked.
    pub(crate) fn discovers(&self, position: usize) {
        lock(&self.0).discoveries.entry(position).or_default();
    }

    /// Records the answer of the discovery at this position.
    pub(crate) fn discovered(&self, position: usize, found: &Result<Vec<Address>, SystemError>) {
        let found = found.as_ref().map(|all| all.iter().take(DISCOVERED_MAX).cloned().collect());
        lock(&self.0).discoveries.insert(position, Some(found.map_err(Clone::clone)));
    }

    pub(crate) fn latest_failure(&self) -> Option<SystemError> {
        lock(&self.0).latest_failure.clone()
    }

    /// Returns what keeps the node from its cluster.
    ///
    /// A contact that is not up yet looks like a wrong one. So a node may be ready alone only if it is meant to be able
    /// to start a cluster: it is one of its own contacts, or there are none.
    pub(crate) fn findings(
        &self,
        inner: &Inner,
        contacts: &[Address],
        has_discoveries: bool,
        view: &ClusterView,
        age: Duration,
    ) -> Vec<Finding> {
        let results = lock(&self.0);
        // The addresses of all discoveries that have answered without an error.
        let discovered = results.discoveries.values().flatten().flatten().flatten();
        let (own, mut others): (Vec<_>, Vec<_>) =
            contacts.iter().chain(discovered).partition(|address| inner.is_at(&Endpoint::any(address)));
        others.sort_unstable_by_key(|address| address.as_str());
        others.dedup();

        let is_alone = view.others().next().is_none();
        let mut refusals = Vec::new();
        let mut failed = Vec::new();
        let mut pending = Vec::new();
        for address in others {
            match results.connections.get(address) {
                Some(Err(SystemError::Unauthorized { why })) => {
                    let message = format!("a contact refuses this node, or is refused by it: {why}");
                    let is_due = true;
                    refusals.push((Problem::new(ProblemKind::Refused, is_alone, message), is_due));
                }
                Some(Err(error)) => failed.push(error.to_string()),
                Some(Ok(())) => pending.push(format!("{} answers, but not as a member of a cluster", address.shown())),
                None => pending.push(format!("{} has not answered yet", address.shown())),
            }
        }
        if !refusals.is_empty() || !is_alone || !view.departed().is_empty() {
            return refusals;
        }

        let is_unasked = has_discoveries && results.discoveries.is_empty() && age < JOIN_TIME;
        if is_unasked || results.discoveries.values().any(Option::is_none) {
            pending.push("the discovery has not answered yet".into());
        }
        let errors = results.discoveries.values().flatten().filter_map(|found| found.as_ref().err());
        failed.extend(errors.map(|error| format!("the discovery has failed: {error}")));

        // A node that is one of its own contacts may be the first of its cluster.
        let is_first = !own.is_empty();
        let is_waiting = !pending.is_empty();
        // `blocks` keeps the node from being ready. `is_due` causes a warning.
        let blocks = !is_first || (is_waiting && age < JOIN_TIME);
        let patience = if is_first || is_waiting { PATIENCE } else { JOIN_TIME };
        let is_due = age >= patience;
        let causes: Vec<_> = failed.into_iter().chain(pending).take(CAUSES_MAX).collect();
        if causes.is_empty() || !(blocks || is_due) {
            return Vec::new();
        }
        let message = format!("no contact has led this node to another member: {}", causes.join("; "));
        vec![(Problem::new(ProblemKind::Alone, blocks, message), is_due)]
    }
}
