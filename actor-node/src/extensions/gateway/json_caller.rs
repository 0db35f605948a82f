//! Passes a gateway's JSON on to the node on which the actor lives.
//!
//! A type may be written and read in different ways, so its value can change if it is decoded here and encoded again.
//! That is left for calls that the other node does not take in JSON.

use std::{any::Any, task::Waker, time::Duration};

use actor_core::{
    __json::{AnyError, JsonForms, Piece},
    ActorId, AnyRef, BoxFuture, CallError, CallSide, CodecError, DecodeContext, IncomingCall, MethodInfo, Outcome,
    SystemError,
};
use actor_wire::{forms::Refusal, now};
use bytes::Bytes;

use crate::{
    client::{request::Request, send::Reply},
    message::{
        arguments::{NodeDecoder, NodeEncoder},
        encoded::{Encoded, EncodedItems, ErrorJudge, ErrorReport},
        error_policy::without_type,
        stream_list::list_length,
    },
    node::{Inner, Node, PeerLink},
    protocol::ReplyBody,
    server::{
        encoded_reply::{EncodedReply, EncodedResult},
        handler::NodeHandler,
    },
    streams::{remote::Reading, streaming::Streaming},
};

/// Returns `true` if a call in JSON is to be passed on as it is.
pub(super) fn takes_json(
    inner: &Inner,
    (target, method): (&ActorId, &MethodInfo),
    arguments: &Encoded,
    call: &IncomingCall,
) -> bool {
    #[cfg(feature = "entities")]
    if crate::extensions::entities::route::runs_here(inner, target) {
        return false;
    }
    // Only a typed call resumes the stream of a log.
    let may_follow = || method.parameters().iter().any(|parameter| parameter.ty.contains("Cursor"));
    // The result of a call that may be repeated is stored, and may be asked for again in another form.
    call.repeat.is_none() && arguments.streams.is_empty() && target.node() != inner.id && !may_follow()
}

/// Calls an actor of another node, and passes the result to `handler`. If that node does not take the JSON, the call is
/// decoded here and made again with its types.
pub(super) async fn call_in_json(
    actor: AnyRef<Node>,
    body: Bytes,
    mut call: IncomingCall,
    forms: &'static JsonForms,
    mut handler: EncodedReply,
) {
    let inner = handler.inner.clone();
    let method = handler.method;
    let begun = now();
    match pass_on(&actor, body.clone(), call.clone(), &handler).await {
        Ok(Some(result)) => handler.send(result),
        Err(error) => {
            // The client is not shown which address has failed.
            inner.failure_log.note_no_server(method, &error);
            handler.on_failure(error);
        }
        Ok(None) => {
            call.timeout = call.timeout.saturating_sub(now().saturating_duration_since(begun));
            let decoder = NodeDecoder::new(body, Vec::new(), inner.decode_context().with_json(Some(forms)));
            actor.call(method, decoder, NodeHandler::Encoded(handler), call).await;
        }
    }
}

/// Sends the call. Its result is `None` if it was not executed, and has to be made with its types.
fn pass_on(
    actor: &AnyRef<Node>,
    body: Bytes,
    call: IncomingCall,
    handler: &EncodedReply,
) -> BoxFuture<'static, Result<Option<EncodedResult>, SystemError>> {
    let node = Node::without_guard(handler.inner.clone());
    let target = *actor.id();
    let method = handler.method;
    let Some(types) = actor.types_of(method) else {
        return Box::pin(std::future::ready(Ok(None)));
    };
    let mut arguments = NodeEncoder::default();
    arguments.body.put_bytes(body);
    let actor = actor.clone();
    let judge = handler.judge.as_deref().cloned();
    let sending = call.pass_on(&node.clone(), &target, method, |mut header| {
        header.with_rare(|rare| {
            rare.credential = actor.credential().cloned();
            rare.is_json = true;
        });
        Box::pin(async move {
            let deadline = header.end();
            let is_plain = node.inner.extensions.route(&target).is_none();
            let mut request = Request::new(target, method, Some(types), header, arguments);
            request.is_new = true;
            match node.send(request, Waker::noop()).await {
                Ok(Reply::OfPeer { link, body, elapsed, .. }) => {
                    let result = match body {
                        ReplyBody::Value(body) => read_value(&link, body).map(Ok),
                        ReplyBody::Thrown(body) => read_error(&link, &actor, method, body, judge, elapsed).map(Err),
                    };
                    result.map(Some).ok_or_else(|| not_json(method))
                }
                Ok(_) => Err(not_json(method)),
                Err(error) if is_worth_types(&error, !is_plain && now() < deadline) => Ok(None),
                Err(error) => Err(error),
            }
        })
    });
    sending.unwrap_or_else(|error| Box::pin(std::future::ready(Err(error))))
}

