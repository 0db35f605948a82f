//! Timers and sockets for callers outside the node's runtime: on a thread without a runtime, or on another runtime.

use std::{
    future::poll_fn,
    pin::{Pin, pin},
    task::Poll,
    time::{Duration, Instant},
};

use actor_core::{BoxFuture, Outcome, SystemError, later};
use tokio::{runtime::Handle, task::JoinHandle};

use super::{Inner, Node};
use crate::clock::now;

impl Node {
    /// Returns the output of `work` if it ends within this time. Needs no runtime on the caller's thread.
    #[doc(hidden)]
    pub async fn within<T>(&self, time: Duration, work: impl Future<Output = T>) -> Option<T> {
        self.inner.within(time, work).await
    }
}

impl Inner {
    pub(crate) async fn within<T>(&self, time: Duration, work: impl Future<Output = T>) -> Option<T> {
        // The caller's runtime is preferred, because the node's may have ended.
        if Handle::try_current().is_ok() {
            return tokio::time::timeout(time, work).await.ok();
        }
        before(self.sleep_until(later(now(), time)), work).await
    }

    /// Waits until `deadline` on the clock of the node's runtime, even if the program does not drive that runtime.
    pub(crate) fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()> {
        let is_on_runtime = is_current(&self.runtime);
        // A task runs only while its runtime does, so the runtime's timer is enough for it.
        if is_on_runtime && tokio::task::try_id().is_some() {
            return Box::pin(tokio::time::sleep_until(deadline.into()));
        }
        let _runtime = (!is_on_runtime).then(|| self.runtime.enter());
        let (sleep, backstop) = (tokio::time::sleep_until(deadline.into()), self.stalls.backstop(deadline));
        Box::pin(async move {
            before(backstop, sleep).await;
        })
    }

    /// Runs work that needs the timers and sockets of the node's runtime: on the caller's task if that is on this runtime,
    /// and as a task of its own otherwise. Dropping the future drops the work.
    ///
    /// # Errors
    /// `Deadline` if the runtime is stalled when `time` has passed, and `Connect` if the runtime has ended.
    pub(crate) async fn on_runtime<T: Send + 'static>(
        &self,
        time: Duration,
        work: BoxFuture<'static, Result<T, SystemError>>,
    ) -> Result<T, SystemError> {
        let backstop = self.stalls.backstop(later(now(), time));
        let done = if is_current(&self.runtime) || is_current(&self.io) {
            before(backstop, work).await
        } else {
            let mut task = AbortOnDrop(self.runtime.spawn(work));
            before(backstop, &mut task.0).await.map(|joined| match joined.map_err(|error| error.try_into_panic()) {
                Ok(result) => result,
                Err(Ok(panic)) => std::panic::resume_unwind(panic),
                Err(Err(_)) => Err(SystemError::Connect {
                    address: "another node".into(),
                    why: "the runtime that the node was started on has ended".into(),
                }),
            })
        };
        done.unwrap_or(Err(SystemError::Deadline { after: time, outcome: Outcome::NotExecuted }))
    }

    /// Polls user code within the node's runtime, unless the caller's thread has a runtime.
    pub(crate) async fn with_runtime<T>(&self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        poll_fn(|cx| {
            let _runtime = Handle::try_current().is_err().then(|| self.runtime.enter());
            work.as_mut().poll(cx)
        })
        .await
    }
}

fn is_current(runtime: &Handle) -> bool {
    Handle::try_current().is_ok_and(|current| current.id() == runtime.id())
}

/// Returns the output of `work`, or `None` if `end` completes first.
async fn before<T>(mut end: impl Future<Output = ()> + Unpin, work: impl Future<Output = T>) -> Option<T> {
    let mut work = pin!(work);
    poll_fn(|cx| match work.as_mut().poll(cx) {
        Poll::Ready(output) => Poll::Ready(Some(output)),
        Poll::Pending => Pin::new(&mut end).poll(cx).map(|()| None),
    })
    .await
}

struct AbortOnDrop<T>(JoinHandle<T>);

impl<T> Drop for AbortOnDrop<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}
