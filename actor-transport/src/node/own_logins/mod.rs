//! The logins of this node at its servers. A request runs as the user of the login under which it was made, or not at all.
//!
//! The node numbers all events that concern a login: a connection, its loss, a failed dial, a logout, a service that is made or
//! dropped. A request gets the latest number, its *stamp*, and keeps that through queues and repeats. A login knows the first stamp
//! that belongs to it, and older requests fail. A server announces a hash of the user, by which the node sees that a login is new.
//!
//! - `login.rs` says which requests belong to one login. `table.rs` has all of them, and decides when one ends. Neither does I/O.
//! - `service_addresses.rs` knows at which addresses the program has services.
//! - `events.rs` reports dials and logouts to the table, and closes the connections of the logins that end.
//! - `succession.rs` holds requests back while the program changes to another `Dial` or URL.
//!
//! These rules are complete. A program whose change of the user they do not cover has to call `log_out`.

mod events;
mod login;
pub(crate) mod service_addresses;
pub(crate) mod succession;
pub(crate) mod table;

use std::{
    future::poll_fn,
    hash::Hasher,
    pin::pin,
    sync::{
        Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    task::Poll,
};

use actor_core::{Header, NodeId, SystemError};
use actor_wire::lock;
use tokio::sync::Notify;

use self::table::LoginTable;
use crate::waiting::wait_for;

/// The number of the latest event when a request was made.
pub(crate) type Stamp = u64;

/// What an acceptor announces for a connection without a user.
pub(crate) const NO_USER: u64 = 0;

/// Shares the table among the tasks of a node. A request that is sent at once does not take its lock.
#[derive(Default)]
pub(crate) struct OwnLogins {
    table: Mutex<LoginTable>,
    stamp: AtomicU64,
    /// Copies of what the table says.
    has_logins: AtomicBool,
    has_successors: AtomicBool,
    /// Notified when a login may have ended.
    ended: Notify,
}

impl OwnLogins {
    /// Returns the stamp for a request that is made now.
    #[inline]
    pub(crate) fn stamp(&self) -> Stamp {
        self.stamp.load(Ordering::Acquire)
    }

    /// Returns the stamp of a call. One that is repeated has that of its first attempt.
    #[inline]
    pub(crate) fn stamp_of(&self, header: &Header) -> Stamp {
        header.rare.as_ref().and_then(|rare| rare.login_stamp).unwrap_or_else(|| self.stamp())
    }

    /// Returns `false` until a server has named a user, or the program has logged out.
    #[inline]
    pub(crate) fn has_any(&self) -> bool {
        self.has_logins.load(Ordering::Acquire)
    }

    /// Returns `true` if a request for a server is not of the present login there.
    pub(crate) fn refuses(&self, server: NodeId, stamp: Stamp) -> bool {
        stamp != self.stamp() && self.read(|table| table.refuses(server, stamp))
    }

    /// Reads the table. Returns the default if there has been no login. `read` must take no other lock.
    pub(crate) fn read<T: Default>(&self, read: impl FnOnce(&LoginTable) -> T) -> T {
        if self.has_any() { read(&lock(&self.table)) } else { T::default() }
    }

    /// Reports an event to the table. `change` must take no other lock.
    pub(crate) fn record<T>(&self, change: impl FnOnce(&mut LoginTable) -> T) -> T {
        let mut table = lock(&self.table);
        table.begin_event();
        let result = change(&mut table);
        self.publish(&table);
        result
    }

    /// Runs `work` until `has_ended` returns `true`. That is asked first, so `work` does not dial again after a logout.
    pub(crate) async fn unless<T>(
        &self,
        has_ended: &(dyn Fn() -> bool + Sync),
        work: impl Future<Output = T>,
    ) -> Option<T> {
        let mut ended = pin!(wait_for(&self.ended, || has_ended().then_some(())));
        let mut work = pin!(work);
        poll_fn(|cx| match ended.as_mut().poll(cx) {
            Poll::Ready(()) => Poll::Ready(None),
            Poll::Pending => work.as_mut().poll(cx).map(Some),
        })
        .await
    }

    fn publish(&self, table: &LoginTable) {
        self.has_logins.store(table.has_logins(), Ordering::Release);
        self.has_successors.store(table.has_successors(), Ordering::Release);
        // Last, so that a request with the new stamp sees the flags.
        self.stamp.store(table.stamp(), Ordering::Release);
    }
}

/// Returns what an acceptor announces for a user. All servers have the same hash, so that a restart is no change of the user.
pub(crate) fn hash_of_user(name: &str) -> u64 {
    #[allow(deprecated, reason = "its successor may change its algorithm")]
    let mut hasher = std::hash::SipHasher::new();
    hasher.write(name.as_bytes());
    hasher.finish().max(NO_USER + 1)
}

/// Returns the error of a request that was not sent before its login has ended.
pub(crate) fn login_ended() -> SystemError {
    let why = "the login of the call has ended: its user has logged out, or another user has logged in";
    SystemError::Unauthorized { why: why.into() }
}
