//! All that a node knows of the servers of one reference, and of its requests. It does no I/O, and leaves that to [`Job`]s.
//!
//! The first server to answer would get all requests that have waited, and so would the only one left from before a pause.
//! So requests wait for a moment while further answers are expected. This is a *gathering*.

use std::{mem, sync::Arc, time::Duration};

use actor_core::NodeId;
use actor_transport::Address;
use actor_wire::{Instant, later, now};

use super::{
    balancer::{Balancer, Choice},
    budget::RetryBudget,
    cost::Verdict,
    directory::{Directory, Wanted},
    probes::Probe,
    random::Random,
};
use crate::{
    client::forwarder::{Destination, RequestKind},
    extensions::services::role::Role,
    node::PeerLink,
};

/// The upkeep ends this long after the last request.
const IDLE_TIME: Duration = Duration::from_secs(12);
/// The time limit of a gathering. Between these two, it allows for the round trips of a dial.
const GATHER_TIME_MIN: Duration = Duration::from_millis(50);
const GATHER_TIME_MAX: Duration = Duration::from_millis(200);
const GATHER_ROUND_TRIPS: u32 = 4;

pub(super) struct Fleet {
    pub(super) directory: Directory,
    pub(super) balancer: Balancer,
    pub(super) budget: RetryBudget,
    /// When the upkeep has last seen a request. `None` while there is no upkeep.
    used_at: Option<Instant>,
    pub(super) has_been_used: bool,
    /// The kind of the requests since the upkeep has last run. `Call` only if there were no others.
    recent: Option<RequestKind>,
    gatherings: Vec<Gathering>,
    jobs: Vec<Job>,
    /// `true` once there was a message or a call with a stream.
    pub(super) sends_messages: bool,
    /// Number of messages that have not been handed to a connection or a mailbox.
    pub(super) unsent_messages: usize,
    /// Number of requests that wait for a server, and the length of their arguments.
    pub(super) waiting: usize,
    pub(super) waiting_bytes: u64,
}

/// Work that needs a task.
pub(super) enum Job {
    /// Calls [`Fleet::keep_up`] regularly.
    Upkeep,
    Probe(Probe),
    /// Closes a connection that the fleet no longer uses.
    Release(Arc<PeerLink>),
    /// Ends a gathering when no more answers are expected, or after this time.
    Gather(Gathering, Duration),
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Gathering {
    /// All requests wait for further servers.
    Servers,
    /// Messages and calls with streams wait for the servers to renew their promises.
    Promises,
}

impl Fleet {
    pub(super) fn new(role: &Role) -> Self {
        // Each client, and each new reference of one client, draws other servers.
        let seed = (role.inner.id.to_bits() as u64).rotate_left(32) ^ role.inner.mint_call();
        let mut random = Random(seed);
        Self {
            directory: Directory::new(&role.addresses(), random.fork()),
            balancer: Balancer::new(random),
            budget: RetryBudget::new(),
            used_at: None,
            has_been_used: false,
            recent: None,
            gatherings: Vec::new(),
            jobs: Vec::new(),
            sends_messages: false,
            unsent_messages: 0,
            waiting: 0,
            waiting_bytes: 0,
        }
    }

    /// Counts a new request. The first one after a pause brings all that is known up to date.
    pub(super) fn begin_request(&mut self, role: &Role, kind: RequestKind) {
        if self.used_at.is_none() {
            self.used_at = Some(now());
            self.has_been_used = true;
            self.jobs.push(Job::Upkeep);
            self.review(role, None);
            self.gather(Gathering::Servers);
        }
        if kind == RequestKind::Call {
            self.budget.earn();
            self.recent.get_or_insert(kind);
            return;
        }
        self.sends_messages = true;
        if kind == RequestKind::Message {
            self.unsent_messages += 1;
        }
        let earlier = self.recent.replace(kind);
        if matches!(earlier, None | Some(RequestKind::Call)) {
            let renewals = self.directory.renew_for(kind);
            if renewals > 0 {
                self.gather(Gathering::Promises);
            }
        }
    }

