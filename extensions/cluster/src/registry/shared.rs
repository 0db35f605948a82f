//! The state that the registry's handles share with the membership task.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, MutexGuard},
    time::{Duration, Instant},
};

use actor_core::{ActorId, BoxFuture, NodeId, StartJoins};
use actor_node::__private::NameSource;
use actor_wire::now;
use tokio::sync::{Notify, watch};

use super::{
    directory::Directory,
    packet::{Kind, Outgoing, Packet},
    routing::Routing,
    votes::Elections,
    watchers::{Subscription, Watchers},
};

/// How long members are asked for their loads after an actor was placed by load.
const LOADS_WANTED: Duration = Duration::from_secs(30);
/// How long a node looks for a cluster to catch up with, and how long catching up may take.
const CATCH_UP_TIME_ALONE: Duration = Duration::from_secs(5);
const CATCH_UP_TIME: Duration = Duration::from_secs(10);

/// The directory and the elections, with notifications of changes.
pub(crate) struct Shared {
    state: Mutex<State>,
    /// Notified when there is something to send.
    to_send: Notify,
    /// Counts changes of any kind.
    changes: watch::Sender<u64>,
    /// Counts changes of the members.
    member_changes: watch::Sender<u64>,
    watchers: Watchers,
}

pub(crate) struct State {
    started: Instant,
    pub(crate) directory: Directory,
    /// Actors of this node that a task watches until they end.
    pub(crate) watched: BTreeSet<u64>,
    /// Tasks that the membership has to start: they watch actors, or run singletons.
    pub(crate) to_watch: Vec<BoxFuture<'static, ()>>,
    /// How many actors this node has placed on each node since that node last reported its load. The first number tells
    /// which report that was.
    pub(crate) placed: BTreeMap<NodeId, (u64, u64)>,
    pub(crate) routing: Routing,
    /// For the actors of this node that have joined groups while they started, those joins by group.
    pub(crate) start_joins: BTreeMap<u64, BTreeMap<String, StartJoins>>,
    /// How many pseudo-random numbers routers have taken.
    pub(crate) numbers_taken: u64,
    /// All members are asked for their loads until this time.
    pub(crate) loads_wanted_until: Option<Instant>,
    pub(crate) elections: Elections,
    /// How many names and singletons this node has in stores, or wants to have.
    pub(crate) leases: usize,
    /// Why singletons that this node offers to run do not start, or may run twice, by their names.
    pub(crate) vacancies: BTreeMap<String, String>,
    /// `true` if the node is about to leave. It stops its singletons first.
    pub(crate) is_leaving: bool,
    /// `true` if the node has left the cluster or has ended.
    pub(crate) has_ended: bool,
}

impl Shared {
    pub(crate) fn new(own: NodeId) -> Self {
        let state = State {
            started: now(),
            directory: Directory::new(own),
            watched: BTreeSet::new(),
            to_watch: Vec::new(),
            placed: BTreeMap::new(),
            routing: Routing::default(),
            start_joins: BTreeMap::new(),
            numbers_taken: 0,
            loads_wanted_until: None,
            elections: Elections::new(own, now()),
            leases: 0,
            vacancies: BTreeMap::new(),
            is_leaving: false,
            has_ended: false,
        };
        Self {
            state: Mutex::new(state),
            to_send: Notify::new(),
            changes: watch::Sender::new(0),
            member_changes: watch::Sender::new(0),
            watchers: Watchers::default(),
        }
    }

    /// Gives access to the state, without a notification.
    pub(crate) fn with<R>(&self, read: impl FnOnce(&mut State) -> R) -> R {
        read(&mut self.lock())
    }

    /// Changes this node's entries, and has the change sent.
    pub(crate) fn change<R>(&self, change: impl FnOnce(&mut State) -> R) -> R {
        let result = change(&mut self.lock());
        self.to_send.notify_one();
        self.changed();
        result
    }

    /// Returns a receiver that is notified of every change. For a wait of which there may be many, use
    /// [`changes_of`](Self::changes_of).
    pub(crate) fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    /// Subscribes to the changes of a name or group, and to the end of this node's membership.
    pub(crate) fn changes_of(&self, key: &str) -> Subscription {
        self.watchers.subscribe(key)
    }

    /// Returns a receiver that is notified when the view of the members changes.
    pub(crate) fn member_changes(&self) -> watch::Receiver<u64> {
        self.member_changes.subscribe()
    }

    /// Removes the entries of an actor of this node that has ended.
    pub(crate) fn actor_ended(&self, actor: ActorId) {
        self.change(|state| {
            state.watched.remove(&actor.instance());
            state.start_joins.remove(&actor.instance());
            state.directory.remove(actor.instance(), usize::MAX, |_| true);
        });
    }

    /// Removes up to `most` entries that an actor of this node has under `key`, and returns how many it has removed.
    /// `kind` only chooses between names, of any kind, and places in a group.
    pub(crate) fn remove(&self, most: usize, kind: Kind, key: &str, actor: ActorId) -> usize {
        self.change(|state| {
            state.directory.remove_under(actor.instance(), key, most, |other| other.is_name() == kind.is_name())
        })
    }

    /// Waits until there is something to send.
    pub(crate) async fn to_send(&self) {
        self.to_send.notified().await;
    }

    /// Returns the packets that are waiting to be sent: those of the elections, and this node's own changes.
    pub(crate) fn take_outgoing(&self) -> Vec<Outgoing> {
        let mut state = self.lock();
        let mut outgoing = state.elections.take_outgoing();
        outgoing.extend(state.directory.take_changes().into_iter().map(Outgoing::ToAll));
        outgoing
    }

