//! Shows an operator the calls that fail on this node: in its counts, its spans and its log.
//!
//! A cell counts a call and opens its span when the method begins. A call that fails earlier gets both here.
//!
//! Each kind of error has at most one warning a minute. A line leaves out the credential that a refusal quotes.

use std::{fmt::Display, sync::Arc, time::Duration};

use actor_core::{
    __macro::MethodParts, __spans::note_refusal, ActorId, CallScope, CallSide, DeadLetter, DeadLetterLog, ErrorType,
    Header, LogLimit, MethodInfo, OneLine, Outcome, OwnError, SystemError, TraceParent,
};
use actor_wire::{Instant, forms::Refusal, now};

use super::admission::{is_refusal, listed_method};
use crate::{
    node::{Inner, PeerLink},
    operation_names::{NODE_INSTANCE, OPERATION_PREFIX},
    protocol::{CloseReason, InboundCall, RemoteMethod},
};

const TARGET: &str = "distributed_actor";
/// The target of the lines about this node's own calls. The testkit does not count them as a reaction to a peer.
const CALLER_TARGET: &str = "distributed_actor::caller";

/// A shorter credential is no secret, and would be found in the words of any text.
const SECRET_LENGTH_MIN: usize = 4;

/// Stands for all methods that this program does not have, so that a peer cannot add counters. The name is OpenTelemetry's.
static OTHER_METHOD: MethodInfo = MethodInfo::new(MethodParts { name: "_OTHER", ..MethodParts::BLANK });

/// What is needed to report the failure of a call that this node serves.
pub(crate) struct CallRecord {
    /// `None` until the method is found.
    method: Option<&'static MethodInfo>,
    stage: Stage,
    is_one_way: bool,
    /// Set only if a subscriber may want the call's span.
    trace: Option<Box<TraceParent>>,
    /// The deadline and the timeout of a peer's call that has reached its actor.
    ///
    /// The timeout is in nanoseconds, which keeps a `NodeReply` within 128 bytes. Each move of a larger one calls `memcpy`.
    limit: Option<(Instant, u64)>,
}

/// The record of a call that this node or its gateway passes to one of the node's actors.
pub struct OwnCall {
    inner: Arc<Inner>,
    actor: ActorId,
    /// The scope that has the client of a gateway.
    client: Option<CallScope>,
    record: CallRecord,
}

/// How far a call has come.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// Its method has not begun.
    Arrived,
    /// Its actor has it. The outcome of an error shows whether the method has begun.
    AtActor,
    Begun,
    /// Its failure was reported, or will be reported elsewhere.
    Reported,
}

/// The way of a call that this node serves.
#[derive(Clone, Copy)]
pub(crate) struct Served<'a> {
    pub(crate) inner: &'a Inner,
    pub(crate) actor: ActorId,
    pub(crate) from: Caller<'a>,
}

