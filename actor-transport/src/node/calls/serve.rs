//! Serves a peer's requests: calls of this node's actors, watches and operations of the node itself.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use actor_core::{
    ActorId, AnyRef, CallScope, CancelToken, ChainLink, DeadLetter, IncomingCall, MethodInfo, OnceId, Postcard,
    SystemError, TraceParent,
};
use bytes::Bytes;
use tokio::task::block_in_place;

use super::{
    arguments::NodeDecoder,
    operation::{NODE_INSTANCE, Operation},
    reply::{NodeReply, Origin},
    serving::{Arrived, Callee, LONG_ARGUMENTS},
};
use crate::{
    clock::now,
    extensions::spawn::construct::construct,
    node::{
        Inner, Link, Node, NodeStage,
        link::{reader_state::ReaderState, takeover},
    },
    protocol::{CloseReason, Event, InboundCall, InboundKey},
};

/// A method that keeps a reader's thread for this long is reported.
const REPORTED_BLOCK_MIN: Duration = Duration::from_secs(1);

/// The reader's state after it has served, and the result. `None` if another task has taken over the reading.
pub(crate) type Served = Option<(Box<ReaderState>, Result<(), CloseReason>)>;

/// Serves the events taken from the session, or as many of them as the budget allows. The rest is served next time.
pub(crate) fn serve(link: &Arc<Link>, reader: Box<ReaderState>) -> Served {
    let _runtime = link.inner.enter_users_runtime();
    let in_order = link.session_order.begin();
    let mut turn = ReaderTurn { inner: &link.inner, link, reader: Some(reader), last: None };
    let served = turn.serve(in_order.is_last());
    let Some(mut reader) = turn.reader else {
        // The takeover has ended it.
        std::mem::forget(in_order);
        link.inner.stalls.reader_returned();
        return None;
    };
    reader.serving.end_round();
    Some((reader, served))
}

/// One turn of a reader.
struct ReaderTurn<'a> {
    inner: &'a Arc<Inner>,
    link: &'a Arc<Link>,
    /// `None` once another task has taken over.
    reader: Option<Box<ReaderState>>,
    /// What was called last. Most calls go to the same actor and method as the one before.
    last: Option<Callee>,
}

