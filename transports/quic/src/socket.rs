//! Opens UDP sockets.

use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    sync::Arc,
};

use quinn::AsyncUdpSocket;
use socket2::{Domain, SockRef, Socket, Type};

use crate::peer_ports::PeerPorts;

/// All connections of a listener share one buffer. This much holds the first packets of some thousand clients, or a burst
/// on a long link. The memory is taken only while packets wait.
const BUFFER_BYTES: usize = 8 << 20;

/// Whether the report of a closed port ends a connection.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Icmp {
    Heeded,
    Ignored,
}

/// Returns the socket of a listener.
pub(crate) fn listen(local: SocketAddr) -> io::Result<UdpSocket> {
    let socket = UdpSocket::bind(local)?;
    // Packets for a host that has left the local network stay in the send buffer for 3 s, while Linux looks for that host.
    // A full buffer holds up all other clients.
    #[cfg(any(target_os = "linux", target_os = "android"))]
    if nix::sys::socket::setsockopt(&socket, nix::sys::socket::sockopt::SndBufForce, &BUFFER_BYTES).is_err() {
        let _ = SockRef::from(&socket).set_send_buffer_size(BUFFER_BYTES);
    }
    Ok(socket)
}

/// Returns a socket for one connection to `remote`.
pub(crate) fn dial(remote: SocketAddr, icmp: Icmp) -> io::Result<UdpSocket> {
    let socket = Socket::new(Domain::for_address(remote), Type::DGRAM, None)?;
    if remote.is_ipv6() {
        // For an IPv4 address in the form of IPv6. Some systems have no such sockets.
        let _ = socket.set_only_v6(false);
    }
    let any = if remote.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    socket.bind(&SocketAddr::new(any, 0).into())?;
    // This fails at once if there is no route. quinn addresses each packet, which other systems would then refuse.
    // A connected socket also gets the reports of closed ports, each of which fails its next send.
    if cfg!(any(target_os = "linux", target_os = "android")) && icmp == Icmp::Heeded {
        socket.connect(&remote.into())?;
    }
    Ok(socket.into())
}

/// Returns the socket as quinn needs it. If it heeds ICMP, it tells `peers` which of their ports are closed.
#[cfg_attr(
    not(any(target_os = "linux", target_os = "android")),
    allow(unused_variables, reason = "only Linux reports them")
)]
pub(crate) fn for_quinn(socket: UdpSocket, icmp: Icmp, peers: &Arc<PeerPorts>) -> io::Result<Arc<dyn AsyncUdpSocket>> {
    enlarge_buffer(&socket)?;
    #[cfg(any(target_os = "linux", target_os = "android"))]
    if icmp == Icmp::Heeded {
        return Ok(Arc::new(crate::linux::ReportingSocket::new(socket, peers.clone())?));
    }
    quinn::Runtime::wrap_udp_socket(&quinn::TokioRuntime, socket)
}

/// Raises the receive buffer to `BUFFER_BYTES`, or as far as the system allows.
fn enlarge_buffer(socket: &UdpSocket) -> io::Result<()> {
    let options = SockRef::from(socket);
    let default = options.recv_buffer_size()?;
    let mut bytes = BUFFER_BYTES;
    while bytes > default {
        // Linux cuts a size to `net.core.rmem_max`, except for a process with `CAP_NET_ADMIN` that asks like this.
        #[cfg(any(target_os = "linux", target_os = "android"))]
        if nix::sys::socket::setsockopt(socket, nix::sys::socket::sockopt::RcvBufForce, &bytes).is_ok() {
            break;
        }
        // Other systems refuse a size above their limit.
        if options.set_recv_buffer_size(bytes).is_ok() {
            break;
        }
        bytes /= 2;
    }
    Ok(())
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_listener_has_a_larger_send_buffer_than_other_sockets() {
        let local = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let size = |socket: UdpSocket| SockRef::from(&socket).send_buffer_size().unwrap();
        let default = size(UdpSocket::bind(local).unwrap());
        assert!(size(listen(local).unwrap()) > default.min(BUFFER_BYTES));
    }
}
