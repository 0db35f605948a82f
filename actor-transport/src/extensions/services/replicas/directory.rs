//! Knows what has answered at each address of a role, and what to probe next. It does no I/O.

use std::{mem, time::Duration};

use actor_core::{ActorId, NodeId, Pauses, SystemError};
use actor_wire::{later, now};

use super::{
    counts::ReplicaCounts,
    outage::{Outage, Report},
    probes::Miss,
    schedule::Schedule,
};
use crate::{
    Address,
    extensions::services::{
        causes::{main_cause, unanswered},
        look_up::{Answer, Pace},
        role::Role,
    },
    node::{
        connect::known_addresses::Endpoint,
        forwarder::{RENEWAL_TIME, RequestKind},
    },
};

/// How often a host name is resolved.
const RESOLVE_INTERVAL: Duration = Duration::from_secs(5);
/// How often the upkeep asks at an endpoint that has failed.
const FAILURE_INTERVALS: Pauses = Pauses::new(Duration::from_millis(250), Duration::from_secs(1));

pub(super) struct Directory {
    /// One for each different address of the role.
    hosts: Vec<Host>,
    entries: Vec<Entry>,
    /// The probes that have begun here, and still need their tasks.
    begun: Vec<Probe>,
    /// Number of probes that have ended.
    probes_ended: u64,
    /// Set when the result of `servers` may have changed.
    has_changed: bool,
}

struct Host {
    address: Address,
    schedule: Schedule,
}

/// An endpoint, and what is known of it.
struct Entry {
    endpoint: Endpoint,
    state: EntryState,
    /// The actor of the latest answer. Messages may still be on their way to it when the answer is gone.
    actor: Option<ActorId>,
    schedule: Schedule,
    intervals: Pauses,
    outage: Outage,
}

enum EntryState {
    /// Its server was not asked yet, or its answer no longer holds.
    Unknown,
    Found(Answer),
    Failed(SystemError),
}

pub(super) enum Probe {
    /// Finds the IP addresses of a host.
    Resolve(Address),
    /// Asks the server at an endpoint for the name, with the answer that it has given before.
    Ask(Endpoint, Option<Answer>, Pace),
}

/// What a request needs of its server.
pub(super) struct Wanted<'a> {
    pub(super) kind: RequestKind,
    /// The servers that the request has been to.
    pub(super) tried: &'a [NodeId],
    /// `true` if the request has time to wait for a gathering.
    pub(super) is_patient: bool,
    /// `true` if its latest server was overloaded.
    pub(super) was_overloaded: bool,
}

impl Directory {
    pub(super) fn new(addresses: &[Address]) -> Self {
        let mut hosts: Vec<Host> = Vec::new();
        for address in addresses {
            if hosts.iter().all(|host| host.address != *address) {
                hosts.push(Host { address: address.clone(), schedule: Schedule::new() });
            }
        }
        Self { hosts, entries: Vec::new(), begun: Vec::new(), probes_ended: 0, has_changed: false }
    }

    /// Returns the servers that have the name, each with the index of its entry.
    pub(super) fn servers(&self) -> impl Iterator<Item = (NodeId, usize)> {
        self.entries.iter().enumerate().filter_map(|(index, entry)| Some((entry.server()?, index)))
    }

    /// Returns `true` if a request may go to the server at an entry right now.
    pub(super) fn fits(&self, index: usize, role: &Role, wanted: &Wanted<'_>) -> bool {
        let Some(answer) = self.answer(index) else { return false };
        !wanted.tried.contains(&answer.to.actor.node()) && answer.holds(role) && covers(answer, wanted.kind)
    }

    pub(super) fn is_ready(&self, index: usize) -> bool {
        self.answer(index).is_some_and(Answer::is_ready)
    }

    /// Returns `true` if a request must not go to a server that is not ready, because there is one that is.
    pub(super) fn needs_ready(&self, role: &Role, wanted: &Wanted<'_>) -> bool {
        // An overload has not run the call, so it is a better result than the error of a server that is not ready.
        let counts = |answer: &Answer| wanted.was_overloaded || !wanted.tried.contains(&answer.to.actor.node());
        self.entries
            .iter()
            .filter_map(Entry::answer)
            .any(|answer| answer.is_ready() && answer.holds(role) && counts(answer))
    }

