//! Serves a peer's requests: calls of this node's actors, watches and operations of the node itself.

use std::{sync::Arc, time::Duration};

use actor_core::{
    ActorId, CancelToken, DeadLetter, Header, MethodInfo, MethodTypes, RunningMethod, SystemError, TraceParent,
};
use actor_wire::{Instant, Terminated, forms::unknown_operation};

use super::{
    admission::{admit_call, admit_unknown},
    begin::{CallTarget, CalledMethod, begin},
    failures::{CallRecord, report_dropped},
    reply::{InboundKind, NodeReply},
    serving::{ArrivedCall, PeerRequests},
};
use crate::{
    node::{
        Inner, NodeStage, PeerLink,
        extension::{ExtensionMethod, FoundMethod},
    },
    operation_names::{NODE_INSTANCE, is_operation},
    protocol::{Ancestry, CloseReason, Event, InboundCall, InboundKey, RemoteMethod},
    runtime::block_in_place,
    server::{
        intercepted::intercept, preparation::needs_preparation, reader_state::ReaderState, takeover, watch::serve_watch,
    },
};

/// The reader's state after it has served, and the result. `None` if another task has taken over the reading.
pub(crate) type AfterServing = Option<(Box<ReaderState>, Result<(), CloseReason>)>;

/// Serves the events taken from the session, or as many of them as the budget allows. The rest is served next time.
pub(crate) fn serve(link: &Arc<PeerLink>, reader: Box<ReaderState>) -> AfterServing {
    let _runtime = link.inner.runtimes.enter_users_runtime();
    let in_order = link.session_order.begin();
    let mut turn = ReaderTurn { inner: &link.inner, link, reader: Some(reader), last: None };
    let served = turn.serve(in_order.is_last());
    let Some(reader) = turn.reader else {
        // Another task has taken over the reading, and has ended this turn. Dropping the guard would end it twice.
        std::mem::forget(in_order);
        link.inner.runtimes.stalls.reader_returned();
        return None;
    };
    Some((reader, served))
}

/// Why a call cannot run.
struct Failure {
    error: SystemError,
    /// The method as which the hooks have admitted the call, if they have. The interceptors then see it, too.
    admitted_as: Option<&'static MethodInfo>,
}

/// One turn of a reader: it serves the peer's requests until none is left, or its time is over. It never waits for a call.
struct ReaderTurn<'a> {
    inner: &'a Arc<Inner>,
    link: &'a Arc<PeerLink>,
    /// `None` once another task has taken over.
    reader: Option<Box<ReaderState>>,
    /// What was called last. Most calls go to the same actor and method as the one before.
    last: Option<CalledMethod>,
}

