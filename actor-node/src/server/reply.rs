//! Sends the results of a peer's calls.

use std::sync::Arc;

use actor_core::{
    __intercept::Observer, __spans::note_unsent, ActorId, Code, Codec, CodecError, DeadLetter, EncodeBuffer, ErrorType,
    Header, OnceId, OnceReply, Outcome, OwnError, Postcard, ResultHandler, SystemError,
};
use actor_wire::with_shortened_error;
use bytes::Bytes;

use super::failures::{CallRecord, Served, without_credential};
use crate::{
    connect::logouts::CallLogin,
    message::{
        any_value::{Encodable, Thrown},
        error_policy::without_type,
        passing::{Passed, noting_for},
    },
    node::PeerLink,
    protocol::{InboundCall, InboundCastKey, InboundKey, RemoteMethod, Reply},
    streams::failure::report_failures,
};

/// What a peer has sent: a call that waits for a reply, or a cast that takes up room.
pub(crate) enum InboundKind {
    Call(InboundKey),
    /// The key is `None` once the cast's room was freed.
    Cast(Option<InboundCastKey>),
    /// A call that is to take effect once. Its result is stored before it is sent.
    Once(Arc<OnceReply>),
}

/// Answers one call of a peer, exactly once. If it is dropped without an answer, the call fails.
pub struct NodeReply {
    pub(crate) link: Arc<PeerLink>,
    kind: InboundKind,
    instance: u64,
    method: Arc<RemoteMethod>,
    pub(crate) call: CallRecord,
    pub(crate) login: CallLogin,
    /// Set if interceptors wait for the end of the call.
    observer: Option<Observer>,
    answered: bool,
}

impl NodeReply {
    #[inline]
    pub(crate) fn new(link: Arc<PeerLink>, kind: InboundKind, request: InboundCall) -> Self {
        let call = CallRecord::of_peer(&link.inner, &request);
        Self::of_parts(link, kind, request.instance, request.method, call)
    }

    #[inline]
    pub(super) fn of_parts(
        link: Arc<PeerLink>,
        kind: InboundKind,
        instance: u64,
        method: Arc<RemoteMethod>,
        call: CallRecord,
    ) -> Self {
        if matches!(kind, InboundKind::Cast(_)) {
            link.cast_begun();
        }
        let login = CallLogin::begin(&link.inner);
        Self { link, kind, instance, method, call, login, observer: None, answered: false }
    }

    /// Has the end of the call reported to its interceptors.
    pub(crate) fn observe(&mut self, observer: Observer) {
        self.observer = Some(observer);
    }

    /// Counts the method's own error, and returns its class.
    pub(crate) fn count_thrown(&mut self, error: OwnError<'_>) -> ErrorType {
        if self.is_one_way() {
            self.call.set_one_way();
        }
        self.call.threw(Served::of_peer(&self.link, self.instance), error)
    }

    /// Returns the number of the called actor.
    pub(super) fn instance(&self) -> u64 {
        self.instance
    }

    /// Returns the call's key, if the call can be cancelled.
    pub(crate) fn key(&self) -> Option<InboundKey> {
        match self.kind {
            InboundKind::Call(key) => Some(key),
            InboundKind::Cast(_) | InboundKind::Once(_) => None,
        }
    }

    /// Returns the method, as described by the peer.
    pub(crate) fn method(&self) -> &Arc<RemoteMethod> {
        &self.method
    }

    pub(crate) fn fail(mut self, error: SystemError) {
        self.failed(error);
    }

    /// Fails a call that the hooks or the interceptors may have seen. Only the caller gets a credential that `error` quotes.
    #[cold]
    pub(crate) fn refuse(mut self, header: &Header, error: SystemError) {
        let hidden = without_credential(header, &error);
        self.note_failure(&hidden);
        self.failed(if self.is_one_way() { hidden } else { error });
    }

    /// Redirects the result of a call that is to take effect once. The result goes to the returned `OnceReply`, which has it
    /// stored, and only then sends it to the peer.
    #[inline(never)]
    pub(crate) fn record(&mut self, id: OnceId) -> Arc<OnceReply> {
        let link = self.link.clone();
        let method = self.method.clone();
        // A second `NodeReply` takes over the peer's call. `Cast(None)` is only a placeholder until `once` exists.
        let kind = std::mem::replace(&mut self.kind, InboundKind::Cast(None));
        let login = self.login.clone();
        let to_peer =
            Self { link, kind, method, call: CallRecord::NONE, login, observer: self.observer.take(), ..*self };
        let once = OnceReply::new(id, move |result| match result {
            Ok(result) => to_peer.send_recorded(result),
            Err(error) => to_peer.fail(error),
        });
        let link = self.link.clone();
        once.on_repeat(Box::new(move |encode| link.pass_again(encode)));
        self.kind = InboundKind::Once(once.clone());
        once
    }