    /// Adds the servers that are up and down. A reference that is not in use cannot know whether a restart has ended.
    pub(super) fn count(&self, role: &Role, is_in_use: bool, counts: &mut ReplicaCounts) {
        for entry in &self.entries {
            if entry.answer().is_some_and(|answer| answer.holds(role)) {
                counts.up.extend(entry.server());
            } else if entry.error().is_some() && !self.is_spare(entry) && (is_in_use || !entry.outage.was_planned()) {
                counts.down.insert(entry.endpoint.clone());
            }
        }
    }

    pub(super) fn answer(&self, index: usize) -> Option<&Answer> {
        self.entries[index].answer()
    }

    /// Returns the time of the slowest answer, or `None` if no server has the name.
    pub(super) fn longest_round_trip(&self) -> Option<Duration> {
        self.entries.iter().filter_map(Entry::answer).map(|answer| answer.round_trip).max()
    }

    /// Returns the actors to which messages may be on their way.
    pub(super) fn actors(&self) -> Vec<ActorId> {
        self.entries.iter().filter_map(|entry| entry.actor).collect()
    }

    /// Begins the probes that are due, and renews the answers that would soon be too old for requests of this kind.
    pub(super) fn review(&mut self, role: &Role, renewed_for: Option<RequestKind>) {
        self.forget_broken(role);
        for host in self.hosts.iter_mut().filter(|host| host.schedule.is_due()) {
            host.probe(&mut self.begun);
        }
        let has_server = self.servers().next().is_some();
        for entry in &mut self.entries {
            let is_due = match (entry.answer(), renewed_for) {
                (Some(answer), Some(kind)) => answer.time_left(kind) != Some(Duration::MAX),
                (Some(_), None) => false,
                // The user has to log in first, so only a request dials again.
                (None, _) if !has_server && entry.is_denied(role) => false,
                (None, _) => entry.schedule.is_due(),
            };
            if is_due {
                entry.probe(&mut self.begun);
            }
        }
    }

    /// Asks the servers again whose answers are too old for requests of this kind. Returns the number of new probes.
    pub(super) fn renew_for(&mut self, kind: RequestKind) -> usize {
        let before = self.begun.len();
        for entry in &mut self.entries {
            if entry.answer().is_some_and(|answer| !covers(answer, kind)) {
                entry.probe(&mut self.begun);
            }
        }
        self.begun.len() - before
    }

    /// Begins the probes for a request that has found no server. Returns `false` if it has nothing left to wait for.
    ///
    /// `since` is the number of probes that had ended when it began to wait. It waits for one more at each entry.
    pub(super) fn probe_for(&mut self, role: &Role, wanted: &Wanted<'_>, since: u64) -> bool {
        self.forget_broken(role);
        // There is a server for the request. It only has to wait for a gathering, or for a new answer of that server.
        let needs_ready = self.needs_ready(role, wanted);
        if self
            .servers()
            .any(|(server, index)| !wanted.tried.contains(&server) && (self.is_ready(index) || !needs_ready))
        {
            self.renew_for(wanted.kind);
            return true;
        }
        let mut is_awaited = false;
        for host in self.hosts.iter_mut().filter(|host| !host.schedule.has_ended_after(since)) {
            if host.schedule.hasten() {
                host.probe(&mut self.begun);
            }
            if host.schedule.is_awaited() {
                is_awaited = true;
            }
        }
        for entry in self.entries.iter_mut().filter(|entry| !entry.schedule.has_ended_after(since)) {
            // A user may have logged in since a refusal, and a connection that the program has given needs no dial.
            let needs_pause = !entry.is_denied(role) && role.inner.peer_at(&entry.endpoint.address).is_none();
            let begins = match entry.state {
                EntryState::Found(_) => continue,
                EntryState::Failed(_) if needs_pause => entry.schedule.hasten(),
                _ => true,
            };
            if begins {
                entry.probe(&mut self.begun);
            }
            if entry.schedule.is_awaited() {
                is_awaited = true;
            }
        }
        is_awaited
    }

