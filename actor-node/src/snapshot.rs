//! What a node reports about itself: see [`Node::snapshot`](crate::Node::snapshot).
//!
//! All types are plain data that can be serialized. Ids are written as text, durations are seconds in fields that end
//! in `_seconds`, and times are UNIX times in seconds.

use serde::{Deserialize, Serialize};

mod convert;
mod diagnosis;
mod gateway;
mod histogram;
mod metric;
mod side;

pub use self::{
    diagnosis::{
        DeadMember, Diagnosis, DurationSnapshot, EntitySnapshot, FailingPostSnapshot, RunningCalls, StoreSnapshot,
    },
    histogram::Histogram,
    side::Side,
};
#[doc(hidden)]
pub use self::{
    gateway::{Counted, GatewayCounters, GatewayReport},
    metric::{Metric, MetricKind},
};

/// The maximum number of actors or entities that one report lists.
const LISTED_MAX: usize = 10_000;

/// Selects what a snapshot lists.
///
/// Totals and methods are always included. The lists of single actors are limited.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SnapshotRequest {
    /// Lists only actors whose id, type or name contains this text, in upper or lower case. Empty for all actors.
    pub search: String,
    /// The maximum length of [`listed`](NodeSnapshot::listed) and [`stuck`](NodeSnapshot::stuck).
    pub limit: usize,
    /// Records errors of methods and calls between actors for the next minute, so that later snapshots have them.
    pub record: bool,
}

impl SnapshotRequest {
    /// Requests the totals and the first 100 actors.
    #[must_use]
    pub fn new() -> Self {
        Self { search: String::new(), limit: 100, record: true }
    }

    /// Lists only actors whose id, type or name contains this text, in upper or lower case.
    #[must_use]
    pub fn search(mut self, text: impl Into<String>) -> Self {
        self.search = text.into();
        self
    }

    /// Limits how many actors are listed. At most 10,000 are.
    #[must_use]
    pub fn limit(mut self, limit: usize) -> Self {
        self.limit = limit;
        self
    }

    /// Turns on no recording. For tools that need only counters, again and again.
    #[must_use]
    pub fn without_recording(mut self) -> Self {
        self.record = false;
        self
    }

    pub(crate) fn listed_max(&self) -> usize {
        self.limit.min(LISTED_MAX)
    }

    /// Returns the request as it is sent. A node with 32 bits could not read a greater limit.
    pub(crate) fn for_peer(&self) -> Self {
        self.clone().limit(self.listed_max())
    }
}

impl Default for SnapshotRequest {
    fn default() -> Self {
        Self::new()
    }
}

/// The state of a node at one moment.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NodeSnapshot {
    /// The node's id.
    pub node: String,
    /// The node's name; empty if it has none.
    pub name: String,
    /// The addresses on which the node listens.
    pub addresses: Vec<String>,
    /// The name of the cluster; empty if it has none.
    pub cluster: String,
    /// When the snapshot was taken.
    pub taken_at: f64,
    /// How long the node has been running.
    pub uptime_seconds: f64,
    /// The number of running actors.
    pub actors: u64,
    /// The number of one-way messages that have failed so far.
    pub dead_letters: u64,
    /// Replies that were dropped, because their callers had given up.
    pub late_replies: u64,
    /// The number of streams of items between this node and others that are open.
    pub streams: u64,
    /// The connections to other nodes.
    pub connections: Vec<ConnectionSnapshot>,
    /// The types of actors that run or have run here.
    pub types: Vec<TypeSnapshot>,
    /// The methods that were called here, and the methods of other nodes that were called from here.
    pub methods: Vec<MethodSnapshot>,
    /// The actors that the request asks for.
    pub listed: Vec<ActorSummary>,
    /// Actors that may need attention: a method has been running for more than a second, or the mailbox is full.
    pub stuck: Vec<ActorSummary>,
    /// The supervisors that have no supervisor above them.
    pub supervisors: Vec<SupervisorSnapshot>,
    /// The latest ends of actors, newest first, at most 100.
    pub exits: Vec<ExitRecord>,
    /// The latest failed calls and one-way messages, newest first, at most 100.
    pub failures: Vec<FailureRecord>,
    /// Which types of actors call which others. Recorded only while snapshots are taken.
    pub flows: Vec<Flow>,
    /// The types of entities that the node hosts.
    pub entities: Vec<EntityTypeSnapshot>,
}