    /// Sends a result that is stored, and so is encoded already.
    fn send_recorded(mut self, result: Bytes) {
        let (is_value, result) = OnceReply::split(result);
        let mut thrown = None;
        if !is_value {
            // Only interceptors need the code, and only they know the method here.
            let code_for = |observer: &Observer| {
                let call = observer.call();
                ErrorType::of_encoded(call.method, call.types, &result, &self.link.context).code()
            };
            thrown = Some(self.observer.as_ref().map_or(Code::Unknown, code_for));
        }
        self.answer(thrown, |body| {
            body.put_bytes(result);
            Ok(())
        });
    }

    /// Answers with the method's value.
    #[inline]
    pub(crate) fn returned(mut self, value: &dyn Encodable) {
        self.answer(None, |body| value.encode(body));
    }

    /// Answers with the method's own error.
    pub(crate) fn threw(mut self, Thrown { encodable, error }: Thrown<'_>) {
        let class = self.count_thrown(error);
        // The cell has reported the error of a message.
        if self.is_one_way() || self.link.inner.errors.allows_type(error.value.type_id()) {
            let thrown = Some(class.code());
            let ((), shortened) = with_shortened_error(|| self.answer(thrown, |body| encodable.encode(body)));
            if let Some(whole) = shortened {
                self.link.inner.failure_log.note_shortened(&self.method.name, class, &whole);
            }
        } else {
            self.failed(without_type(error.value, class));
        }
    }

    /// Answers with the value that `encode` writes: the result, or the method's own error if `thrown` has its code.
    pub(crate) fn answer(
        &mut self,
        thrown: Option<Code>,
        encode: impl FnOnce(&mut EncodeBuffer) -> Result<(), CodecError>,
    ) {
        if matches!(self.kind, InboundKind::Cast(_)) {
            self.report(Ok(thrown));
            return self.done();
        }
        let mut buffer = EncodeBuffer::new();
        let mut noted = None;
        let encoded = noting_for(self.link.audience(), &mut noted, || encode(&mut buffer));
        match (encoded, noted) {
            (Ok(()), None) => self.send(thrown, &mut buffer),
            (encoded, references) => self.pass_and_send(thrown, &mut buffer, encoded, references),
        }
    }

    /// Sends a result that refers to actors or streams, or fails the call if the result could not be encoded.
    fn pass_and_send(
        &mut self,
        thrown: Option<Code>,
        body: &mut EncodeBuffer,
        encoded: Result<(), CodecError>,
        mut references: Option<Vec<Passed>>,
    ) {
        if let (Some(method), Some(references)) = (self.call.method(), &mut references) {
            report_failures(references, &self.link.inner, self.instance, method);
        }
        let encoded = encoded.map_err(|error| format!("it could not be encoded: {error}").into());
        match encoded.and_then(|()| self.link.pass(references, body, self.login.get())) {
            Ok(()) => self.send(thrown, body),
            Err(why) => {
                let error = SystemError::BadReply { method: self.method.name.clone(), why };
                note_unsent(&error);
                self.failed(error);
            }
        }
    }

    /// Reports a failure: to the caller, to the `OnceReply`, or as a dead letter if the request is a cast.
    fn failed(&mut self, error: SystemError) {
        // Set this first: if the code below panics, the drop must not answer again.
        self.answered = true;
        self.note_failure(&error);
        let observed = self.observer.take().map(|observer| (observer, error.clone()));
        let error = self.link.inner.without_panic_text(error);
        match &self.kind {
            &InboundKind::Call(key) => {
                let is_gone = matches!(
                    error,
                    SystemError::UnknownActor { .. } | SystemError::ActorStopped { outcome: Outcome::NotExecuted }
                );
                // If the call went to the number of a name, that number ends, so that no later call overtakes this one when
                // it is sent again. All clients share the number, so it stays if this guest has merely lost its right.
                if is_gone && self.link.may_reach(self.instance) {
                    self.link.inner.kept.retire_name_number(self.instance);
                }
                self.link.no_longer_running(key);
                let error = self.link.as_shown(error);
                self.link.with(|session| session.reply(key, Reply::System(error)));
            }
            InboundKind::Once(once) => once.fail(error),
            InboundKind::Cast(_) => {
                let actor = ActorId::new(self.link.inner.id, self.instance).to_string();
                self.link.inner.dead_letter_from(Some(&self.link), &DeadLetter::new(actor, &*self.method.name, error));
                self.done();
            }
        }
        if let Some((observer, error)) = observed {
            observer.failed(&error);
        }
    }

