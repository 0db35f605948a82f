//! Knows what has answered at each address of a role, and what to probe next. It does no I/O.

use std::{mem, sync::Arc, time::Duration};

use actor_core::{ActorId, NodeId, SystemError};
use actor_transport::Address;
use actor_wire::{later, now};

use super::{
    behind::{Absence, Draw, Drawn, Draws},
    counts::ReplicaCounts,
    entry::{Entry, EntryKind, EntryState},
    outage::Report,
    probes::{Miss, Probe},
    random::Random,
    schedule::Schedule,
};
use crate::{
    actors::freshness::RENEWAL_TIME,
    client::forwarder::RequestKind,
    connect::{backoff, balanced::Reached, known_addresses::Endpoint},
    extensions::services::{
        causes::{main_cause, unanswered},
        look_up::{Answer, Pace},
        role::Role,
    },
    node::PeerLink,
};

/// How often a host name is resolved.
const RESOLVE_INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct Directory {
    /// One for each different address of the role.
    hosts: Vec<Host>,
    entries: Vec<Entry>,
    /// The probes that have begun here, and still need their tasks.
    begun: Vec<Probe>,
    /// The connections of the entries that were removed, and that still need a task to close them.
    released: Vec<Arc<PeerLink>>,
    /// Number of probes that have ended.
    probes_ended: u64,
    /// Set when the result of `servers` may have changed.
    has_changed: bool,
    random: Random,
}

struct Host {
    address: Address,
    schedule: Schedule,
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
    pub(super) fn new(addresses: &[Address], random: Random) -> Self {
        let mut directory = Self {
            hosts: Vec::new(),
            entries: Vec::new(),
            begun: Vec::new(),
            released: Vec::new(),
            probes_ended: 0,
            has_changed: false,
            random,
        };
        directory.set_addresses(addresses);
        directory
    }

    /// Replaces the addresses. What is known of those that stay is kept.
    pub(super) fn set_addresses(&mut self, addresses: &[Address]) {
        self.hosts.retain(|host| addresses.contains(&host.address));
        self.remove(|entry| !addresses.contains(&entry.endpoint.address));
        for address in addresses {
            if self.hosts.iter().all(|host| host.address != *address) {
                self.hosts.push(Host { address: address.clone(), schedule: Schedule::new() });
            }
        }
        self.has_changed = true;
    }

    /// Returns the servers that have the name, each with the index of its entry.
    pub(super) fn servers(&self) -> impl Iterator<Item = (NodeId, usize)> {
        self.entries.iter().enumerate().filter_map(|(index, entry)| Some((entry.server()?, index)))
    }

    /// Returns `true` if a request may go to the server at an entry right now, whether or not that is ready.
    pub(super) fn fits(&self, index: usize, role: &Role, wanted: &Wanted<'_>) -> bool {
        let Some(answer) = self.answer(index) else { return false };
        wanted.allows(answer) && answer.holds(role) && covers(answer, wanted.kind)
    }

    pub(super) fn is_ready(&self, index: usize) -> bool {
        self.answer(index).is_some_and(Answer::is_ready)
    }

    /// Returns `true` if a request must not go to a server that is not ready, because there is one that is.
    pub(super) fn needs_ready(&self, role: &Role, wanted: &Wanted<'_>) -> bool {
        // An overload has not run the call, so it is a better result than the error of a server that is not ready.
        let counts = |answer: &Answer| wanted.was_overloaded || wanted.allows(answer);
        self.answers().any(|answer| answer.is_ready() && answer.holds(role) && counts(answer))
    }

    /// Returns a test for the servers that a request may go to, once their answers are recent enough.
    pub(super) fn candidates(&self, role: &Role, wanted: &Wanted<'_>) -> impl Fn(usize) -> bool {
        let needs_ready = self.needs_ready(role, wanted);
        move |index| {
            self.answer(index).is_some_and(|answer| wanted.allows(answer) && (answer.is_ready() || !needs_ready))
        }
    }

    pub(super) fn answer(&self, index: usize) -> Option<&Answer> {
        self.entries.get(index)?.answer()
    }

    /// Returns the time of the slowest answer, or `None` if no server has the name.
    pub(super) fn longest_round_trip(&self) -> Option<Duration> {
        self.answers().map(|answer| answer.round_trip).max()
    }

