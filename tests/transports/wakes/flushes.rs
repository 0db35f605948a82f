//! Flushes and closes that take long, or never end.

use std::{
    io,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard},
    task::{Context, Poll, Waker},
    time::Duration,
};

use distributed_actor::{
    ActorRef, Limits, Node,
    transport::{Connection, PeerConnection, stream_connection},
};
use tokio::{
    io::{AsyncWrite, BufWriter, DuplexStream, duplex},
    time::{Instant, sleep, timeout},
};

use super::{Echo, without_timers};

/// Below the default, so that it does not follow `silence_max`.
const STALL: Duration = Duration::from_secs(4);
/// In virtual time, it passes only when all tasks wait.
const MOMENT: Duration = Duration::from_millis(1);

/// Controls a buffered writer.
#[derive(Clone, Default)]
struct Valve(Arc<Mutex<ValveState>>);

#[derive(Default)]
struct ValveState {
    holds_flush: bool,
    holds_close: bool,
    waker: Option<Waker>,
    is_closed: bool,
    is_dropped: bool,
}

impl Valve {
    fn state(&self) -> MutexGuard<'_, ValveState> {
        self.0.lock().unwrap()
    }

    fn wake(&self) {
        let waker = self.state().waker.take();
        waker.into_iter().for_each(Waker::wake);
    }

    fn open(&self) {
        let mut state = self.state();
        state.holds_flush = false;
        state.holds_close = false;
        drop(state);
        self.wake();
    }

    /// Returns the end of a connection whose writer this controls, and the other end.
    fn connection(&self) -> (Box<dyn Connection>, Box<dyn Connection>) {
        let (writer, other_reader) = duplex(1 << 16);
        let (other_writer, reader) = duplex(1 << 16);
        let writer = Held { valve: self.clone(), writer: BufWriter::new(writer) };
        (stream_connection(reader, writer, "other", true), stream_connection(other_reader, other_writer, "held", true))
    }
}

struct Held {
    valve: Valve,
    writer: BufWriter<DuplexStream>,
}

impl AsyncWrite for Held {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.writer).poll_write(cx, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Self { valve, writer } = self.get_mut();
        let mut state = valve.state();
        state.waker = Some(cx.waker().clone());
        if state.holds_flush && !writer.buffer().is_empty() { Poll::Pending } else { Pin::new(writer).poll_flush(cx) }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Self { valve, writer } = self.get_mut();
        let mut state = valve.state();
        state.waker = Some(cx.waker().clone());
        state.is_closed = !state.holds_close;
        if state.is_closed { Pin::new(writer).poll_shutdown(cx) } else { Poll::Pending }
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.valve.state().is_dropped = true;
    }
}

async fn node() -> Node {
    let mut limits = without_timers();
    limits.write_stall_max = STALL;
    limits.handshake_time_max = Limits::default().handshake_time_max;
    Node::builder().limits(limits).start().await.unwrap()
}

/// A client whose writer has a valve, and its server.
struct Pair {
    valve: Valve,
    echo: ActorRef<Echo>,
    of_client: PeerConnection,
    of_server: PeerConnection,
    _nodes: [Node; 2],
}

impl Pair {
    async fn new() -> Self {
        let client = node().await;
        let server = node().await;
        let valve = Valve::default();
        server.register("echo", &server.spawn(Echo)).unwrap();
        let (held, other) = valve.connection();
        let (of_client, of_server) = tokio::try_join!(client.connect_over(held), server.accept(other)).unwrap();
        let echo = client.lookup(&of_client, "echo").await.unwrap();
        sleep(STALL).await;
        Self { valve, echo, of_client, of_server, _nodes: [client, server] }
    }
}

