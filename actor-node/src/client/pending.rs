//! Puts a request into the session of a link, and waits until it is answered or handed over.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker, ready},
};

use actor_core::SystemError;
use actor_wire::now;

use super::{
    reply_cell::{CellContent, ReplyCell},
    request::Request,
};
use crate::{
    actors::held::HeldActor,
    link::shared_session::SentBy,
    node::PeerLink,
    protocol::{CallKey, CastKey, MethodKey, OutgoingCall, ReplyBody, Session},
};

/// Waits for the reply to a call. If dropped early, cancels the call.
pub(crate) struct PendingReply {
    pub(crate) link: Arc<PeerLink>,
    /// This node's structure of the method's types.
    pub(crate) structure: u64,
    key: Option<CallKey>,
    cell: Arc<ReplyCell>,
}

impl PendingReply {
    /// Sends a call. It does not overtake the earlier requests to the actor `behind`, or to its own if that is `None`.
    #[inline(always)]
    pub(crate) fn begin(
        link: Arc<PeerLink>,
        request: &mut Request,
        behind: Option<u64>,
        waker: &Waker,
    ) -> Result<Self, SystemError> {
        let chain = prepare(&link, request)?;
        let untrusted_chain = link.chain_for_untrusted_server(&request.header);
        let mut call = outgoing(&link, request, &chain);
        let body = &mut request.arguments.body;
        let remaining = if request.is_new { call.timeout } else { call.deadline.saturating_duration_since(now()) };
        let cell = Arc::new(ReplyCell::new(waker.clone()));
        let recipient = cell.clone();
        let key = link.session.update(SentBy::LastCaller, |session| {
            link.admit(body.len())?;
            with_chain_for_peer(&link, session, &mut call, untrusted_chain.as_deref(), |session, call| match behind {
                None => session.call_for(Some(recipient), remaining, call, body),
                Some(behind) => session.call_behind(now(), behind, recipient, call, std::mem::take(body)),
            })
        })?;
        Ok(Self { link, structure: call.method.structure, key: Some(key), cell })
    }

    /// Takes the call back if it has not begun, and returns `true` then.
    pub(crate) fn withdraw(&mut self) -> bool {
        self.key.take_if(|key| self.link.with(|session| session.withdraw(now(), *key))).is_some()
    }

    /// Gives the call up in the session. A reply that has arrived already counts as late, and as taken, so that the
    /// link does not expect this caller to call again.
    fn cancel(&self, key: CallKey) {
        if self.cell.abandon() {
            self.link.session.reply_taken();
            self.link.inner.statistics.late_reply();
        }
        self.link.with(|session| session.cancel(now(), key));
    }
}

impl Future for PendingReply {
    type Output = Result<ReplyBody, SystemError>;

    #[inline]
    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Some(key) = self.key else { return Poll::Ready(Err(SystemError::Cancelled)) };
        let reply = match ready!(self.cell.poll(cx.waker())) {
            CellContent::Reply(reply) => {
                self.link.session.reply_taken();
                Ok(reply)
            }
            CellContent::Ended => {
                let arrived = ready!(self.link.with(|session| session.poll_arrived_reply(key, cx.waker())));
                arrived.and_then(|reply| self.link.decompress_reply(reply))
            }
        };
        self.key = None;
        Poll::Ready(reply)
    }
}

impl Drop for PendingReply {
    #[inline]
    fn drop(&mut self) {
        if let Some(key) = self.key.take() {
            self.cancel(key);
        }
    }
}

/// Waits until a cast is handed over. If dropped early, takes the cast back.
pub(crate) struct PendingCast {
    link: Arc<PeerLink>,
    key: Option<CastKey>,
    _held: Option<Arc<HeldActor>>,
}

impl PendingCast {
    pub(crate) fn begin(link: Arc<PeerLink>, request: &mut Request) -> Result<Self, SystemError> {
        let chain = prepare(&link, request)?;
        let untrusted_chain = link.chain_for_untrusted_server(&request.header);
        let mut call = outgoing(&link, request, &chain);
        let body = std::mem::take(&mut request.arguments.body);
        let key = link.with(|session| {
            link.admit(body.len())?;
            let cast = |session: &mut Session, call: &OutgoingCall<'_>| session.cast(now(), call, body);
            with_chain_for_peer(&link, session, &mut call, untrusted_chain.as_deref(), cast)
        })?;
        // Otherwise the release of the last reference could overtake a cast that waits for its actor.
        let held = if key.is_waiting() { link.inner.held.get(&link.held_id(&request.target)) } else { None };
        Ok(Self { link, key: Some(key), _held: held })
    }

    /// Takes the cast back if it has not begun, and returns `true` then.
    pub(crate) fn withdraw(&mut self) -> bool {
        self.key.take_if(|key| self.link.with(|session| session.withdraw_cast(now(), *key))).is_some()
    }
}

impl Future for PendingCast {
    type Output = Result<(), SystemError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Some(key) = self.key else { return Poll::Ready(Err(SystemError::Cancelled)) };
        let polled = self.link.session.update(SentBy::NextOperation, |session| session.poll_cast(key, cx.waker()));
        if polled.is_ready() {
            self.key = None;
        }
        polled
    }
}

impl Drop for PendingCast {
    fn drop(&mut self) {
        if let Some(key) = self.key.take() {
            self.link.with(|session| session.cancel_cast(now(), key));
        }
    }
}

/// Prepares the peer for the references and streams among the arguments, and compresses those. Returns the encoded chain of calls.
#[inline(always)]
fn prepare(link: &PeerLink, request: &mut Request) -> Result<Vec<u8>, SystemError> {
    let Request { target, method, header, arguments, .. } = request;
    link.pass(arguments.references.take(), &mut arguments.body, None)
        .map_err(|what| SystemError::Overloaded { what })?;
    link.compress(target.instance(), method.name(), &mut arguments.body);
    Ok(if link.guest.is_none() { header.encode_chain() } else { link.chain_for_guest(header) })
}

/// Has `send` give a request to the session, with `untrusted_chain` if there is one and the peer is not trusted.
///
/// Only a connection shows whether it is. So a request that has to wait for one keeps both chains.
#[inline(always)]
fn with_chain_for_peer<'a, K>(
    link: &PeerLink,
    session: &mut Session,
    call: &mut OutgoingCall<'a>,
    untrusted_chain: Option<&'a [u8]>,
    send: impl FnOnce(&mut Session, &OutgoingCall<'a>) -> Result<K, SystemError>,
) -> Result<K, SystemError> {
    let mut undecided = None;
    if let Some(chain) = untrusted_chain {
        if !session.is_attached() {
            undecided = Some(chain);
        } else if !link.is_trusted() {
            call.chain = chain;
        }
    }
    let key = send(session, call)?;
    if let Some(chain) = undecided {
        session.set_untrusted_chain(chain);
    }
    Ok(key)
}

/// Returns all that the session sends of a request, except its arguments.
#[inline(always)]
fn outgoing<'a>(
    link: &PeerLink,
    Request { target, method, types, header, .. }: &Request,
    chain: &'a [u8],
) -> OutgoingCall<'a> {
    let structure = types.map_or(0, |types| types.structure(&link.context));
    OutgoingCall {
        instance: target.instance(),
        method: MethodKey { hash: method.hash(), name: method.name(), signature: method.signature(), structure },
        deadline: header.end(),
        timeout: header.timeout,
        overtime_ms: header.overtime_ms(),
        trace: header.trace().map(|trace| trace.to_bytes()),
        chain,
    }
}