    /// Runs `act` on the elections, and has the resulting messages sent.
    pub(crate) fn elect<R>(&self, act: impl FnOnce(&mut Elections, Instant) -> R) -> R {
        let result = act(&mut self.lock().elections, now());
        self.to_send.notify_one();
        result
    }

    /// Marks this node as about to leave.
    pub(crate) fn begin_to_leave(&self) {
        self.lock().is_leaving = true;
        self.changed();
    }

    /// Returns `true` if this node runs a singleton, or wants to.
    pub(crate) fn is_candidate(&self) -> bool {
        let state = self.lock();
        state.leases > 0 || state.elections.is_candidate()
    }

    pub(crate) fn take_to_watch(&self) -> Vec<BoxFuture<'static, ()>> {
        std::mem::take(&mut self.lock().to_watch)
    }

    /// Returns the packet by which a member checks that its directory agrees with this one. It also has this node's
    /// load and age, which is updated first.
    pub(crate) fn summary(&self, load: u64) -> Packet {
        let mut state = self.lock();
        state.grow(now());
        state.directory.summary(load)
    }

    /// Returns the request to a member for those of its entries that are missing here.
    pub(crate) fn ask_for_entries(&self, member: NodeId) -> Vec<Outgoing> {
        let packets = self.lock().directory.want(now(), member);
        packets.into_iter().map(|packet| Outgoing::To(member, packet)).collect()
    }

    /// Ends the time in which this node's claims are provisional, if no member was found to catch up with, or if
    /// catching up takes too long. `is_alone` means that no other member is known. `is_first` means that this node has
    /// no other contact and no discovery, so it does not wait at all.
    pub(crate) fn catch_up_in_time(&self, is_alone: bool, is_first: bool) {
        let time = if is_alone { CATCH_UP_TIME_ALONE } else { CATCH_UP_TIME };
        let is_over = |state: &State| is_first || now().saturating_duration_since(state.started) >= time;
        if self.with(|state| !state.directory.has_caught_up() && is_over(state)) {
            self.change(|state| state.directory.catch_up());
        }
    }

    /// Has all members asked for their loads for a while, because actors are placed by load.
    pub(crate) fn want_loads(&self) {
        let until = now() + LOADS_WANTED;
        if self.lock().loads_wanted_until.replace(until).is_none() {
            self.to_send.notify_one();
        }
    }

    /// Returns `true` if all members are to be asked for their loads.
    pub(crate) fn wants_loads(&self) -> bool {
        let until = &mut self.lock().loads_wanted_until;
        if until.is_some_and(|until| until < now()) {
            *until = None;
        }
        until.is_some()
    }

    /// Passes a packet to the elections or to the directory, and returns what has to be sent as a result.
    pub(crate) fn receive(
        &self,
        from: NodeId,
        packet: Packet,
        now_and_load: (Instant, u64),
        is_member: impl Fn(NodeId) -> bool,
    ) -> Vec<Outgoing> {
        let (received_at, _) = now_and_load;
        if matches!(packet, Packet::Ask { .. } | Packet::Vote { .. } | Packet::Return { .. }) {
            if !is_member(from) {
                return Vec::new();
            }
            let answer = self.lock().elections.receive(received_at, from, packet);
            return answer.map(|answer| Outgoing::To(from, answer)).into_iter().collect();
        }
        let mut is_news = matches!(packet, Packet::Changes { .. } | Packet::Since(..));
        let mut state = self.lock();
        let had_caught_up = state.grow(received_at);
        let answers = state.directory.receive(from, packet, now_and_load, is_member);
        if state.directory.has_caught_up() != had_caught_up {
            is_news = true;
        }
        drop(state);
        if is_news {
            self.changed();
        }
        // This node may have lost names to other nodes, and has to report that.
        answers.into_iter().map(|answer| Outgoing::To(from, answer)).chain(self.take_outgoing()).collect()
    }

    /// Removes the entries of all nodes that are not members.
    pub(crate) fn keep_members(&self, is_member: impl Fn(NodeId) -> bool) {
        let mut state = self.lock();
        let gone: Vec<_> = state.directory.nodes().into_iter().filter(|node| !is_member(*node)).collect();
        for node in &gone {
            state.directory.forget(*node);
            state.placed.remove(node);
        }
        drop(state);
        if !gone.is_empty() {
            self.changed();
        }
    }

    /// Marks this node as no longer a member.
    pub(crate) fn end(&self) {
        self.keep_members(|_| false);
        self.lock().has_ended = true;
        self.watchers.wake_all();
        self.changed();
    }

    /// Wakes the tasks that wait for a change of the members.
    pub(crate) fn members_changed(&self) {
        self.member_changes.send_modify(|count| *count += 1);
        self.changed();
    }

    /// Wakes the tasks that wait for a change of the registry.
    pub(crate) fn changed(&self) {
        let keys = self.lock().directory.take_changed_keys();
        if !keys.is_empty() {
            // The routers come first, so that a woken watcher finds them up to date.
            self.with(|state| state.routing.catch_up(&mut state.directory));
        }
        for key in keys {
            self.watchers.wake(&key);
        }
        self.changes.send_modify(|count| *count += 1);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        actor_wire::lock(&self.state)
    }
}

impl NameSource for Shared {
    fn has_name(&self, actor: &ActorId, _: Option<&str>, name: &str) -> bool {
        self.with(|state| state.directory.has_entry(actor, name))
    }
}

impl State {
    pub(super) fn start_joins_of(&mut self, actor: ActorId, group: &str) -> Option<&mut StartJoins> {
        self.start_joins.get_mut(&actor.instance())?.get_mut(group)
    }

    /// Updates the time since this node has started. Returns `true` if it has caught up.
    fn grow(&mut self, now: Instant) -> bool {
        self.directory.grow(now.saturating_duration_since(self.started));
        self.directory.has_caught_up()
    }
}
