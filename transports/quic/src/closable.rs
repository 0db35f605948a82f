//! A socket that can be closed while quinn still has it.

use std::{
    fmt,
    io::{self, IoSliceMut},
    net::SocketAddr,
    pin::Pin,
    sync::{Arc, PoisonError, RwLock},
    task::{Context, Poll},
};

use actor_wire::lock;
use quinn::{
    AsyncUdpSocket, UdpPoller,
    udp::{RecvMeta, Transmit},
};

use crate::revocable::{Revocable, Revocables};

/// quinn's socket until it is closed. From then on, nothing arrives, and all that is sent is lost.
pub(crate) struct ClosableSocket {
    socket: RwLock<Option<Arc<dyn AsyncUdpSocket>>>,
    /// Each of these keeps the socket open, too.
    pollers: Revocables<Pin<Box<dyn UdpPoller>>>,
}

impl ClosableSocket {
    pub(crate) fn new(socket: Arc<dyn AsyncUdpSocket>) -> Self {
        Self { socket: RwLock::new(Some(socket)), pollers: Revocables::default() }
    }

    pub(crate) fn close(&self) {
        *self.socket.write().unwrap_or_else(PoisonError::into_inner) = None;
        for poller in self.pollers.all() {
            *lock(&poller) = None;
        }
    }

    fn if_open<R>(&self, run: impl FnOnce(&Arc<dyn AsyncUdpSocket>) -> R) -> Option<R> {
        self.socket.read().unwrap_or_else(PoisonError::into_inner).as_ref().map(run)
    }
}

impl AsyncUdpSocket for ClosableSocket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        let poller = self.if_open(|socket| self.pollers.add(socket.clone().create_io_poller()));
        Box::pin(Writable(poller.unwrap_or_default()))
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        self.if_open(|socket| socket.try_send(transmit)).unwrap_or(Ok(()))
    }

    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        self.if_open(|socket| socket.poll_recv(cx, buffers, meta)).unwrap_or(Poll::Pending)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.if_open(|socket| socket.local_addr()).unwrap_or_else(|| Err(io::ErrorKind::NotConnected.into()))
    }

    fn may_fragment(&self) -> bool {
        self.if_open(|socket| socket.may_fragment()).unwrap_or(true)
    }

    fn max_transmit_segments(&self) -> usize {
        self.if_open(|socket| socket.max_transmit_segments()).unwrap_or(1)
    }

    fn max_receive_segments(&self) -> usize {
        self.if_open(|socket| socket.max_receive_segments()).unwrap_or(1)
    }
}

impl fmt::Debug for ClosableSocket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClosableSocket")
    }
}

/// Waits until the socket can send again.
#[derive(Debug)]
struct Writable(Revocable<Pin<Box<dyn UdpPoller>>>);

impl UdpPoller for Writable {
    fn poll_writable(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        lock(&self.0).as_mut().map_or(Poll::Ready(Ok(())), |poller| poller.as_mut().poll_writable(cx))
    }
}
