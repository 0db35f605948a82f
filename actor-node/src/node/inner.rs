//! What all parts of a node use.

use std::{
    any::TypeId,
    future::poll_fn,
    mem::DropGuard,
    pin::pin,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering},
    },
    task::Poll,
};

use actor_core::{
    __intercept::Interceptors, ActorId, AnyLocal, BoxFuture, DeadLetter, DecodeContext, DecodeLimits, LogLimit, NodeId,
    OnceNumbers, Permit, Settings, Statistics, SystemError, WeakAnyLocal, catch_panic,
};
use actor_transport::Address;
use actor_wire::{compression::Compression, conceal_addresses_if};
use tokio::sync::{Notify, oneshot};

use super::{HandleRole, Inner, Node, NodeStage, OnDeadLetter, PeerLink, extension::Extensions};
use crate::{
    Limits,
    actors::{kept::KeptActors, lent::LentActors, table::Actors},
    connect::{connector::Connector, identity::Authorize, peers::Peers},
    guests::Guests,
    intercept::Intercepting,
    link::{memory::Memory, peer_key::PeerKey, unsent::Evictions},
    message::{
        error_policy::ErrorPolicy,
        passing::{is_for_stranger, is_noting},
    },
    protocol::{HelloConfig, feature},
    runtime::{Runtimes, before, catching_up::CatchingUp, runtime_has_ended},
    server::{admission::Admit, failures::FailureLog},
};

/// What the builder collects for a node.
#[derive(Default)]
pub(crate) struct NodeOptions {
    pub(crate) name: String,
    pub(crate) limits: Limits,
    pub(crate) settings: Settings,
    pub(crate) errors: ErrorPolicy,
    pub(crate) compression: Option<Compression>,
    pub(crate) authorize: Option<Authorize>,
    pub(crate) admit: Option<Admit>,
    pub(crate) interceptors: Option<Interceptors>,
    pub(crate) on_dead_letter: Option<OnDeadLetter>,
    pub(crate) connector: Connector,
}

impl Inner {
    pub(crate) fn new(
        id: NodeId,
        addresses: Vec<Address>,
        options: NodeOptions,
        runtimes: Runtimes,
        extensions: Extensions,
    ) -> Arc<Self> {
        let NodeOptions {
            name,
            limits,
            settings,
            errors,
            compression,
            authorize,
            admit,
            interceptors,
            on_dead_letter,
            connector,
        } = options;
        conceal_addresses_if(is_for_stranger);
        let kept = Arc::<KeptActors>::default();
        Arc::new(Self {
            inbound: Memory::new(limits.inbound_bytes_per_node_max),
            outbound: Memory::new(limits.outbound_bytes_per_node_max),
            evictions: Evictions::default(),
            id,
            name,
            addresses,
            nowhere: OnceLock::new(),
            limits,
            settings,
            errors,
            compression,
            authorize,
            admit,
            intercepting: Intercepting::new(interceptors),
            runtimes,
            connector,
            peers: Peers::default(),
            guests: Guests::default(),
            actors: Actors::new(kept.clone()),
            kept,
            lent: LentActors::default(),
            held: Arc::default(),
            state: AtomicU8::new(NodeStage::Running as u8),
            closed: Notify::new(),
            parting: tokio::sync::Mutex::default(),
            was_dropped: AtomicBool::new(false),
            has_secret_addresses: AtomicBool::new(false),
            sentinel: OnceLock::new(),
            links_made: AtomicU64::new(0),
            // Call numbers have 64 bits and count up from a start that comes from the node's random id.
            next_call: AtomicU64::new((id.to_bits() as u64) | 1),
            once_numbers: OnceNumbers::default(),
            statistics: Statistics::default(),
            failure_log: FailureLog::default(),
            deliveries: Arc::default(),
            dead_letters: AtomicU64::new(0),
            abandoned_lines: LogLimit::default(),
            on_dead_letter,
            extensions,
            catching_up: CatchingUp::default(),
            standalone: OnceLock::new(),
        })
    }

    /// Returns the address of a node that does not listen.
    #[allow(clippy::expect_used, reason = "the text is an address whatever the id")]
    pub(super) fn nowhere(&self) -> &Address {
        self.nowhere
            .get_or_init(|| format!("none://{}", self.id).parse().expect("scheme, separator and rest are there"))
    }

    /// Returns a new id for a call.
    pub(crate) fn mint_call(&self) -> u64 {
        // Zero means "no call".
        match self.next_call.fetch_add(1, Ordering::Relaxed) {
            0 => self.next_call.fetch_add(1, Ordering::Relaxed),
            call => call,
        }
    }

    pub(crate) fn stage(&self) -> NodeStage {
        match self.state.load(Ordering::Acquire) {
            0 => NodeStage::Running,
            1 => NodeStage::Draining,
            _ => NodeStage::Closed,
        }
    }