    /// Chooses a server. The request counts as in flight there until [`finish`](Self::finish).
    pub(super) fn choose(&mut self, role: &Role, wanted: &Wanted<'_>) -> Option<Destination> {
        if self.is_held_up(wanted) {
            return None;
        }
        let choice = self.best(role, wanted)?;
        // A healthy server may just have lost its connection. A new one is better than a poor server.
        if choice.is_poor && self.directory.has_broken(role) {
            self.directory.review(role, None);
            self.gather(Gathering::Servers);
            if self.is_held_up(wanted) {
                return None;
            }
        }
        let to = self.directory.answer(choice.entry)?.to.clone();
        self.balancer.begin(choice, wanted.kind);
        Some(to)
    }

    pub(super) fn finish(&mut self, server: NodeId, kind: RequestKind, verdict: Verdict) {
        self.balancer.finish(server, kind, verdict, &|entry| self.directory.is_ready(entry));
    }

    /// Replaces the addresses. A reference that is not in use dials the new ones with its next request.
    pub(super) fn set_addresses(&mut self, role: &Role, addresses: &[Address]) {
        self.directory.set_addresses(addresses);
        if self.is_in_use() {
            self.directory.review(role, None);
        }
    }

    /// Begins the probes that are due. Returns `false` if the upkeep ends, because the reference is unused.
    pub(super) fn keep_up(&mut self, role: &Role) -> bool {
        let mut recent = self.recent.take();
        if self.unsent_messages > 0 {
            recent = Some(RequestKind::Message);
        }
        if recent.is_some() {
            self.used_at = Some(now());
        } else if self.used_at.is_none_or(|used_at| now() >= later(used_at, IDLE_TIME)) {
            self.used_at = None;
            return false;
        }
        self.review(role, recent);
        true
    }

    pub(super) fn is_in_use(&self) -> bool {
        self.used_at.is_some()
    }

    pub(super) fn end_gathering(&mut self, ended: Gathering) {
        self.gatherings.retain(|gathering| *gathering != ended);
    }

    /// Passes the directory's servers to the balancer. Returns `true` if they may have changed.
    pub(super) fn update_servers(&mut self, role: &Role) -> bool {
        if !self.directory.take_change() {
            return false;
        }
        let before = self.balancer.count();
        self.balancer.set_servers(self.directory.servers());
        if before == 0 {
            self.gather(Gathering::Servers);
        } else if self.balancer.count() < before {
            // In a rolling restart, a server leaves because the one before it is back.
            self.directory.look_for_successors(role);
        }
        true
    }

    pub(super) fn take_jobs(&mut self) -> Vec<Job> {
        for probe in self.directory.take_probes() {
            self.jobs.push(Job::Probe(probe));
        }
        for link in self.directory.take_released() {
            self.jobs.push(Job::Release(link));
        }
        mem::take(&mut self.jobs)
    }

    /// Returns the best server that is ready. One that is not counts as poor, and is returned only if no other will do.
    fn best(&mut self, role: &Role, wanted: &Wanted<'_>) -> Option<Choice> {
        let fits = |entry| self.directory.fits(entry, role, wanted);
        let ready = self.balancer.choose(wanted.kind, &|entry| fits(entry) && self.directory.is_ready(entry));
        if ready.is_some() || self.directory.needs_ready(role, wanted) {
            return ready;
        }
        let mut unready = self.balancer.choose(wanted.kind, &fits)?;
        unready.is_poor = true;
        Some(unready)
    }

    fn is_held_up(&self, wanted: &Wanted<'_>) -> bool {
        let holds_up = |gathering: &Gathering| *gathering == Gathering::Servers || wanted.kind != RequestKind::Call;
        wanted.is_patient && self.gatherings.iter().any(holds_up)
    }

    fn review(&mut self, role: &Role, recent: Option<RequestKind>) {
        self.budget.fade();
        self.balancer.review(&|entry| self.directory.is_ready(entry));
        self.directory.review(role, recent);
    }

    /// Begins a gathering, if there is a server and further answers are expected.
    fn gather(&mut self, gathering: Gathering) {
        let Some(round_trip) = self.directory.longest_round_trip() else { return };
        if self.directory.expects_answers() && !self.gatherings.contains(&gathering) {
            let time = (round_trip * GATHER_ROUND_TRIPS).clamp(GATHER_TIME_MIN, GATHER_TIME_MAX);
            self.gatherings.push(gathering);
            self.jobs.push(Job::Gather(gathering, time));
        }
    }
}