/// The connection to another node.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ConnectionSnapshot {
    /// The other node's id.
    pub peer: String,
    /// The other node's name; empty if it has none or is not known yet.
    pub name: String,
    /// An address of the other node; empty if it does not listen.
    pub address: String,
    /// `true` if there is a connection. Otherwise, one is being made.
    pub connected: bool,
    /// How long there has been a connection, or an attempt to make one.
    pub age_seconds: f64,
    /// The latest measured time from a ping to its answer. Each snapshot that records has it measured anew, for the next one.
    pub round_trip_seconds: Option<f64>,
    /// Calls to the peer that are in flight.
    pub calls_out: u64,
    /// Calls from the peer that are queued or running.
    pub calls_in: u64,
    /// Calls and messages that wait for room or for a connection.
    pub waiting: u64,
    /// Bytes that wait to be sent.
    pub waiting_bytes: u64,
    /// Bytes that were sent over this connection so far.
    pub bytes_out: u64,
    /// Bytes that were received over this connection so far.
    pub bytes_in: u64,
    /// Streams of items in both directions that are open.
    pub streams: u64,
}

/// All actors of one type.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TypeSnapshot {
    /// The name of the type, with its module.
    pub name: String,
    /// The number of actors that run.
    pub running: u64,
    /// The number of actors that have started so far.
    pub started: u64,
    /// The number of actors that have failed or panicked so far.
    pub failed: u64,
}

/// An actor, in a line.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ActorSummary {
    /// The actor's id.
    pub id: String,
    /// The name of the actor's type, with its module.
    pub actor_type: String,
    /// The names under which the actor is registered on its node.
    pub names: Vec<String>,
    /// The number of calls and messages that wait for the actor.
    pub queue: u64,
    /// The method that has been running for longer than an instant.
    pub running: Option<RunningMethod>,
    /// Why the actor is listed as stuck; empty otherwise.
    pub problem: String,
}

/// A method that runs.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RunningMethod {
    /// The method's name, without that of its actor.
    pub method: String,
    /// How long it has been running.
    pub running_seconds: f64,
}

/// Everything that a node knows about one of its actors: see [`Node::inspect`](crate::Node::inspect).
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ActorDetails {
    /// The actor's id, type and names, its queue, and what it runs.
    pub summary: ActorSummary,
    /// The calls that led to the running method, as `method of actor`, the outermost first.
    pub callers: Vec<String>,
    /// The number of calls and messages that the mailbox accepts.
    pub mailbox_length_max: u64,
    /// The calls that wait for the actor, oldest first, at most 100.
    pub waiting: Vec<WaitingCall>,
    /// The ids of actors that are linked to this one.
    pub links: Vec<String>,
    /// The actor's latest failed calls, newest first.
    pub failures: Vec<FailureRecord>,
}

/// A call that waits for its turn.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct WaitingCall {
    /// The called method.
    pub method: String,
    /// The calls that led to this one, as `method of actor`, the outermost first. Empty for a call from outside any
    /// actor and for one-way messages.
    pub callers: Vec<String>,
}

/// The calls of one method.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MethodSnapshot {
    /// The name of the actor's type, with its module.
    pub actor_type: String,
    /// The method's name.
    pub method: String,
    /// Which side of the call this is about.
    pub side: Side,
    /// The number of calls and one-way messages so far, without those that are known to be running.
    pub calls: u64,
    /// The number of those that have failed, with an error of the method or of the system.
    pub failures: u64,
    /// How long the calls took.
    pub latency: Histogram,
}

/// A supervisor and its children.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SupervisorSnapshot {
    /// The id of the supervisor's actor.
    pub id: String,
    /// Which siblings restart together with a child.
    pub strategy: String,
    /// The supervisor's children, in the order in which they start.
    pub children: Vec<ChildSnapshot>,
}

/// A child of a supervisor.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ChildSnapshot {
    /// The child's name among its siblings.
    pub name: String,
    /// The id of the child's actor; empty if it has none at the moment.
    pub actor: String,
    /// `running`, `waiting` for its restart, or `stopped`.
    pub state: String,
    /// How often the child was restarted.
    pub restarts: u64,
    /// Why the child ended the last time; empty if it never has.
    pub last_exit: String,
    /// Set if the child is a supervisor itself.
    pub supervisor: Option<SupervisorSnapshot>,
}

/// The end of an actor.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ExitRecord {
    /// When the actor ended.
    pub at: f64,
    /// The actor's id.
    pub actor: String,
    /// The name of the actor's type, with its module.
    pub actor_type: String,
    /// Why the actor ended.
    pub reason: String,
    /// `true` if the actor has panicked or failed.
    pub failed: bool,
}

/// A call or a one-way message that has failed.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct FailureRecord {
    /// When it failed.
    pub at: f64,
    /// The id of the called actor.
    pub actor: String,
    /// The called method, with its module and type.
    pub method: String,
    /// The error.
    pub error: String,
    /// `true` for a one-way message.
    pub one_way: bool,
}

/// Calls from one type of actor to another.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Flow {
    /// The type of the calling actors; empty for calls from outside any actor.
    pub from: String,
    /// The type of the called actors.
    pub to: String,
    /// The id of the called actors' node.
    pub node: String,
    /// The number of calls since recording began.
    pub calls: u64,
}

/// The entities of one type on this node.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct EntityTypeSnapshot {
    /// The type's name.
    pub name: String,
    /// The number of entities that are loaded on this node.
    pub loaded: u64,
}