    /// Starts the task by which the node notices the end of its runtime.
    pub(crate) fn start_sentinel(self: &Arc<Self>) {
        let at_end = DropGuard::new(Arc::downgrade(self), |node| {
            if let Some(node) = node.upgrade().filter(|node| node.stage() != NodeStage::Closed) {
                node.stop_actors_with_hooks();
            }
        });
        let sentinel = self.runtimes.run(Box::pin(async move {
            let _at_end = at_end;
            std::future::pending().await
        }));
        self.sentinel.get_or_init(|| sentinel.abort_handle());
    }

    /// Lets the stop hooks run although the runtime has ended. The node itself may never be dropped, as when an actor holds it.
    fn stop_actors_with_hooks(&self) {
        for extension in self.extensions.iter() {
            extension.runtime_ended();
        }
        let mut actors: Vec<_> = self.actors.steps().flatten().map(|(_, actor)| actor).collect();
        actors.retain(|actor| actor.visit(AnyLocal::has_on_stop) == Some(true));
        WeakAnyLocal::stop_all_now(&actors);
    }

    /// Returns `true` if the node's runtime has ended before the node.
    pub(crate) fn has_lost_runtime(&self) -> bool {
        match self.sentinel.get() {
            Some(sentinel) => sentinel.is_finished() && self.stage() != NodeStage::Closed,
            // Only the end of its runtime drops the node of standalone actors.
            None => self.was_dropped.load(Ordering::Relaxed),
        }
    }

    /// Returns the error of a request that was not sent. If the runtime has ended, that is the true cause: it has dropped
    /// the node's tasks, and completes all timers at once.
    pub(crate) fn unless_runtime_has_ended(&self, error: SystemError) -> SystemError {
        if self.has_lost_runtime() { runtime_has_ended() } else { error }
    }

    /// Returns the local actor with this id.
    pub(crate) fn local(&self, id: &ActorId) -> Result<AnyLocal<Node>, SystemError> {
        let actor = if id.node() == self.id { self.actors.get(id.instance()) } else { None };
        actor.ok_or_else(|| SystemError::UnknownActor { actor: id.to_string().into() })
    }

    /// Returns the error of a call to an instance number that no actor has.
    pub(crate) fn unknown_actor(&self, instance: u64) -> SystemError {
        SystemError::UnknownActor { actor: ActorId::new(self.id, instance).to_string().into() }
    }

    /// Returns `true` if a hook or an interceptor may refuse the calls of peers.
    pub(crate) fn checks_calls(&self) -> bool {
        self.authorize.is_some() || self.admit.is_some() || self.intercepting.is_used()
    }

    /// Returns the actor for a new reference, or `None` if it is not a local one. `protocol` and `type_name` are the
    /// reference's type.
    pub(crate) fn resolve(
        &self,
        id: &ActorId,
        protocol: TypeId,
        type_name: &str,
    ) -> Result<Option<AnyLocal<Node>>, SystemError> {
        if let Some(route) = self.extensions.route(id) {
            return route.resolve(id, protocol, type_name);
        }
        if id.node() == self.id {
            return self.local(id).map(Some);
        }
        // A reference that arrives in a message (`is_noting`) gets a hold, so the node notices when it is dropped.
        if self.peers.knows(id.node(), is_noting()) || self.guest(id.node()).is_some() {
            Ok(None)
        } else {
            Err(SystemError::UnknownNode { node: id.node() })
        }
    }

    /// Returns the context for references in data that this node decodes.
    pub(crate) fn decode_context(self: &Arc<Self>) -> DecodeContext {
        self.decode_context_for(None)
    }

    /// Returns the context for references in the data of a sender whose references `role` checks.
    pub(super) fn decode_context_for(self: &Arc<Self>, role: Option<HandleRole>) -> DecodeContext {
        let mut limits = DecodeLimits::default();
        limits.depth_max = self.limits.decode_depth_max;
        limits.heap_base_bytes = self.limits.decode_heap_base_bytes;
        limits.heap_per_message_byte = self.limits.decode_heap_per_message_byte;
        let decoding = Node::with_role(self.clone(), role);
        DecodeContext::new(decoding).with_limits(limits)
    }

    /// Returns `true` if a server that took over this id would get the calls or the references of a trusted node.
    pub(crate) fn relies_on(&self, node: NodeId) -> bool {
        self.peers.is_member(node)
            || (self.peers.is_trusted(node) && (self.lent.has(PeerKey::of_node(node)) || self.held.has_at(node)))
    }

    /// Returns what this node says about itself in a handshake. `expected` is the node that it wants to reach, if
    /// known.
    pub(crate) fn hello(&self, expected: Option<NodeId>) -> HelloConfig {
        let mut hello = HelloConfig::new(self.id, self.limits.clone());
        hello.name.clone_from(&self.name);
        // A dialer does not know yet whether it will trust the peer. `PeerLink::attach` sends the other addresses.
        let plain = self.connector.shown_to_trusted.iter().filter(|address| address.without_secrets() == **address);
        hello.addresses = plain.map(Address::to_string).collect();
        hello.cluster.clone_from(&self.connector.cluster_name);
        hello.features = feature::of(&self.limits);
        hello.expected = expected;
        hello
    }

