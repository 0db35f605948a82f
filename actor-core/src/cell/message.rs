//! Runs one-way messages whose methods have proved short. Most work between actors is of this kind.
//!
//! They need no [`RunningJob`]: they have no caller, no deadline and no span, and they are not measured.

use std::{
    future::poll_fn,
    pin::{Pin, pin},
    sync::Arc,
    task::{Context as TaskContext, Poll, Waker},
};

use actor_wire::now_or_never;

use super::{
    actor_cell::{ActorCell, CellState, JobEnd, StateParts},
    running_job::{Interruption, Ran, RunningJob},
};
use crate::{
    BoxFuture, Context, DistributedActor, MethodInfo, SystemError,
    call::surroundings::{Surroundings, within},
    catch_panic,
    cell::spare,
    system::{Envelope, Message, OneWay, Open},
};

impl<A: DistributedActor> ActorCell<A> {
    /// Runs `state.first`, a message for a `fn`.
    #[inline(always)]
    pub(super) fn run_short(&self, state: &mut CellState<A>, method: &'static MethodInfo) -> JobEnd {
        let StateParts { actor, context, first, .. } = &mut **state;
        let ran = catch_panic(|| match first.take() {
            Some(Envelope::Message(message)) => message.open(Run(actor, context)),
            Some(Envelope::Job(mut job)) => job.work.run(actor, context),
            None => {}
        });
        match ran {
            Ok(()) => JobEnd::Done,
            Err(message) => self.has_panicked(method, context, message),
        }
    }

    #[cold]
    fn has_panicked(&self, method: &'static MethodInfo, context: &Context<A>, message: Option<Box<str>>) -> JobEnd {
        context.panicked(Some(method), message.as_deref());
        self.dead_letter(Some(method), SystemError::Panicked { method: method.name().into(), message });
        JobEnd::Panicked
    }

    /// Begins `state.first`, a message for an `async fn`.
    #[inline(always)]
    pub(super) fn begin_short(self: &Arc<Self>, mut state: Box<CellState<A>>) -> Ran<A> {
        match state.first.take() {
            Some(Envelope::Message(message)) => message.open(Begin(self, state)),
            _ => Ok((state, JobEnd::Done)),
        }
    }
}

/// Opens a message by running its `fn`.
struct Run<'a, A: DistributedActor>(&'a mut A, &'a Context<A>);

impl<A: DistributedActor> Open<A> for Run<'_, A> {
    type Output = ();

    #[inline]
    fn with<M: OneWay<A>>(self, args: M::Args) {
        if const { !M::INFO.is_async() } {
            now_or_never(M::invoke(self.0, self.1, args));
        }
    }
}

/// Opens a message by beginning its `async fn`.
///
/// Most of these methods end at their first poll. So the state and the method's future share one allocation, and the
/// method becomes a [`RunningJob`] only if it goes on after that poll.
struct Begin<'a, A: DistributedActor>(&'a Arc<ActorCell<A>>, Box<CellState<A>>);

impl<A: DistributedActor> Open<A> for Begin<'_, A> {
    type Output = Ran<A>;

    #[inline]
    fn with<M: OneWay<A>>(self, args: M::Args) -> Ran<A> {
        let Self(cell, mut state) = self;
        if const { M::INFO.is_async() } {
            let cell = cell.clone();
            spare::poll_once(M::INFO.hash(), move || async move {
                let end = {
                    let StateParts { actor, context, .. } = &mut **state;
                    let future = pin!(Some(M::invoke(actor, context, args)));
                    match poll_first(cell, M::INFO, context, InPlace(future)) {
                        None => JobEnd::Done,
                        Some(rest) => rest.await,
                    }
                };
                (state, end)
            })
        } else {
            Ok((state, JobEnd::Done))
        }
    }
}

/// Polls a method for the first time. Returns what remains to be done, if anything does.
#[inline]
fn poll_first<'a, A: DistributedActor>(
    cell: Arc<ActorCell<A>>,
    method: &'static MethodInfo,
    context: &'a Context<A>,
    mut future: impl Future<Output = ()> + Send + Unpin + 'a,
) -> Option<BoxFuture<'a, JobEnd>> {
    let poll = || Pin::new(&mut future).poll(&mut TaskContext::from_waker(Waker::noop()));
    let mut surroundings = Surroundings::of_message(cell, method);
    match within(&mut surroundings, || catch_panic(poll)) {
        Ok(Poll::Ready(())) if surroundings.scope().is_none() => None,
        polled => Some(go_on(method, context, surroundings, Box::pin(future), polled)),
    }
}

/// Goes on with a method whose first poll was pending, has panicked, or has made a call that the mailbox knows of.
#[inline(never)]
fn go_on<'a, A: DistributedActor>(
    method: &'static MethodInfo,
    context: &'a Context<A>,
    surroundings: Surroundings,
    mut future: BoxFuture<'a, ()>,
    polled: Result<Poll<()>, Option<Box<str>>>,
) -> BoxFuture<'a, JobEnd> {
    #[allow(clippy::expect_used, reason = "the surroundings keep the cell alive")]
    let cell = context.me.upgrade().and_then(|me| me.cell()).expect("a running actor has a cell");
    Box::pin(async move {
        let mut job = RunningJob::of_polled(&cell, method, surroundings);
        let mut first = Some(polled.map_err(Interruption::Panicked));
        let ran = poll_fn(|cx| match first.take() {
            Some(Ok(polled)) => polled.map(Ok),
            Some(Err(panicked)) => Poll::Ready(Err(panicked)),
            None => job.poll(&mut future, &|waker| cell.mailbox.poll_stop_now(waker), cx),
        })
        .await;
        let ran = job.drop_future(future, ran);
        job.end_in(&cell, context, ran)
    })
}

/// A future that is pinned elsewhere, without its output. Dropping this drops the future.
struct InPlace<'a, F>(Pin<&'a mut Option<F>>);

impl<F: Future> Future for InPlace<'_, F> {
    type Output = ();

    #[inline]
    fn poll(mut self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<()> {
        self.0.as_mut().as_pin_mut().map_or(Poll::Ready(()), |future| future.poll(cx).map(drop))
    }
}

impl<F> Drop for InPlace<'_, F> {
    #[inline]
    fn drop(&mut self) {
        self.0.set(None);
    }
}