    /// Sends an encoded result, or passes it to the `OnceReply`. The caller gets an error instead if the result is too long.
    fn send(&mut self, thrown: Option<Code>, body: &mut EncodeBuffer) {
        self.answered = true;
        let key = match &self.kind {
            InboundKind::Call(key) => *key,
            InboundKind::Once(once) => {
                body.fit(self.link.session.peek(|session| session.agreed().message_length_max));
                once.record(thrown.is_none(), &std::mem::take(body).into_bytes());
                return self.note_if_late();
            }
            InboundKind::Cast(_) => return,
        };
        self.link.compress(self.instance, &self.method.name, body);
        self.link.no_longer_running(key);
        let is_slow_to_drop = body.has_many_parts();
        let mut failure = None;
        let mut is_wanted = true;
        let is_taken = self.link.with_reply(|session| {
            is_wanted = session.is_wanted(key);
            body.fit(session.agreed().message_length_max);
            let length = body.len() as u64;
            let limit = session.agreed().message_length_max;
            if length > limit {
                let error = failure.insert(SystemError::ReplyTooLarge { length, limit });
                return session.reply(key, Reply::System(error.clone()));
            }
            session.reply_with(key, thrown.is_some(), body)
        });
        if !is_taken {
            self.link.inner.statistics.late_reply();
        } else if is_slow_to_drop {
            self.link.send_reply_early();
        }
        if let Some(error) = &failure {
            note_unsent(error);
            self.note_failure(error);
        }
        if !is_wanted {
            self.note_if_late();
        }
        self.report(failure.as_ref().map_or(Ok(thrown), Err));
    }

    /// Reports a call whose method has returned after its deadline.
    fn note_if_late(&mut self) {
        if let Some(error) = self.call.missed_deadline() {
            note_unsent(&error);
            self.note_failure(&error);
        }
    }

    #[cold]
    fn note_failure(&mut self, error: &SystemError) {
        self.call.identify(self.instance, &self.method);
        if self.is_one_way() {
            self.call.set_one_way();
        }
        self.call.failed(Served::of_peer(&self.link, self.instance), error);
    }

    /// Tells the interceptors how the call has ended. `Ok` has the code of the method's own error, if there is one.
    #[inline]
    fn report(&mut self, end: Result<Option<Code>, &SystemError>) {
        let Some(observer) = self.observer.take() else { return };
        match end {
            Ok(thrown) => observer.replied(thrown),
            Err(error) => observer.failed(error),
        }
    }

    /// Fails the call, unless its `OnceReply` has a result from elsewhere, such as the stored one of an earlier attempt.
    #[cold]
    fn end_unanswered(&mut self) {
        let result = if let InboundKind::Once(once) = &self.kind { once.result() } else { None };
        match result {
            Some(Ok(_)) => {}
            Some(Err(error)) => self.note_failure(&error),
            None => self.failed(unanswered(&self.method.name)),
        }
    }

    /// Marks a cast as done, and frees its room.
    fn done(&mut self) {
        self.answered = true;
        if let InboundKind::Cast(key) = &mut self.kind
            && let Some(key) = key.take()
        {
            self.link.cast_ended();
            self.link.with(|session| session.cast_done(key));
        }
    }
}

impl ResultHandler for NodeReply {
    type Requirement = Postcard;

    #[inline]
    fn on_return<T: 'static>(self, value: &T)
    where
        Postcard: Codec<T>,
    {
        self.returned(value);
    }

    fn on_throw<E: 'static>(self, error: &E)
    where
        Postcard: Codec<E>,
    {
        self.threw(Thrown::of(error));
    }

    fn on_failure(mut self, error: SystemError) {
        self.failed(error);
    }

    fn is_one_way(&self) -> bool {
        matches!(self.kind, InboundKind::Cast(_))
    }

    fn on_forwarded(mut self) {
        self.report(Ok(None));
        self.done();
    }

    fn __set_begun(&mut self, has_begun: bool) {
        self.call.set_begun(has_begun);
    }
}

impl Drop for NodeReply {
    /// Fails a call that was not answered, because its actor panicked or stopped.
    fn drop(&mut self) {
        if !self.answered {
            self.end_unanswered();
        }
    }
}

/// Returns the error of a call whose handler is dropped without an answer.
pub(super) fn unanswered(method: &str) -> SystemError {
    if std::thread::panicking() {
        SystemError::Panicked { method: method.into(), message: None }
    } else {
        SystemError::ActorStopped { outcome: Outcome::Unknown }
    }
}