/// Returns `true` if a call that has failed in JSON was not executed, and may succeed as a typed call.
///
/// `may_have_come_here` is `true` if the actor can move to this node, and the call still has time.
fn is_worth_types(error: &SystemError, may_have_come_here: bool) -> bool {
    // JSON has names and base64, so it is longer. A typed call through a protocol reports a missing method as a wrong type.
    let is_about_form = matches!(error, SystemError::MessageTooLarge { .. } | SystemError::UnknownMethod { .. });
    error.outcome() == Outcome::NotExecuted
        && (Refusal::of(error) == Some(Refusal::NeedsTypes)
            || is_about_form
            || (error.may_have_moved() && may_have_come_here))
}

fn not_json(method: &MethodInfo) -> SystemError {
    SystemError::BadReply { method: method.name().into(), why: "it is not the JSON that was asked for".into() }
}

/// Reads a result, and begins to read its streams.
fn read_value(link: &PeerLink, mut body: Bytes) -> Option<Encoded> {
    link.decode(&mut body, None, |rest| {
        let value = take_value(rest)?;
        let count = if rest.is_empty() { 0 } else { list_length(rest)? };
        if count > link.inner.limits.streams_max as usize {
            return None;
        }
        let stream =
            |position| Some(Box::pin(Streaming::of_peer(Reading::arrive(position, None)?, take_items)) as EncodedItems);
        Some(Encoded::new(value, (0..count).map(stream).collect::<Option<_>>()?))
    })
}

/// Reads a method's own error: its JSON, followed by the error as nodes encode it.
fn read_error(
    link: &PeerLink,
    actor: &AnyRef<Node>,
    method: &'static MethodInfo,
    mut body: Bytes,
    judge: Option<ErrorJudge>,
    elapsed: Duration,
) -> Option<CallError<Encoded>> {
    let json = take_value(&mut body)?;
    let AnyError { ty, class, value } = actor.decode_error(method, body, &link.context)?;
    link.inner.statistics.failed_after(method, CallSide::Caller, class, elapsed);
    let value = value.as_deref().map(|value| value as &dyn Any);
    if !link.inner.errors.allows_type(ty) {
        return Some(CallError::System(without_type(value.unwrap_or(&()), class)));
    }
    let mut error = Encoded::new(json.clone(), Vec::new());
    let verdict = judge.zip(value).and_then(|(judge, value)| judge(value));
    error.report = Some(Box::new(ErrorReport { json, code: class.code(), verdict }));
    Some(CallError::Actor(error))
}

/// Splits `count` items of a stream off `body`, without decoding them.
fn take_items(body: &mut Bytes, count: usize, _: &DecodeContext, items: &mut Vec<Bytes>) -> Result<(), CodecError> {
    for _ in 0..count {
        items.push(take_value(body).ok_or_else(|| CodecError::new("it is not JSON"))?);
    }
    Ok(())
}

/// Splits one value off the front of `body`, without decoding it.
fn take_value(body: &mut Bytes) -> Option<Bytes> {
    let length = Piece::take_value(&mut &body[..])?.len();
    Some(body.split_to(length))
}
