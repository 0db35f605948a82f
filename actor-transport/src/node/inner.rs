//! What all parts of a node use.

use std::{
    any::TypeId,
    future::poll_fn,
    pin::pin,
    sync::{Arc, atomic::Ordering},
    task::Poll,
};

use actor_core::{
    ActorId, AnyLocal, BoxFuture, DeadLetter, DecodeContext, DecodeLimits, NodeId, OneLine, SystemError, WeakAnyLocal,
    catch_panic,
};
use tokio::{runtime::EnterGuard, task::JoinHandle};

use super::{
    Inner, Node, NodeStage,
    calls::passing::is_noting,
    connect::refused::{RefusedConnection, RefusedReason},
};
use crate::{
    Address,
    extensions::spawn::constructors::Constructors,
    protocol::{HelloConfig, Secret, feature},
    transport::{Connection, TransportError},
};

impl Inner {
    /// Returns the constructors that other nodes may call.
    pub(crate) fn constructors(&self) -> &Constructors<Node> {
        self.constructors.get_or_init(Constructors::of_this_binary)
    }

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

    /// Enters the user's runtime, if the node has its own. While the guard is held, tasks that user code spawns on the
    /// node's threads run on the user's runtime.
    pub(crate) fn enter_users_runtime(&self) -> Option<EnterGuard<'_>> {
        self.own_runtime.as_ref().map(|_| self.runtime.enter())
    }

    /// Adds an actor of this node that has just started.
    pub(crate) fn add_actor(&self, id: &ActorId, actor: WeakAnyLocal<Node>, type_name: &'static str) {
        self.actors.insert_new(id.instance(), actor, type_name);
    }

    /// Returns the local actor with this id.
    pub(crate) fn local(&self, id: &ActorId) -> Result<AnyLocal<Node>, SystemError> {
        let actor = if id.node() == self.id { self.actors.get(id.instance()) } else { None };
        actor.ok_or_else(|| SystemError::UnknownActor { actor: id.to_string().into() })
    }

    /// Returns the actor for a new reference, or `None` if it is not a local one. `protocol` and `type_name` are the
    /// reference's type.
    pub(crate) fn resolve(
        &self,
        id: &ActorId,
        protocol: TypeId,
        type_name: &str,
    ) -> Result<Option<AnyLocal<Node>>, SystemError> {
        if let Some(foreign) = self.foreign.get(id) {
            return foreign.check_type(protocol, type_name).map(|()| None);
        }
        if id.node() == self.id {
            return self.local(id).map(Some);
        }
        if self.peers.knows(id.node(), is_noting()) {
            Ok(None)
        } else {
            Err(SystemError::UnknownNode { node: id.node() })
        }
    }

    /// Returns the context for references in data that this node decodes.
    pub(crate) fn decode_context(self: &Arc<Self>) -> DecodeContext {
        let mut limits = DecodeLimits::default();
        limits.depth_max = self.limits.decode_depth_max;
        limits.heap_base_bytes = self.limits.decode_heap_base_bytes;
        limits.heap_per_message_byte = self.limits.decode_heap_per_message_byte;
        DecodeContext::new(Node::without_guard(self.clone())).with_limits(limits)
    }

    pub(crate) fn hello(&self, expected: Option<NodeId>, sessions: u64) -> HelloConfig {
        let mut hello = HelloConfig::new(self.id, self.limits.clone());
        hello.name.clone_from(&self.name);
        hello.addresses = self.addresses.iter().map(Address::to_string).collect();
        hello.cluster.clone_from(&self.cluster_name);
        hello.features = feature::ALL;
        hello.expected = expected;
        hello.sessions = sessions;
        hello
    }

    /// Returns the node's shared secret for one connection.
    ///
    /// # Errors
    /// Fails if the operating system has no random bits.
    pub(crate) fn secret(&self, connection: &dyn Connection) -> Result<Option<Secret>, TransportError> {
        #[cfg(feature = "proofs")]
        if let Some(key) = self.shared_secret {
            let mut nonce = [0; 32];
            getrandom::fill(&mut nonce).map_err(|error| TransportError::Other(format!("no random bits: {error}")))?;
            return Ok(Some(Secret::new(key, nonce, connection.channel_binding())));
        }
        #[cfg(not(feature = "proofs"))]
        let _ = (connection, self.shared_secret);
        Ok(None)
    }

    /// Reports an incoming connection that was refused.
    pub(crate) fn refused(&self, remote: &str, reason: RefusedReason) {
        let (from, why) = (OneLine(remote), OneLine(&reason));
        match reason.is_about_identity().then(|| self.alarms.connection_lines.admit(reason.to_string())).flatten() {
            Some(line) => {
                tracing::warn!(remote = %from, reason = %why, skipped = line.skipped, "a connection was refused")
            }
            None => tracing::debug!(remote = %from, reason = %why, "a connection was refused"),
        }
        if let Some(hook) = self.on_refused.as_ref().filter(|_| !reason.is_usual()) {
            let _ = catch_panic(|| hook(&RefusedConnection::new(remote.to_owned(), reason)));
        }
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

    pub(crate) fn dead_letter(&self, letter: &DeadLetter) {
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

    /// Runs a task that serves connections or the membership.
    ///
    /// The future is boxed, like all futures that can be and are not generic. Otherwise every program that awaits them
    /// would compile them again, along with a copy of the runtime's code for each.
    pub(crate) fn serve(&self, task: BoxFuture<'static, ()>) -> JoinHandle<()> {
        self.io.spawn(task)
    }

    /// Runs a task on the runtime of the actors.
    pub(crate) fn run(&self, task: BoxFuture<'static, ()>) -> JoinHandle<()> {
        self.runtime.spawn(task)
    }

    /// Runs a future. Returns `None` if the node is closed first.
    pub(crate) async fn unless_closed<T>(&self, run: impl Future<Output = T>) -> Option<T> {
        let (mut run, mut closed) = (pin!(run), pin!(self.closed.notified()));
        poll_fn(|cx| {
            if self.stage() == NodeStage::Closed {
                return Poll::Ready(None);
            }
            if let Poll::Ready(result) = run.as_mut().poll(cx) {
                return Poll::Ready(Some(result));
            }
            closed.as_mut().poll(cx).map(|()| None)
        })
        .await
    }

    /// Runs a task that ends with the node.
    pub(crate) fn run_until_closed<F: Future<Output = ()> + Send + 'static>(
        self: Arc<Self>,
        run: impl FnOnce(Arc<Self>) -> F,
    ) {
        let task = run(self.clone());
        let inner = self.clone();
        self.run(Box::pin(async move {
            inner.unless_closed(task).await;
        }));
    }
}
