//! What a reader remembers to serve its peer: the requests that it has not served yet, and the actors that they call.

use std::{
    collections::VecDeque,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use actor_core::{ActorId, AnyLocal, BoxFuture, Header, MethodInfo, MethodTypes, NodeId, SystemError, WeakAnyLocal};
use actor_wire::{Instant, compression::Compression, now};
use bytes::Bytes;

use super::{
    compression::plain_length,
    encoded::WrittenArguments,
    reply::{InboundKind, NodeReply},
    reply_room::RoomWait,
    versions::CallerVersions,
};
use crate::{
    Address,
    node::{Inner, Node, PeerLink, actors::table::ActorsByInstance, connect::announced::retain_meaningful},
    protocol::{Event, InboundCall, RemoteMethod, Session},
};

/// Maximum number of actors that a reader remembers. When it is reached, the reader forgets all of them.
const ACTORS_MAX: usize = 1024;

/// Arguments of this length, in bytes, may take milliseconds to decode.
pub(crate) const LONG_ARGUMENTS: usize = 256 * 1024;

/// One connection's view of this node's actors.
pub(crate) struct PeerRequests {
    inner: Arc<Inner>,
    link: Arc<PeerLink>,
    pub(crate) events: VecDeque<Event>,
    /// The actors that this peer has called, so that calling one again needs no lock.
    actors: ActorsByInstance<Node>,
    /// Methods that were compared with the peer's.
    checked: Vec<ComparedMethod>,
    versions: CallerVersions,
    /// The call that waits for the peer's version of its method, or for room in memory. Nothing after it is served before.
    /// Boxed, because each connection has this field.
    pub(crate) waiting: Option<Box<ArrivedCall>>,
    /// Set while that call waits for room.
    room_wait: Option<CallWait>,
    /// The index in `events` at which the latest read begins. `learn` has seen the events before it.
    learned: usize,
    /// The part of the node's memory that waiting requests take up, in bytes.
    held_back: u64,
    /// The number of events after which the replies so far are sent.
    pub(crate) half: Option<usize>,
}

/// The wait of a call for room in the node's memory.
pub(super) enum CallWait {
    /// For its compressed arguments in their plain form.
    Arguments(BoxFuture<'static, ()>),
    Reply(RoomWait),
}

impl CallWait {
    /// Returns the memory that is counted for the call meanwhile, in bytes. Compressed arguments keep their room once they have it.
    fn held_by(&self, call: &ArrivedCall) -> u64 {
        match self {
            Self::Arguments(_) => call.body.len() as u64,
            Self::Reply(_) => call.arguments_length() as u64,
        }
    }
}

/// A method that the peer has in the same version, or in one that this node can read.
struct ComparedMethod {
    method: Arc<RemoteMethod>,
    types: MethodTypes,
    written: Option<WrittenArguments>,
}

/// A call or a cast whose actor and method have to be found.
pub(crate) struct ArrivedCall {
    pub(crate) instance: u64,
    pub(crate) header: Header,
    pub(crate) body: Bytes,
    /// Set if `body` is compressed. It stays so until the hooks and the interceptors have let the call in.
    pub(crate) compression: Option<Compression>,
    pub(crate) reply: NodeReply,
    /// `true` if the reader may run the method itself.
    pub(crate) inline: bool,
    /// The method as which the hooks have admitted the call. They are not asked again after a wait for the peer's version of it.
    pub(crate) admitted_as: Option<&'static MethodInfo>,
    /// `true` once the call has waited for room. It then does not wait for room for its arguments again.
    pub(crate) has_waited_for_room: bool,
}

impl ArrivedCall {
    /// Returns the plain length of the arguments, in bytes.
    #[inline(always)]
    pub(crate) fn arguments_length(&self) -> usize {
        plain_length(self.compression, &self.body)
    }
}

/// Maximum number of compared methods that a reader remembers.
const CHECKED_MAX: usize = 64;

impl PeerRequests {
    pub(crate) fn new(link: Arc<PeerLink>) -> Self {
        Self {
            inner: link.inner.clone(),
            link,
            events: VecDeque::new(),
            actors: ActorsByInstance::default(),
            checked: Vec::new(),
            versions: CallerVersions::default(),
            waiting: None,
            room_wait: None,
            learned: 0,
            held_back: 0,
            half: None,
        }
    }

    /// Takes the events out of the session, while it is locked.
    pub(crate) fn take_events(&mut self, session: &mut Session) {
        self.learned = self.events.len();
        if self.events.is_empty() {
            session.take_events(&mut self.events);
        } else {
            let mut latest = VecDeque::new();
            session.take_events(&mut latest);
            self.events.append(&mut latest);
        }
        self.half = session.half(self.events.len());
    }

    /// Returns `true` if there is nothing to serve, because only replies have arrived, or because a call waits.
    pub(crate) fn has_nothing(&self) -> bool {
        (self.events.is_empty() && self.waiting.is_none()) || self.is_held_up()
    }

    fn is_held_up(&self) -> bool {
        self.versions.is_waiting() || self.room_wait.is_some()
    }

    /// Lets a call that the hooks have admitted as one of `method` wait for room.
    #[cold]
    pub(super) fn wait_for_room(&mut self, mut call: ArrivedCall, method: &'static MethodInfo, wait: CallWait) {
        call.admitted_as = Some(method);
        call.has_waited_for_room = true;
        call.inline = false;
        // Short arguments must not keep their read buffer alive, which is not counted.
        if call.body.len() < LONG_ARGUMENTS {
            call.body = Bytes::copy_from_slice(&call.body);
        }
        let length = wait.held_by(&call);
        self.link.session.inbound.add(length);
        self.held_back += length;
        self.waiting = Some(Box::new(call));
        self.room_wait = Some(wait);
    }

    /// Returns `true` if a wait for room has just ended, so that the requests have to be served.
    #[inline]
    pub(crate) fn has_got_room(&mut self, cx: &mut Context<'_>) -> bool {
        self.room_wait.is_some() && self.poll_room(cx)
    }

    #[cold]
    fn poll_room(&mut self, cx: &mut Context<'_>) -> bool {
        let room = match &mut self.room_wait {
            None => return false,
            Some(CallWait::Arguments(wait)) => match wait.as_mut().poll(cx) {
                Poll::Ready(()) => None,
                Poll::Pending => return false,
            },
            Some(CallWait::Reply(wait)) => match wait.as_mut().poll(cx) {
                Poll::Ready(room) => Some(room),
                // While memory is plentiful, the wait is only a precaution. That is not worth delaying other requests.
                _ if self.link.session.outbound.is_plentiful() && self.holds_up_others() => Some(Box::default()),
                _ => return false,
            },
        };
        if let Some(wait) = self.room_wait.take()
            && let Some(call) = &mut self.waiting
        {
            call.reply.room = room;
            // Its arguments are counted when they are decoded.
            let length = wait.held_by(call);
            self.link.session.inbound.give_back(length);
            self.held_back -= length;
            // The call arrives at its actor only now. This wait says nothing about that actor's load.
            if let Some(deadline) = call.header.deadline {
                call.header.timeout = deadline.saturating_duration_since(now());
            }
        }
        true
    }

    /// Returns `true` if anything but further calls of the same method stands behind the waiting call.
    fn holds_up_others(&self) -> bool {
        let Some(waiting) = &self.waiting else { return false };
        self.events.iter().any(|event| match event {
            Event::Call(_, call) => call.method.hash != waiting.reply.method().hash,
            Event::Introduced { .. } | Event::Schema { .. } | Event::LateReply => false,
            _ => true,
        })
    }

    /// Learns the addresses of the nodes to which the received data refers. This must happen before the data is used.
    ///
    /// Schemas are exchanged here, too, because both nodes may wait for one.
    pub(crate) fn learn(&mut self) {
        for event in self.events.range(self.learned..) {
            match event {
                Event::Introduced { node, addresses } => hear_of(&self.link, *node, addresses),
                Event::Schema { structure, is_answer: false, schema } => self.link.answer_schema(*structure, schema),
                Event::Schema { structure, is_answer: true, schema } if self.inner.intercepting.is_used() => {
                    self.link.schema_has_arrived(*structure, schema);
                }
                Event::Schema { structure, is_answer: true, schema } => self.versions.answered(*structure, schema),
                _ => {}
            }
        }
        if self.is_held_up() {
            self.hold_back();
        }
    }

    /// Counts the latest requests as memory that the peer takes up, because they have to wait. Refuses them if there is
    /// too little.
    fn hold_back(&mut self) {
        for event in self.events.split_off(self.learned) {
            let (kind, call) = match event {
                Event::Call(key, call) if !self.has_room_for(&call) => (InboundKind::Call(key), call),
                Event::Cast(key, call) if !self.has_room_for(&call) => (InboundKind::Cast(Some(key)), call),
                mut event => {
                    // Short arguments must not keep their read buffer alive, which is not counted.
                    if let Event::Call(_, call) | Event::Cast(_, call) = &mut event
                        && call.body.len() < LONG_ARGUMENTS
                    {
                        call.body = Bytes::copy_from_slice(&call.body);
                    }
                    self.events.push_back(event);
                    continue;
                }
            };
            let what = "the node is out of memory for calls that wait behind another one \
                 (see `Limits::inbound_bytes_per_node_max`)"
                .into();
            NodeReply::new(self.link.clone(), kind, call).fail(SystemError::Overloaded { what });
        }
    }

    /// Reserves memory for a call that has to wait. Returns `false` if there is too little.
    fn has_room_for(&mut self, call: &InboundCall) -> bool {
        let chain_length = call.ancestry.as_ref().map_or(0, |ancestry| ancestry.chain.len());
        let length = (call.body.len() + chain_length) as u64;
        let has_room = self.link.session.inbound.take(length);
        if has_room {
            self.held_back += length;
        }
        has_room
    }

    /// Frees the memory that was counted for waiting requests, unless they still wait.
    pub(crate) fn end_turn(&mut self) {
        if self.waiting.is_none() && self.held_back > 0 {
            self.link.session.inbound.give_back(std::mem::take(&mut self.held_back));
        }
    }

    /// Returns the actor with this number, if it is open to the peer.
    pub(super) fn actor(&mut self, instance: u64) -> Result<AnyLocal<Node>, SystemError> {
        if !self.link.is_trusted() {
            // Not remembered, because the peer may lose its right to the actor.
            return self.link.given_actor(instance);
        }
        if let Some(actor) = self.actors.get(&instance).and_then(WeakAnyLocal::upgrade) {
            return Ok(actor);
        }
        self.actors.remove(&instance);
        let actor = self.inner.local(&ActorId::new(self.inner.id, instance)).map_err(|error| match &error {
            // A hook that allows one method has not allowed the peer to know why any actor failed.
            SystemError::UnknownActor { actor } if !self.inner.checks_calls() => {
                self.inner.statistics.explained_end(actor).unwrap_or(error)
            }
            _ => error,
        })?;
        if actor.is_local_only() {
            let why = format!("actor {} is closed to other nodes", ActorId::new(self.inner.id, instance)).into();
            return Err(SystemError::Unauthorized { why });
        }
        // A name may have another actor by the next call.
        if self.inner.kept.is_name_number(instance) {
            return Ok(actor);
        }
        if self.actors.len() >= ACTORS_MAX {
            self.actors.clear();
        }
        self.actors.insert(instance, actor.downgrade());
        Ok(actor)
    }

    /// Compares the peer's version of a method with this node's, and remembers the result.
    ///
    /// Returns `None` if the peer has to send its types first, `Some(None)` if both have the same version, and otherwise
    /// how the peer writes the arguments.
    #[inline]
    pub(crate) fn compare(
        &mut self,
        method: &Arc<RemoteMethod>,
        info: &'static MethodInfo,
        types: MethodTypes,
    ) -> Result<Option<Option<WrittenArguments>>, SystemError> {
        let is_known = |known: &&ComparedMethod| Arc::ptr_eq(&known.method, method) && known.types.is(types);
        match self.checked.iter().find(is_known) {
            Some(known) => Ok(Some(known.written.clone())),
            None => self.compare_first(method, info, types),
        }
    }

    /// Compares a method that is not in `checked`, and adds it there unless the peer has to send its types first.
    fn compare_first(
        &mut self,
        method: &Arc<RemoteMethod>,
        info: &'static MethodInfo,
        types: MethodTypes,
    ) -> Result<Option<Option<WrittenArguments>>, SystemError> {
        let Some(written) = self.versions.compare(&self.link, method, info, types).transpose()? else {
            return Ok(None);
        };
        if self.checked.len() >= CHECKED_MAX {
            self.checked.clear();
        }
        self.checked.push(ComparedMethod { method: method.clone(), types, written: written.clone() });
        Ok(Some(written))
    }
}

/// Learns where a node is that the peer has introduced.
fn hear_of(link: &PeerLink, node: NodeId, sent: &[String]) {
    let inner = &link.inner;
    let is_taken = inner.extensions.iter().any(|extension| extension.takes_introduction(link, node, sent));
    // An untrusted server must not redirect the calls for a node that is known already.
    let is_believed = link.is_trusted() || (link.guest.is_none() && (node == link.peer() || !inner.peers.has(node)));
    if is_taken || node == inner.id || !is_believed {
        return;
    }
    let mut addresses = sent.to_vec();
    // A relayed peer may be on this machine, and cannot be a relay in place of these addresses.
    if let Some(peer) = link.identity.get().filter(|peer| !peer.is_relayed()) {
        retain_meaningful(&mut addresses, peer.remote(), peer.proof());
    }
    let mut addresses: Vec<Address> = addresses.iter().filter_map(|address| address.parse().ok()).collect();
    if node == link.peer() {
        return inner.peers.hear_advertised(node, addresses);
    }
    addresses.retain(|address| address.through() != Some(inner.id));
    // If none of the addresses can be dialed, the peer itself is a relay.
    if addresses.iter().all(|address| address.through().is_some()) && !link.is_relayed() {
        addresses.extend(Address::of_relay(link.peer()));
    }
    inner.peers.hear(node, addresses);
}

/// The longest time in which a reader serves calls, and runs methods itself, before it lets other tasks run and
/// schedules the rest. It is enough for a read full of short calls, about 1,000 of them.
const INLINE_TIME_MAX: Duration = Duration::from_millis(1);
/// Number of calls and other events between two looks at the clock.
const EVENTS_PER_LOOK: u32 = 16;
/// Limits how long a reader serves what it has read, and whether it runs methods itself.
pub(crate) struct ServingBudget {
    /// When the data was read.
    pub(crate) arrived: Instant,
    /// When the reader last let other tasks run.
    since: Instant,
    events: u32,
    /// `true` once the first turn is over. The remaining calls are scheduled instead of run.
    spent: bool,
}

impl ServingBudget {
    pub(crate) fn new() -> Self {
        let now = now();
        Self { arrived: now, since: now, events: 0, spent: false }
    }

    /// Restarts the time, after the reader has let other tasks run.
    pub(crate) fn begin_turn(&mut self) {
        self.since = now();
    }

    /// Ends the budget, so that the reader queues the remaining calls instead of running them itself.
    pub(crate) fn spend(&mut self) {
        self.spent = true;
    }

    /// Counts an event. Returns `true` if other tasks should run before the next one.
    pub(crate) fn is_over(&mut self) -> bool {
        self.events += 1;
        let is_over = self.events.is_multiple_of(EVENTS_PER_LOOK)
            && now().saturating_duration_since(self.since) > INLINE_TIME_MAX;
        if is_over {
            self.spent = true;
        }
        is_over
    }

    /// Returns `true` if the reader may run a method itself.
    pub(crate) fn allows_inline(&self) -> bool {
        !self.spent
    }
}