    /// Records the endpoints of a host. If there are none, the known ones stay, because a name server may fail for a while.
    pub(super) fn resolved(&mut self, address: &Address, mut endpoints: Vec<Endpoint>) {
        let Some(host) = self.hosts.iter_mut().find(|host| host.address == *address) else { return };
        self.probes_ended += 1;
        if endpoints.is_empty() {
            host.schedule.fail(self.probes_ended, RESOLVE_INTERVAL);
            if self.entries.iter().any(|entry| entry.endpoint.address == *address) {
                return;
            }
            // Either the address has no host name, or the dial reports why it has no IP address.
            endpoints.push(Endpoint::any(address));
        } else {
            host.schedule.end(self.probes_ended, RESOLVE_INTERVAL);
        }
        let has_had_server =
            self.entries.iter().any(|entry| entry.endpoint.address == *address && entry.actor.is_some());
        self.entries.retain(|entry| entry.endpoint.address != *address || endpoints.contains(&entry.endpoint));
        for endpoint in endpoints {
            if self.entries.iter().all(|entry| entry.endpoint != endpoint) {
                let mut entry = Entry::new(endpoint);
                // In a rollout, a name server may list a server before it listens.
                if has_had_server {
                    entry.outage.plan();
                }
                entry.probe(&mut self.begun);
                self.entries.push(entry);
            }
        }
        self.has_changed = true;
    }

    /// Records what the server at an endpoint has answered.
    pub(super) fn asked(&mut self, endpoint: &Endpoint, result: Result<Answer, Miss>) -> Option<Report> {
        let index = self.entries.iter().position(|entry| entry.endpoint == *endpoint)?;
        let is_spare = result.is_err() && self.is_spare(&self.entries[index]);
        let entry = &mut self.entries[index];
        if result.as_ref().is_err_and(|miss| miss.is_planned) {
            entry.outage.plan();
        }
        let report = match &result {
            Ok(_) => entry.outage.end(),
            Err(_) if is_spare => None,
            Err(miss) => entry.outage.fail(&miss.error),
        };
        let former = entry.server();
        self.probes_ended += 1;
        match result {
            Ok(answer) => {
                entry.schedule.end(self.probes_ended, Duration::ZERO);
                entry.intervals = FAILURE_INTERVALS;
                entry.actor = Some(answer.to.actor);
                entry.state = EntryState::Found(answer);
            }
            Err(Miss { error, .. }) => {
                let interval = entry.intervals.take();
                if matches!(error, SystemError::Connect { .. }) {
                    entry.schedule.fail(self.probes_ended, interval);
                } else {
                    entry.schedule.end(self.probes_ended, interval);
                }
                entry.state = EntryState::Failed(error);
            }
        }
        if entry.server() != former {
            self.has_changed = true;
        }
        report
    }

    /// Drops each answer for which `is_outdated` returns `true`. Those servers are asked again.
    pub(super) fn forget(&mut self, is_outdated: &dyn Fn(&Answer) -> bool) {
        for entry in &mut self.entries {
            if entry.answer().is_some_and(is_outdated) {
                if entry.answer().is_some_and(Answer::has_left) {
                    entry.outage.plan();
                }
                entry.state = EntryState::Unknown;
                self.has_changed = true;
            }
        }
    }

    /// Notes that a server shuts down.
    pub(super) fn note_leaving(&mut self, server: NodeId) {
        for entry in self.entries.iter_mut().filter(|entry| entry.server() == Some(server)) {
            entry.outage.plan();
        }
    }

    /// Probes the endpoints that have failed, ahead of their schedule.
    pub(super) fn hasten_failed(&mut self, role: &Role) {
        for entry in &mut self.entries {
            if entry.error().is_some() && !entry.is_denied(role) && entry.schedule.hasten() {
                entry.intervals = FAILURE_INTERVALS;
                entry.schedule.begin();
                self.begun.push(Probe::Ask(entry.endpoint.clone(), None, Pace::AtOnce));
            }
        }
    }

    /// Returns `true` if the connection of an answer has ended, and no review has seen that yet.
    pub(super) fn has_broken(&self, role: &Role) -> bool {
        self.entries.iter().filter_map(Entry::answer).any(|answer| !answer.holds(role))
    }

