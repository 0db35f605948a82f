//! A UDP socket that reads Linux's reports of closed ports (`IP_RECVERR` in ip(7)). quinn's own socket ignores them.

use std::{
    fmt,
    io::{self, ErrorKind, IoSliceMut},
    net::SocketAddr,
    os::fd::AsRawFd,
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Poll, ready},
};

use actor_wire::lock;
use nix::{
    libc::ECONNREFUSED,
    sys::socket::{
        ControlMessageOwned::{Ipv4RecvErr, Ipv6RecvErr},
        MsgFlags, SockaddrStorage, recvmsg, setsockopt, sockopt,
    },
};
use quinn::{
    AsyncUdpSocket, UdpPoller,
    udp::{RecvMeta, Transmit, UdpSocketState},
};
use socket2::SockRef;
use tokio::{io::Interest, net::UdpSocket};

use crate::peer_ports::{PeerPorts, PortClosed, QUOTE_LENGTH};

/// Reports that are read before packets have their turn again.
const REPORTS_MAX: usize = 32;
/// A report about any peer fails the socket's next send, so a packet is tried this often.
const SEND_ATTEMPTS: usize = 3;
/// Room for a report and for the other control messages that quinn has asked for.
const CONTROL_LENGTH: usize = 512;

type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send + Sync>>;

/// Notifies the watcher of a closed port once it has read what arrived before the report, such as a goodbye.
pub(crate) struct ReportingSocket {
    io: Arc<UdpSocket>,
    state: UdpSocketState,
    peers: Arc<PeerPorts>,
    is_listener: bool,
    reports: Mutex<Reports>,
    /// While the send buffer is full, a copy of the socket on which to wait. After a report, tokio takes `io` for closed,
    /// and so for always writable.
    full: Mutex<Option<Arc<UdpSocket>>>,
}

struct Reports {
    /// Reports come without data, so they do not wake a task that waits for data.
    next: BoxFuture<io::Result<Option<Report>>>,
    /// The watchers that are notified when no packet is left.
    pending: Vec<PortClosed>,
}

/// Says that a packet has met a closed port.
struct Report {
    address: SocketAddr,
    /// The beginning of that packet. Not all hosts return it.
    quote: Vec<u8>,
}

impl ReportingSocket {
    pub(crate) fn new(socket: std::net::UdpSocket, peers: Arc<PeerPorts>) -> io::Result<Self> {
        // A socket of IPv6 needs both. Where they are refused, as in some sandboxes, the peer's silence ends the session.
        let _ = setsockopt(&socket, sockopt::Ipv4RecvErr, &true);
        let _ = setsockopt(&socket, sockopt::Ipv6RecvErr, &true);
        let is_listener = socket.peer_addr().is_err();
        let state = UdpSocketState::new((&socket).into())?;
        let io = Arc::new(UdpSocket::from_std(socket)?);
        let reports = Mutex::new(Reports { next: next_report(&io), pending: Vec::new() });
        Ok(Self { io, state, peers, is_listener, reports, full: Mutex::default() })
    }

    fn read_reports(&self, cx: &mut Context<'_>, reports: &mut Reports) {
        for _ in 0..REPORTS_MAX {
            let Poll::Ready(report) = reports.next.as_mut().poll(cx) else { return };
            reports.next = next_report(&self.io);
            let Ok(Some(Report { address, quote })) = report else { continue };
            // Anyone who reaches a listener can forge a report, but only the peer's host has the packet to quote.
            if self.is_listener && !self.peers.was_sent(address, &quote) {
                continue;
            }
            if let Some(watcher) = self.peers.watcher(address)
                && !reports.pending.iter().any(|pending| Arc::ptr_eq(pending, &watcher))
            {
                reports.pending.push(watcher);
            }
        }
        cx.waker().wake_by_ref();
    }

