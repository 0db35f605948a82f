//! The tasks of a page.

use std::{
    any::Any,
    cell::Cell,
    convert::Infallible,
    future::poll_fn,
    pin::{Pin, pin},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Poll, ready},
};

use tokio::sync::{Notify, oneshot};

use super::{coop::poll_proceed, panics::notice_panic};

thread_local! {
    static CURRENT: Cell<Option<Id>> = const { Cell::new(None) };
}

/// The page's event loop.
#[derive(Debug, Clone)]
pub struct Handle;

/// The identity of a task, or of the event loop.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Id(usize);

/// The id of a task.
pub type TaskId = Id;

/// Stands for a runtime that was entered.
pub type EnterGuard<'a> = &'a Handle;

impl Handle {
    /// Returns the event loop.
    #[must_use]
    pub fn current() -> Self {
        Self
    }

    /// Returns the event loop.
    pub fn try_current() -> Result<Self, Infallible> {
        Ok(Self)
    }

    /// Returns an id that no task has.
    #[must_use]
    pub fn id(&self) -> Id {
        Id(0)
    }

    /// Does nothing, because the event loop is always current.
    #[must_use]
    pub fn enter(&self) -> EnterGuard<'_> {
        self
    }

    /// Runs a task.
    pub fn spawn<T: 'static>(&self, task: impl Future<Output = T> + 'static) -> JoinHandle<T> {
        spawn(task)
    }
}

/// Runs a task.
pub fn spawn<T: 'static>(task: impl Future<Output = T> + 'static) -> JoinHandle<T> {
    let (done, output) = oneshot::channel();
    JoinHandle { output, task: run(Box::pin(async move { drop(done.send(task.await)) })) }
}

/// Spawns a boxed task on the event loop. Each poll first checks for a panic, an abort and the end of the time slice.
fn run(mut task: Pin<Box<dyn Future<Output = ()>>>) -> AbortHandle {
    let handle = AbortHandle(Arc::default());
    let own = handle.clone();
    wasm_bindgen_futures::spawn_local(async move {
        let mut aborted = pin!(own.0.aborted.notified());
        poll_fn(|cx| {
            notice_panic();
            if aborted.as_mut().poll(cx).is_ready() {
                return Poll::Ready(());
            }
            ready!(poll_proceed(cx));
            CURRENT.set(Some(own.id()));
            let polled = task.as_mut().poll(cx);
            CURRENT.set(None);
            polled
        })
        .await;
        drop(task);
        own.0.is_finished.store(true, Relaxed);
    });
    handle
}

/// Returns the id of the running task, if this module has spawned it.
#[must_use]
pub fn try_id() -> Option<Id> {
    CURRENT.get()
}

/// Can end a task.
#[derive(Debug, Clone)]
pub struct AbortHandle(Arc<TaskState>);

#[derive(Debug, Default)]
struct TaskState {
    aborted: Notify,
    is_finished: AtomicBool,
}

impl AbortHandle {
    /// Has the task dropped instead of polled again.
    pub fn abort(&self) {
        self.0.aborted.notify_one();
    }

    /// Returns `true` once the task was dropped.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.0.is_finished.load(Relaxed)
    }

    /// Returns the task's id.
    #[must_use]
    pub fn id(&self) -> Id {
        Id(Arc::as_ptr(&self.0).addr())
    }
}

/// Waits for the output of a task.
#[derive(Debug)]
pub struct JoinHandle<T> {
    output: oneshot::Receiver<T>,
    task: AbortHandle,
}

impl<T> JoinHandle<T> {
    /// Has the task dropped instead of polled again.
    pub fn abort(&self) {
        self.task.abort();
    }

    /// Returns a handle that can end the task.
    #[must_use]
    pub fn abort_handle(&self) -> AbortHandle {
        self.task.clone()
    }
}

impl<T> Future for JoinHandle<T> {
    type Output = Result<T, Aborted>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.output).poll(cx).map_err(|_| Aborted)
    }
}

/// The error of a task that was aborted.
#[derive(Debug)]
pub struct Aborted;

impl Aborted {
    /// Always fails, because a page cannot catch a panic.
    pub fn try_into_panic(self) -> Result<Box<dyn Any + Send>, Self> {
        Err(self)
    }
}
