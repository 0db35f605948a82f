//! What the operating system knows of a peer on the same machine.

/// The process at the other end of a Unix socket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PeerProcess {
    /// The id of its user, if that is known.
    pub user: Option<u32>,
    /// Its own id, if that is known.
    pub id: Option<u32>,
}