/// Where a call comes from.
#[derive(Clone, Copy)]
pub(crate) enum Caller<'a> {
    Peer(&'a PeerLink),
    /// This node, or the client of one of its gateways, which is the peer of this scope.
    Own(Option<&'a CallScope>),
}

/// Limits the warnings about failed calls. Each part has its own limit, so that a stranger's calls cannot hide the others.
#[derive(Default)]
pub(crate) struct FailureLog {
    refused: LogLimit,
    failed: LogLimit,
    no_server: LogLimit,
    shortened: LogLimit,
    other_version: LogLimit,
    dead_letters: DeadLetterLog,
    unconfirmed: LogLimit,
    not_stopped: LogLimit,
    /// Each admits one timeout of a method in a minute, which then gets no warning.
    spared_timeouts: [LogLimit; 2],
}

impl CallRecord {
    /// A record that reports nothing.
    pub(crate) const NONE: Self =
        Self { method: None, stage: Stage::Reported, trace: None, is_one_way: false, limit: None };

    /// Creates the record of a peer's request.
    #[inline]
    pub(crate) fn of_peer(inner: &Inner, call: &InboundCall) -> Self {
        let trace = if inner.settings.wants_spans() { trace_of(call) } else { None };
        Self { method: None, stage: Stage::Arrived, trace, is_one_way: false, limit: None }
    }

    /// Creates the record of a call that this node passes to one of its actors.
    fn at_actor(inner: &Inner, method: &'static MethodInfo, trace: Option<TraceParent>) -> Self {
        let trace = if inner.settings.wants_spans() { trace.map(Box::new) } else { None };
        Self { method: Some(method), stage: Stage::AtActor, trace, is_one_way: false, limit: None }
    }

    /// Notes that the call is a one-way message. Its failure then gets no warning here, because its dead letter has one.
    pub(crate) fn set_one_way(&mut self) {
        self.is_one_way = true;
    }

    /// Notes that the call is passed to its actor.
    #[inline]
    pub(crate) fn reach_actor(&mut self, method: &'static MethodInfo, header: &Header) {
        self.limit = header.deadline.map(|deadline| (deadline, header.timeout.as_nanos() as u64));
        self.method = Some(method);
        self.stage = Stage::AtActor;
    }

    /// Counts a call that begins without a cell.
    pub(crate) fn begin(&mut self, inner: &Inner, method: &'static MethodInfo) {
        inner.statistics.count(method, CallSide::Callee);
        self.method = Some(method);
        self.stage = Stage::Begun;
    }

    /// Notes whether the method of a call that has waited has begun.
    pub(crate) fn set_begun(&mut self, has_begun: bool) {
        if self.stage == Stage::AtActor {
            self.stage = if has_begun { Stage::Begun } else { Stage::Arrived };
        }
    }

    /// Returns the error that the caller has had, if its deadline has passed. A method may run to its end all the same.
    pub(crate) fn missed_deadline(&self) -> Option<SystemError> {
        let (deadline, nanos) = self.limit?;
        let after = Duration::from_nanos(nanos);
        if now() >= deadline { Some(SystemError::Deadline { after, outcome: Outcome::Unknown }) } else { None }
    }

    /// Finds out as which method a peer's request counts. The operations of the node are no calls, and do not count.
    pub(crate) fn identify(&mut self, instance: u64, called: &RemoteMethod) {
        if self.method.is_some() || self.stage == Stage::Reported {
            return;
        }
        let is_for_node = instance == NODE_INSTANCE;
        if !(is_for_node && called.name.starts_with(OPERATION_PREFIX)) {
            self.method = Some(listed_method(&called.name, is_for_node).unwrap_or(&OTHER_METHOD));
        }
    }

    /// Returns the method, once it is found.
    pub(crate) fn method(&self) -> Option<&'static MethodInfo> {
        self.method
    }

    /// Counts the method's own error, and returns its class. The call counts once, even if that error cannot be sent.
    pub(crate) fn threw(&mut self, call: Served<'_>, error: OwnError<'_>) -> ErrorType {
        let class = error.class(self.method.unwrap_or(&OTHER_METHOD));
        let statistics = &call.inner.statistics;
        match self.take() {
            // The dead letter has the warning.
            Some((method, _)) if self.is_one_way => {
                statistics.count_error(method, CallSide::Callee, &call.actor, class, &|| error.text(method))
            }
            Some((method, _)) => statistics.threw(method, CallSide::Callee, &call.actor, class, &|| error.text(method)),
            None => {}
        }
        class
    }

    /// Reports that the call has failed. Later failures are ignored.
    #[cold]
    pub(crate) fn failed(&mut self, call: Served<'_>, error: &SystemError) {
        let Some((method, stage)) = self.take() else { return };
        // The call is sent again at once, with its types.
        if Refusal::of(error) == Some(Refusal::NeedsTypes) {
            return;
        }
        let has_begun = stage == Stage::Begun || (stage == Stage::AtActor && error.outcome() != Outcome::NotExecuted);
        let class = ErrorType::of(error).with_begun(has_begun);
        call.inner.statistics.failed_with(method, CallSide::Callee, &call.actor, class, &|| error.to_string());
        if !has_begun {
            if let Some((deadline, nanos)) = self.limit {
                let waited = Duration::from_nanos(nanos).saturating_sub(deadline.saturating_duration_since(now()));
                call.inner.statistics.refused_after(method, class, waited);
            }
            note_refusal(&call.inner.settings, method, &call.actor, self.trace.as_deref().copied(), error);
        }
        if needs_attention(error) && !self.is_one_way {
            call.warn(method, has_begun, error);
        }
    }

    /// Reports that the call is refused.
    #[cold]
    pub(crate) fn refused(&mut self, call: Served<'_>, header: &Header, error: &SystemError) {
        self.failed(call, &without_credential(header, error));
    }

    /// Returns the method and the stage of a call that counts, and was not reported before.
    fn take(&mut self) -> Option<(&'static MethodInfo, Stage)> {
        let stage = std::mem::replace(&mut self.stage, Stage::Reported);
        if stage == Stage::Reported { None } else { Some((self.method?, stage)) }
    }
}

/// Returns a refusal without the credential, which a hook or an interceptor may have quoted.
pub(super) fn without_credential(header: &Header, error: &SystemError) -> SystemError {
    let credential = header.rare.as_ref().and_then(|rare| rare.credential.as_ref());
    let secret = credential.map_or("", |credential| credential.reveal());
    match error {
        _ if error.retry_after().is_some() => error.clone(),
        SystemError::Unauthorized { why } => SystemError::Unauthorized { why: without(secret, why).into() },
        SystemError::Overloaded { what } => SystemError::Overloaded { what: without(secret, what).into() },
        _ => error.clone(),
    }
}

