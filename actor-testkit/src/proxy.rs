//! A TCP proxy that simulates network failures.

use std::{future::poll_fn, io, task::Poll, time::Duration};

use actor_transport::Address;
use bytes::{Bytes, BytesMut};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{
        TcpListener, TcpStream,
        tcp::{OwnedReadHalf, OwnedWriteHalf},
    },
    sync::{mpsc, watch},
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep, sleep_until},
};

use crate::faulty::faults::{Fault, FaultHandle, Faults, Step, Way};

/// Largest number of bytes in one read.
const READ_LENGTH: usize = 16 * 1024;
/// Reads that are buffered in a stalled direction before its sender is blocked.
const PIECES_MAX: usize = 16;

/// The direction of bytes through a [`TcpProxy`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// From the client to the server.
    ToServer,
    /// From the server to the client.
    ToClient,
}

impl Direction {
    fn way(self) -> Way {
        match self {
            Self::ToServer => Way::Out,
            Self::ToClient => Way::In,
        }
    }
}

/// A proxy between TCP peers that cuts connections, at an exact byte if needed, stalls, delays and throttles them, and
/// loses the data of one direction. It applies the [`Faults`] of a [`Faulty`](crate::Faulty) transport to programs whose
/// transport a test cannot wrap. A direction has one fault at a time.
///
/// Settings take effect immediately, for existing and for new connections. Let clients connect to
/// [`address`](Self::address). Dropping the proxy cuts all its connections.
///
/// ```
/// use actor_testkit::{Direction, TcpProxy};
/// use tokio::{io::{AsyncReadExt, AsyncWriteExt}, net::{TcpListener, TcpStream}};
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let server = TcpListener::bind("127.0.0.1:0").await?;
/// let proxy = TcpProxy::start(&format!("tcp://{}", server.local_addr()?).parse()?).await?;
/// proxy.cut_after(Direction::ToServer, 3);
/// let mut client = TcpStream::connect(proxy.address().rest()).await?;
/// client.write_all(b"hello").await?;
/// let mut arrived = Vec::new();
/// server.accept().await?.0.read_to_end(&mut arrived).await?;
/// assert_eq!(arrived, b"hel");
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct TcpProxy {
    address: Address,
    faults: Faults,
    /// The speed of each `Way`.
    speeds: watch::Sender<[Speed; 2]>,
    task: AbortHandle,
}

#[derive(Debug, Clone, Copy, Default)]
struct Speed {
    delay: Duration,
    bytes_per_second: Option<u64>,
}

impl TcpProxy {
    /// Starts a proxy on a free port. It forwards connections to `target`, an address with a host and a port.
    ///
    /// # Errors
    /// If no port is available.
    ///
    /// # Panics
    /// Outside a tokio runtime.
    pub async fn start(target: &Address) -> io::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = format!("{}://{}", target.scheme(), listener.local_addr()?);
        let faults = Faults::default();
        let speeds = watch::Sender::default();
        let task =
            tokio::spawn(accept(listener, target.rest().into(), faults.clone(), speeds.subscribe())).abort_handle();
        let address = address.parse().map_err(|error| io::Error::other(format!("{error}")))?;
        Ok(Self { address, faults, speeds, task })
    }

    /// Returns the address for clients, with the scheme of the target.
    #[must_use]
    pub fn address(&self) -> &Address {
        &self.address
    }

    /// Cuts all connections.
    pub fn cut(&self) {
        self.faults.reset();
    }

    /// Cuts each connection after exactly this many bytes in this direction.
    pub fn cut_after(&self, direction: Direction, bytes: u64) {
        self.faults.set(direction.way(), bytes, Fault::Reset);
    }

    /// Holds back all data in this direction. The sender is blocked, too, once a few buffers are full.
    pub fn stall(&self, direction: Direction) {
        self.faults.set(direction.way(), 0, Fault::Stall);
    }

    /// Discards all data in this direction from now on. The connection stays open.
    pub fn lose(&self, direction: Direction) {
        self.faults.set(direction.way(), 0, Fault::Lose);
    }

    /// Delays all data in this direction by this time.
    pub fn delay(&self, direction: Direction, time: Duration) {
        self.speeds.send_modify(|speeds| speeds[direction.way() as usize].delay = time);
    }

    /// Limits the speed of each connection in this direction.
    pub fn throttle(&self, direction: Direction, bytes_per_second: u64) {
        self.speeds
            .send_modify(|speeds| speeds[direction.way() as usize].bytes_per_second = Some(bytes_per_second.max(1)));
    }

    /// Clears all settings. Stalled data is delivered; lost data stays lost.
    pub fn heal(&self) {
        self.speeds.send_replace(Default::default());
        self.faults.heal();
    }

    /// Returns the number of bytes forwarded in this direction so far.
    #[must_use]
    pub fn passed(&self, direction: Direction) -> u64 {
        self.faults.passed(direction.way())
    }

    /// Returns the number of open connections.
    #[must_use]
    pub fn connections(&self) -> usize {
        self.faults.open()
    }
}

