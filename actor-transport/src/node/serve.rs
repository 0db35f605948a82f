//! Serves a peer's requests: calls of this node's actors, watches and operations of the node itself.

use std::{
    collections::VecDeque,
    sync::Arc,
    time::{Duration, Instant},
};

use actor_core::{
    ActorId, AnyLocal, AnyRef, CallScope, CancelToken, ChainLink, DeadLetter, IncomingCall, MethodInfo, MethodTypes,
    OnceId, Postcard, SystemError, TraceParent, WeakAnyLocal,
};
use bytes::Bytes;
use tokio::task::block_in_place;

use super::{
    Inner, Link, Node, NodeStage,
    arguments::NodeDecoder,
    construct::construct,
    encoded::WrittenArguments,
    operation::{NODE_INSTANCE, Operation},
    reply::{NodeReply, Origin},
    state::actors::Shard,
    versions::CallerVersions,
};
use crate::{
    clock::now,
    protocol::{CloseReason, Event, InboundCall, InboundKey, RemoteMethod, Session},
};

/// Maximum number of actors that a reader remembers. When it is reached, the reader forgets all of them.
const ACTORS_MAX: usize = 1024;

/// Arguments of this length, in bytes, may take milliseconds to decode.
const LONG_ARGUMENTS: usize = 256 * 1024;

/// One connection's view of this node's actors.
pub(super) struct Serving {
    inner: Arc<Inner>,
    link: Arc<Link>,
    events: VecDeque<Event>,
    /// The actors that this peer has called, so that calling one again needs no lock.
    actors: Shard<Node>,
    /// What was called last in this round. Most calls go to the same actor and method as the one before.
    last: Option<Callee>,
    /// Methods that were compared with the peer's.
    checked: Vec<Checked>,
    versions: CallerVersions,
    /// The call that waits for the peer's version of its method. Nothing after it is served before.
    waiting: Option<Arrived>,
    /// The number of events that were looked at before the latest ones arrived.
    learned: usize,
    /// The part of the node's memory that waiting requests take up, in bytes.
    held_back: u64,
    /// The number of events after which the replies so far are sent.
    half: Option<usize>,
}

/// A method that the peer has in the same version, or in one that this node can read.
struct Checked {
    method: Arc<RemoteMethod>,
    types: MethodTypes,
    written: Option<WrittenArguments>,
}

/// A method of an actor that the peer has called.
struct Callee {
    instance: u64,
    actor: AnyLocal<Node>,
    method: Arc<RemoteMethod>,
    info: &'static MethodInfo,
    /// How the peer writes the arguments, if it has another version of the method.
    written: Option<WrittenArguments>,
}

/// A call or a cast whose actor and method have to be found.
struct Arrived {
    instance: u64,
    body: Bytes,
    reply: NodeReply,
    incoming: IncomingCall,
}

/// Maximum number of compared methods that a reader remembers.
const CHECKED_MAX: usize = 64;

impl Serving {
    pub(super) fn new(link: Arc<Link>) -> Self {
        Self {
            inner: link.inner.clone(),
            link,
            events: VecDeque::new(),
            actors: Shard::default(),
            last: None,
            checked: Vec::new(),
            versions: CallerVersions::default(),
            waiting: None,
            learned: 0,
            held_back: 0,
            half: None,
        }
    }