    /// Returns the actors to which messages may be on their way.
    pub(super) fn actors(&self) -> Vec<ActorId> {
        self.entries.iter().filter_map(|entry| entry.actor).collect()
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

    /// Begins the probes that are due, and renews the answers that would soon be too old for requests of this kind.
    pub(super) fn review(&mut self, role: &Role, renewed_for: Option<RequestKind>) {
        self.forget_broken(role);
        for host in self.hosts.iter_mut().filter(|host| host.schedule.is_due()) {
            host.probe(&mut self.begun);
        }
        let has_server = self.answers().next().is_some();
        for entry in &mut self.entries {
            let is_due = match (entry.answer(), renewed_for) {
                (Some(answer), Some(kind)) => answer.time_left(kind) != Some(Duration::MAX),
                (Some(_), None) => false,
                // The user has to log in first, so only a request dials again.
                (None, _) if !has_server && entry.is_denied(role) => false,
                (None, _) => entry.schedule.is_due(),
            };
            if is_due {
                entry.probe(Pace::Shared, &mut self.begun);
            }
        }
    }

    /// Asks the servers again whose answers are too old for requests of this kind. Returns the number of new probes.
    pub(super) fn renew_for(&mut self, kind: RequestKind) -> usize {
        let before = self.begun.len();
        for entry in &mut self.entries {
            if entry.answer().is_some_and(|answer| !covers(answer, kind)) {
                entry.probe(Pace::Shared, &mut self.begun);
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
        if (0..self.entries.len()).any(self.candidates(role, wanted)) {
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
        for entry in &mut self.entries {
            let is_eager = entry.draws().is_some_and(|draws| draws.is_eager());
            if entry.schedule.has_ended_after(since) && !is_eager {
                continue;
            }
            // A user may have logged in since a refusal, and a connection that the program has given needs no dial.
            let needs_pause = !entry.is_denied(role) && role.inner.peer_at(&entry.endpoint.address).is_none();
            let begins = match (&entry.state, &entry.kind) {
                (EntryState::Found(_), _) => continue,
                _ if is_eager => true,
                // A draw is always a dial, so it has to keep the long pauses that the program wants.
                (_, EntryKind::Front(_)) if needs_pause && backoff::is_raised(&role.inner.limits) => false,
                (EntryState::Failed(_), _) | (_, EntryKind::Front(_)) if needs_pause => entry.schedule.hasten(),
                _ => true,
            };
            if begins {
                entry.probe(Pace::Shared, &mut self.begun);
            }
            if entry.schedule.is_awaited() {
                is_awaited = true;
            }
        }
        is_awaited
    }

    /// Records the endpoints of a host. If there are none, the known ones stay, because a name server may fail for a while.
    pub(super) fn resolved(&mut self, role: &Role, address: &Address, mut endpoints: Vec<Endpoint>) {
        let Some(host) = self.hosts.iter_mut().find(|host| host.address == *address) else { return };
        self.probes_ended += 1;
        let is_of_host = |entry: &Entry| entry.endpoint.address == *address && entry.drawn().is_none();
        if endpoints.is_empty() {
            host.schedule.fail(self.probes_ended, RESOLVE_INTERVAL);
            if self.entries.iter().any(is_of_host) {
                return;
            }
            // Either the address has no host name, or the dial reports why it has no IP address.
            endpoints.push(Endpoint::any(address));
        } else {
            host.schedule.end(self.probes_ended, RESOLVE_INTERVAL);
        }
        let has_had_server = self.entries.iter().any(|entry| is_of_host(entry) && entry.actor.is_some());
        self.remove(|entry| is_of_host(entry) && !endpoints.contains(&entry.endpoint));
        for endpoint in endpoints {
            if self.position(&endpoint, None).is_some() {
                continue;
            }
            let kind =
                if role.is_behind { EntryKind::Front(Draws::new(self.random.fork())) } else { EntryKind::Direct };
            let mut entry = Entry::new(endpoint, kind);
            // In a rollout, a name server may list a server before it listens.
            if has_had_server {
                entry.outage.plan();
            }
            entry.probe(Pace::Shared, &mut self.begun);
            self.entries.push(entry);
        }
        self.has_changed = true;
    }

    /// Records what the server at an endpoint, or the one that was drawn there, has answered.
    pub(super) fn asked(
        &mut self,
        endpoint: &Endpoint,
        drawn: Option<&Drawn>,
        result: Result<Answer, Miss>,
    ) -> Option<Report> {
        let index = self.position(endpoint, drawn)?;
        self.probes_ended += 1;
        if drawn.is_some_and(Drawn::is_lost) {
            self.entries.remove(index);
            self.has_changed = true;
            return None;
        }
        let former = self.entries[index].server();
        let report = match result {
            Ok(answer) => {
                self.entries[index].succeed(self.probes_ended, answer);
                self.entries[index].outage.end()
            }
            Err(miss) => self.fail(index, miss, Duration::ZERO),
        };
        if self.entries[index].server() != former {
            self.has_changed = true;
        }
        report
    }

    /// Returns how to dial an endpoint that has several servers behind it. Returns `None` if it has left the list.
    pub(super) fn next_draw(&mut self, endpoint: &Endpoint) -> Option<Draw> {
        let index = self.position(endpoint, None)?;
        Some(self.entries[index].draws()?.next())
    }

    /// Records which server a dial has drawn at an endpoint.
    pub(super) fn drawn(&mut self, role: &Role, endpoint: &Endpoint, result: Result<Reached, Miss>) -> Option<Report> {
        let index = self.position(endpoint, None)?;
        self.probes_ended += 1;
        let connected = || self.entries.iter().filter_map(Entry::drawn).filter(|drawn| !drawn.is_lost());
        let count = connected().count();
        let has_server = self.answers().next().is_some();
        let reached = match result {
            Ok(reached) => reached,
            Err(miss) => {
                let draws = self.entries[index].draws()?;
                let pause = draws.end(&role.inner, count, has_server);
                draws.stop_being_eager();
                let pause = if has_server { pause } else { backoff::least(&role.inner.limits) };
                return self.fail(index, miss, pause);
            }
        };
        let is_unconnected = matches!(reached, Reached::Unconnected);
        let drawn = Drawn::of(reached);
        let new = drawn.clone().filter(|new| connected().all(|known| known != new));
        let front = &mut self.entries[index];
        let draws = front.draws()?;
        if new.is_some() {
            draws.note_change(true);
        } else if is_unconnected {
            draws.note_unconnected();
        }
        let pause = draws.end(&role.inner, count + usize::from(new.is_some()), has_server || new.is_some());
        let is_eager = draws.is_eager();
        front.schedule.end(self.probes_ended, pause);
        front.shorten_intervals();
        front.state = EntryState::Unknown;
        if is_eager {
            front.probe(Pace::Shared, &mut self.begun);
        }
        let report = front.outage.end();
        if let Some(new) = new {
            let mut entry = Entry::new(endpoint.clone(), EntryKind::Behind(new, Absence::new()));
            // In a rollout, a balancer may lead to a server before that has registered its actor.
            if has_server {
                entry.outage.plan();
            }
            entry.probe(Pace::Shared, &mut self.begun);
            self.entries.push(entry);
        }
        if let Some(drawn) = drawn {
            self.give_up_absent(endpoint, &drawn, count);
        }
        report
    }

    /// Notes that a dial has led to `drawn`, and to none of the other `servers`. Gives up those that it has missed for long.
    fn give_up_absent(&mut self, endpoint: &Endpoint, drawn: &Drawn, servers: usize) {
        let is_up = self
            .entries
            .iter()
            .any(|entry| entry.drawn() == Some(drawn) && entry.answer().is_some_and(Answer::is_ready));
        self.remove(|entry| match &mut entry.kind {
            EntryKind::Behind(server, absence) if server == drawn => {
                *absence = Absence::new();
                false
            }
            // Each IP address of a balancer may lead to other servers.
            EntryKind::Behind(_, absence) if is_up && entry.endpoint == *endpoint => absence.extend(servers),
            _ => false,
        });
    }

    /// Removes entries, and releases their connections.
    fn remove(&mut self, mut is_removed: impl FnMut(&mut Entry) -> bool) {
        for entry in self.entries.extract_if(.., |entry| is_removed(entry)) {
            self.released.extend(entry.link().cloned());
            self.has_changed = true;
        }
    }

    /// Drops each answer for which `is_outdated` returns `true`. Those servers are asked again.
    pub(super) fn forget(&mut self, is_outdated: &dyn Fn(&Answer) -> bool) {
        for index in 0..self.entries.len() {
            let Some(answer) = self.entries[index].answer().filter(|answer| is_outdated(answer)) else { continue };
            if answer.has_left() {
                self.plan_outage(index);
            }
            self.entries[index].state = EntryState::Unknown;
            self.has_changed = true;
            self.note_loss();
        }
    }

    /// Notes that a server shuts down.
    pub(super) fn note_leaving(&mut self, server: NodeId) {
        for index in 0..self.entries.len() {
            if self.entries[index].server() == Some(server) {
                self.plan_outage(index);
            }
        }
    }

    /// Probes the endpoints that have failed or have servers behind them, ahead of their schedule.
    pub(super) fn look_for_successors(&mut self, role: &Role) {
        self.note_loss();
        for entry in &mut self.entries {
            let may_have_one = entry.error().is_some() || entry.draws().is_some();
            if may_have_one && !entry.is_denied(role) && entry.schedule.hasten() {
                entry.shorten_intervals();
                entry.probe(Pace::AtOnce, &mut self.begun);
            }
        }
    }

    /// Returns `true` if the connection of an answer has ended, and no review has seen that yet.
    pub(super) fn has_broken(&self, role: &Role) -> bool {
        self.answers().any(|answer| !answer.holds(role))
    }

    /// Returns `true` while a probe runs that is worth waiting for.
    pub(super) fn expects_answers(&self) -> bool {
        self.hosts.iter().any(|host| host.schedule.is_awaited())
            || self.entries.iter().any(|entry| entry.schedule.is_awaited())
    }

    /// Returns why no server is found, or `None` if there is no address.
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

    pub(super) fn take_released(&mut self) -> Vec<Arc<PeerLink>> {
        mem::take(&mut self.released)
    }

    /// Returns the connections to the servers that were drawn.
    pub(super) fn drawn_links(&self) -> Vec<Arc<PeerLink>> {
        self.entries.iter().filter_map(|entry| entry.drawn()?.link.clone()).collect()
    }

    pub(super) fn take_probes(&mut self) -> Vec<Probe> {
        mem::take(&mut self.begun)
    }

    /// Returns `true` if the servers or their entries may have changed since this was last called.
    pub(super) fn take_change(&mut self) -> bool {
        mem::take(&mut self.has_changed)
    }

    fn answers(&self) -> impl Iterator<Item = &Answer> {
        self.entries.iter().filter_map(Entry::answer)
    }

    fn position(&self, endpoint: &Endpoint, drawn: Option<&Drawn>) -> Option<usize> {
        self.entries.iter().position(|entry| entry.endpoint == *endpoint && entry.drawn() == drawn)
    }

    /// Records that the latest probe has failed.
    fn fail(&mut self, index: usize, miss: Miss, interval_min: Duration) -> Option<Report> {
        if miss.is_planned {
            self.plan_outage(index);
        }
        let is_spare = self.is_spare(&self.entries[index]);
        let entry = &mut self.entries[index];
        let report = if is_spare { None } else { entry.outage.fail(&miss.error) };
        entry.fail(self.probes_ended, miss.error, interval_min);
        report
    }

    /// Notes that the server of an entry shuts down. The endpoints in front of it may then fail, too.
    fn plan_outage(&mut self, index: usize) {
        self.entries[index].outage.plan();
        for entry in self.entries.iter_mut().filter(|entry| matches!(entry.kind, EntryKind::Front(_))) {
            entry.outage.plan();
        }
    }

    /// Makes the next draws eager, because a server is gone.
    fn note_loss(&mut self) {
        let has_server = self.answers().next().is_some();
        for entry in &mut self.entries {
            if let Some(draws) = entry.draws() {
                draws.note_change(has_server);
                entry.schedule.forget_slowness();
            }
        }
    }

    /// Returns `true` if the failure of an entry does not mean that a server is down.
    fn is_spare(&self, entry: &Entry) -> bool {
        let of_host = || self.entries.iter().filter(|other| other.endpoint.address == entry.endpoint.address);
        if matches!(entry.kind, EntryKind::Front(_)) && of_host().filter_map(Entry::drawn).any(|drawn| !drawn.is_lost())
        {
            return true;
        }
        // The servers of a host may use only one family of its IP addresses. `localhost` usually has two.
        let Some(socket) = entry.endpoint.socket else { return false };
        let mut may_use_other_family = false;
        for other in of_host() {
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

impl Wanted<'_> {
    fn allows(&self, answer: &Answer) -> bool {
        !self.tried.contains(&answer.to.actor.node())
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
