//! The Unix domain socket transport and its listener.

use std::{
    fs, io,
    os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt},
    path::{Path, PathBuf},
};

use actor_transport::{
    __private::{BoundSocket, Carries, PeerProcess, Proven, stream_halves},
    Address, Connection, Listener, Transport, TransportError,
};
use async_trait::async_trait;
use tokio::net::{UnixListener, UnixSocket, UnixStream};

use crate::peers::Peers;

/// How many connections may wait to be accepted. The system lowers this to its own limit.
const BACKLOG: u32 = 65_535;

/// A transport over Unix domain sockets.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct UnixTransport {
    mode: u32,
}

impl UnixTransport {
    /// Creates a transport. Only the current user can connect to its sockets.
    #[must_use]
    pub fn new() -> Self {
        Self { mode: 0o600 }
    }

    /// Sets the permissions of the sockets that the transport listens on, as `chmod` takes them: `0o660` for a group.
    /// Clients need write permission to connect.
    ///
    /// The mode also holds for a socket from `listen_on` whose file lets all users connect. The node then checks each
    /// client's user and primary group against its own, and leaves the file as it is.
    #[must_use]
    pub fn mode(mut self, mode: u32) -> Self {
        self.mode = mode;
        self
    }
}

impl Default for UnixTransport {
    fn default() -> Self {
        Self::new()
    }
}

#[async_trait]
impl Transport for UnixTransport {
    fn scheme(&self) -> &str {
        "unix"
    }

    /// Listens at a path, and removes the socket when the listener is dropped. A socket without a listener, as a killed
    /// process leaves it behind, is replaced.
    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        Ok(Box::new(Accepting::bind(absolute(address)?, self.mode).await?))
    }

    fn listen_on(&self, address: &Address, socket: BoundSocket) -> Result<Box<dyn Listener>, TransportError> {
        let BoundSocket::Unix(listener) = socket else { return Err(socket.refused(address)) };
        let listener = UnixListener::from_std(listener)?;
        let path = absolute(address)?;
        let peers = Peers::of_given(&path, self.mode)?;
        Ok(Box::new(Accepting { listener, path, address: address.clone(), peers, file: None }))
    }

    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        let path = absolute(address)?;
        // A client gets the credentials of the process that has created the listener, which need not be the server.
        Ok(connection(UnixStream::connect(&path).await?, path.display().to_string(), None))
    }

    fn is_local(&self) -> bool {
        true
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }
}

/// Returns the absolute path, which is also valid for processes in other directories.
fn absolute(address: &Address) -> Result<PathBuf, TransportError> {
    Ok(std::path::absolute(Path::new(address.rest()))?)
}

/// A listener that removes its socket file when it is dropped.
struct Accepting {
    listener: UnixListener,
    path: PathBuf,
    address: Address,
    peers: Peers,
    /// Device and inode of the socket file. If they differ, another process has replaced it. `None` if the file is
    /// not this listener's to remove.
    file: Option<(u64, u64)>,
}

impl Accepting {
    async fn bind(path: PathBuf, mode: u32) -> Result<Self, TransportError> {
        let text = format!("unix://{}", path.display());
        let address = text.parse().map_err(|error| TransportError::Other(format!("{error}")))?;
        let socket = UnixSocket::new_stream()?;
        match socket.bind(&path) {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse && is_abandoned(&path).await => {
                fs::remove_file(&path)?;
                socket.bind(&path)?;
            }
            bound => bound?,
        }
        // The mode comes first, because the system checks it only when a client connects.
        fs::set_permissions(&path, fs::Permissions::from_mode(mode))?;
        let listener = socket.listen(BACKLOG)?;
        let file = Some(file(&path)?);
        Ok(Self { listener, path, address, peers: Peers::new(), file })
    }
}

/// Returns `true` if the path is a socket without a listener.
async fn is_abandoned(path: &Path) -> bool {
    let is_socket = fs::symlink_metadata(path).is_ok_and(|file| file.file_type().is_socket());
    is_socket && UnixStream::connect(path).await.is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}

/// Returns the device and the inode of the file at this path.
fn file(path: &Path) -> io::Result<(u64, u64)> {
    let file = fs::symlink_metadata(path)?;
    Ok((file.dev(), file.ino()))
}

#[async_trait]
impl Listener for Accepting {
    fn opens_files(&self) -> bool {
        true
    }

    fn address(&self) -> Address {
        self.address.clone()
    }

    async fn accept(&mut self) -> Result<Box<dyn Connection>, TransportError> {
        let (stream, _) = self.listener.accept().await?;
        let peer = stream.peer_cred().ok();
        let process = self.peers.process(peer);
        let remote = remote(&self.path, process);
        if self.peers.admits(peer) {
            return Ok(connection(stream, remote, Some(process)));
        }
        let why = "this user may not connect; allow it with `UnixTransport::mode`";
        let refusal = io::Error::new(io::ErrorKind::PermissionDenied, why).into();
        // An error here would mean that the listener is broken, so the handshake of this connection fails instead.
        Ok(Carries::INTACT.accepted(remote, Box::pin(std::future::ready(Err(refusal)))))
    }
}

impl Drop for Accepting {
    fn drop(&mut self) {
        if file(&self.path).is_ok_and(|there| Some(there) == self.file) {
            // The file may already be gone, and a destructor cannot return an error.
            let _ = fs::remove_file(&self.path);
        }
    }
}

/// Gives each process its own address, so that the limit of connections per address applies to each process.
fn remote(path: &Path, process: PeerProcess) -> String {
    let path = path.display();
    match (process.id, process.user) {
        (Some(id), Some(user)) => format!("{path}, process {id} of user {user}"),
        (Some(id), None) => format!("{path}, process {id}"),
        (None, Some(user)) => format!("{path}, user {user}"),
        (None, None) => path.to_string(),
    }
}

fn connection(stream: UnixStream, remote: String, process: Option<PeerProcess>) -> Box<dyn Connection> {
    let (reader, writer) = stream.into_split();
    let halves = stream_halves(reader, writer, TransportError::Io);
    Carries { process, ..Carries::INTACT }.established(remote, halves, Proven::default())
}
