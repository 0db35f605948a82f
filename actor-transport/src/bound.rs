//! Sockets on which the program listens already.

#[cfg(windows)]
use std::os::windows::io::AsSocket;
#[cfg(unix)]
use std::os::{fd::AsFd as AsSocket, unix::net::UnixListener};
use std::{io, net::TcpListener};

use actor_wire::SystemError;
use socket2::{SockRef, Type};

use crate::{Address, TransportError};

/// A socket that was given to `NodeBuilder::listen_on`.
#[derive(Debug)]
#[non_exhaustive]
pub enum BoundSocket {
    /// For the scheme `tcp`.
    Tcp(TcpListener),
    /// For the scheme `unix`.
    #[cfg(unix)]
    Unix(UnixListener),
}

impl BoundSocket {
    /// Duplicates a listening socket, and returns it with its address.
    pub fn of(listener: &impl AsSocket) -> Result<(Address, Self), SystemError> {
        let (address, socket) = Self::duplicate(listener).map_err(|error| {
            let why = format!("`listen_on` needs a TCP listener, or a Unix listener with a path: {error}");
            SystemError::BadAddress { address: "".into(), why: why.into() }
        })?;
        Ok((address.parse()?, socket))
    }

    /// Returns the error of a transport that cannot use this socket.
    #[must_use]
    pub fn refused(self, address: &Address) -> TransportError {
        let why = "the node's transport for this scheme takes no socket from `listen_on`".into();
        TransportError::Address { address: address.shown(), why }
    }

    /// Duplicates the socket, finds out whether it is for TCP or a Unix socket, and returns it with its address.
    fn duplicate(listener: &impl AsSocket) -> io::Result<(String, Self)> {
        check_listens(&SockRef::from(listener))?;
        #[cfg(unix)]
        let socket = TcpListener::from(listener.as_fd().try_clone_to_owned()?);
        #[cfg(windows)]
        let socket = TcpListener::from(listener.as_socket().try_clone_to_owned()?);
        let address = socket.local_addr();
        // A listener without an IP address may be a Unix socket.
        #[cfg(unix)]
        if address.is_err() {
            let socket = UnixListener::from(std::os::fd::OwnedFd::from(socket));
            let address = socket.local_addr()?;
            let path = address.as_pathname().ok_or_else(|| io::Error::other("this one has none"))?;
            socket.set_nonblocking(true)?;
            return Ok((format!("unix://{}", std::path::absolute(path)?.display()), Self::Unix(socket)));
        }
        socket.set_nonblocking(true)?;
        Ok((format!("tcp://{}", address?), Self::Tcp(socket)))
    }
}

/// Fails for a socket that has an address, but could never accept a byte stream.
fn check_listens(socket: &SockRef<'_>) -> io::Result<()> {
    if socket.r#type()? != Type::STREAM {
        return Err(io::Error::other("this socket carries datagrams or packets, and no byte stream"));
    }
    if socket.peer_addr().is_ok() {
        return Err(io::Error::other("this socket is one connection, as systemd passes it with `Accept=yes`"));
    }
    // socket2 has `is_listener` only on some systems.
    #[cfg(any(target_os = "linux", target_os = "android", target_os = "freebsd"))]
    if !socket.is_listener()? {
        return Err(io::Error::other("this socket does not listen"));
    }
    Ok(())
}
