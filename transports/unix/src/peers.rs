//! Identifies the process that has connected to a listener, and decides whether it may.

use std::{fs, io, os::unix::fs::PermissionsExt, path::Path};

use actor_transport::__private::PeerProcess;
use tokio::net::{UnixStream, unix::UCred};

/// The permissions with which the group, and all other users, can connect.
const GROUP_WRITES: u32 = 0o020;
const OTHERS_WRITE: u32 = 0o002;
/// What Linux reports by default for a user or a group that has no id in this user namespace.
const OVERFLOW_ID: u32 = 65534;

/// Identifies the peers of one listener.
pub(crate) struct Peers {
    /// The user id that may stand for any user, if there is one.
    unmapped_user: Option<u32>,
    /// Set if the socket's file lets in more users than the transport's mode does.
    only: Option<Owner>,
}

/// The user that would own the socket's file if the node had created it, and its group if that may connect.
struct Owner {
    user: u32,
    group: Option<u32>,
}

impl Peers {
    /// Admits all peers: the permissions of the socket's file decide which can connect.
    pub(crate) fn new() -> Self {
        Self { unmapped_user: unmapped("uid"), only: None }
    }

    /// Applies `mode` to a socket that exists already, if its file is open to all users or cannot be seen.
    ///
    /// Changing the file would not do: it may belong to root, and clients may have connected before.
    pub(crate) fn of_given(path: &Path, mode: u32) -> io::Result<Self> {
        let is_restricted = fs::metadata(path).is_ok_and(|file| file.permissions().mode() & OTHERS_WRITE == 0);
        if is_restricted || mode & OTHERS_WRITE != 0 {
            return Ok(Self::new());
        }
        // The standard library has no other safe way to this process's ids.
        let (one, _other) = UnixStream::pair()?;
        let own = one.peer_cred()?;
        let admits_group = mode & GROUP_WRITES != 0 && Some(own.gid()) != unmapped("gid");
        let group = if admits_group { Some(own.gid()) } else { None };
        Ok(Self { only: Some(Owner { user: own.uid(), group }), ..Self::new() })
    }

    /// Returns what is known for sure of the process with these credentials.
    pub(crate) fn process(&self, peer: Option<UCred>) -> PeerProcess {
        PeerProcess {
            user: peer.map(|peer| peer.uid()).filter(|user| Some(*user) != self.unmapped_user),
            // A process outside this PID namespace is reported as 0.
            id: peer.and_then(|peer| peer.pid()?.try_into().ok()).filter(|id| *id != 0),
        }
    }

    /// Returns `true` if the process with these credentials may connect. Root may, as with any file.
    pub(crate) fn admits(&self, peer: Option<UCred>) -> bool {
        let Some(owner) = &self.only else { return true };
        let is_owner_or_root = self.process(peer).user.is_some_and(|user| user == owner.user || user == 0);
        let is_in_group = peer.is_some_and(|peer| Some(peer.gid()) == owner.group);
        is_owner_or_root || is_in_group
    }
}

/// Returns the `uid` or `gid` that Linux reports for users or groups that are not mapped into this user namespace.
/// Returns `None` if all ids are mapped.
fn unmapped(kind: &str) -> Option<u32> {
    if !cfg!(any(target_os = "linux", target_os = "android")) {
        return None;
    }
    let read = |path: String| fs::read_to_string(path).unwrap_or_default();
    // Each line maps a range of ids, and ends with its length.
    let map = read(format!("/proc/self/{kind}_map"));
    let mapped: u64 = map.lines().filter_map(|line| line.split_whitespace().last()?.parse::<u64>().ok()).sum();
    if mapped >= u64::from(u32::MAX) {
        return None;
    }
    let overflow_id = read(format!("/proc/sys/kernel/overflow{kind}"));
    Some(overflow_id.trim().parse().unwrap_or(OVERFLOW_ID))
}
