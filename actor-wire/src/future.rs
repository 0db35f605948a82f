//! Small tools for futures.

use std::{
    pin::{Pin, pin},
    task::{Context, Poll, Waker},
};

/// A boxed future that can be sent to another thread.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Returns the output of a future that is ready at its first poll, such as that of a `fn`.
#[inline]
pub fn now_or_never<F: Future>(future: F) -> Option<F::Output> {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => Some(output),
        Poll::Pending => None,
    }
}

/// Wakes a task, if there is one. Not to be called under a lock: a waker may run any code.
#[inline]
pub fn wake(waker: Option<Waker>) {
    if let Some(waker) = waker {
        waker.wake();
    }
}

/// Stores the waker of the task that polls now, in place of an earlier one.
#[inline]
pub fn store_waker(known: &mut Option<Waker>, waker: &Waker) {
    match known {
        Some(known) => known.clone_from(waker),
        none => *none = Some(waker.clone()),
    }
}
