//! A node: an actor system that runs in one process and talks to other nodes over any transport.
//!
//! This module is a thin layer around [`protocol`](crate::protocol). It owns connections, clocks and tasks.
//!
//! Its three main types refer to each other, so all of them are defined here: [`Node`] is what users hold, `Inner` is
//! the state that all handles of a node share, and a `Link` leads to a peer. Their methods are in files that are named
//! after what they do.

// What users call.
mod builder;
mod diagnose;
mod dynamic;
mod encoded;
mod env;
mod foreign;
mod handle;
mod health;
#[cfg(feature = "metrics")]
mod metrics;
mod publisher;
mod snapshot;
mod spawn;
mod streaming;

// The way of a call to another node, and of its reply.
mod call;
mod link;
mod reader;
mod reader_state;
mod reply;
mod serve;
mod serving;
pub(crate) mod shared_session;
mod writer;

// What is used on this way.
mod arguments;
mod authorize;
mod error_policy;
pub(crate) mod outbox;
mod passing;
mod references;
pub(crate) mod reply_cell;
mod streams;
mod versions;

// What keeps a node going while threads are blocked, and for callers on other threads.
mod other_threads;
mod takeover;
mod watchdog;

// Other requests to nodes.
mod ask;
mod construct;
mod operation;
mod watch;

// How a node and its connections begin and end.
mod closing;
mod connections;
mod join;
mod link_guard;
mod member_log;
mod own_runtime;
mod shutdown;
mod start;

// The parts of a node.
#[cfg(feature = "entities")]
mod entities;
mod inner;
pub(crate) mod state;
mod system;

use std::{
    collections::HashMap,
    net::IpAddr,
    sync::{
        Arc, Mutex, OnceLock, Weak,
        atomic::{AtomicBool, AtomicU8, AtomicU64, AtomicUsize},
    },
    time::Instant,
};

use actor_core::{CallScope, DeadLetter, DecodeContext, NodeId, OnceNumbers, Settings, Statistics};
use tokio::{
    runtime::Handle,
    sync::{Notify, Semaphore},
    task::AbortHandle,
};

#[cfg(feature = "entities")]
use self::state::entities::{Entities, Introduced};
use self::{
    connections::{identity::Authorize, refused::OnRefused, transports::Transports},
    own_runtime::OwnRuntime,
    shared_session::SharedSession,
    state::{
        actors::Actors,
        alarms::Alarms,
        callee_versions::CalleeVersions,
        constructors::Constructors,
        foreign_actors::ForeignActors,
        held::HeldActors,
        lent::LentActors,
        memory::Memory,
        peers::{KnownAddresses, Peers},
        retained::RetainedActors,
        running::Running,
        session_order::SessionOrder,
        spawned::SpawnedActors,
        stalls::Stalls,
        tunnels::Tunnels,
        watches::Watches,
        writer_turns::WriterTurns,
    },
};
use crate::{
    Address, Limits,
    cluster::{Board, Discovery, MembershipQueue},
    message_buffer::KeepsBuffers,
};

pub use self::{
    builder::NodeBuilder,
    connections::{
        identity::PeerIdentity,
        refused::{RefusedConnection, RefusedReason},
        transports::DefaultTransport,
    },
    dynamic::{EncodedCall, NamedActor},
    encoded::{Encoded, EncodedItems, ErrorJudge, ErrorReport, WrittenArguments},
    env::{DiscoveryFromEnv, EnvError, TlsFiles, TlsFilesError, TransportFromEnv},
    error_policy::ErrorPolicy,
    publisher::{Publisher, SlowSubscriber},
    state::{
        foreign_actors::{Foreign, ForeignCall},
        peers::PeerInfo,
    },
    streaming::Streaming,
};

/// A node, which runs local actors and calls actors on other nodes.
///
/// A `Node` is a handle that is cheap to clone. Dropping the last handle closes the node at once; to let calls finish
/// first, use [`shutdown`](Self::shutdown). A reference to a remote actor that was obtained through a handle keeps the
/// node open, too. Handles obtained from references to the node's own actors, or from their contexts, do not.
///
#[cfg_attr(not(doctest), doc = include_str!("../examples/node.md"))]
#[derive(Clone)]
pub struct Node {
    pub(crate) inner: Arc<Inner>,
    /// `None` in handles that do not keep the node running.
    #[allow(dead_code, reason = "it is there to be dropped")]
    guard: Option<Arc<Guard>>,
    /// The link that this handle used for its first call. Each reference to a remote actor has a handle of its own,
    /// shared with the reference's clones. Its calls find the link here, and need not take the lock of the peer table.
    link: OnceLock<Arc<Link>>,
}

/// Closes the node when the last handle is dropped.
struct Guard {
    inner: Arc<Inner>,
}