impl Drop for TcpProxy {
    fn drop(&mut self) {
        self.task.abort();
    }
}

type Speeds = watch::Receiver<[Speed; 2]>;

async fn accept(listener: TcpListener, target: String, faults: Faults, speeds: Speeds) {
    // Dropping this set, together with the task, ends all connections.
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        // Forget the connections that have ended.
        while connections.try_join_next().is_some() {}
        connections.spawn(forward(client, target.clone(), FaultHandle::new(&faults), speeds.clone()));
    }
}

/// Forwards one connection until both directions have ended or it is cut.
async fn forward(client: TcpStream, target: String, handle: FaultHandle, speeds: Speeds) {
    let Ok(server) = TcpStream::connect(target).await else { return };
    // Nagle's algorithm would add delays that the test did not ask for.
    let _ = client.set_nodelay(true);
    let _ = server.set_nodelay(true);
    let (from_client, to_client) = client.into_split();
    let (from_server, to_server) = server.into_split();
    let there = mpsc::channel(PIECES_MAX);
    let back = mpsc::channel(PIECES_MAX);
    let both = async {
        tokio::try_join!(
            read(from_client, there.0),
            write(there.1, to_server, Way::Out, &handle, &speeds),
            read(from_server, back.0),
            write(back.1, to_client, Way::In, &handle, &speeds),
        )
    };
    let cut = poll_fn(|cx| {
        let steps = [Way::Out, Way::In].map(|way| handle.step(way, cx));
        if steps.contains(&Step::Do(Fault::Reset)) { Poll::Ready(()) } else { Poll::Pending }
    });
    tokio::select! {
        // Forwarding may reach the byte at which the connection is cut, so it comes first.
        biased;
        _ = both => {}
        () = cut => {}
    }
}

/// Reads bytes and records their time of arrival. A delay then adds to the latency, but does not reduce the throughput.
async fn read(mut from: OwnedReadHalf, pieces: mpsc::Sender<(Instant, Bytes)>) -> io::Result<()> {
    let mut buffer = BytesMut::new();
    loop {
        buffer.reserve(READ_LENGTH);
        if from.read_buf(&mut buffer).await? == 0
            || pieces.send((Instant::now(), buffer.split().freeze())).await.is_err()
        {
            return Ok(());
        }
    }
}

/// Writes the pieces that `read` has received, with the delay, the speed and the fault of their direction.
async fn write(
    mut pieces: mpsc::Receiver<(Instant, Bytes)>,
    mut to: OwnedWriteHalf,
    way: Way,
    handle: &FaultHandle,
    speeds: &Speeds,
) -> io::Result<()> {
    while let Some((arrived, mut bytes)) = pieces.recv().await {
        while !bytes.is_empty() {
            let Speed { delay, bytes_per_second } = speeds.borrow()[way as usize];
            if !delay.is_zero() {
                sleep_until(arrived + delay).await;
            }
            // How many bytes may pass now, or `None` if the piece is to be lost.
            let room = poll_fn(|cx| match handle.step(way, cx) {
                Step::Pass => Poll::Ready(Some(bytes.len())),
                Step::PassSome(some) => Poll::Ready(Some(bytes.len().min(some))),
                Step::Do(Fault::Lose) => Poll::Ready(None),
                Step::Do(_) => Poll::Pending,
            });
            let Some(mut length) = room.await else { break };
            if let Some(rate) = bytes_per_second {
                // A hundredth of a second at a time.
                length = length.min(usize::try_from(rate.div_ceil(100)).unwrap_or(usize::MAX));
                sleep(Duration::from_secs_f64(length as f64 / rate as f64)).await;
            }
            to.write_all(&bytes.split_to(length)).await?;
            handle.passed(way, length);
        }
    }
    to.shutdown().await
}