    /// Returns `true` while a probe runs that is worth waiting for.
    pub(super) fn expects_answers(&self) -> bool {
        self.hosts.iter().any(|host| host.schedule.is_awaited())
            || self.entries.iter().any(|entry| entry.schedule.is_awaited())
    }

    /// Returns why no server is found.
    pub(super) fn cause(&self) -> Option<SystemError> {
        let mut causes = Vec::new();
        for host in &self.hosts {
            let entries = self.entries.iter().filter(|entry| entry.endpoint.address == host.address);
            let mut errors: Vec<_> = entries.filter_map(Entry::error).collect();
            // The servers of one host mostly fail alike.
            errors.dedup();
            causes.push(main_cause(&errors).unwrap_or_else(|| unanswered(&host.address)));
        }
        let causes: Vec<_> = causes.iter().collect();
        main_cause(&causes)
    }

    pub(super) fn probes_ended(&self) -> u64 {
        self.probes_ended
    }

    pub(super) fn take_probes(&mut self) -> Vec<Probe> {
        mem::take(&mut self.begun)
    }

    /// Returns `true` if the servers or their entries may have changed since this was last called.
    pub(super) fn take_change(&mut self) -> bool {
        mem::take(&mut self.has_changed)
    }

    /// Returns `true` for an IP address of a family that the servers of its host may not use. `localhost` usually has one.
    fn is_spare(&self, entry: &Entry) -> bool {
        let Some(socket) = entry.endpoint.socket else { return false };
        let mut may_use_other_family = false;
        for other in self.entries.iter().filter(|other| other.endpoint.address == entry.endpoint.address) {
            let is_of_family = other.endpoint.socket.is_some_and(|other| other.is_ipv4() == socket.is_ipv4());
            if is_of_family && other.actor.is_some() {
                return false;
            }
            if !is_of_family && (other.actor.is_some() || other.error().is_none()) {
                may_use_other_family = true;
            }
        }
        may_use_other_family
    }

    /// Drops the answers whose connections have ended, and that of this node if its actor has lost the name.
    fn forget_broken(&mut self, role: &Role) {
        self.forget(&|answer| !answer.holds(role));
    }
}

impl Host {
    /// Begins a probe, unless one is running.
    fn probe(&mut self, begun: &mut Vec<Probe>) {
        if !self.schedule.is_running() {
            self.schedule.begin();
            begun.push(Probe::Resolve(self.address.clone()));
        }
    }
}

impl Entry {
    fn new(endpoint: Endpoint) -> Self {
        Self {
            endpoint,
            state: EntryState::Unknown,
            actor: None,
            schedule: Schedule::new(),
            intervals: FAILURE_INTERVALS,
            outage: Outage::default(),
        }
    }

    fn answer(&self) -> Option<&Answer> {
        if let EntryState::Found(answer) = &self.state { Some(answer) } else { None }
    }

    fn error(&self) -> Option<&SystemError> {
        if let EntryState::Failed(error) = &self.state { Some(error) } else { None }
    }

    fn server(&self) -> Option<NodeId> {
        Some(self.answer()?.to.actor.node())
    }

    /// Begins a probe, unless one is running.
    fn probe(&mut self, begun: &mut Vec<Probe>) {
        if !self.schedule.is_running() {
            self.schedule.begin();
            begun.push(Probe::Ask(self.endpoint.clone(), self.answer().cloned(), Pace::Shared));
        }
    }

    /// Returns `true` if the latest dial was refused for its login.
    fn is_denied(&self, role: &Role) -> bool {
        role.inner.connector.known_at.is_denied(&self.endpoint.address)
    }
}

/// Returns `true` if an answer is recent enough for a request of this kind.
///
/// An answer of this node itself gets old, too. Otherwise its actor would get all messages that follow a pause.
fn covers(answer: &Answer, kind: RequestKind) -> bool {
    let Some(time_left) = answer.time_left(kind) else { return false };
    // On a slow line, an answer is old when it arrives. As in a forwarder, it is used for a moment all the same.
    !time_left.is_zero() || now() < later(answer.asked_at, answer.round_trip + RENEWAL_TIME)
}