#[tokio::test(start_paused = true)]
async fn a_flush_goes_on_after_the_task_that_began_it_has_ended() {
    let Pair { valve, echo, of_server, .. } = &Pair::new().await;
    valve.state().holds_flush = true;
    let received = || echo.system().peers()[0].session.as_ref().unwrap().bytes_in;
    let before = received();
    let caller = echo.clone();
    assert!(tokio::spawn(async move { timeout(MOMENT, caller.echo(vec![1])).await }).await.unwrap().is_err());
    sleep(MOMENT).await;
    valve.open();
    assert!(timeout(MOMENT, of_server.closed()).await.is_err());
    assert!(received() > before, "the server has not answered");
}

#[tokio::test(start_paused = true)]
async fn a_slow_flush_may_take_longer_than_a_stall() {
    let Pair { valve, echo, .. } = &Pair::new().await;
    valve.state().holds_flush = true;
    let trickle = async {
        for _ in 0..6 {
            sleep(STALL / 2).await;
            valve.wake();
        }
        valve.open();
    };
    let (reply, ()) = tokio::join!(timeout(STALL * 3 + MOMENT, echo.echo(vec![1])), trickle);
    assert_eq!(reply, Ok(Ok(vec![1])));
}

#[tokio::test(start_paused = true)]
async fn a_flush_that_stands_still_ends_the_connection() {
    let Pair { valve, echo, .. } = &Pair::new().await;
    valve.state().holds_flush = true;
    let began = Instant::now();
    assert!(echo.echo(vec![1]).await.is_err());
    assert_eq!(began.elapsed(), STALL);
    sleep(MOMENT).await;
    assert!(valve.state().is_dropped);
}

#[tokio::test(start_paused = true)]
async fn a_goodbye_arrives_after_its_flush_has_waited() {
    let Pair { valve, of_client, of_server, .. } = &Pair::new().await;
    valve.state().holds_flush = true;
    of_client.close();
    sleep(STALL / 2).await;
    valve.open();
    let why = timeout(MOMENT, of_server.closed()).await.unwrap().to_string();
    assert!(why.contains("its program has ended the session"), "{why}");
}

#[tokio::test(start_paused = true)]
async fn a_close_is_completed_unless_it_stalls() {
    for goes_on in [true, false] {
        let Pair { valve, of_client, .. } = &Pair::new().await;
        valve.state().holds_close = true;
        of_client.close();
        sleep(STALL / 2).await;
        if goes_on {
            valve.open();
        }
        sleep(if goes_on { MOMENT } else { STALL / 2 + MOMENT }).await;
        let state = valve.state();
        assert_eq!((state.is_closed, state.is_dropped), (goes_on, true));
    }
}

#[tokio::test(start_paused = true)]
async fn a_handshake_whose_answer_never_leaves_leaves_no_session() {
    let client = node().await;
    let server = node().await;
    let valve = Valve::default();
    let (held, other) = valve.connection();
    valve.state().holds_flush = true;
    let (dialed, accepted) = tokio::join!(client.connect_over(other), server.accept(held));
    assert!(dialed.is_err() && accepted.is_err());
    sleep(MOMENT).await;
    assert!(!server.peers().iter().any(|peer| peer.connected));
}

#[tokio::test(start_paused = true)]
async fn a_session_that_ends_during_its_handshake_closes_its_connection() {
    let mut limits = Limits::default();
    // The client accepts ten pings a second, so shorter times would be raised.
    limits.ping_interval = MOMENT * 200;
    limits.silence_max = MOMENT * 400;
    let client = node().await;
    let server = Node::builder().limits(limits).start().await.unwrap();
    let valve = Valve::default();
    let (held, other) = valve.connection();
    valve.state().holds_flush = true;
    let open_late = async {
        sleep(MOMENT * 1000).await;
        valve.open();
    };
    let (dialed, _accepted, ()) = tokio::join!(client.connect_over(other), server.accept(held), open_late);
    assert!(timeout(MOMENT, dialed.unwrap().closed()).await.is_ok());
    assert!(valve.state().is_dropped);
}