    /// Removes the text of a panic from an error, unless this node may send such texts.
    pub(crate) fn without_panic_text(&self, error: SystemError) -> SystemError {
        match error {
            SystemError::Panicked { method, .. } if !self.settings.send_panic_text => {
                SystemError::Panicked { method, message: None }
            }
            error => error,
        }
    }

    /// Counts a one-way message that has failed, logs it, and passes it to the program's hook.
    pub(crate) fn dead_letter(&self, letter: &DeadLetter) {
        self.dead_letter_from(None, letter);
    }

    /// Reports a dead letter that has come over the link `from`, if over any.
    pub(crate) fn dead_letter_from(&self, from: Option<&PeerLink>, letter: &DeadLetter) {
        self.failure_log.note_dead_letter(from, letter);
        self.dead_letters.fetch_add(1, Ordering::Relaxed);
        self.statistics.note_failure(&letter.actor, &letter.method, true, &|| letter.error.to_string());
        if let Some(hook) = &self.on_dead_letter {
            // This also runs in destructors, from which a panic must not escape.
            let _ = catch_panic(|| hook(letter));
        }
    }

    pub(crate) fn dead_letter_count(&self) -> u64 {
        self.dead_letters.load(Ordering::Relaxed)
    }

    /// Runs a future. Returns `None` if the node is closed first.
    pub(crate) async fn unless_closed<T>(&self, run: impl Future<Output = T>) -> Option<T> {
        let closed = pin!(self.closed.notified());
        let mut run = pin!(run);
        let is_closed = || self.stage() == NodeStage::Closed;
        before(closed, poll_fn(|cx| if is_closed() { Poll::Ready(None) } else { run.as_mut().poll(cx).map(Some) }))
            .await?
    }

    /// Runs a task that ends with the node.
    pub(crate) fn run_until_closed<F: Future<Output = ()> + Send + 'static>(
        self: Arc<Self>,
        run: impl FnOnce(Arc<Self>) -> F,
    ) {
        self.run_boxed_until_closed(Box::pin(run(self.clone())));
    }

    /// The part of `run_until_closed` that does not depend on the future's type, and so is compiled once.
    fn run_boxed_until_closed(self: &Arc<Self>, task: BoxFuture<'static, ()>) {
        let inner = self.clone();
        self.runtimes.run(Box::pin(async move { inner.unless_closed(task).await.unwrap_or_default() }));
    }

    /// Runs the program's code on a task of the actors' runtime, which ends with this future. Returns `None` if it panics.
    pub(crate) async fn run_hook<T: Send + 'static>(
        &self,
        hook: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let (sender, result) = oneshot::channel();
        let task = self.runtimes.run(Box::pin(async move { drop(sender.send(hook.await)) }));
        let _abort = DropGuard::new(task, |task| task.abort());
        result.await.ok()
    }

    /// Keeps an actor of this node alive, together with `permit`. Returns `false` if the node has ended.
    pub(crate) fn retain(&self, id: &ActorId, permit: Option<Permit>) -> Result<bool, SystemError> {
        let is_kept = self.kept.retain(id.instance(), &self.own(id)?, permit);
        self.unless_ended(id)?;
        Ok(is_kept)
    }

    pub(crate) fn register(&self, name: &str, id: &ActorId) -> Result<(), SystemError> {
        self.kept.register(name, *id, &self.own(id)?)?;
        self.keep_name(id, name);
        self.unless_ended(id)
    }

    /// Returns the local actor with this id. Unlike `local`, fails with `WrongNode` for an actor of another node.
    fn own(&self, id: &ActorId) -> Result<AnyLocal<Node>, SystemError> {
        if id.node() != self.id {
            let why = format!("it lives on node {}", id.node());
            return Err(SystemError::WrongNode { actor: id.to_string().into(), why: why.into() });
        }
        self.local(id)
    }

    /// Returns an error if the actor has ended. If it ended while its entry was being added, its cleanup came too early
    /// to remove the entry, so this method does.
    fn unless_ended(&self, id: &ActorId) -> Result<(), SystemError> {
        if let Err(error) = self.local(id) {
            drop(self.kept.forget(id));
            return Err(error);
        }
        Ok(())
    }

    /// Returns `true` if the requests for this id do not leave this node at present.
    #[cold]
    pub(crate) fn stays_here(&self, id: &ActorId) -> bool {
        match self.extensions.route(id) {
            Some(route) => route.stays_here(self, id),
            None => id.node() == self.id,
        }
    }

    /// Returns the error for a reference that is not of its actor's type.
    pub(crate) fn wrong_type(&self, id: &ActorId, expected: &str) -> SystemError {
        let description = self.extensions.route(id).and_then(|route| route.description(id));
        // An entity is described as its kind, a zero byte and its key. The error shows `kind/key`.
        let actor = description.map_or_else(|| id.to_string(), |texts| texts.replacen('\0', "/", 1));
        SystemError::WrongType { actor: actor.into(), expected: expected.into() }
    }
}
