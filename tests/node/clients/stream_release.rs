//! When a node drops a stream that the program has given to it, which may be a device that only one can hold.

use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::SeqCst},
    },
    task::{Context, Poll},
};

use distributed_actor::{Node, transport::PeerConnection};
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, ReadBuf, duplex};

/// What the test does to a line. Each open device has a reference to it.
#[derive(Default)]
struct Line {
    is_stalled: AtomicBool,
    is_garbled: AtomicBool,
}

struct Device(DuplexStream, Arc<Line>);

impl AsyncRead for Device {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.1.is_stalled.load(SeqCst) {
            return Poll::Pending;
        }
        let polled = Pin::new(&mut self.0).poll_read(cx, into);
        if self.1.is_garbled.load(SeqCst) {
            into.filled_mut().fill(0xff);
        }
        polled
    }
}

impl AsyncWrite for Device {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        if self.1.is_stalled.load(SeqCst) { Poll::Pending } else { Pin::new(&mut self.0).poll_write(cx, bytes) }
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.1.is_stalled.load(SeqCst) { Poll::Pending } else { Pin::new(&mut self.0).poll_shutdown(cx) }
    }
}

const SIDES: [&str; 3] = ["accepts", "accepts a guest", "connects"];

struct Scene {
    node: Node,
    connection: PeerConnection,
    other: Node,
    line: Arc<Line>,
}

impl Scene {
    async fn new(side: &str) -> Self {
        let node = Node::builder().start().await.unwrap();
        let other = Node::builder().start().await.unwrap();
        let line = Arc::<Line>::default();
        let (near, far) = duplex(4096);
        let device = Device(near, line.clone());
        let connected = match side {
            "accepts" => tokio::try_join!(node.accept(device), other.connect_over(far)),
            "accepts a guest" => tokio::try_join!(node.accept(device).as_guest(), other.connect_over(far)),
            _ => tokio::try_join!(node.connect_over(device), other.accept(far)),
        };
        Self { node, connection: connected.unwrap().0, other, line }
    }

    async fn begin_end(&self, way: &str) {
        match way {
            "nothing" => {}
            "close" => self.connection.close(),
            "close of the node" => self.node.close(),
            "close of the peer" => self.other.close(),
            "shutdown of the peer" => self.other.shutdown().await,
            "silence" => self.line.is_stalled.store(true, SeqCst),
            "bad bytes" => self.line.is_garbled.store(true, SeqCst),
            _ => {
                self.line.is_stalled.store(true, SeqCst);
                self.connection.close();
            }
        }
    }

    fn is_free(&self) -> bool {
        Arc::strong_count(&self.line) == 1
    }
}

const QUICK_ENDS: [&str; 4] = ["close", "close of the node", "close of the peer", "shutdown of the peer"];
const SLOW_ENDS: [&str; 3] = ["silence", "bad bytes", "close of a stalled line"];

async fn check_closed(ways: &[&str]) {
    for side in SIDES {
        for way in ways {
            let scene = Scene::new(side).await;
            scene.begin_end(way).await;
            scene.connection.closed().await;
            assert!(scene.is_free(), "{side}, {way}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_stream_is_dropped_when_closed_returns() {
    check_closed(&QUICK_ENDS).await;
    check_closed(&SLOW_ENDS).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_stream_is_dropped_when_closed_returns_on_another_thread() {
    for _ in 0..10 {
        check_closed(&QUICK_ENDS).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_stream_is_dropped_when_a_shutdown_returns_however_it_was_ending() {
    for side in SIDES {
        for way in ["nothing"].iter().chain(&QUICK_ENDS).chain(&SLOW_ENDS) {
            let scene = Scene::new(side).await;
            scene.begin_end(way).await;
            scene.node.shutdown().await;
            assert!(scene.is_free(), "{side}, {way}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_stream_is_dropped_when_a_handshake_has_failed() {
    for is_accepting in [false, true] {
        for is_silent in [false, true] {
            let node = Node::builder().start().await.unwrap();
            let other = Node::builder().start().await.unwrap();
            let line = Arc::new(Line { is_stalled: is_silent.into(), is_garbled: true.into() });
            let (near, far) = duplex(4096);
            let device = Device(near, line.clone());
            if is_accepting {
                tokio::spawn(other.connect_over(far));
                node.accept(device).await.unwrap_err();
            } else {
                tokio::spawn(other.accept(far));
                node.connect_over(device).await.unwrap_err();
            }
            assert_eq!(Arc::strong_count(&line), 1, "accepting: {is_accepting}, silent: {is_silent}");
        }
    }
}