    /// Has senders wait until there is room in the send buffer.
    fn note_full(&self) -> io::Result<()> {
        let mut full = lock(&self.full);
        if full.is_none() {
            let copy = SockRef::from(&*self.io).try_clone()?;
            *full = Some(Arc::new(UdpSocket::from_std(copy.into())?));
        }
        Ok(())
    }
}

fn next_report(io: &Arc<UdpSocket>) -> BoxFuture<io::Result<Option<Report>>> {
    let io = io.clone();
    Box::pin(async move { io.async_io(Interest::ERROR, || read_report(&io)).await })
}

/// Takes an error from the socket's queue. Returns `None` unless it is about a closed port.
fn read_report(io: &UdpSocket) -> io::Result<Option<Report>> {
    let mut quote = vec![0; QUOTE_LENGTH];
    let mut buffers = [IoSliceMut::new(&mut quote)];
    let mut control = vec![0; CONTROL_LENGTH];
    let received = recvmsg::<SockaddrStorage>(io.as_raw_fd(), &mut buffers, Some(&mut control), MsgFlags::MSG_ERRQUEUE);
    // A queue that cannot be read counts as empty, so that the task waits for the next report.
    let received = received.map_err(|_| ErrorKind::WouldBlock)?;
    let is_refusal = received.cmsgs()?.any(|message| match message {
        Ipv4RecvErr(error, _) | Ipv6RecvErr(error, _) => error.ee_errno == ECONNREFUSED.cast_unsigned(),
        _ => false,
    });
    if !is_refusal {
        return Ok(None);
    }
    let address = received.address.as_ref().and_then(socket_address);
    let length = received.bytes;
    quote.truncate(length);
    Ok(address.map(|address| Report { address, quote }))
}

pub(crate) fn socket_address(address: &SockaddrStorage) -> Option<SocketAddr> {
    match address.as_sockaddr_in() {
        Some(&v4) => Some(v4.into()),
        None => address.as_sockaddr_in6().map(|&v6| v6.into()),
    }
}

impl AsyncUdpSocket for ReportingSocket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(Writable { socket: self, room: None })
    }

    /// A packet that cannot be sent counts as lost. QUIC recovers from that.
    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        if !self.peers.note_packet(transmit.destination, transmit.contents) {
            return Ok(());
        }
        for _ in 0..SEND_ATTEMPTS {
            let Err(error) = self.state.try_send((&*self.io).into(), transmit) else { break };
            if error.kind() == ErrorKind::WouldBlock && self.note_full().is_ok() {
                return Err(error);
            }
        }
        Ok(())
    }

    fn poll_recv(
        &self,
        cx: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        let mut reports = lock(&self.reports);
        self.read_reports(cx, &mut reports);
        let mut receive = || self.state.recv((&*self.io).into(), buffers, meta);
        loop {
            let received = if reports.pending.is_empty() {
                ready!(self.io.poll_recv_ready(cx))?;
                self.io.try_io(Interest::READABLE, &mut receive)
            } else {
                // The runtime may not know yet that there are packets, so the socket is asked directly.
                receive()
            };
            match received {
                Ok(count) => {
                    if self.is_listener {
                        for packet in &meta[..count] {
                            self.peers.note_arrival(packet.addr);
                        }
                    }
                    return Poll::Ready(Ok(count));
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    for watcher in reports.pending.drain(..) {
                        let _ = watcher.set(());
                    }
                }
                // A report has arrived, which the next poll reads.
                Err(_) => {
                    cx.waker().wake_by_ref();
                    return Poll::Pending;
                }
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

impl fmt::Debug for ReportingSocket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReportingSocket").field("io", &self.io).finish_non_exhaustive()
    }
}

/// Waits until the socket can send again.
struct Writable {
    socket: Arc<ReportingSocket>,
    room: Option<BoxFuture<io::Result<()>>>,
}

impl UdpPoller for Writable {
    fn poll_writable(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Self { socket, room } = self.get_mut();
        if room.is_none()
            && let Some(copy) = lock(&socket.full).clone()
        {
            *room = Some(Box::pin(async move { copy.writable().await }));
        }
        let Some(waiting) = room else { return Poll::Ready(Ok(())) };
        let result = ready!(waiting.as_mut().poll(cx));
        *room = None;
        *lock(&socket.full) = None;
        Poll::Ready(result)
    }
}

impl fmt::Debug for Writable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Writable")
    }
}

