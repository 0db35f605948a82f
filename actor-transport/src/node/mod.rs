//! A node: an actor system that runs in one process and talks to other nodes over any transport.
//!
//! This module is a thin layer around [`protocol`](crate::protocol). It owns connections, clocks and tasks.
//!
//! Its three main types refer to each other, so all of them are defined here: [`Node`] is what users hold, `Inner` is
//! the state that all handles of a node share, and a `Link` leads to a peer. Their methods are in files that are named
//! after what they do.

pub(crate) mod actors;
pub(crate) mod alarms;
pub(crate) mod calls;
pub(crate) mod connect;
pub(crate) mod handle;
pub(crate) mod inner;
pub(crate) mod link;
pub(crate) mod other_threads;
pub(crate) mod own_runtime;
pub(crate) mod shutdown;
pub(crate) mod stalls;
pub(crate) mod streams;
pub(crate) mod system;
pub(crate) mod watchdog;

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

use self::{
    actors::{held::HeldActors, kept::RetainedActors, lent::LentActors, table::Actors, watches::Watches},
    alarms::Alarms,
    calls::{callee_versions::CalleeVersions, error_policy::ErrorPolicy, running::Running},
    connect::{
        identity::{Authorize, PeerIdentity},
        peers::{KnownAddresses, Peers},
        refused::OnRefused,
        transports::Transports,
    },
    link::{memory::Memory, session_order::SessionOrder, shared_session::SharedSession, writer_turns::WriterTurns},
    own_runtime::OwnRuntime,
    stalls::Stalls,
};
#[cfg(feature = "entities")]
use crate::extensions::entities::table::{Entities, Introduced};
use crate::{
    Address, Limits,
    extensions::{
        cluster::{Board, Discovery, MembershipQueue},
        foreign::table::ForeignActors,
        relay::tunnels::Tunnels,
        spawn::{constructors::Constructors, places::SpawnedActors},
    },
    message_buffer::KeepsBuffers,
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
    pub(crate) name: String,
    pub(crate) addresses: Vec<Address>,
    /// The address of a node that does not listen.
    pub(crate) nowhere: Address,
    pub(crate) limits: Limits,
    pub(crate) trusted_proxies: Vec<IpAddr>,
    pub(crate) settings: Settings,
    pub(crate) errors: ErrorPolicy,
    pub(crate) transports: Transports,
    pub(crate) runtime: Handle,
    /// The runtime that serves connections and the membership.
    pub(crate) io: Handle,
    /// Keeps that runtime alive, if it is the node's own.
    pub(crate) own_runtime: Option<OwnRuntime>,
    /// `true` if the runtime that serves connections has several threads.
    pub(crate) has_workers: bool,
    pub(crate) stalls: Arc<Stalls>,
    pub(crate) actors: Actors<Node>,
    pub(crate) retained: RetainedActors<Node>,
    pub(crate) foreign: Arc<ForeignActors<Node>>,
    /// Actors that other nodes have spawned here.
    pub(crate) spawned: SpawnedActors<Node>,
    /// Actors that this node keeps alive for other nodes.
    pub(crate) lent: LentActors<Node>,
    /// Actors that other nodes keep alive for this one.
    pub(crate) held: Arc<HeldActors>,
    /// Connections that other nodes relay.
    pub(crate) tunnels: Tunnels<Node>,
    pub(crate) constructors: OnceLock<Constructors<Node>>,
    #[cfg(feature = "entities")]
    pub(crate) entities: Entities<Node>,
    pub(crate) peers: Peers<Link>,
    pub(crate) known_at: KnownAddresses,
    pub(crate) contacts: Vec<Address>,
    pub(crate) discoveries: Vec<Arc<dyn Discovery>>,
    pub(crate) board: Board,
    pub(crate) membership_queue: MembershipQueue,
    /// Memory for data from peers, and for the arguments decoded from it.
    pub(crate) inbound: Arc<Memory>,
    /// Memory for data that waits to be sent to peers.
    pub(crate) outbound: Arc<Memory>,
    pub(crate) tasks: Mutex<Vec<AbortHandle>>,
    pub(crate) state: AtomicU8,
    pub(crate) closed: Notify,
    pub(crate) next_call: AtomicU64,
    pub(crate) once_numbers: OnceNumbers,
    pub(crate) statistics: Statistics,
    pub(crate) alarms: Alarms,
    /// Actors whose oldest waiting call was the same at the last snapshots, and since when.
    pub(crate) waiting: Mutex<HashMap<u64, (u64, Instant)>>,
    pub(crate) dead_letters: AtomicU64,
    pub(crate) on_dead_letter: Option<OnDeadLetter>,
    pub(crate) on_refused: Option<OnRefused>,
    pub(crate) authorize: Option<Authorize>,
    pub(crate) shared_secret: Option<[u8; 32]>,
    pub(crate) cluster_name: Option<String>,
    /// When the node was started.
    pub(crate) begun: Instant,
}

/// The hook that is called for one-way calls that have failed.
pub(crate) type OnDeadLetter = Box<dyn Fn(&DeadLetter) + Send + Sync>;

/// The stage of a node's life.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NodeStage {
    Running = 0,
    /// New calls from other nodes are refused. Accepted calls finish.
    Draining = 1,
    Closed = 2,
}

/// The link to a peer, from the first call that needs it until its connection is lost.
pub(crate) struct Link {
    /// The link itself, for what outlives the borrow of a caller.
    pub(crate) this: Weak<Link>,
    pub(crate) peer: NodeId,
    pub(crate) session_order: SessionOrder,
    pub(crate) inner: Arc<Inner>,
    /// The peer's identity, once there is a connection.
    pub(crate) identity: OnceLock<PeerIdentity>,
    /// The caller scope of calls that come from outside any actor of the peer.
    pub(crate) caller: OnceLock<CallScope>,
    /// The context for references in the peer's replies.
    pub(crate) context: DecodeContext,
    /// The context for references in the peer's calls. Their arguments count towards the node's memory.
    pub(crate) context_of_arguments: DecodeContext,
    pub(crate) session: SharedSession,
    /// Notified when the link is attached or closed.
    pub(crate) changed: Notify,
    /// Notified when the writer has ended.
    pub(crate) gone: Notify,
    pub(crate) ended: AtomicBool,
    /// `true` once the session is closed. Can be read without the session's lock.
    pub(crate) closed: AtomicBool,
    /// When the latest data has arrived, in nanoseconds after the session has begun.
    pub(crate) arrived: AtomicU64,
    /// The incoming calls that are queued or running.
    pub(crate) running: Mutex<Running>,
    /// Number of calls in `running`. A call that was run at once is not among them, and need not take the lock to find
    /// out.
    pub(crate) running_count: AtomicUsize,
    /// Number of the peer's casts that are queued or running.
    pub(crate) casts: AtomicUsize,
    pub(crate) watches: Watches,
    pub(crate) callee_versions: CalleeVersions,
    #[cfg(feature = "entities")]
    pub(crate) introduced: Introduced,
    /// Limits how many packets of the peer are in flight through this node.
    pub(crate) relayed: Arc<Semaphore>,
    pub(crate) reader: Mutex<Option<AbortHandle>>,
    pub(crate) writer: Mutex<Option<AbortHandle>>,
    pub(crate) writer_turns: WriterTurns,
    pub(crate) _buffers: KeepsBuffers,
}
