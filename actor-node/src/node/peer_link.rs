//! The link to one peer. Its session is shared by callers, reader and writer.

use std::{
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use actor_core::{CallScope, CancelToken, Header, MethodInfo, NodeId, Peer, SystemError, catch_panic};
use actor_transport::{__private::Carries, Receiver, Sender};
use actor_wire::{Instant, forms, later, lock, now, runtime::AbortHandle};
use tokio::sync::Notify;

use super::{HandleRole, Inner, PeerLink};
use crate::{
    Limits,
    connect::{identity::PeerIdentity, terms::Terms, tokens::OwnToken},
    guests::Guest,
    link::{
        closing::ConnectionEnd,
        origin::{MadeBy, Side},
        session_order::SessionOrder,
        shared_session::{Outbox, SentBy, SharedSession},
        watches::Watches,
        writer_turns::WriterTurns,
    },
    message::callee_versions::CalleeVersions,
    protocol::{Agreed, InboundKey, Session, SessionToken},
    server::admission::{Admitted, admit_request},
    waiting::wait_for,
};

impl PeerLink {
    pub(crate) fn new(
        inner: &Arc<Inner>,
        peer: NodeId,
        guest: Option<Arc<Guest>>,
        session_order: SessionOrder,
    ) -> Arc<Self> {
        let inbound = inner.inbound.share();
        Arc::new_cyclic(|this| {
            let role = match &guest {
                Some(guest) => HandleRole::ReadsGuest(guest.clone(), this.clone()),
                None => HandleRole::ReadsNode(this.clone()),
            };
            let context = inner.decode_context_for(Some(role));
            Self {
                this: this.clone(),
                number: inner.links_made.fetch_add(1, Ordering::Relaxed) + 1,
                peer,
                guest,
                is_trusted: AtomicBool::new(false),
                session_order,
                inner: inner.clone(),
                identity: OnceLock::new(),
                origin: OnceLock::new(),
                exposed_names: OnceLock::new(),
                token: Mutex::default(),
                caller: OnceLock::new(),
                context_of_arguments: context.clone().with_memory(inbound.clone()),
                context,
                session: SharedSession::new(Session::new(inner.limits.clone()), inbound, inner.outbound.share()),
                receiver: Mutex::default(),
                changed: Notify::new(),
                connection_end: ConnectionEnd::default(),
                closed: AtomicBool::new(false),
                peer_has_ended: AtomicBool::new(false),
                compressed_length_max: AtomicU64::new(inner.limits.message_length_max),
                arrived: AtomicU64::new(0),
                request_arrived: AtomicU64::new(0),
                has_had_cast: AtomicBool::new(false),
                running: Mutex::default(),
                running_count: AtomicUsize::new(0),
                casts: AtomicUsize::new(0),
                watches: Watches::default(),
                callee_versions: CalleeVersions::default(),
                state: Mutex::default(),
                reader: Mutex::default(),
                writer: Mutex::default(),
                writer_turns: WriterTurns::default(),
            }
        })
    }

    /// Returns the link itself. `None` only while it is being dropped.
    pub(crate) fn this(&self) -> Option<Arc<Self>> {
        self.this.upgrade()
    }

    pub(crate) fn peer(&self) -> NodeId {
        self.peer
    }

    /// Records when data has arrived.
    pub(crate) fn has_arrived(&self, at: Instant) {
        let age = at.saturating_duration_since(self.session.begun);
        let nanos = age.as_secs().saturating_mul(1_000_000_000).saturating_add(age.subsec_nanos().into());
        self.arrived.store(nanos, Ordering::Relaxed);
    }

    /// Returns the time from the start of a call until the latest data has arrived, without reading the clock.
    pub(crate) fn time_since_start(&self, call: &Header) -> Duration {
        let deadline = call.end().saturating_duration_since(self.session.begun);
        let arrived = Duration::from_nanos(self.arrived.load(Ordering::Relaxed));
        arrived.saturating_sub(deadline.saturating_sub(call.timeout))
    }

    /// Records that the latest data has held a call or a cast.
    #[inline]
    pub(crate) fn request_has_arrived(&self) {
        self.request_arrived.store(self.arrived.load(Ordering::Relaxed), Ordering::Relaxed);
    }

    /// Returns when the latest data has arrived, and when the latest call or cast.
    pub(crate) fn latest_arrivals(&self) -> (Instant, Instant) {
        let at = |nanos: &AtomicU64| later(self.session.begun, Duration::from_nanos(nanos.load(Ordering::Relaxed)));
        (at(&self.arrived), at(&self.request_arrived))
    }

    /// Returns how long the link has existed.
    pub(crate) fn age(&self) -> Duration {
        now().saturating_duration_since(self.session.begun)
    }

    /// Returns `true` if other nodes relay this link's traffic.
    pub(crate) fn is_relayed(&self) -> bool {
        self.identity.get().is_some_and(PeerIdentity::is_relayed)
    }

    /// Returns whether the node or the program has made the connection. Without a connection, it counts as the node's.
    pub(crate) fn made_by(&self) -> MadeBy {
        self.origin.get().map_or(MadeBy::Node, |(made_by, ..)| *made_by)
    }

    /// Returns this node's end of the connection, once there is one.
    pub(crate) fn side(&self) -> Option<Side> {
        let (_, side, _) = self.origin.get()?;
        Some(*side)
    }

    /// Returns the user that the program has given to the connection.
    pub(crate) fn user(&self) -> Option<&str> {
        self.caller()?.user()
    }

    /// Returns the peer's token for the session.
    pub(crate) fn token_of_peer(&self) -> Option<SessionToken> {
        let (_, _, token) = self.origin.get()?;
        *token
    }

    /// Returns the scope in which the peer's calls run: its identity and its user. `None` until there is a connection.
    pub(crate) fn caller(&self) -> Option<&CallScope> {
        self.caller.get()
    }

    /// Runs an operation on the session. The writer sends its data.
    #[inline]
    pub(crate) fn with<R>(&self, run: impl FnOnce(&mut Session) -> R) -> R {
        self.session.update(SentBy::Writer, run)
    }

    /// Returns `true` if the peer's messages may wait behind one that has no room. Those of a cluster's member must not, for example,
    /// or it would seem to be dead.
    pub(crate) fn may_be_held_up(&self) -> bool {
        !self.inner.extensions.iter().any(|extension| extension.depends_on(self))
    }

    /// Checks that a message may wait until the peer takes it.
    ///
    /// # Errors
    /// Fails with `Overloaded` if too much data already waits for the peer.
    #[inline]
    pub(crate) fn admit(&self, length: usize) -> Result<(), SystemError> {
        if self.session.outbound.has_room(length as u64) {
            return Ok(());
        }
        Err(SystemError::Overloaded {
            what: "the peer does not read the data that is queued for it, and memory has run out \
                 (see `Limits::outbound_bytes_per_node_max`)"
                .into(),
        })
    }

    #[inline]
    pub(crate) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    /// Returns `true` if the link is closed because the peer has said that it ends.
    pub(crate) fn has_peer_ended(&self) -> bool {
        self.peer_has_ended.load(Ordering::Relaxed)
    }

    /// Returns the error of calls on this link, once it is closed.
    pub(crate) fn failure(&self) -> Option<SystemError> {
        // A closed session refuses this watch with the same error as a call.
        self.with(|session| if session.is_closed() { session.watch(0).err() } else { None })
    }

    /// Returns the error of a peer's message that is not served, because this link has ended or was replaced.
    pub(crate) fn unserved(&self) -> SystemError {
        let why = "the connection has ended before the message could begin".into();
        SystemError::Connect { address: self.peer.to_string().into(), why }
    }

    /// Returns `true` if the session has a connection, and is not closed.
    pub(crate) fn is_attached(&self) -> bool {
        self.session.peek(|session| session.is_attached() && !session.is_closed())
    }

    /// Returns `true` if calls or casts of the peer are running, or their answers are not sent yet.
    pub(crate) fn serves_calls(&self) -> bool {
        self.serves_casts() || self.session.peek(Session::stats).calls_in > 0
    }

    /// Returns `true` if casts of the peer are queued or running.
    pub(crate) fn serves_casts(&self) -> bool {
        self.casts.load(Ordering::Acquire) > 0
    }

    /// Returns `true` if requests, streams or watches are under way.
    pub(crate) fn is_in_use(&self) -> bool {
        let is_busy = self.session.peek(|session| !session.is_idle() || session.stats().streams > 0);
        !self.is_closed() && (is_busy || self.serves_calls() || self.watches.waiting() > 0)
    }

    /// Returns `true` if the link is in use, or if one of the two nodes has references to the other's actors.
    pub(crate) fn is_needed(&self) -> bool {
        self.is_in_use() || self.inner.lent.has(self.key()) || self.inner.held.has_from(self.key().listed_id())
    }

    /// Returns `true` if this node has references that the peer has sent, or if a stream is open.
    pub(crate) fn has_references_or_streams(&self) -> bool {
        !self.inner.held.from(self.key().listed_id()).is_empty() || self.session.peek(Session::stats).streams > 0
    }

    /// Gives the session its connection. Returns `false` if it already has one, or is closed.
    pub(crate) fn attach(
        &self,
        agreed: Agreed,
        identity: PeerIdentity,
        carries: Carries,
        terms: Terms,
        token: OwnToken,
    ) -> bool {
        if identity.proven_name().is_some() {
            self.inner.peers.set_proven(self.key().listed_id());
        }
        let is_trusted = !identity.is_guest();
        let own_addresses = self.addresses_after_hello(&identity, terms.side);
        let attached = self.with(|session| {
            if session.is_attached() || session.is_closed() {
                return false;
            }
            self.is_trusted.store(is_trusted, Ordering::Release);
            if !is_trusted {
                session.use_untrusted_chains();
            }
            if let Some(names) = &terms.exposed_names {
                let _ = self.exposed_names.set(names.clone());
            }
            if let Some(limits) = terms.limits(&self.inner.limits) {
                session.set_limits(limits);
            }
            let _ = self.origin.set((terms.made_by, terms.side, agreed.peer().connection.token));
            *lock(&self.token) = Some(token);
            let peer = Peer::of_process(identity.node(), identity.proven_name(), identity.remote(), carries.process)
                .with_values(terms.values);
            let peer = self.with_check_of_references(peer);
            let metadata = terms.user.iter().map(|user| forms::metadata_link(forms::USER, &user.name)).collect();
            let of_user = CallScope::from_links(metadata, Some(peer.clone()));
            let _ = self.caller.set(of_user.unwrap_or_else(|| CallScope::of_peer(peer)));
            let _ = self.identity.set(identity);
            if !own_addresses.is_empty() {
                session.introduce(self.inner.id, &own_addresses);
            }
            self.end_waiting_introductions(session);
            session.attach_to(now(), agreed, carries.checksum, carries.bulk_streams);
            session.set_costly_writes(carries.has_costly_writes);
            self.compressed_length_max.store(session.compressed_length_max(), Ordering::Relaxed);
            true
        });
        self.changed.notify_waiters();
        if attached && self.guest.is_none() {
            self.inner.peers.set_trusted(self.peer, is_trusted);
            for extension in self.inner.extensions.iter() {
                extension.peer_connected(self);
            }
        }
        attached
    }

    /// Sets the sending half of the connection, and lets the writer use it.
    pub(crate) fn set_sender(&self, sender: Box<dyn Sender>, bulk_streams: usize) {
        let mut outbox = self.session.outbox();
        // The link may have ended during the handshake. No task would close the connection then.
        if !self.is_gone() {
            *outbox = Outbox::new(sender, bulk_streams);
        }
        drop(outbox);
        self.session.writer.notify_one();
    }

    /// Sets the receiving half of the connection, unless the link has ended during the handshake.
    pub(crate) fn set_receiver(&self, receiver: Box<dyn Receiver>) {
        let mut place = lock(&self.receiver);
        if !self.is_gone() {
            *place = Some(receiver);
        }
    }

    /// Waits until the link is attached or closed.
    pub(crate) async fn settled(&self) {
        self.until(|link| link.session.peek(|session| session.is_attached() || session.is_closed())).await;
    }

    /// Waits until the link is closed.
    pub(crate) async fn closed(&self) {
        self.until(Self::is_closed).await;
    }

    /// Waits until `is_so` holds. It is checked again each time `changed` is notified.
    async fn until(&self, is_so: fn(&Self) -> bool) {
        wait_for(&self.changed, || is_so(self).then_some(())).await;
    }

    /// Records an incoming call that is not answered yet. `token` cancels it.
    pub(crate) fn running(&self, key: InboundKey, token: CancelToken) {
        let mut running = lock(&self.running);
        running.insert(key, token);
        self.running_count.store(running.count(), Ordering::Release);
        drop(running);
        // The call may have been answered already, and such a slot may never be used again.
        if key.slot() >= Limits::SLOTS_KEPT && self.callee(key).is_none() {
            self.no_longer_running(key);
        }
    }

    /// Returns the instance number of an incoming call that is not answered yet.
    #[cold]
    fn callee(&self, key: InboundKey) -> Option<u64> {
        self.session.update(SentBy::NextOperation, |session| session.callee(key))
    }

    /// Forgets an incoming call that is being answered. After the last one, the writer need not wait for more replies.
    #[inline]
    pub(crate) fn no_longer_running(&self, key: InboundKey) {
        if self.running_count.load(Ordering::Acquire) > 0 {
            let mut running = lock(&self.running);
            running.remove(key);
            self.running_count.store(running.count(), Ordering::Release);
            if running.count() == 0 {
                self.writer_turns.hurry();
            }
        }
    }

    /// Records that a cast of the peer was accepted.
    pub(crate) fn cast_begun(&self) {
        self.casts.fetch_add(1, Ordering::AcqRel);
        self.has_had_cast.store(true, Ordering::Relaxed);
    }

    /// Records that a cast of the peer is done.
    pub(crate) fn cast_ended(&self) {
        self.casts.fetch_sub(1, Ordering::AcqRel);
    }

    /// Cancels an incoming call. One that waits for its actor is answered at once: it would otherwise keep its slot for as
    /// long as the actor is stuck.
    pub(crate) fn cancel(&self, key: InboundKey) {
        let Some(token) = lock(&self.running).get(key).cloned() else { return };
        match self.callee(key).and_then(|instance| self.inner.actors.get(instance)) {
            Some(actor) => actor.cancel(&token),
            None => token.cancel(),
        }
        crate::link::abandoned::check(self);
    }

    /// Cancels an incoming call, and ends its method at the next await unless that is `complete`.
    pub(crate) fn abort_call(&self, key: InboundKey) {
        let Some(token) = lock(&self.running).get(key).cloned() else { return };
        self.cancel(key);
        token.abort();
    }

    /// Remembers the reader's task, so that closing the link aborts it. If the link has closed meanwhile, aborts it now.
    pub(crate) fn set_reader(&self, reader: AbortHandle) {
        *lock(&self.reader) = Some(reader);
        if self.is_closed()
            && let Some(reader) = &*lock(&self.reader)
        {
            reader.abort();
        }
    }

    pub(crate) fn set_writer(&self, writer: AbortHandle) {
        *lock(&self.writer) = Some(writer);
    }

    /// Returns the next deadline of the session.
    pub(crate) fn next_timeout(&self) -> Option<Instant> {
        self.session.peek(|session| session.next_timeout())
    }

    /// Checks that the peer may call a method or constructor.
    ///
    /// # Errors
    /// [`SystemError::Unauthorized`] if it may not, and [`SystemError::Service`] if the hook panicked.
    pub(crate) fn may_call(&self, method: &MethodInfo) -> Result<(), SystemError> {
        let public = !method.constructs();
        self.authorize(method, public)
    }

    /// Checks that the peer may use a method without calling it, by a post or a subscription.
    pub(crate) fn may_use(&self, method: &MethodInfo) -> Result<Admitted, SystemError> {
        self.may_call(method)?;
        admit_request(self, method)
    }

    /// Checks the peer's trust, and calls the `authorize` hook. No hook gives a guest more than what is `public`.
    pub(crate) fn authorize(&self, method: &MethodInfo, public: bool) -> Result<(), SystemError> {
        match (self.identity.get(), &self.inner.authorize) {
            (None, _) => Err(forms::forbidden(method.name())),
            _ if !public && !self.is_trusted() => Err(self.lacks_trust(method.name())),
            // A panic must not end the task that serves all calls of this peer.
            (Some(peer), Some(authorize)) => match catch_panic(|| authorize(peer, method)) {
                Ok(true) => Ok(()),
                Ok(false) => Err(forms::forbidden(method.name())),
                Err(_) => Err(forms::broken_interceptor(method.name(), "the hook `authorize` has panicked")),
            },
            (Some(_), None) => Ok(()),
        }
    }

    /// Returns what an extension keeps for this link. It is created on first use.
    pub(crate) fn state<T: Default + Send + Sync + 'static>(&self) -> Arc<T> {
        let mut all = lock(&self.state);
        if let Some(state) = all.iter().find_map(|state| state.clone().downcast::<T>().ok()) {
            return state;
        }
        let state = Arc::<T>::default();
        all.push(state.clone());
        state
    }

    /// Returns the features that both nodes have, once there is a connection.
    pub(crate) fn features(&self) -> Option<u64> {
        self.session.peek(Session::features)
    }
}