/// Returns what the log may say about the failure of a call, which has come over the link `from` if over any. `details`
/// names what has the rest.
fn cause_of(error: &SystemError, from: Option<&PeerLink>, details: &str) -> String {
    // The reason of this error may quote an argument.
    let SystemError::BadArguments { .. } = error else { return error.to_string() };
    let is_of_guest = from.is_some_and(|link| !link.is_trusted());
    let reference = if is_of_guest { ", or have a reference that this node has not given to the guest" } else { "" };
    format!("its arguments could not be decoded{reference}; {details} says why")
}

/// Removes a secret from a text, also where it is quoted as by `Debug`, or without the white space around it.
fn without(secret: &str, text: &str) -> String {
    let escaped = secret.escape_debug().to_string();
    let trimmed = secret.trim_matches(|character: char| character.is_whitespace() || character == '"');
    let mut text = text.to_owned();
    for form in [&escaped, trimmed] {
        if form.len() >= SECRET_LENGTH_MIN {
            text = text.replace(form, "<credential>");
        }
    }
    text
}

#[cold]
fn trace_of(call: &InboundCall) -> Option<Box<TraceParent>> {
    let bytes = call.ancestry.as_ref()?.trace.as_ref()?;
    TraceParent::from_bytes(bytes).map(Box::new)
}

/// Returns `false` for the errors that calls also have while all is well, and for those whose cause has a line of its own.
fn needs_attention(error: &SystemError) -> bool {
    !matches!(
        error,
        SystemError::Cancelled
            | SystemError::ShuttingDown
            | SystemError::UnknownActor { .. }
            | SystemError::ActorStopped { .. }
            | SystemError::WrongNode { .. }
            | SystemError::NameTaken { .. }
            | SystemError::Storage { .. }
    )
}

impl OwnCall {
    pub(crate) fn new(
        inner: &Arc<Inner>,
        actor: ActorId,
        method: &'static MethodInfo,
        trace: Option<TraceParent>,
        client: Option<CallScope>,
    ) -> Box<Self> {
        Box::new(Self { inner: inner.clone(), actor, client, record: CallRecord::at_actor(inner, method, trace) })
    }

    pub(crate) fn set_one_way(&mut self) {
        self.record.set_one_way();
    }

    pub(crate) fn set_begun(&mut self, has_begun: bool) {
        self.record.set_begun(has_begun);
    }

    pub(crate) fn threw(&mut self, error: OwnError<'_>) {
        self.record
            .threw(Served { inner: &self.inner, actor: self.actor, from: Caller::Own(self.client.as_ref()) }, error);
    }

    pub(crate) fn failed(&mut self, error: &SystemError) {
        self.record
            .failed(Served { inner: &self.inner, actor: self.actor, from: Caller::Own(self.client.as_ref()) }, error);
    }
}

impl<'a> Served<'a> {
    /// Describes a peer's call of the actor with this number.
    pub(crate) fn of_peer(link: &'a PeerLink, instance: u64) -> Self {
        Self { inner: &link.inner, actor: ActorId::new(link.inner.id, instance), from: Caller::Peer(link) }
    }

    /// Describes a call of this node or of a gateway's client, which has this header.
    pub(crate) fn of_own(inner: &'a Inner, actor: ActorId, header: &'a Header) -> Self {
        Self { inner, actor, from: Caller::Own(header.parent.as_ref()) }
    }

    /// Reports a call that is refused on its way from a gateway, or a subscription.
    #[cold]
    pub(crate) fn refuse(self, method: &'static MethodInfo, header: &Header, error: &SystemError) {
        let mut record = CallRecord::at_actor(self.inner, method, header.trace());
        record.stage = Stage::Arrived;
        record.refused(self, header, error);
    }

    /// Writes a warning, once a minute for each kind of error.
    fn warn(self, method: &'static MethodInfo, has_begun: bool, error: &SystemError) {
        let log = &self.inner.failure_log;
        // A timeout or two may be only a caller's impatience.
        let spares = |limit: &LogLimit| limit.admit(method.name()).is_some();
        if matches!(error, SystemError::Deadline { .. }) && log.spared_timeouts.iter().any(spares) {
            return;
        }
        let limit = if has_begun { &log.failed } else { &log.refused };
        let Some(line) = limit.admit((error.variant_name(), error.code())) else { return };
        let (link, remote) = match self.from {
            Caller::Peer(link) => (Some(link), link.identity.get().map(|peer| peer.remote().to_string())),
            Caller::Own(scope) => (None, scope.and_then(CallScope::peer).map(|client| client.address().to_owned())),
        };
        let cause = cause_of(error, link, "the caller's error");
        tracing::warn!(
            target: TARGET,
            method = method.name(),
            actor = %self.actor,
            remote = remote.map(|remote| tracing::field::display(OneLine(remote))),
            error = %OneLine(cause),
            skipped = line.skipped,
            "a call {}",
            if has_begun { "has failed" } else { "was refused" }
        );
    }
}

