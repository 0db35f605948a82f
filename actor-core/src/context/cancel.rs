//! Tells running methods that their callers have given up.

use std::{
    fmt,
    future::poll_fn,
    panic::{RefUnwindSafe, UnwindSafe},
    pin::Pin,
    ptr,
    sync::{
        Arc, Mutex, OnceLock, Weak,
        atomic::{AtomicBool, Ordering},
    },
    task::{Poll, Waker},
};

use actor_wire::{lock, store_waker, wake};

use crate::BoxFuture;

/// Cancels an incoming call, or a task of an actor. For calls, an actor system keeps a clone, and cancels it when the caller
/// reports that it has given up.
///
/// A task ends at its next await, and so does a `cancellable` method. Any other method that has begun runs on.
#[derive(Clone, Default)]
pub struct CancelToken(Arc<CancelState>);

#[derive(Default)]
struct CancelState {
    cancelled: Latch,
    /// `true` if the method has to end although it is not `cancellable`.
    is_aborted: AtomicBool,
    /// The actor in whose mailbox a call had to wait, and its ticket there.
    queued: OnceLock<(Weak<dyn QueuesCalls>, u64)>,
}

/// An actor of any system, for the tokens of its queued calls.
pub(crate) trait QueuesCalls: Send + Sync {
    /// Removes the call with this ticket from the mailbox, and has a task answer it.
    fn cancel_queued(self: Arc<Self>, ticket: u64);
}

impl CancelToken {
    /// Creates a token that is not cancelled.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Cancels the call or task. Does nothing if that has ended.
    ///
    /// A call that waits in a mailbox frees its place there at once. Its handler gets
    /// [`Cancelled`](crate::SystemError::Cancelled) from another task, so the caller may hold a lock that the handler takes. A call
    /// that was set aside for its `when` condition stays until that holds, or until another call needs its place.
    ///
    /// In the last tenth of a call's time, the handler gets [`Deadline`](crate::SystemError::Deadline) instead.
    pub fn cancel(&self) {
        self.set_cancelled();
        if let Some((actor, ticket)) = self.0.queued.get()
            && let Some(actor) = actor.upgrade()
        {
            actor.cancel_queued(*ticket);
        }
    }

    /// Cancels the call, and ends its method at the next await unless that is `complete`. For a shutdown whose time is over.
    #[doc(hidden)]
    pub fn abort(&self) {
        self.0.is_aborted.store(true, Ordering::SeqCst);
        self.cancel();
    }

    /// Returns `true` if the call was aborted. Otherwise `waker` is woken when it is.
    #[doc(hidden)]
    #[must_use]
    pub fn poll_abort(&self, waker: &Waker) -> bool {
        store_waker(&mut lock(&self.0.cancelled.waker), waker);
        self.0.is_aborted.load(Ordering::SeqCst)
    }

    /// Returns `true` if the token was cancelled, and not [aborted](Self::abort).
    pub(crate) fn is_cancelled_by_choice(&self) -> bool {
        self.is_cancelled() && !self.0.is_aborted.load(Ordering::SeqCst)
    }

    /// Returns `false` if this is the last clone, and so its call has ended.
    pub(crate) fn is_in_use(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }

    /// Returns `true` if the token was cancelled.
    #[must_use]
    pub fn is_cancelled(&self) -> bool {
        self.0.cancelled.is_set()
    }

    /// Runs a future to its end, or until the token is cancelled.
    pub async fn unless_cancelled(&self, future: BoxFuture<'_, ()>) {
        self.or_cancelled(future).await;
    }

    /// Cancels the token, but leaves a queued call in its mailbox.
    pub(crate) fn set_cancelled(&self) {
        self.0.cancelled.set();
    }

    /// Notes where the call is queued, so that `cancel` can remove it from there.
    pub(crate) fn set_ticket(&self, actor: Weak<impl QueuesCalls + 'static>, ticket: u64) {
        let _ = self.0.queued.set((actor, ticket));
    }

    /// Returns the call's ticket, if it was queued for `actor`.
    pub(crate) fn ticket_at(&self, actor: &dyn QueuesCalls) -> Option<u64> {
        let (known, ticket) = self.0.queued.get()?;
        ptr::addr_eq(known.as_ptr(), actor).then_some(*ticket)
    }

    /// Returns the output of a future, or `None` if the token is cancelled first.
    pub(crate) async fn or_cancelled<F: Future + Unpin>(&self, mut future: F) -> Option<F::Output> {
        poll_fn(|cx| {
            if self.poll(cx.waker()) {
                return Poll::Ready(None);
            }
            Pin::new(&mut future).poll(cx).map(Some)
        })
        .await
    }

    /// Returns `true` if the token was cancelled. Otherwise `waker` is woken when it is.
    pub(crate) fn poll(&self, waker: &Waker) -> bool {
        self.0.cancelled.poll(waker)
    }
}

/// A token uses its actor only to withdraw a call, under the lock of the mailbox.
impl UnwindSafe for CancelState {}
impl RefUnwindSafe for CancelState {}

impl fmt::Debug for CancelToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("CancelToken").field(&self.is_cancelled()).finish()
    }
}

/// Cancels a token when it is dropped.
pub(crate) struct CancelOnDrop(pub(crate) CancelToken);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

/// A flag that is set once, and for which one task can wait.
#[derive(Default)]
pub(crate) struct Latch {
    is_set: AtomicBool,
    waker: Mutex<Option<Waker>>,
}

impl Latch {
    pub(crate) fn set(&self) {
        self.is_set.store(true, Ordering::SeqCst);
        let waker = lock(&self.waker).take();
        wake(waker);
    }

    pub(crate) fn is_set(&self) -> bool {
        self.is_set.load(Ordering::SeqCst)
    }

    /// Returns `true` if the flag is set. Otherwise `waker` is woken when it is.
    pub(crate) fn poll(&self, waker: &Waker) -> bool {
        if self.is_set() {
            return true;
        }
        store_waker(&mut lock(&self.waker), waker);
        // The flag may have been set before the waker was stored.
        self.is_set()
    }

    pub(crate) async fn wait(&self) {
        poll_fn(|cx| if self.poll(cx.waker()) { Poll::Ready(()) } else { Poll::Pending }).await;
    }
}