#[cfg(test)]
mod tests {
    use std::{future::poll_fn, net::UdpSocket};

    use super::*;

    fn listen(address: &str) -> ReportingSocket {
        ReportingSocket::new(UdpSocket::bind(address).unwrap(), Arc::default()).unwrap()
    }

    fn peer() -> (UdpSocket, SocketAddr) {
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        let address = socket.local_addr().unwrap();
        (socket, address)
    }

    /// Has the port refuse the packets of others. Unlike a closed one, no other test can take it.
    fn refuse(socket: &UdpSocket) {
        socket.connect(socket.local_addr().unwrap()).unwrap();
    }

    fn send(socket: &ReportingSocket, destination: SocketAddr, contents: &[u8]) {
        socket.try_send(&Transmit { destination, ecn: None, contents, segment_size: None, src_ip: None }).unwrap();
    }

    /// Returns the number of packets that the socket has received before it has reported this port.
    async fn receive_until(socket: &ReportingSocket, closed: &PortClosed) -> usize {
        let mut count = 0;
        poll_fn(|cx| {
            let mut meta = [RecvMeta::default()];
            while socket.poll_recv(cx, &mut [IoSliceMut::new(&mut [0; 64])], &mut meta).is_ready() {
                assert!(!closed.initialized());
                count += 1;
            }
            if closed.initialized() { Poll::Ready(count) } else { Poll::Pending }
        })
        .await
    }

    #[tokio::test]
    async fn a_closed_port_is_reported_after_its_packets_and_costs_other_peers_none() {
        let socket = listen("127.0.0.1:0");
        let (gone, gone_at) = peer();
        let (other, other_at) = peer();
        let watch = socket.peers.watch(gone_at);
        for _ in 0..50 {
            gone.send_to(b"last words", socket.local_addr().unwrap()).unwrap();
        }
        refuse(&gone);
        send(&socket, gone_at, b"-12345678");
        send(&socket, other_at, b"first");
        send(&socket, other_at, b"the second");
        assert_eq!(other.recv(&mut [0; 64]).unwrap(), "first".len());
        assert_eq!(receive_until(&socket, &watch.closed).await, 50);
    }

    #[tokio::test]
    async fn a_listener_ignores_a_report_that_does_not_quote_its_packet() {
        let socket = listen("127.0.0.1:0");
        let (victim, victim_at) = peer();
        let (gone, gone_at) = peer();
        let victim_watch = socket.peers.watch(victim_at);
        let gone_watch = socket.peers.watch(gone_at);
        send(&socket, victim_at, b"-12345678");
        victim.recv(&mut [0; 64]).unwrap();
        refuse(&victim);
        refuse(&gone);
        for guess in ["", "-1234", "-12345679"] {
            while socket.io.send_to(guess.as_bytes(), victim_at).await.is_err() {}
        }
        send(&socket, gone_at, b"-12345678");
        receive_until(&socket, &gone_watch.closed).await;
        assert!(!victim_watch.closed.initialized());
    }

    #[tokio::test]
    async fn all_senders_go_on_when_a_full_buffer_has_room() {
        let socket = Arc::new(listen("127.0.0.1:0"));
        socket.note_full().unwrap();
        let mut pollers = [socket.clone().create_io_poller(), socket.clone().create_io_poller()];
        for poller in &mut pollers {
            assert!(poller.as_mut().poll_writable(&mut Context::from_waker(std::task::Waker::noop())).is_pending());
        }
        for poller in &mut pollers {
            poll_fn(|cx| poller.as_mut().poll_writable(cx)).await.unwrap();
        }
        assert!(lock(&socket.full).is_none());
    }
}