impl ReaderTurn<'_> {
    /// Serves the events in order. Fails if the peer has said goodbye.
    ///
    /// `is_newest` is `false` if the peer has a newer session. Calls and casts are then dropped.
    fn serve(&mut self, is_newest: bool) -> Result<(), CloseReason> {
        let Some(reader) = &mut self.reader else { return Ok(()) };
        // Calls that were cancelled before this node has read them do not begin. This happens if the node was busy or
        // suspended.
        let events = reader.serving.events.iter();
        let mut cancelled: Vec<InboundKey> =
            events.filter_map(|event| if let Event::Cancel(key) = event { Some(*key) } else { None }).collect();
        if cancelled.len() > 1 {
            cancelled.sort_unstable();
        }
        let arrived = reader.budget.arrived;
        let half = reader.serving.half.take();
        let inline = reader.budget.allows_inline() && !self.inner.runtimes.stalls.has_blocked_reader();
        let mut served = 0;
        while let Some(reader) = &mut self.reader
            && let Some(event) = reader.serving.events.pop_front()
        {
            // The first half of the replies leaves now, so that the peer works on them while the rest is served.
            if Some(served) == half {
                self.link.session.flush_now();
            }
            served += 1;
            match event {
                Event::Call(key, call) if cancelled.binary_search(&key).is_ok() => {
                    NodeReply::new(self.link.clone(), InboundKind::Call(key), call).fail(SystemError::Cancelled);
                }
                // The peer can no longer receive the answers, and may already be calling over its next connection.
                // Calls that are left from this one would then run after the newer ones.
                Event::Call(_, call) if !is_newest || self.link.is_closed() => {
                    report_dropped(self.link, call.instance, &call.method, &SystemError::Cancelled);
                }
                Event::Cast(key, call) if !is_newest || self.link.is_closed() => {
                    NodeReply::new(self.link.clone(), InboundKind::Cast(Some(key)), call).fail(self.link.unserved());
                }
                Event::Call(key, call) => self.call(InboundKind::Call(key), call, arrived, inline),
                Event::Cast(key, call) => self.call(InboundKind::Cast(Some(key)), call, arrived, inline),
                Event::Refused { instance, method, error } => {
                    report_dropped(self.link, instance, &method, &error);
                    let actor = ActorId::new(self.inner.id, instance).to_string();
                    self.inner.dead_letter_from(Some(self.link), &DeadLetter::new(actor, &*method.name, error));
                }
                Event::Cancel(key) => self.link.cancel(key),
                Event::LateReply => self.inner.statistics.late_reply(),
                Event::Watch { instance } => serve_watch(self.link, instance),
                Event::Unwatch { instance } => self.link.watches.stop_serving(instance),
                Event::Terminated { instance, how } => {
                    if !matches!(how, Terminated::NodeLost(_)) {
                        self.link.note_ended(instance);
                    }
                    self.link.watches.ended(instance, &how);
                }
                Event::System(payload) => {
                    for extension in self.inner.extensions.iter() {
                        extension.system_message(self.link, &payload);
                    }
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

    /// Begins to serve a call or a cast. Refuses it during a shutdown or if memory is low, passes an operation of the node to
    /// its handler, and otherwise decodes the header and runs the method.
    #[inline(always)]
    fn call(&mut self, kind: InboundKind, call: InboundCall, arrived: Instant, inline: bool) {
        let record = CallRecord::of_peer(self.inner, &call);
        let InboundCall { instance, method, remaining, ancestry, body, compression, .. } = call;
        self.link.request_has_arrived();
        let reply = NodeReply::of_parts(self.link.clone(), kind, instance, method, record);
        if self.inner.stage() != NodeStage::Running && !self.inner.serves_while_leaving(instance, &reply, &body) {
            return reply.fail(SystemError::ShuttingDown);
        }
        if self.link.session.inbound.is_exceeded() {
            let what = "the node is low on memory, and this peer uses more than others \
                 (see `Limits::inbound_bytes_per_node_max`)";
            return reply.fail(SystemError::Overloaded { what: what.into() });
        }
        if instance == NODE_INSTANCE
            && let Some(operation) = self.inner.extensions.operation(&reply.method().name)
        {
            if compression.is_some() {
                let method = reply.method().name.clone();
                return reply
                    .fail(SystemError::BadArguments { method, why: "an operation must not be compressed".into() });
            }
            let header = || read_header(self.link, arrived, remaining, ancestry.as_deref());
            return (operation.serve)(self.link, &body, &header, reply);
        }
        match read_header(self.link, arrived, remaining, ancestry.as_deref()) {
            Ok(header) => self.run(ArrivedCall { instance, header, body, compression, reply, inline }),
            Err(error) => reply.fail(error),
        }
    }

    /// Finds the actor and the method of a call, and begins it. A call that may have to wait goes the way of intercepted ones.
    #[inline(always)]
    fn run(&mut self, mut call: ArrivedCall) {
        let Some(reader) = &mut self.reader else { return };
        let link = self.link;
        let found = admit(link, &mut reader.serving, &mut self.last, &mut call);
        let may_wait = self.inner.intercepting.is_used() || link.has_waiting_calls(call.instance);
        match found {
            Ok(callee) if may_wait || needs_preparation(link, callee, &call) => {
                execute_intercepted(link, &mut self.reader, callee.info, Ok(callee.clone()), call);
            }
            Ok(callee) => execute(link, &mut self.reader, callee, call),
            Err(Failure { error, admitted_as: Some(method) }) if may_wait => {
                execute_intercepted(link, &mut self.reader, method, Err(error), call);
            }
            Err(Failure { error, .. }) => call.reply.refuse(&call.header, error),
        }
    }
}

/// Returns the header of a peer's request, without what the peer must not claim.
#[inline(always)]
fn read_header(
    link: &PeerLink,
    arrived: Instant,
    remaining: Duration,
    ancestry: Option<&Ancestry>,
) -> Result<Header, SystemError> {
    let mut header = Header::begun(arrived, remaining);
    header.parent = link.caller().cloned();
    if let Some(ancestry) = ancestry {
        let trace = ancestry.trace.as_ref().and_then(TraceParent::from_bytes);
        let overtime_max = link.inner.limits.call_deadline_max;
        let decoded =
            header.decode_chain(&ancestry.chain, trace, overtime_max, |chain, rare| link.correct_claims(chain, rare));
        if let Err(why) = decoded {
            return Err(SystemError::BadArguments { method: "the chain of calls".into(), why: why.to_string().into() });
        }
    }
    Ok(header)
}

/// Finds the method of a call, asks the hooks, and compares the versions of the method.
///
/// `last` holds the target of the previous call, which saves the search if this call has the same one.
///
/// The hooks' refusal comes before any other error, because those describe this node's actors and methods.
fn admit<'a>(
    link: &PeerLink,
    serving: &mut PeerRequests,
    last: &'a mut Option<CalledMethod>,
    call: &mut ArrivedCall,
) -> Result<&'a CalledMethod, Failure> {
    let instance = call.instance;
    let method = call.reply.method();
    let refused = |error| Failure { error, admitted_as: None };
    let other = last.take_if(|last| last.instance != instance || !Arc::ptr_eq(&last.method, method));
    if let Some(last) = last {
        admit_call(link, last.info, &mut call.header).map_err(refused)?;
        return Ok(last);
    }
    let (target, info, types) = match find(link, serving, other, instance, method) {
        Ok(found) => found,
        Err(error) => return Err(failure_of_unknown(link, call, error)),
    };
    admit_call(link, info, &mut call.header).map_err(refused)?;
    let failed = |error| Failure { error, admitted_as: Some(info) };
    if !link.is_trusted()
        && let CallTarget::Actor(actor) = &target
    {
        for extension in link.inner.extensions.iter() {
            extension.check_guest_call(&link.inner, actor, info).map_err(failed)?;
        }
    }
    let compared = serving.compare(method, info, types).map_err(failed)?;
    let is_compared = compared.is_some();
    let written = compared.flatten();
    Ok(last.insert(CalledMethod { instance, target, method: method.clone(), info, types, written, is_compared }))
}

/// Asks the hooks about a call whose actor or method was not found. Their refusal replaces `error`.
#[cold]
fn failure_of_unknown(link: &PeerLink, call: &mut ArrivedCall, error: SystemError) -> Failure {
    let name = &call.reply.method().name;
    let is_for_node = call.instance == NODE_INSTANCE;
    // A peer of a later release must see that this node lacks the operation, so that it can do without it.
    let is_operation = is_operation(call.instance, name);
    match admit_unknown(link, name, is_for_node, &mut call.header) {
        Ok(_) if is_operation => Failure { error, admitted_as: None },
        Ok(method) => Failure { error, admitted_as: Some(method) },
        Err(_) if is_operation => Failure { error: unknown_operation(name, link.inner.id), admitted_as: None },
        Err(refusal) => Failure { error: refusal, admitted_as: None },
    }
}

/// Finds a method, and the actor or extension that runs it. `last` is the previous call's method, whose actor is reused
/// if it has the same instance number.
fn find(
    link: &PeerLink,
    serving: &mut PeerRequests,
    last: Option<CalledMethod>,
    instance: u64,
    method: &RemoteMethod,
) -> Result<(CallTarget, &'static MethodInfo, MethodTypes), SystemError> {
    let unknown = || SystemError::UnknownMethod { method: method.name.clone() };
    let actor = match last {
        Some(CalledMethod { target: CallTarget::Actor(actor), instance: same, .. }) if same == instance => Ok(actor),
        _ => serving.actor(instance),
    };
    let (target, info, types) = match actor {
        Ok(actor) => {
            let (info, types) = actor.method_and_types(method.hash).ok_or_else(unknown)?;
            (CallTarget::Actor(actor), info, types)
        }
        Err(error) => {
            let Some(found) = of_extension(link, instance, method) else { return Err(error) };
            let ExtensionMethod { info, types, begin } = found?;
            (CallTarget::Extension(begin), info, types)
        }
    };
    // The method was found by its hash, which another name may share.
    if *info.name() == *method.name { Ok((target, info, types)) } else { Err(unknown()) }
}

/// Finds a method for an instance number that no actor has.
#[cold]
fn of_extension(link: &PeerLink, instance: u64, method: &RemoteMethod) -> Option<FoundMethod> {
    if instance != NODE_INSTANCE && !link.may_reach(instance) {
        return None;
    }
    let inner = &link.inner;
    inner.extensions.iter().find_map(|extension| extension.method(inner, instance, method))
}

/// Begins a call that is admitted.
#[inline(always)]
fn execute(link: &Arc<PeerLink>, reader: &mut Option<Box<ReaderState>>, callee: &CalledMethod, call: ArrivedCall) {
    let key = call.reply.key();
    let is_slow = callee.is_slow_to_decode(link, &call);
    // The closure takes the parts, because moving the call as a whole costs 1 % of its instructions.
    let ArrivedCall { instance, header, body, compression, reply, inline } = call;
    run_users_code(link, reader, callee.info, key, is_slow, || {
        begin(link, callee, ArrivedCall { instance, header, body, compression, reply, inline })
    });
}

/// Passes a call that the hooks have admitted as one of `method` to the interceptors.
#[inline(never)]
fn execute_intercepted(
    link: &Arc<PeerLink>,
    reader: &mut Option<Box<ReaderState>>,
    method: &'static MethodInfo,
    callee: Result<CalledMethod, SystemError>,
    call: ArrivedCall,
) {
    let key = call.reply.key();
    let is_slow = callee.as_ref().is_ok_and(|callee| callee.is_slow_to_decode(link, &call));
    run_users_code(link, reader, method, key, is_slow, || intercept(link, method, callee, call));
}

/// Decodes the arguments, and begins the call. `begin` returns the token that cancels the call, unless it has
/// ended. If the method blocks, another task takes over, and `reader` is `None` afterwards.
#[inline(always)]
fn run_users_code(
    link: &PeerLink,
    reader: &mut Option<Box<ReaderState>>,
    method: &'static MethodInfo,
    key: Option<InboundKey>,
    is_slow_to_decode: bool,
    begin: impl FnOnce() -> Option<CancelToken>,
) {
    let token = if !link.inner.runtimes.allows_takeover {
        begin()
    } else if !is_slow_to_decode || !link.inner.runtimes.has_workers {
        let _running = RunningMethod::begin(Some(method));
        takeover::offer(reader, begin)
    } else {
        // While long arguments are decoded, another thread runs the other tasks of this one.
        block_in_place(|| takeover::offer(reader, begin))
    };
    if reader.is_none() {
        return after_takeover(link, key.zip(token));
    }
    if let (Some(token), Some(key)) = (token, key) {
        link.running(key, token);
    }
}

/// Cancels the rest of a method that has blocked, if its caller has given up meanwhile.
#[cold]
fn after_takeover(link: &PeerLink, call: Option<(InboundKey, CancelToken)>) {
    // The call's token was not registered while the method blocked, so the new reader could not cancel it.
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
