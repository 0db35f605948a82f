//! The future of an actor's end.

use std::{
    fmt,
    future::poll_fn,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use actor_wire::now_or_never;

use super::{abilities, internals};
use crate::{
    ActorSystem, AnyLocal, BoxFuture, Callable, StopTime, Target, Terminated,
    cell::Counted,
    context::{wait_recording::await_end, waits::Waits},
};

/// Waits for the end of an actor. May be polled again after that.
pub(crate) enum Ended<F> {
    Waiting(F),
    Known(Terminated),
}

impl<F: Future<Output = Terminated> + Unpin> Future for Ended<F> {
    type Output = Terminated;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Terminated> {
        let how = match &mut *self {
            Self::Waiting(ended) => ready!(Pin::new(ended).poll(cx)),
            Self::Known(how) => how.clone(),
        };
        *self = Self::Known(how.clone());
        Poll::Ready(how)
    }
}

/// Asks a remote actor to stop at this time.
pub(crate) fn stop_remote<A: ?Sized + Callable>(target: &Target<A>, time: StopTime) -> Termination {
    let request = || abilities::request_stop(target.system(), target.id(), time);
    let ended = if internals::is_entity(target.system(), target.id()) {
        Termination::of_unloading(request())
    } else {
        // Watch first: a watch sent after the request could arrive when the actor is already forgotten.
        watched(target).unless_refused(request())
    };
    // Its queued calls may call the waiting actor back, which then has to recognize them.
    let waits = Arc::<Waits>::default();
    waits.name.get_or_init(|| target.id().to_string());
    Termination { ended: Ended::Waiting(Box::pin(await_end(waits, || true, ended))) }
}

/// Watches a remote actor from now on. Polls the future once, because a system begins to watch at the first poll.
pub(crate) fn watched<A: ?Sized + Callable>(target: &Target<A>) -> Termination {
    let mut ended = target.system().remote_terminated(target.id());
    match now_or_never(ended.as_mut()) {
        Some(how) => Termination { ended: Ended::Known(how) },
        None => Termination { ended: Ended::Waiting(ended) },
    }
}

/// A future that completes when an actor has ended.
///
/// It does not keep the actor alive. Dropping it changes nothing.
///
#[doc = include_str!("../examples/terminated.md")]
pub struct Termination {
    pub(crate) ended: Ended<BoxFuture<'static, Terminated>>,
}

impl Termination {
    /// Returns the result of a request to stop an actor of this system.
    pub(crate) fn after_stop<S: ActorSystem>(cell: &Counted<S>) -> Self {
        let is_entity = cell.owner().is_some_and(|owner| owner.presence().is_some());
        if !is_entity {
            return Self { ended: Ended::Waiting(cell.ended()) };
        }
        let entity = AnyLocal(cell.clone());
        Self::of_unloading(Box::pin(async move {
            entity.unloaded().await;
            Ok(())
        }))
    }

    /// Returns the result of a request to stop an entity, which has no end to watch.
    fn of_unloading(request: abilities::StopRequest) -> Self {
        let unloaded = async move {
            match request.await {
                Ok(()) => Terminated::Stopped,
                Err(error) => abilities::not_stopped(error).unwrap_or(Terminated::NoSuchActor),
            }
        };
        Self { ended: Ended::Waiting(Box::pin(unloaded)) }
    }

    /// Returns a future that also completes if the request to stop fails, because the actor may then never end.
    fn unless_refused(mut self, request: abilities::StopRequest) -> Self {
        let mut request = Some(request);
        let either = poll_fn(move |cx| {
            let ended = Pin::new(&mut self).poll(cx);
            // If the system cannot watch, the failure of the request is the better report, so look at that first.
            if matches!(&ended, Poll::Ready(how) if !abilities::is_unwatched(how)) {
                return ended;
            }
            let Some(unanswered) = &mut request else { return ended };
            let Poll::Ready(answer) = unanswered.as_mut().poll(cx) else { return ended };
            request = None;
            match answer.err().and_then(abilities::not_stopped) {
                Some(refusal) => Poll::Ready(refusal),
                None => ended,
            }
        });
        Self { ended: Ended::Waiting(Box::pin(either)) }
    }
}

impl Future for Termination {
    type Output = Terminated;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Terminated> {
        Pin::new(&mut self.ended).poll(cx)
    }
}

impl fmt::Debug for Termination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Termination")
    }
}
