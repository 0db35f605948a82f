//! Keeps the result of a call encoded, for a caller that does not know its type.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use actor_core::{
    __spans::note_unsent, ActorId, CallError, CallScope, CodecError, DeadLetter, EncodeBuffer, ErrorType, MethodInfo,
    SystemError, TraceParent,
};
use actor_wire::{now, with_shortened_error};
use bytes::Bytes;
use futures_core::Stream;
use tokio::sync::oneshot;

use super::{
    failures::OwnCall,
    json,
    reply::{NodeReply, unanswered},
};
use crate::{
    message::{
        any_value::{Encodable, Thrown},
        encoded::{Encoded, ErrorJudge, ErrorReport},
        error_policy::without_type,
        passing::{Audience, ItemBatch, ItemSource, Passed, noting_for},
    },
    node::Inner,
    protocol::{ItemsPermit, OutgoingItems},
    streams::failure::report_failures,
};

pub(crate) type EncodedResult = Result<Encoded, CallError<Encoded>>;

/// Encodes the result of a call. If it is dropped without one, the call fails.
pub struct EncodedReply {
    pub(crate) inner: Arc<Inner>,
    pub(crate) method: &'static MethodInfo,
    /// The number of the called actor.
    pub(crate) instance: u64,
    /// `None` once the result was sent.
    pub(crate) to: Option<ReplyTo>,
    pub(crate) is_json: bool,
    /// `Stranger` if the result is for the client of a gateway.
    pub(crate) audience: Audience,
    /// `Some` for a gateway that reads the result by its schema. `Some(true)` asks for the encoding with names.
    pub(crate) wants_names: Option<bool>,
    /// Looks at the method's own error before its type is lost. Its result becomes the `verdict` of the `ErrorReport`.
    /// Boxed, so that the handler of a peer's call is cheap to move.
    pub(crate) judge: Option<Box<ErrorJudge>>,
    /// Set if the call goes straight to an actor of this node. A reference counts the failures of its calls itself.
    served: Option<Box<OwnCall>>,
}

/// Where an encoded result goes.
pub(crate) enum ReplyTo {
    /// A caller on this node.
    Caller(oneshot::Sender<EncodedResult>),
    /// A gateway on another node.
    Gateway(Box<NodeReply>),
    /// Nowhere: this is a one-way message to that actor.
    Nowhere(ActorId),
}

const NO_JSON: &str = "it contains a reference to an actor or a stream, which JSON cannot carry";

/// Names for the `is_json` of `EncodedReply::encode`.
const AS_JSON: bool = true;
const AS_BINARY: bool = false;

impl EncodedReply {
    pub(crate) fn new(inner: &Arc<Inner>, method: &'static MethodInfo, to: ReplyTo) -> Self {
        Self {
            inner: inner.clone(),
            method,
            instance: 0,
            to: Some(to),
            is_json: false,
            audience: Audience::ThisNode,
            wants_names: None,
            judge: None,
            served: None,
        }
    }

    /// Notes that the call is passed to an actor of this node, which has to count its failure.
    pub(crate) fn reach_actor(&mut self, actor: ActorId, trace: Option<TraceParent>, client: Option<CallScope>) {
        self.instance = actor.instance();
        self.served = Some(OwnCall::new(&self.inner, actor, self.method, trace, client));
    }

    /// Notes whether the method of a call that has waited has begun.
    pub(crate) fn set_begun(&mut self, has_begun: bool) {
        if let Some(ReplyTo::Gateway(reply)) = &mut self.to {
            reply.call.set_begun(has_begun);
        } else if let Some(call) = &mut self.served {
            call.set_begun(has_begun);
        }
    }

    fn note_failure(&mut self, error: &SystemError) {
        if let Some(call) = &mut self.served {
            call.failed(error);
        }
    }

    pub(crate) fn is_one_way(&self) -> bool {
        matches!(self.to, Some(ReplyTo::Nowhere(_)))
    }

    /// Encodes a result or an error, and takes out its streams. In JSON, a reference to an actor is an error.
    fn encode(&self, value: &dyn Encodable, is_json: bool, audience: Audience) -> Result<Encoded, SystemError> {
        let mut buffer = EncodeBuffer::new();
        buffer.set_json(is_json);
        buffer.want_names(self.wants_names == Some(true));
        buffer.set_for_gateway(self.wants_names.is_some());
        let mut passed = None;
        let mut encoded = noting_for(audience, &mut passed, || value.encode(&mut buffer));
        if is_json && passed.iter().flatten().any(|passed| matches!(passed, Passed::Actor { .. })) {
            encoded = Err(CodecError::new(NO_JSON));
        }
        encoded.map_err(|error| SystemError::BadReply {
            method: self.method.name().into(),
            why: format!("it could not be encoded: {error}").into(),
        })?;
        if let Some(passed) = &mut passed {
            report_failures(passed, &self.inner, self.instance, self.method);
        }
        Ok(Encoded::departing_as(
            buffer,
            passed,
            ItemForm { is_json, is_for_gateway: self.wants_names.is_some(), audience },
        ))
    }

