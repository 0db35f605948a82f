//! The reply that a local caller waits for.

use std::{sync::Arc, task::Waker};

use super::{
    ActorCell,
    parts::CallParts,
    reply_cell::{ReplyCell, ReplyReceiver},
    result_to::{Receiver, ResultCell},
};
use crate::{
    ActorSystem, CancelToken, MethodInfo,
    context::{header::Header, method_ending::MethodEnding},
    scheduler::tick::Listed,
};

/// The cell in which a queued call gets its result, and what its caller needs to give up.
pub(crate) struct PendingReply<S: ActorSystem> {
    pub(crate) cell: Arc<ResultCell<S>>,
    pub(crate) method: &'static MethodInfo,
    /// The times of the call. Once its deadline has passed, the overtime takes its place.
    pub(crate) times: Header,
    /// Tells the method that its caller has given up.
    pub(crate) cancel: Option<CancelToken>,
}

impl<S: ActorSystem> PendingReply<S> {
    /// Returns the caller's side of a call, and the job's side. That has no span yet.
    ///
    /// The reply wakes `caller`, even if that has not polled for it.
    #[inline]
    pub(crate) fn new(
        actor: &ActorCell<S>,
        header: Header,
        method: &'static MethodInfo,
        delegates: bool,
        caller: Option<Waker>,
    ) -> (Self, Box<CallParts>) {
        let cell = Arc::new(ReplyCell::waking(caller));
        let cancel = cancel_token(actor, &header, method, delegates);
        let reply = Self { cell: cell.clone(), method, times: header.times(), cancel: cancel.clone() };
        let may_be_shed = !method.is_urgent() && !header.is_live();
        (
            reply,
            Box::new(CallParts {
                answer: Some(cell),
                header,
                cancel,
                is_local: true,
                may_be_shed,
                ..CallParts::default()
            }),
        )
    }

    /// Returns where the result of a job goes that waits for its turn.
    pub(crate) fn receiver(&self) -> Receiver<S> {
        Receiver::Caller(self.cell.clone())
    }

    /// Returns where the result of a method goes that has begun.
    pub(crate) fn of_begun_method(&self) -> Receiver<S> {
        self.cell.begin();
        self.receiver()
    }

    /// Returns what wakes the caller at the tick, so that it watches its deadline.
    pub(crate) fn listed(&self) -> Arc<dyn Listed> {
        self.cell.clone()
    }
}

/// Returns a token for a local call, if the method has to learn that its caller has given up.
///
/// That is so if giving up may cancel the method or its delegated reply. It is also so if the method may call back: that is no
/// deadlock once the caller no longer waits.
#[inline]
fn cancel_token<S: ActorSystem>(
    actor: &ActorCell<S>,
    header: &Header,
    method: &MethodInfo,
    delegates: bool,
) -> Option<CancelToken> {
    let may_call_back = header.parent.is_some() && (method.is_async() || method.uses_context());
    let may_be_cut = || method.is_async() && actor.ending_of(method) == MethodEnding::Cancellable;
    if delegates || may_call_back || may_be_cut() { Some(CancelToken::new()) } else { None }
}
