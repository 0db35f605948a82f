//! A node: an actor system that runs in one process and talks to other nodes over any transport.
//!
//! Its three main types refer to each other, so all of them are defined here: [`Node`] is what users hold, `Inner` is
//! the state that all handles of a node share, and a `PeerLink` leads to a peer. Features are [extensions](extension),
//! which no layer below them names.

pub(crate) mod extension;
pub(crate) mod handle;
pub(crate) mod inner;
pub(crate) mod peer_link;
pub(crate) mod shutdown;
pub(crate) mod standalone;
pub(crate) mod system;
#[cfg_attr(target_family = "wasm", path = "page_watchdog.rs")]
pub(crate) mod watchdog;

use std::{
    any::Any,
    sync::{
        Arc, Mutex, OnceLock, Weak,
        atomic::{AtomicBool, AtomicU8, AtomicU64, AtomicUsize},
    },
};

use actor_core::{CallScope, DeadLetter, DecodeContext, LogLimit, NodeId, OnceNumbers, Settings, Statistics};
use actor_transport::{Address, Receiver};
use actor_wire::{compression::Compression, runtime::AbortHandle};
use tokio::sync::Notify;

use self::{extension::Extensions, standalone::Standalone};
use crate::{
    Limits,
    actors::{held::HeldActors, kept::KeptActors, lent::LentActors, table::Actors},
    connect::{
        connector::Connector,
        identity::{Authorize, PeerIdentity},
        peers::Peers,
        terms::ExposedNames,
        tokens::OwnToken,
    },
    guests::{Guest, Guests},
    intercept::Intercepting,
    link::{
        closing::ConnectionEnd,
        memory::Memory,
        origin::{MadeBy, Side},
        session_order::SessionOrder,
        shared_session::SharedSession,
        watches::Watches,
        writer_turns::WriterTurns,
    },
    message::{callee_versions::CalleeVersions, error_policy::ErrorPolicy},
    protocol::SessionToken,
    runtime::{Runtimes, catching_up::CatchingUp},
    server::{failures::FailureLog, running::CancellableCalls},
};

/// A node, which runs local actors and calls actors on other nodes.
///
/// A `Node` is a handle that is cheap to clone. Dropping the last handle closes the node at once; to let calls finish
/// first, use [`shutdown`](Self::shutdown). A reference to a remote actor that was obtained through a handle keeps the
/// node open, too. Handles obtained from references to the node's own actors, or from their contexts, do not.
///
/// # Methods by topic
/// | to | use |
/// |---|---|
/// | start and end the node | [`builder`](Self::builder), [`shutdown`](Self::shutdown), [`close`](Self::close), [`is_running`](Self::is_running), [`closed`](Self::closed) |
/// | identify it | [`id`](Self::id), [`name`](Self::name), [`address`](Self::address), [`addresses`](Self::addresses) |
/// | spawn actors | [`spawn`](Self::spawn), [`spawn_with`](Self::spawn_with), [`spawn_cloned`](Self::spawn_cloned), [`spawn_cloned_with`](Self::spawn_cloned_with), [`spawn_pool`](Self::spawn_pool), [`spawn_pool_with`](Self::spawn_pool_with), [`try_spawn`](Self::try_spawn), [`reserve`](Self::reserve) |
/// | spawn them on other nodes | [`spawn_on`](Self::spawn_on), [`spawn_where`](Self::spawn_where) |
/// | keep them alive, or wait for them | [`retain`](Self::retain), [`release`](Self::release), [`all_actors_ended`](Self::all_actors_ended) |
/// | name them | [`register`](Self::register), [`unregister`](Self::unregister), [`registered_names`](Self::registered_names) |
/// | find an actor | [`service`](Self::service), [`replicas`](Self::replicas), [`lookup`](Self::lookup), [`find`](Self::find), [`resolve`](Self::resolve) |
/// | reach other nodes | [`connect`](Self::connect), [`introduce`](Self::introduce), [`peers`](Self::peers), [`watch_node`](Self::watch_node), [`cluster`](Self::cluster) |
/// | use a connection that you have already | [`connect_over`](Self::connect_over), [`accept`](Self::accept) |
/// | disconnect guests and users | [`dismiss`](Self::dismiss), [`dismiss_user`](Self::dismiss_user) |
/// | call an entity (feature `entities`) | [`entity`](Self::entity) |
/// | manage stored entities | [`entity_keys`](Self::entity_keys), [`export_entity`](Self::export_entity), [`import_entity`](Self::import_entity), [`delete_entity`](Self::delete_entity), [`stored_entities`](Self::stored_entities) |
/// | check the node's health | [`health`](Self::health), [`is_ready`](Self::is_ready), [`readiness`](Self::readiness), [`not_ready`](Self::not_ready), [`diagnose`](Self::diagnose) |
/// | see what it does | [`snapshot`](Self::snapshot), [`snapshot_of`](Self::snapshot_of), [`inspect`](Self::inspect), [`actor_count`](Self::actor_count), [`dead_letters`](Self::dead_letters), [`late_replies`](Self::late_replies) |
/// | export metrics (feature `metrics`) | [`publish_metrics`](Self::publish_metrics) |
/// | write a gateway to another protocol | [`registered`](Self::registered), [`referenced`](Self::referenced), [`schema`](Self::schema), [`foreign`](Self::foreign) |
///
#[cfg_attr(not(doctest), doc = include_str!("../examples/node.md"))]
#[derive(Clone)]
pub struct Node {
    pub(crate) inner: Arc<Inner>,
    pub(crate) role: Option<Arc<HandleRole>>,
    /// The link that this handle used for its first call. Each reference to a remote actor has a handle of its own,
    /// shared with the reference's clones. Its calls find the link here, and need not take the lock of the peer table.
    pub(crate) link: OnceLock<Arc<PeerLink>>,
}