    /// Encodes the method's own error. Gateways show its JSON in every protocol.
    fn encode_error(&self, Thrown { encodable, error }: Thrown<'_>, class: ErrorType) -> Result<Encoded, SystemError> {
        let (encoded, shortened) = with_shortened_error(|| self.encode(encodable, self.is_json, self.audience));
        if let Some(whole) = shortened {
            self.inner.failure_log.note_shortened(self.method.name(), class, &whole);
        }
        let mut encoded = encoded?;
        if let Some(ReplyTo::Caller(_)) = self.to {
            let json = if self.is_json {
                encoded.body.clone()
            } else {
                self.encode(encodable, AS_JSON, self.audience).unwrap_or_default().body
            };
            let verdict = self.judge.as_ref().and_then(|judge| judge(error.value));
            encoded.report = Some(Box::new(ErrorReport { json, code: class.code(), verdict }));
        } else if let Some(ReplyTo::Gateway(reply)) = &self.to {
            // The gateway needs the error's value to choose the status, and may not be able to decode that from the JSON.
            // So it gets the binary encoding, too. Its client never sees that.
            let audience = reply.link.audience();
            let binary = self.encode(encodable, AS_BINARY, audience).unwrap_or_default().body;
            let json = std::mem::replace(&mut encoded.body, binary);
            encoded.report = Some(Box::new(ErrorReport { json, code: class.code(), verdict: None }));
        }
        Ok(encoded)
    }

    pub(crate) fn send(&mut self, result: EncodedResult) {
        if let Err(CallError::System(error)) = &result {
            self.note_failure(error);
        }
        match self.to.take() {
            // The caller may have given up.
            Some(ReplyTo::Caller(caller)) => drop(caller.send(result)),
            Some(ReplyTo::Gateway(reply)) => json::send(*reply, result),
            Some(ReplyTo::Nowhere(_)) | None => {}
        }
    }

    pub(crate) fn returned(mut self, value: &dyn Encodable) {
        let result =
            self.encode(value, self.is_json, self.audience).inspect_err(note_unsent).map_err(CallError::System);
        self.send(result);
    }

    pub(crate) fn threw(mut self, thrown: Thrown<'_>) {
        if let Some(ReplyTo::Gateway(reply)) = &mut self.to {
            reply.count_thrown(thrown.error);
        } else if let Some(call) = &mut self.served {
            if let Some(ReplyTo::Nowhere(_)) = self.to {
                call.set_one_way();
            }
            call.threw(thrown.error);
        }
        let class = thrown.error.class(self.method);
        let error = if self.inner.errors.allows_type(thrown.error.value.type_id()) {
            self.encode_error(thrown, class).map_or_else(CallError::System, CallError::Actor)
        } else {
            CallError::System(without_type(thrown.error.value, class))
        };
        self.send(Err(error));
    }

    pub(crate) fn on_failure(mut self, error: SystemError) {
        if let (Some(ReplyTo::Nowhere(_)), Some(call)) = (&self.to, &mut self.served) {
            call.set_one_way();
        }
        self.note_failure(&error);
        if let Some(ReplyTo::Nowhere(actor)) = self.to {
            return self.inner.dead_letter(&DeadLetter::new(actor.to_string(), self.method.name(), error));
        }
        self.send(Err(CallError::System(self.inner.without_panic_text(error))));
    }
}

impl Drop for EncodedReply {
    fn drop(&mut self) {
        if self.to.is_some() {
            self.send(Err(CallError::System(unanswered(self.method.name()))));
        }
    }
}

impl Encoded {
    /// Takes the streams out of a message that was just encoded.
    pub(crate) fn departing(body: EncodeBuffer, passed: Option<Vec<Passed>>) -> Self {
        Self::departing_as(
            body,
            passed,
            ItemForm { is_json: false, is_for_gateway: false, audience: Audience::ThisNode },
        )
    }

    /// Takes the streams out of a message, and keeps its actors alive.
    fn departing_as(body: EncodeBuffer, passed: Option<Vec<Passed>>, form: ItemForm) -> Self {
        let mut encoded = Self::new(body.into_bytes(), Vec::new());
        for passed in passed.unwrap_or_default() {
            match passed {
                Passed::Departing(stream) => {
                    encoded.streams.push(Box::pin(ReturnedItems { source: Some(stream.source), form }));
                }
                Passed::Actor { keep, .. } => encoded.actors.extend(keep),
                Passed::Arriving(_) => {}
            }
        }
        encoded
    }
}

/// The items of a stream that a method has returned.
struct ReturnedItems {
    /// `None` after the end.
    source: Option<Box<dyn ItemSource>>,
    form: ItemForm,
}

/// How a returned stream encodes its items.
#[derive(Clone, Copy)]
struct ItemForm {
    is_json: bool,
    is_for_gateway: bool,
    audience: Audience,
}

impl Stream for ReturnedItems {
    type Item = Result<Bytes, SystemError>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let ItemForm { is_json, is_for_gateway, audience } = self.form;
        let Some(source) = &mut self.source else { return Poll::Ready(None) };
        let mut items = OutgoingItems::default();
        items.body.set_json(is_json);
        items.body.set_for_gateway(is_for_gateway);
        let room = ItemsPermit { count: 1, bytes: u64::MAX, item_bytes_max: u64::MAX };
        let mut passed = None;
        let polled = noting_for(audience, &mut passed, || {
            ItemBatch::fill(&mut items, &mut **source, cx, room, now(), &mut None)
        });
        let next = match polled {
            Ok(Poll::Pending) => return Poll::Pending,
            // The batch's time was over before its first item, because the thread was interrupted.
            Ok(Poll::Ready(())) if items.count == 0 && items.end.is_none() => {
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
            Ok(Poll::Ready(())) if is_json && passed.is_some() => {
                Some(Err(SystemError::Unencodable { method: source.name().into(), why: NO_JSON.into() }))
            }
            Ok(Poll::Ready(())) if items.count > 0 => Some(Ok(items.body.into_bytes())),
            Ok(Poll::Ready(())) => items.end.and_then(Result::err).map(Err),
            Err(_) => Some(Err(SystemError::Panicked { method: source.name().into(), message: None })),
        };
        if !matches!(next, Some(Ok(_))) {
            self.source = None;
        }
        Poll::Ready(next)
    }
}