/// The state that all handles of a node share.
///
/// Aligned, so that no field shares a cache line with the reference count, which changes for each actor.
#[repr(align(64))]
pub(crate) struct Inner {
    pub(crate) id: NodeId,
    name: String,
    addresses: Vec<Address>,
    /// The address of a node that does not listen.
    nowhere: Address,
    pub(crate) limits: Limits,
    trusted_proxies: Vec<IpAddr>,
    settings: Settings,
    errors: ErrorPolicy,
    transports: Transports,
    runtime: Handle,
    /// The runtime that serves connections and the membership.
    pub(crate) io: Handle,
    /// Keeps that runtime alive, if it is the node's own.
    own_runtime: Option<OwnRuntime>,
    /// `true` if the runtime that serves connections has several threads.
    has_workers: bool,
    stalls: Arc<Stalls>,
    actors: Actors<Node>,
    retained: RetainedActors<Node>,
    foreign: Arc<ForeignActors<Node>>,
    /// Actors that other nodes have spawned here.
    spawned: SpawnedActors<Node>,
    /// Actors that this node keeps alive for other nodes.
    lent: LentActors<Node>,
    /// Actors that other nodes keep alive for this one.
    held: Arc<HeldActors>,
    /// Connections that other nodes relay.
    tunnels: Tunnels<Node>,
    constructors: OnceLock<Constructors<Node>>,
    #[cfg(feature = "entities")]
    entities: Entities<Node>,
    pub(crate) peers: Peers<Link>,
    known_at: KnownAddresses,
    pub(crate) contacts: Vec<Address>,
    pub(crate) discoveries: Vec<Arc<dyn Discovery>>,
    pub(crate) board: Board,
    pub(crate) membership_queue: MembershipQueue,
    /// Memory for data from peers, and for the arguments decoded from it.
    inbound: Arc<Memory>,
    /// Memory for data that waits to be sent to peers.
    outbound: Arc<Memory>,
    tasks: Mutex<Vec<AbortHandle>>,
    state: AtomicU8,
    closed: Notify,
    next_call: AtomicU64,
    once_numbers: OnceNumbers,
    statistics: Statistics,
    alarms: Alarms,
    /// Actors whose oldest waiting call was the same at the last snapshots, and since when.
    waiting: Mutex<HashMap<u64, (u64, Instant)>>,
    dead_letters: AtomicU64,
    on_dead_letter: Option<OnDeadLetter>,
    on_refused: Option<OnRefused>,
    authorize: Option<Authorize>,
    shared_secret: Option<[u8; 32]>,
    cluster_name: Option<String>,
    /// When the node was started.
    begun: Instant,
}

/// The hook that is called for one-way calls that have failed.
type OnDeadLetter = Box<dyn Fn(&DeadLetter) + Send + Sync>;

/// The stage of a node's life.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NodeStage {
    Running = 0,
    /// New calls from other nodes are refused. Accepted calls finish.
    Draining = 1,
    Closed = 2,
}

/// The link to a peer, from the first call that needs it until its connection is lost.
pub(crate) struct Link {
    /// The link itself, for what outlives the borrow of a caller.
    this: Weak<Link>,
    peer: NodeId,
    session_order: SessionOrder,
    inner: Arc<Inner>,
    /// The peer's identity, once there is a connection.
    identity: OnceLock<PeerIdentity>,
    /// The caller scope of calls that come from outside any actor of the peer.
    caller: OnceLock<CallScope>,
    /// The context for references in the peer's replies.
    context: DecodeContext,
    /// The context for references in the peer's calls. Their arguments count towards the node's memory.
    context_of_arguments: DecodeContext,
    session: SharedSession,
    /// Notified when the link is attached or closed.
    changed: Notify,
    /// Notified when the writer has ended.
    gone: Notify,
    ended: AtomicBool,
    /// `true` once the session is closed. Can be read without the session's lock.
    closed: AtomicBool,
    /// When the latest data has arrived, in nanoseconds after the session has begun.
    arrived: AtomicU64,
    /// The incoming calls that are queued or running.
    running: Mutex<Running>,
    /// Number of calls in `running`. A call that was run at once is not among them, and need not take the lock to find
    /// out.
    running_count: AtomicUsize,
    /// Number of the peer's casts that are queued or running.
    casts: AtomicUsize,
    watches: Watches,
    callee_versions: CalleeVersions,
    #[cfg(feature = "entities")]
    introduced: Introduced,
    /// Limits how many packets of the peer are in flight through this node.
    relayed: Arc<Semaphore>,
    reader: Mutex<Option<AbortHandle>>,
    writer: Mutex<Option<AbortHandle>>,
    writer_turns: WriterTurns,
    _buffers: KeepsBuffers,
}