impl ReaderTurn<'_> {
    /// `is_newest` is `false` if the peer has a newer session.
    fn serve(&mut self, is_newest: bool) -> Result<(), CloseReason> {
        let Some(reader) = &mut self.reader else { return Ok(()) };
        // Calls that were cancelled before this node has read them do not begin. This happens if the node was busy or
        // suspended.
        let events = reader.serving.events.iter();
        let mut cancelled: Vec<InboundKey> =
            events.filter_map(|event| if let Event::Cancel(key) = event { Some(*key) } else { None }).collect();
        cancelled.sort_unstable();
        let (arrived, half) = (reader.budget.arrived, reader.serving.half.take());
        let inline = reader.budget.allows_inline() && !self.inner.stalls.has_blocked_reader();
        if let Some(call) = reader.serving.waiting.take() {
            if call.reply.key().is_some_and(|key| cancelled.binary_search(&key).is_ok()) {
                call.reply.fail(SystemError::Cancelled);
            } else if is_newest && !self.link.is_closed() {
                self.run(call);
            }
        }
        let mut served = 0;
        while let Some(reader) = &mut self.reader
            && reader.serving.waiting.is_none()
            && let Some(event) = reader.serving.events.pop_front()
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
                Event::Call(..) | Event::Cast(..) if !is_newest || self.link.is_closed() => {}
                Event::Call(key, call) => self.call(Origin::Call(key), call, arrived, inline),
                Event::Cast(key, call) => self.call(Origin::Cast(Some(key)), call, arrived, inline),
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
            if self.reader.as_mut().is_some_and(|reader| reader.budget.is_over()) {
                break;
            }
        }
        Ok(())
    }

    #[inline(always)]
    fn call(&mut self, origin: Origin, call: InboundCall, arrived: Instant, inline: bool) {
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
        let mut incoming = IncomingCall::arrived(arrived, remaining);
        incoming.inline = inline;
        match ancestry {
            None => incoming.parent = self.link.caller().cloned(),
            Some(ancestry) => {
                let once;
                (incoming.parent, once) = match chain(&ancestry.chain, self.link) {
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
                execute(self.link, &mut self.reader, last, body, reply, incoming);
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
        let Some(reader) = &mut self.reader else { return };
        match reader.serving.callee(call.instance, actor, call.reply.method()) {
            Ok(Some(callee)) => {
                execute(self.link, &mut self.reader, &callee, call.body, call.reply, call.incoming);
                self.last = Some(callee);
            }
            Ok(None) => reader.serving.waiting = Some(call),
            Err(error) => call.reply.fail(error),
        }
    }

    /// Passes a call on to a service that speaks another protocol.
    fn pass_on(&mut self, actor: &AnyRef<Node>, call: Arrived) {
        let Some(reader) = &mut self.reader else { return };
        let method = call.reply.method().clone();
        let found = actor.methods().into_iter().find(|(info, _)| info.hash() == method.hash);
        let found = found.ok_or_else(|| SystemError::UnknownMethod { method: method.name.clone() });
        let compared = found.and_then(|(info, types)| {
            self.link.may_call(info)?;
            Ok(reader.serving.compare(&method, info, types)?.map(|written| (info, written)))
        });
        let Some(((info, written), call)) = reader.serving.unless_waiting(call, compared) else { return };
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
        let Self { inner, link, reader: Some(reader), .. } = self else { return };
        let (inner, link) = (*inner, *link);
        let found = inner.constructors().find(inner.id, call.reply.method());
        let compared = found.and_then(|found| {
            let written = reader.serving.compare(call.reply.method(), found.entry.info(), found.entry.types())?;
            Ok(written.map(|written| (found, written)))
        });
        let Some(((constructor, written), call)) = reader.serving.unless_waiting(call, compared) else { return };
        let Arrived { body, reply, incoming, .. } = call;
        let (key, length) = (reply.key(), body.len());
        let decoder = NodeDecoder::of_peer(body, link.clone());
        run_users_code(link, &mut self.reader, constructor.entry.info(), key, length, || {
            // No later request has to wait for a constructor.
            takeover::allow();
            construct(inner, link, constructor, written, decoder, reply, incoming)
        });
    }
}

#[inline(always)]
fn execute(
    link: &Arc<Link>,
    reader: &mut Option<Box<ReaderState>>,
    callee: &Callee,
    body: Bytes,
    mut reply: NodeReply,
    incoming: IncomingCall,
) {
    let (Callee { actor, info, written, .. }, inner) = (callee, &link.inner);
    if let Err(error) = link.may_call(info) {
        return reply.fail(error);
    }
    // Members of the cluster report what they call. Others are not asked.
    if inner.statistics.records_flows() && inner.peers.is_outsider(link.peer()) {
        inner.statistics.flow(info, None);
    }
    let _calling = inner.statistics.calls_of_peer();
    reply.found(info);
    let (key, length) = (reply.key(), body.len());
    let mut decoder = NodeDecoder::of_peer(body, link.clone());
    decoder.set_written(written.clone());
    run_users_code(link, reader, info, key, length, || actor.execute(info, decoder, reply.into(), incoming));
}

/// Decodes `length` bytes of arguments, and begins the call. `begin` returns the token that cancels the call, unless it
/// has ended. If the method blocks, another task takes over, and `reader` is `None` afterwards.
#[inline(always)]
fn run_users_code(
    link: &Link,
    reader: &mut Option<Box<ReaderState>>,
    method: &'static MethodInfo,
    key: Option<InboundKey>,
    length: usize,
    begin: impl FnOnce() -> Option<CancelToken>,
) {
    let Some(arrived) = reader.as_ref().map(|reader| reader.budget.arrived) else { return };
    let token = if !link.inner.has_workers {
        begin()
    } else if length < LONG_ARGUMENTS {
        takeover::offer(reader, begin)
    } else {
        // While long arguments are decoded, another thread runs the other tasks of this one.
        block_in_place(|| takeover::offer(reader, begin))
    };
    if reader.is_none() {
        return after_takeover(link, method, arrived, key.zip(token));
    }
    if let (Some(token), Some(key)) = (token, key) {
        link.running(key, token);
    }
}

/// Reports a method that has blocked, and cancels the rest of it if its caller has given up meanwhile.
#[cold]
fn after_takeover(link: &Link, method: &MethodInfo, arrived: Instant, call: Option<(InboundKey, CancelToken)>) {
    let blocked = now().saturating_duration_since(arrived);
    if blocked >= REPORTED_BLOCK_MIN {
        let (method, ms) = (method.name(), blocked.as_millis());
        tracing::warn!(
            method,
            ms,
            "a method has blocked its thread; move such work to `spawn_blocking` or a dispatcher"
        );
    }
    let Some((key, token)) = call else { return };
    let is_wanted = || link.with(|session| session.is_wanted(key));
    if is_wanted() {
        link.running(key, token.clone());
    }
    // Asked again, because the new reader may have looked for the token just before it was there.
    if !is_wanted() {
        token.cancel();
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
