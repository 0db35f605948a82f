//! The UDP socket of an outgoing connection.

use std::{
    fmt,
    future::{Future, poll_fn},
    io::{self, IoSliceMut},
    net::SocketAddr,
    pin::Pin,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, Waker, ready},
    time::Instant,
};

use quinn::{
    AsyncTimer, AsyncUdpSocket, Runtime, TokioRuntime, UdpPoller,
    udp::{RecvMeta, Transmit, UdpSocketState},
};
use tokio::{
    io::{Interest, Ready},
    net::UdpSocket,
};

type ErrorReady = Pin<Box<dyn Future<Output = io::Result<Ready>> + Send>>;

/// A UDP socket for one peer.
///
/// It is connected, so that the operating system reports when the peer's port is closed. quinn's own socket ignores
/// these reports. This one reads what has arrived before, such as a goodbye, and then has [`UntilRefused`] end the connection.
pub(crate) struct ConnectedSocket {
    io: Arc<UdpSocket>,
    state: UdpSocketState,
    /// `true` once the operating system has reported that the peer's port is closed.
    is_refused: AtomicBool,
    /// `true` once all that has arrived before that report was read.
    is_exhausted: AtomicBool,
    receiving: Mutex<Receiving>,
}

/// The state of the task that receives.
struct Receiving {
    /// Waits for error reports. They come without data, so they do not wake a task that waits for data.
    error: ErrorReady,
    waker: Option<Waker>,
}

impl ConnectedSocket {
    /// Binds a socket to `local` and connects it to `remote`.
    ///
    /// # Errors
    /// If the operating system cannot create the socket, or has no route to `remote`.
    pub(crate) fn connect(local: SocketAddr, remote: SocketAddr) -> io::Result<Self> {
        let socket = std::net::UdpSocket::bind(local)?;
        socket.connect(remote)?;
        let state = UdpSocketState::new((&socket).into())?;
        let io = Arc::new(UdpSocket::from_std(socket)?);
        let receiving = Mutex::new(Receiving { error: error_ready(&io), waker: None });
        Ok(Self { io, state, is_refused: AtomicBool::new(false), is_exhausted: AtomicBool::new(false), receiving })
    }

    /// Returns `true` if the peer's port is known to be closed.
    pub(crate) fn is_refused(&self) -> bool {
        self.is_refused.load(Ordering::Acquire)
    }

    fn receiving(&self) -> MutexGuard<'_, Receiving> {
        actor_wire::lock(&self.receiving)
    }

    /// Completes when the peer's port is known to be closed.
    fn poll_refused(&self, cx: &mut Context<'_>) -> Poll<()> {
        let mut receiving = self.receiving();
        receiving.waker = Some(cx.waker().clone());
        loop {
            if self.is_refused() {
                return Poll::Ready(());
            }
            let _ = ready!(receiving.error.as_mut().poll(cx));
            if let Ok(Some(error)) = self.io.take_error() {
                self.note(&error);
            } else {
                // The last send has already taken the error. Clear the readiness and wait for the next report.
                let _ = self.io.try_io(Interest::ERROR, || Err::<(), _>(io::ErrorKind::WouldBlock.into()));
            }
            receiving.error = error_ready(&self.io);
        }
    }

    /// Remembers the error if it says that the peer's port is closed. Other errors are ignored.
    fn note(&self, error: &io::Error) {
        if error.kind() == io::ErrorKind::ConnectionRefused {
            self.is_refused.store(true, Ordering::Release);
        }
    }
}

fn error_ready(io: &Arc<UdpSocket>) -> ErrorReady {
    let io = io.clone();
    Box::pin(async move { io.ready(Interest::ERROR).await })
}

impl AsyncUdpSocket for ConnectedSocket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(Writable(self))
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        match self.io.try_io(Interest::WRITABLE, || self.state.try_send((&*self.io).into(), transmit)) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Err(error),
            Err(error) => {
                self.note(&error);
                if self.is_refused()
                    && let Some(waker) = self.receiving().waker.take()
                {
                    waker.wake();
                }
                // A packet that could not be sent counts as lost. QUIC recovers from that.
                Ok(())
            }
            Ok(()) => Ok(()),
        }
    }

    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        loop {
            if self.poll_refused(cx).is_ready() {
                // The runtime may not know yet that there are packets, so the socket is asked directly.
                match self.state.recv((&*self.io).into(), buffers, meta) {
                    Ok(received) => return Poll::Ready(Ok(received)),
                    Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => continue,
                    Err(_) => self.is_exhausted.store(true, Ordering::Release),
                }
                return Poll::Pending;
            }
            ready!(self.io.poll_recv_ready(cx))?;
            match self.io.try_io(Interest::READABLE, || self.state.recv((&*self.io).into(), buffers, meta)) {
                Ok(received) => return Poll::Ready(Ok(received)),
                Err(error) => self.note(&error),
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.io.local_addr()
    }

    fn may_fragment(&self) -> bool {
        self.state.may_fragment()
    }

    fn max_transmit_segments(&self) -> usize {
        self.state.max_gso_segments()
    }

    fn max_receive_segments(&self) -> usize {
        self.state.gro_segments()
    }
}

impl fmt::Debug for ConnectedSocket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConnectedSocket").field("io", &self.io).finish_non_exhaustive()
    }
}

/// Waits until the socket can send again. The socket has only one connection.
#[derive(Debug)]
struct Writable(Arc<ConnectedSocket>);

impl UdpPoller for Writable {
    fn poll_writable(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0.io.poll_send_ready(cx)
    }
}

/// The runtime of a socket's endpoint. It drops the endpoint's task when the peer's port is closed, which ends the connection.
///
/// An error of the socket would do that, too. But quinn logs that as an error, and a peer's port closes at each shutdown.
#[derive(Debug)]
pub(crate) struct UntilRefused(Mutex<Option<Arc<ConnectedSocket>>>);

impl UntilRefused {
    pub(crate) fn new(socket: Arc<ConnectedSocket>) -> Self {
        Self(Mutex::new(Some(socket)))
    }
}

impl Runtime for UntilRefused {
    fn spawn(&self, mut future: Pin<Box<dyn Future<Output = ()> + Send>>) {
        // The first task is the endpoint's.
        let Some(socket) = actor_wire::lock(&self.0).take() else { return TokioRuntime.spawn(future) };
        TokioRuntime.spawn(Box::pin(poll_fn(move |cx| {
            let polled = future.as_mut().poll(cx);
            if socket.is_exhausted.load(Ordering::Acquire) { Poll::Ready(()) } else { polled }
        })));
    }

    fn new_timer(&self, at: Instant) -> Pin<Box<dyn AsyncTimer>> {
        TokioRuntime.new_timer(at)
    }

    fn wrap_udp_socket(&self, socket: std::net::UdpSocket) -> io::Result<Arc<dyn AsyncUdpSocket>> {
        TokioRuntime.wrap_udp_socket(socket)
    }

    fn now(&self) -> Instant {
        TokioRuntime.now()
    }
}