/// Counts a peer's request that gets no answer from a `NodeReply`. Writes no warning.
#[cold]
pub(crate) fn report_dropped(link: &PeerLink, instance: u64, called: &RemoteMethod, error: &SystemError) {
    let mut record = CallRecord { stage: Stage::Arrived, is_one_way: true, ..CallRecord::NONE };
    record.identify(instance, called);
    record.failed(Served::of_peer(link, instance), error);
}

impl FailureLog {
    /// Writes a warning for a dead letter, which has come over the link `from` if over any.
    pub(crate) fn note_dead_letter(&self, from: Option<&PeerLink>, letter: &DeadLetter) {
        // The node's own messages fail while all is well, as when both nodes shut down.
        if letter.method.starts_with(OPERATION_PREFIX) && !needs_attention(&letter.error) {
            return;
        }
        let cause = cause_of(&letter.error, from, "the dead letter in `NodeBuilder::on_dead_letter`");
        let remote = from.and_then(|link| link.identity.get()).map(|peer| peer.remote());
        self.dead_letters.note(letter, &cause, remote.as_ref().map(|remote| remote as _));
    }

    /// Logs the messages that were in the network when a connection ended. That is a warning, unless a guest has left.
    #[cold]
    pub(crate) fn note_unconfirmed(&self, link: &PeerLink, messages: usize, why: &CloseReason) {
        const TEXT: &str = "a connection has ended, and the latest one-way messages on it may not have arrived";
        let peer = link.peer();
        let is_guest = link.guest.is_some();
        let Some(line) = self.unconfirmed.admit((!is_guest).then_some(peer)) else { return };
        let why = OneLine(why);
        if is_guest {
            tracing::info!(target: CALLER_TARGET, %peer, messages, %why, skipped = line.skipped, "{TEXT}");
        } else {
            tracing::warn!(target: CALLER_TARGET, %peer, messages, %why, skipped = line.skipped, "{TEXT}");
        }
    }

    /// Writes the whole text of a method's error, of which a guest or the client of a gateway gets only the beginning.
    #[cold]
    pub(crate) fn note_shortened(&self, method: &str, class: ErrorType, whole: &str) {
        // A fault has its own line, and any other code that the error states is quiet.
        if class.code().is_fault() || class.stated_code().is_some() {
            return;
        }
        if let Some(line) = self.shortened.admit(method) {
            tracing::warn!(
                target: TARGET,
                method = %OneLine(method),
                error = %OneLine(whole),
                skipped = line.skipped,
                "a method has failed, and its untrusted caller gets only the beginning of this error"
            );
        }
    }

    /// Writes why a peer's version of a method does not fit this node's. `why` names types and fields, and quotes no value.
    #[cold]
    pub(crate) fn note_other_version(&self, link: &PeerLink, method: &'static MethodInfo, why: &dyn Display) {
        if let Some(line) = self.other_version.admit(method.name()) {
            tracing::warn!(
                target: TARGET,
                method = method.name(),
                remote = link.identity.get().map(|peer| tracing::field::display(OneLine(peer.remote()))),
                why = %OneLine(why),
                skipped = line.skipped,
                "a caller has a version of a method that does not fit this one"
            );
        }
    }

    /// Writes a warning if another node has refused to stop an actor. The result of `stop` is easy to ignore.
    pub(crate) fn note_not_stopped(&self, actor: &ActorId, error: &SystemError) {
        if is_refusal(error)
            && let Some(line) = self.not_stopped.admit(())
        {
            let error = OneLine(error);
            tracing::warn!(target: CALLER_TARGET, %actor, %error, skipped = line.skipped, "a node has refused to stop an actor");
        }
    }

    /// Writes a warning if a call of this node has found no server, which therefore cannot report it.
    pub(crate) fn note_no_server(&self, method: &'static MethodInfo, error: &SystemError) {
        let is_unseen = matches!(
            error,
            SystemError::Connect { .. }
                | SystemError::UnknownName { .. }
                | SystemError::WrongType { .. }
                | SystemError::WrongNode { .. }
        );
        if is_unseen && let Some(line) = self.no_server.admit(ErrorType::of(error).name()) {
            let error = OneLine(error);
            tracing::warn!(target: CALLER_TARGET, method = method.name(), %error, skipped = line.skipped, "a call has found no server");
        }
    }
}