    /// Takes the events out of the session, while it is locked.
    pub(super) fn take_events(&mut self, session: &mut Session) {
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
    pub(super) fn has_nothing(&self) -> bool {
        (self.events.is_empty() && self.waiting.is_none()) || self.versions.is_waiting()
    }

    /// Learns the addresses of the nodes to which the received data refers. This must happen before the data is used.
    ///
    /// Schemas are exchanged here, too, because both nodes may wait for one.
    pub(super) fn learn(&mut self) {
        for event in self.events.range(self.learned..) {
            match event {
                #[cfg(feature = "entities")]
                Event::Introduced { node, addresses } if self.link.hear_of_entity(*node, addresses) => {}
                Event::Introduced { node, addresses } if *node != self.inner.id => {
                    self.inner.peers.hear(*node, self.link.ways_to(addresses));
                }
                Event::Schema { structure, is_answer: false, schema } => self.link.answer_schema(*structure, schema),
                Event::Schema { structure, is_answer: true, schema } => self.versions.answered(*structure, schema),
                _ => {}
            }
        }
        if self.versions.is_waiting() {
            self.hold_back();
        }
    }

    /// Counts the latest requests as memory that the peer takes up, because they have to wait. Refuses them if there is
    /// too little.
    fn hold_back(&mut self) {
        for event in self.events.split_off(self.learned) {
            let (origin, call) = match event {
                Event::Call(key, call) if !self.has_room_for(&call) => (Origin::Call(key), call),
                Event::Cast(key, call) if !self.has_room_for(&call) => (Origin::Cast(Some(key)), call),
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
            let what = "the node is out of memory for calls that wait for a decision".into();
            NodeReply::new(self.link.clone(), origin, call.instance, call.method)
                .fail(SystemError::Overloaded { what });
        }
    }

    fn has_room_for(&mut self, call: &InboundCall) -> bool {
        let length = (call.body.len() + call.ancestry.as_ref().map_or(0, |ancestry| ancestry.chain.len())) as u64;
        let has_room = self.link.session.inbound.take(length);
        self.held_back += if has_room { length } else { 0 };
        has_room
    }

    /// Serves the events taken from the session, or as many of them as `budget` allows. The rest is served next time.
    pub(super) fn serve(&mut self, budget: &mut Budget) -> Result<(), CloseReason> {
        let inner = self.inner.clone();
        let _runtime = inner.enter_users_runtime();
        let mut events = std::mem::take(&mut self.events);
        let link = self.link.clone();
        let round = link.session_order.begin();
        // Calls that were cancelled before this node has read them do not begin. This happens if the node was busy or
        // suspended.
        let mut cancelled: Vec<InboundKey> =
            events.iter().filter_map(|event| if let Event::Cancel(key) = event { Some(*key) } else { None }).collect();
        cancelled.sort_unstable();
        if let Some(call) = self.waiting.take() {
            if call.reply.key().is_some_and(|key| cancelled.binary_search(&key).is_ok()) {
                call.reply.fail(SystemError::Cancelled);
            } else if round.is_last() && !self.link.is_closed() {
                self.run(call);
            }
        }
        let half = self.half.take();
        let mut served = 0;
        while self.waiting.is_none()
            && let Some(event) = events.pop_front()
        {
            if Some(served) == half {
                self.link.session.flush_now();
            }
            served += 1;
            match event {
                Event::Call(key, call) if cancelled.binary_search(&key).is_ok() => {
                    NodeReply::new(self.link.clone(), Origin::Call(key), call.instance, call.method)
                        .fail(SystemError::Cancelled);
                }
                // The peer can no longer receive the answers, and may already be calling over its next connection.
                // Calls that are left from this one would then run after the newer ones.
                Event::Call(..) | Event::Cast(..) if !round.is_last() || self.link.is_closed() => {}
                Event::Call(key, call) => self.call(Origin::Call(key), call, budget),
                Event::Cast(key, call) => self.call(Origin::Cast(Some(key)), call, budget),
                Event::Refused { instance, method, error } => {
                    let actor = ActorId::new(self.inner.id, instance).to_string();
                    self.inner.dead_letter(&DeadLetter::new(actor, &*method.name, error));
                }
                Event::Cancel(key) => self.link.cancel(key),
                Event::LateReply => self.inner.statistics.late_reply(),
                Event::Watch { instance } => self.link.serve_watch(instance),
                Event::Unwatch { instance } => self.link.watches.stop_serving(instance),
                Event::Terminated { instance, how } => self.link.watches.ended(instance, &how),
                // A peer that may not take part in the cluster is not notified.
                Event::System(payload) if self.link.may_ask(Operation::Gossip).is_ok() => {
                    self.inner.membership_queue.message(self.link.peer(), payload, &self.inner.limits);
                }
                Event::Goodbye(goodbye) => return Err(CloseReason::PeerGoodbye(goodbye)),
                _ => {}
            }
            if budget.is_over() {
                break;
            }
        }
        self.events = events;
        if self.waiting.is_none() && self.held_back > 0 {
            self.link.session.inbound.give_back(std::mem::take(&mut self.held_back));
        }
        // `last` would keep the actor alive.
        self.last = None;
        Ok(())
    }

    #[inline(always)]
    fn call(&mut self, origin: Origin, call: InboundCall, budget: &Budget) {
        let InboundCall { instance, method, remaining, ancestry, body } = call;
        let reply = NodeReply::new(self.link.clone(), origin, instance, method);
        if self.inner.stage() != NodeStage::Running && !self.inner.serves_while_leaving(instance, &reply, &body) {
            return reply.fail(SystemError::ShuttingDown);
        }
        if self.link.session.inbound.is_exceeded() {
            let what = "the node is low on memory, and this peer uses more than others";
            return reply.fail(SystemError::Overloaded { what: what.into() });
        }
        if instance == NODE_INSTANCE
            && let Some(operation) = Operation::called(&reply.method().name)
        {
            return self.link.operate(operation, &body, reply);
        }
        let mut incoming = IncomingCall::arrived(budget.arrived, remaining);
        incoming.inline = budget.allows_inline();
        match ancestry {
            None => incoming.parent = self.link.caller().cloned(),
            Some(ancestry) => {
                let once;
                (incoming.parent, once) = match chain(&ancestry.chain, &self.link) {
                    Ok(chain) => chain,
                    Err(error) => return reply.fail(error),
                };
                incoming.trace = ancestry.trace.as_ref().and_then(TraceParent::from_bytes);
                if let Some(id) = once.filter(|_| instance != NODE_INSTANCE) {
                    let (reply, once) = reply.recorded(id);
                    incoming.once = Some(once);
                    return self.run(Arrived { instance, body, reply, incoming });
                }
            }
        }
        match &self.last {
            Some(last) if last.instance == instance && Arc::ptr_eq(&last.method, reply.method()) => {
                self.execute(last, body, reply, incoming);
            }
            _ => self.run(Arrived { instance, body, reply, incoming }),
        }
    }

    /// Finds the actor and the method of a call, and runs it. The call waits if the peer has to send its version of the
    /// method first.
    fn run(&mut self, call: Arrived) {
        if call.instance == NODE_INSTANCE {
            return self.construct(call);
        }
        // `last` is never a foreign actor.
        let actor = self.last.take().filter(|last| last.instance == call.instance).map(|last| last.actor);
        if actor.is_none()
            && let Some(foreign) = self.inner.foreign.get(&ActorId::new(self.inner.id, call.instance))
        {
            return self.pass_on(&foreign.any(&Node::without_guard(self.inner.clone())), call);
        }
        match self.callee(call.instance, actor, call.reply.method()) {
            Ok(Some(callee)) => {
                self.execute(&callee, call.body, call.reply, call.incoming);
                self.last = Some(callee);
            }
            Ok(None) => self.waiting = Some(call),
            Err(error) => call.reply.fail(error),
        }
    }

    #[inline(always)]
    fn execute(&self, callee: &Callee, body: Bytes, mut reply: NodeReply, incoming: IncomingCall) {
        let Callee { actor, info, written, .. } = callee;
        if let Err(error) = self.link.may_call(info) {
            return reply.fail(error);
        }
        // Members of the cluster report what they call. Others are not asked.
        if self.inner.statistics.records_flows() && self.inner.peers.is_outsider(self.link.peer()) {
            self.inner.statistics.flow(info, None);
        }
        let _calling = self.inner.statistics.calls_of_peer();
        reply.found(info);
        let key = reply.key();
        // While long arguments are decoded, another thread runs the other tasks of this one.
        let hands_over = body.len() >= LONG_ARGUMENTS && self.inner.has_workers;
        let mut decoder = NodeDecoder::of_peer(body, self.link.clone());
        decoder.set_written(written.clone());
        let token = if hands_over {
            block_in_place(|| actor.execute(info, decoder, reply.into(), incoming))
        } else {
            actor.execute(info, decoder, reply.into(), incoming)
        };
        if let (Some(token), Some(key)) = (token, key) {
            self.link.running(key, token);
        }
    }

    /// Passes a call on to a service that speaks another protocol.
    fn pass_on(&mut self, actor: &AnyRef<Node>, call: Arrived) {
        let method = call.reply.method().clone();
        let found = actor.methods().into_iter().find(|(info, _)| info.hash() == method.hash);
        let found = found.ok_or_else(|| SystemError::UnknownMethod { method: method.name.clone() });
        let compared = found.and_then(|(info, types)| {
            self.link.may_call(info)?;
            Ok(self.compare(&method, info, types)?.map(|written| (info, written)))
        });
        let Some(((info, written), call)) = self.unless_waiting(call, compared) else { return };
        let Arrived { body, mut reply, incoming, .. } = call;
        reply.found(info);
        let cancel = CancelToken::new();
        if let Some(key) = reply.key() {
            self.link.running(key, cancel.clone());
        }
        let mut decoder = NodeDecoder::of_peer(body, self.link.clone());
        decoder.set_written(written);
        let running = actor.call(info, decoder, reply.into(), incoming);
        self.inner.run(Box::pin(async move { cancel.unless_cancelled(running).await }));
    }

    fn construct(&mut self, call: Arrived) {
        let inner = self.inner.clone();
        let found = inner.constructors().find(inner.id, call.reply.method());
        let compared = found.and_then(|found| {
            let written = self.compare(call.reply.method(), found.entry.info(), found.entry.types())?;
            Ok(written.map(|written| (found, written)))
        });
        let Some(((constructor, written), call)) = self.unless_waiting(call, compared) else { return };
        let Arrived { body, reply, incoming, .. } = call;
        let hands_over = body.len() >= LONG_ARGUMENTS && inner.has_workers;
        let decoder = NodeDecoder::of_peer(body, self.link.clone());
        let construct = || construct(&inner, &self.link, constructor, written, decoder, reply, incoming);
        if hands_over { block_in_place(construct) } else { construct() }
    }

    /// Returns the call and what was found for it. Otherwise, the call fails, or waits for the peer's version of its
    /// method.
    fn unless_waiting<T>(&mut self, call: Arrived, found: Result<Option<T>, SystemError>) -> Option<(T, Arrived)> {
        match found {
            Ok(Some(found)) => return Some((found, call)),
            Ok(None) => self.waiting = Some(call),
            Err(error) => call.reply.fail(error),
        }
        None
    }

    /// Finds a method, and its actor unless that is known. Returns `None` if the peer has to send its version of the
    /// method first.
    fn callee(
        &mut self,
        instance: u64,
        actor: Option<AnyLocal<Node>>,
        method: &Arc<RemoteMethod>,
    ) -> Result<Option<Callee>, SystemError> {
        let actor = actor.map_or_else(|| self.actor(instance), Ok)?;
        let Some((info, types)) = actor.method_and_types(method.hash) else {
            return Err(SystemError::UnknownMethod { method: method.name.clone() });
        };
        let written = self.compare(method, info, types)?;
        Ok(written.map(|written| Callee { instance, actor, method: method.clone(), info, written }))
    }

    fn actor(&mut self, instance: u64) -> Result<AnyLocal<Node>, SystemError> {
        if let Some(actor) = self.actors.get(&instance).and_then(WeakAnyLocal::upgrade) {
            return Ok(actor);
        }
        self.actors.remove(&instance);
        let actor = self.inner.local(&ActorId::new(self.inner.id, instance))?;
        if actor.is_local_only() {
            let why = format!("actor {} is closed to other nodes", ActorId::new(self.inner.id, instance)).into();
            return Err(SystemError::Unauthorized { why });
        }
        if self.actors.len() >= ACTORS_MAX {
            self.actors.clear();
        }
        self.actors.insert(instance, actor.downgrade());
        Ok(actor)
    }

    /// Compares the peer's version of a method with this node's, once. Returns `None` if the peer has to send its types
    /// first.
    #[inline]
    fn compare(
        &mut self,
        method: &Arc<RemoteMethod>,
        info: &'static MethodInfo,
        types: MethodTypes,
    ) -> Result<Option<Option<WrittenArguments>>, SystemError> {
        let is_known = |known: &&Checked| Arc::ptr_eq(&known.method, method) && known.types.is(types);
        match self.checked.iter().find(is_known) {
            Some(known) => Ok(Some(known.written.clone())),
            None => self.compare_first(method, info, types),
        }
    }

    fn compare_first(
        &mut self,
        method: &Arc<RemoteMethod>,
        info: &'static MethodInfo,
        types: MethodTypes,
    ) -> Result<Option<Option<WrittenArguments>>, SystemError> {
        if *info.name() != *method.name {
            return Err(SystemError::UnknownMethod { method: method.name.clone() });
        }
        let Some(written) = self.versions.compare(&self.link, method, info, types).transpose()? else {
            return Ok(None);
        };
        if self.checked.len() >= CHECKED_MAX {
            self.checked.clear();
        }
        self.checked.push(Checked { method: method.clone(), types, written: written.clone() });
        Ok(Some(written))
    }
}

/// Decodes the chain of calls that came with a call.
fn chain(encoded: &[u8], link: &Link) -> Result<(Option<CallScope>, Option<OnceId>), SystemError> {
    if encoded.is_empty() {
        return Ok((link.caller().cloned(), None));
    }
    let mut links: Vec<ChainLink> = Postcard::read_own(encoded).map_err(|error| SystemError::BadArguments {
        method: "the chain of calls".into(),
        why: error.to_string().into(),
    })?;
    let once = OnceId::take_from(&mut links);
    let parent = CallScope::from_links(links, link.caller().and_then(CallScope::peer).cloned());
    Ok((parent.or_else(|| link.caller().cloned()), once))
}

/// The longest time in which a reader serves calls, and runs methods itself, before it lets other tasks run and
/// schedules the rest. 200 us were not enough for a read full of short calls, about 1,000 of them.
const INLINE_TIME_MAX: Duration = Duration::from_millis(1);
/// Number of calls and other events between two looks at the clock.
const EVENTS_PER_LOOK: u32 = 16;
/// Limits how long a reader serves what it has read, and whether it runs methods itself.
pub(super) struct Budget {
    /// When the data was read.
    pub(super) arrived: Instant,
    /// When the reader last let other tasks run.
    since: Instant,
    events: u32,
    /// `true` once the first turn is over. The remaining calls are scheduled instead of run.
    spent: bool,
}

impl Budget {
    pub(super) fn new() -> Self {
        let now = now();
        Self { arrived: now, since: now, events: 0, spent: false }
    }

    pub(super) fn begin_turn(&mut self) {
        self.since = now();
    }

    /// Counts an event. Returns `true` if other tasks should run before the next one.
    pub(super) fn is_over(&mut self) -> bool {
        self.events += 1;
        let is_over = self.events.is_multiple_of(EVENTS_PER_LOOK)
            && now().saturating_duration_since(self.since) > INLINE_TIME_MAX;
        self.spent |= is_over;
        is_over
    }

    /// Returns `true` if the reader may run a method itself.
    pub(super) fn allows_inline(&self) -> bool {
        !self.spent
    }
}
