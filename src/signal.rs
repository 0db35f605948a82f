//! Waits for the signal that ends the process.

use std::{future::poll_fn, process, task::Poll, thread, time::Duration};

#[cfg(windows)]
use tokio::signal::windows;

/// Signals that follow the first one within this time count as the same request. `timeout`, for example, signals a
/// process twice.
const REPEATED_WITHIN: Duration = Duration::from_millis(100);

/// Waits until the process is asked to end, by Ctrl+C (`SIGINT`) or by `SIGTERM`.
///
/// `kill`, systemd and Kubernetes send `SIGTERM`. When the future completes, call
/// [`Node::shutdown`](crate::Node::shutdown).
///
/// On Windows, Ctrl+Break, a closed console and a shutdown of the system count as `SIGTERM`. After the last two, Windows
/// gives the process only about 5 s to end.
///
/// The next signal after that ends the process at once, so that a second Ctrl+C cuts a long shutdown short. The exit
/// code is then 130 for `SIGINT` and 143 for `SIGTERM`, as a shell reports them.
///
/// From the first call on, these signals no longer end the process by themselves. Call this function before you report
/// that the process is ready, and await the future when there is nothing else to do. A signal that arrives in between
/// is not lost. If the operating system does not let the process catch a signal, that signal ends it as before.
///
/// ```no_run
/// # use distributed_actor::Node;
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let node = Node::builder().listen("tcp://127.0.0.1:5301").start().await?;
/// let exit = distributed_actor::signal::wait_for_exit();
/// println!("ready");
/// exit.await;
/// node.shutdown().await;
/// # Ok(())
/// # }
/// ```
///
/// # Cancel safety
/// Dropping the future before it completes consumes no signal. A signal that arrives while no such future exists is
/// lost.
///
/// # Panics
/// Panics outside a tokio runtime, or in a runtime without the IO driver.
pub fn wait_for_exit() -> impl Future<Output = ()> + Send {
    let mut signals = Signals::new();
    async move {
        signals.next().await;
        // Runs on its own thread, because a blocking method may be what delays the shutdown. If no thread can be
        // started, further signals are ignored.
        let _ = thread::Builder::new().name("second signal".into()).spawn(move || exit_at_the_next(signals));
    }
}

/// Exits the process at the next signal, but ignores the signals that arrive within `REPEATED_WITHIN`.
fn exit_at_the_next(mut signals: Signals) {
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else { return };
    let code = runtime.block_on(async {
        let _ = tokio::time::timeout(REPEATED_WITHIN, async {
            loop {
                signals.next().await;
            }
        })
        .await;
        signals.next().await
    });
    process::exit(code);
}

/// The signals that ask a process to end, with the exit code for each.
#[cfg(unix)]
struct Signals(Vec<(tokio::signal::unix::Signal, i32)>);

#[cfg(unix)]
impl Signals {
    fn new() -> Self {
        use tokio::signal::unix::{SignalKind, signal};
        let kinds = [SignalKind::interrupt(), SignalKind::terminate()];
        Self(kinds.into_iter().filter_map(|kind| Some((signal(kind).ok()?, 128 + kind.as_raw_value()))).collect())
    }

    /// Waits for the next signal, and returns its exit code.
    async fn next(&mut self) -> i32 {
        poll_fn(|cx| {
            let arrived = self.0.iter_mut().find_map(|(signal, code)| match signal.poll_recv(cx) {
                Poll::Ready(Some(())) => Some(*code),
                _ => None,
            });
            arrived.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}

/// The events of the console that ask a process to end.
///
/// A logoff is not among them, because Windows reports the logoff of any user to all services.
#[cfg(windows)]
struct Signals {
    interrupt: Option<windows::CtrlC>,
    pause: Option<windows::CtrlBreak>,
    close: Option<windows::CtrlClose>,
    shutdown: Option<windows::CtrlShutdown>,
}

#[cfg(windows)]
impl Signals {
    fn new() -> Self {
        Self {
            interrupt: windows::ctrl_c().ok(),
            pause: windows::ctrl_break().ok(),
            close: windows::ctrl_close().ok(),
            shutdown: windows::ctrl_shutdown().ok(),
        }
    }

    /// Waits for the next event, and returns its exit code.
    async fn next(&mut self) -> i32 {
        const ARRIVED: Poll<Option<()>> = Poll::Ready(Some(()));
        poll_fn(|cx| {
            if self.interrupt.as_mut().is_some_and(|event| event.poll_recv(cx) == ARRIVED) {
                return Poll::Ready(130);
            }
            let has_arrived = self.pause.as_mut().is_some_and(|event| event.poll_recv(cx) == ARRIVED)
                || self.close.as_mut().is_some_and(|event| event.poll_recv(cx) == ARRIVED)
                || self.shutdown.as_mut().is_some_and(|event| event.poll_recv(cx) == ARRIVED);
            if has_arrived { Poll::Ready(143) } else { Poll::Pending }
        })
        .await
    }
}