/// What a handle is for, beside giving access to the node.
pub(crate) enum HandleRole {
    /// It keeps the node running.
    Guards(#[allow(dead_code, reason = "it is there to be dropped")] CloseGuard),
    /// It decodes the references that this guest sends on this link, and checks that the guest may pass them.
    ReadsGuest(Arc<Guest>, Weak<PeerLink>),
    /// It decodes the references that a node sends on this link, and checks them unless that node is trusted.
    ReadsNode(Weak<PeerLink>),
    /// It belongs to a reference to an actor of this guest.
    CallsGuest(Arc<Guest>),
    /// It belongs to a reference that equals those of this guest, but does not lead to it.
    NamesGuest(Arc<Guest>),
}

/// Closes the node when the last handle is dropped.
pub(crate) struct CloseGuard {
    pub(crate) inner: Arc<Inner>,
}

/// The state that all handles of a node share.
///
/// Aligned, so that no field shares a cache line with the reference count, which changes for each actor.
#[repr(align(64))]
pub(crate) struct Inner {
    pub(crate) id: NodeId,
    pub(crate) name: String,
    /// The announced addresses. Those for guests come first.
    pub(crate) addresses: Vec<Address>,
    /// The address of a node that does not listen.
    pub(crate) nowhere: OnceLock<Address>,
    pub(crate) limits: Limits,
    pub(crate) settings: Settings,
    pub(crate) errors: ErrorPolicy,
    /// The algorithm for the messages that this node sends.
    pub(crate) compression: Option<Compression>,
    pub(crate) authorize: Option<Authorize>,
    pub(crate) admit: Option<crate::server::admission::Admit>,
    pub(crate) intercepting: Intercepting,
    pub(crate) runtimes: Runtimes,
    pub(crate) connector: Connector,
    pub(crate) catching_up: CatchingUp,
    pub(crate) peers: Peers,
    pub(crate) guests: Guests,
    pub(crate) actors: Actors,
    /// Actors that are registered or retained.
    pub(crate) kept: Arc<KeptActors>,
    /// Actors that this node keeps alive for other nodes.
    pub(crate) lent: LentActors,
    /// Actors that other nodes keep alive for this one.
    pub(crate) held: Arc<HeldActors>,
    /// Memory for data from peers, and for the arguments decoded from it.
    pub(crate) inbound: Arc<Memory>,
    /// Memory for data that waits to be sent to peers.
    pub(crate) outbound: Arc<Memory>,
    pub(crate) evictions: crate::link::unsent::Evictions,
    /// The [`NodeStage`].
    pub(crate) state: AtomicU8,
    /// Notified when the node closes.
    pub(crate) closed: Notify,
    /// Held while a shutdown says goodbye to the peers, so that no other call of `shutdown` returns before that.
    pub(crate) parting: tokio::sync::Mutex<()>,
    /// `true` if the node has closed because its last handle was dropped.
    pub(crate) was_dropped: AtomicBool,
    /// `true` once a service has had an address with a login or a query. Only then does it matter whether a message stays here.
    pub(crate) has_secret_addresses: AtomicBool,
    /// An idle task that ends with the node or its runtime. tokio reports the end of a runtime only by dropping its tasks.
    pub(crate) sentinel: OnceLock<AbortHandle>,
    /// The number of links that the node has made.
    pub(crate) links_made: AtomicU64,
    pub(crate) next_call: AtomicU64,
    pub(crate) once_numbers: OnceNumbers,
    pub(crate) statistics: Statistics,
    pub(crate) failure_log: FailureLog,
    /// Each task that delivers or reports a message has a clone.
    pub(crate) deliveries: Arc<()>,
    pub(crate) dead_letters: AtomicU64,
    /// Limits the warnings of `link/abandoned.rs` and `link/leaving.rs`.
    pub(crate) abandoned_lines: LogLimit,
    pub(crate) on_dead_letter: Option<OnDeadLetter>,
    pub(crate) extensions: Extensions,
    /// Set if the node runs standalone actors.
    pub(crate) standalone: OnceLock<Standalone>,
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
pub(crate) struct PeerLink {
    /// The link itself, for what outlives the borrow of a caller.
    pub(crate) this: Weak<PeerLink>,
    /// Higher than that of each earlier link of the node, and never 0.
    pub(crate) number: u64,
    pub(crate) peer: NodeId,
    /// Set if the peer has dialed this node, and is not trusted.
    pub(crate) guest: Option<Arc<Guest>>,
    /// `false` until there is a connection.
    pub(crate) is_trusted: AtomicBool,
    pub(crate) session_order: SessionOrder,
    pub(crate) inner: Arc<Inner>,
    /// The peer's identity, once there is a connection.
    pub(crate) identity: OnceLock<PeerIdentity>,
    /// The maker of the connection, this node's end of it, and the peer's token for its session.
    pub(crate) origin: OnceLock<(MadeBy, Side, Option<SessionToken>)>,
    /// Set for a visitor of `Pages`, which reaches no other names.
    pub(crate) exposed_names: OnceLock<ExposedNames>,
    /// This node's token, until the link is closed.
    pub(crate) token: Mutex<Option<OwnToken>>,
    /// The caller scope of calls that come from outside any actor of the peer.
    pub(crate) caller: OnceLock<CallScope>,
    /// The context for references in the peer's replies.
    pub(crate) context: DecodeContext,
    /// The context for references in the peer's calls. Their arguments count towards the node's memory.
    pub(crate) context_of_arguments: DecodeContext,
    pub(crate) session: SharedSession,
    /// The receiving half of the connection. It is not the reader's own, so that the link's end can drop it at once.
    pub(crate) receiver: Mutex<Option<Box<dyn Receiver>>>,
    /// Notified when the link is attached or closed.
    pub(crate) changed: Notify,
    pub(crate) connection_end: ConnectionEnd,
    /// `true` once the session is closed. Can be read without the session's lock.
    pub(crate) closed: AtomicBool,
    /// `true` if the link has closed because the peer has said that it ends. Set before `closed`.
    pub(crate) peer_has_ended: AtomicBool,
    /// The longest message that the peer takes in compressed form, as far as is known. Kept here, so that it needs no lock.
    pub(crate) compressed_length_max: AtomicU64,
    /// When the latest data has arrived, in nanoseconds after the session has begun.
    pub(crate) arrived: AtomicU64,
    /// When the latest call or cast has arrived, in the same unit.
    pub(crate) request_arrived: AtomicU64,
    /// `true` once a cast of the peer was accepted.
    pub(crate) has_had_cast: AtomicBool,
    /// The incoming calls that are queued or running.
    pub(crate) running: Mutex<CancellableCalls>,
    /// Number of calls in `running`. A call that was run at once is not among them, and need not take the lock to find
    /// out.
    pub(crate) running_count: AtomicUsize,
    /// Number of the peer's casts that are queued or running.
    pub(crate) casts: AtomicUsize,
    pub(crate) watches: Watches,
    pub(crate) callee_versions: CalleeVersions,
    /// What extensions keep for this link, by type.
    pub(crate) state: Mutex<Vec<Arc<dyn Any + Send + Sync>>>,
    pub(crate) reader: Mutex<Option<AbortHandle>>,
    pub(crate) writer: Mutex<Option<AbortHandle>>,
    pub(crate) writer_turns: WriterTurns,
}
