//! Waits for a step of a test, and finds out why it does not end.

use std::{
    fmt,
    future::poll_fn,
    pin::{Pin, pin},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    task::{Context, Poll, Wake, Waker},
    time::Duration,
};

use actor_wire::lock;
use tokio::time::{Instant, Sleep, sleep};

/// Time is counted in sleeps of this length. On a busy machine they take longer, just as the code under test does.
const TICK: Duration = Duration::from_millis(10);
/// The time between the search for a lost wake and the verdict that a step is stuck.
const GRACE: Duration = Duration::from_millis(100);

/// How long the steps of a test may wait while none of them makes progress.
///
/// On the real clock, it only tells a test that hangs from one that is slow. It proves no bound on a time.
#[derive(Clone)]
pub struct Patience {
    time: Duration,
    grace: Duration,
    /// Rises whenever any step of the test makes progress, which starts the time of all waiting steps again.
    progress: Arc<AtomicU64>,
}

/// Why a step has not ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stuck {
    /// It could go on, but had not woken its task.
    Unwoken,
    /// It could not go on, even when it was polled without a wake.
    Waiting,
}

impl Patience {
    /// Creates the patience for waits of this length. They take longer on a busy machine.
    #[must_use]
    pub fn new(time: Duration) -> Self {
        Self { time, grace: GRACE, progress: Arc::default() }
    }

    /// Returns the patience for a step that may need a timeout of the transport, such as noticing that a peer is gone.
    pub(crate) fn long(&self) -> Self {
        Self { time: self.time.saturating_mul(5) / 2, ..self.clone() }
    }

    /// Returns the patience for a step that waits for another one. If both are stuck, the other one is reported.
    pub(crate) fn second(&self) -> Self {
        Self { grace: self.grace + GRACE, ..self.clone() }
    }

    pub(crate) fn note_progress(&self) {
        self.progress.fetch_add(1, Ordering::Relaxed);
    }

    /// Polls a step only when it has woken its own waker, as if it had a task of its own.
    ///
    /// When the time is over, it is polled once without a wake. If that gets anything moving, it has lost a wake.
    pub(crate) async fn wait<T>(&self, mut poll: impl FnMut(&mut Context<'_>) -> Poll<T>) -> Result<T, Stuck> {
        let (own, waker) = OwnWaker::new();
        let mut tick: Option<Pin<Box<Sleep>>> = None;
        let mut idle = Duration::ZERO;
        let mut seen = self.progress.load(Ordering::Relaxed);
        // Set from the poll without a wake until the next real wake. Progress in between shows that a wake was lost.
        let mut is_probed = false;
        poll_fn(|cx| {
            // Poll the timer first: a step that spins uses up tokio's budget, and the timer would then never fire.
            let has_ticked = tick.as_mut().is_some_and(|tick| tick.as_mut().poll(cx).is_ready());
            if own.take_wake(cx) {
                is_probed = false;
                if let Poll::Ready(output) = poll(&mut Context::from_waker(&waker)) {
                    return Poll::Ready(Ok(output));
                }
            }
            if has_ticked {
                let progress = self.progress.load(Ordering::Relaxed);
                if progress != seen && is_probed {
                    return Poll::Ready(Err(Stuck::Unwoken));
                }
                let before = idle;
                idle = if progress == seen { idle + TICK } else { Duration::ZERO };
                seen = progress;
                // The time has just run out: poll once without a wake.
                if before < self.time && idle >= self.time {
                    is_probed = true;
                    if poll(&mut Context::from_waker(&waker)).is_ready() {
                        return Poll::Ready(Err(Stuck::Unwoken));
                    }
                } else if idle >= self.time.saturating_add(self.grace) {
                    return Poll::Ready(Err(Stuck::Waiting));
                }
            }
            if has_ticked || tick.is_none() {
                let tick = tick.get_or_insert_with(|| Box::pin(sleep(TICK)));
                tick.as_mut().reset(Instant::now() + TICK);
                if tick.as_mut().poll(cx).is_ready() {
                    cx.waker().wake_by_ref();
                }
            }
            Poll::Pending
        })
        .await
    }

    /// Returns the output of `work`, or `None` if the time is over first, whatever makes progress meanwhile.
    pub async fn limit<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut work = pin!(work);
        let mut time = pin!(async {
            for _ in 0..self.time.as_millis() / TICK.as_millis() {
                sleep(TICK).await;
            }
        });
        let (own, waker) = OwnWaker::new();
        poll_fn(|cx| match time.as_mut().poll(cx) {
            Poll::Ready(()) => Poll::Ready(None),
            // A tick must not make up for a wake that the work has lost.
            Poll::Pending if own.take_wake(cx) => work.as_mut().poll(&mut Context::from_waker(&waker)).map(Some),
            Poll::Pending => Poll::Pending,
        })
        .await
    }
}

impl fmt::Display for Patience {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} s", self.time.as_secs_f64())
    }
}

/// Wakes the task, and records the wake. That tells a step's own wakes apart from those of the timer.
struct OwnWaker {
    is_woken: AtomicBool,
    task: Mutex<Waker>,
}

impl OwnWaker {
    fn new() -> (Arc<Self>, Waker) {
        let own = Arc::new(Self { is_woken: AtomicBool::new(true), task: Mutex::new(Waker::noop().clone()) });
        (own.clone(), own.into())
    }

    /// Returns `true` if there was a wake since the last call. The next one also wakes the task of `cx`.
    fn take_wake(&self, cx: &Context<'_>) -> bool {
        lock(&self.task).clone_from(cx.waker());
        self.is_woken.swap(false, Ordering::AcqRel)
    }
}

impl Wake for OwnWaker {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Ordering::Release);
        let task = lock(&self.task).clone();
        task.wake();
    }
}
