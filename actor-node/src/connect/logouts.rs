//! The users that have logged out, and the streams that end when a user does.
//!
//! A logout ends the connections and the streams that it finds. A login or a call in flight has none yet. So it notes the
//! [`Moment`] at which it has begun, and later asks whether its user has logged out since.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicU64, Ordering},
    },
};

use actor_core::{CallScope, Header};
use actor_wire::{Instant, forms, lock, now};

use crate::node::{Inner, Node, PeerLink};

/// Serves users apart from the node's connections, as a gateway does.
pub trait LogoutListener: Send + Sync {
    /// Ends the streams of a user, and returns their number.
    fn end_streams(&self, user: &str) -> usize;
}

/// Notifies a listener of each call of [`Node::dismiss_user`], as long as that listener lives.
pub fn listen_for_logouts(node: &Node, listener: Weak<dyn LogoutListener>) {
    let mut table = lock(&node.inner.connector.logouts.table);
    table.listeners.retain(|listener| listener.strong_count() > 0);
    table.listeners.push(listener);
}

/// The logouts of a node.
#[derive(Default)]
pub(crate) struct Logouts {
    /// Changed under the lock of `table`.
    count: AtomicU64,
    table: Mutex<LogoutTable>,
}

#[derive(Default)]
struct LogoutTable {
    /// The latest logout of each user.
    latest: HashMap<Box<str>, (Moment, Instant)>,
    streams: HashMap<Arc<str>, BTreeMap<StreamKey, Weak<PeerLink>>>,
    listeners: Vec<Weak<dyn LogoutListener>>,
}

/// A place in the order of logouts.
#[derive(Clone, Copy, Default, PartialEq, PartialOrd)]
pub(crate) struct Moment(u64);

/// A user, and a moment before the user's token or session was checked.
#[derive(Clone, Copy)]
pub(crate) struct Login<'a> {
    pub(crate) user: &'a str,
    pub(crate) since: Moment,
}

/// The [`Login`] of a peer's call, which may have no user.
#[derive(Clone, Default)]
pub(crate) struct CallLogin {
    caller: Option<CallScope>,
    since: Moment,
}

/// A stream on a link, with its number there.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum StreamNumber {
    Sent(u64),
    Received(u64),
}

/// The number of a link, and a stream on it.
type StreamKey = (u64, StreamNumber);

/// Has a stream end at the logout of its user, until this is dropped.
pub(crate) struct UserStream {
    inner: Arc<Inner>,
    key: StreamKey,
    user: Arc<str>,
    since: Moment,
}

impl Logouts {
    #[inline]
    pub(crate) fn moment(&self) -> Moment {
        Moment(self.count.load(Ordering::Acquire))
    }

    pub(crate) fn has_ended(&self, login: Login<'_>) -> bool {
        lock(&self.table).has_ended(login)
    }
}

impl LogoutTable {
    fn has_ended(&self, login: Login<'_>) -> bool {
        self.latest.get(login.user).is_some_and(|(logout, _)| *logout > login.since)
    }
}

impl Inner {
    /// Records the logout of a user, and ends the user's streams. Returns their number.
    pub(crate) fn log_out(&self, user: &str) -> usize {
        let Logouts { count, table } = &self.connector.logouts;
        let mut table = lock(table);
        let latest = &mut table.latest;
        if latest.len() == latest.capacity() {
            // No caller waits longer than for its deadline and its overtime.
            let needed_for = self.limits.call_deadline_max.saturating_mul(2);
            let now = now();
            latest.retain(|_, (_, at)| now.saturating_duration_since(*at) <= needed_for);
            latest.reserve(latest.len());
        }
        latest.insert(user.into(), (Moment(count.fetch_add(1, Ordering::AcqRel) + 1), now()));
        let streams = table.streams.remove(user).unwrap_or_default();
        let listeners = table.listeners.clone();
        drop(table);
        for ((_, stream), link) in &streams {
            if let Some(link) = link.upgrade() {
                link.end_for_logout(*stream);
            }
        }
        let listeners = listeners.iter().filter_map(Weak::upgrade);
        streams.len() + listeners.map(|listener| listener.end_streams(user)).sum::<usize>()
    }
}

impl PeerLink {
    /// Has a stream end at the logout of its user. Ends it now if that has happened already.
    pub(crate) fn end_at_logout(&self, stream: StreamNumber, login: Login<'_>) -> Option<UserStream> {
        // The logout ends the whole connection then.
        if self.user() == Some(login.user) {
            return None;
        }
        let key = (self.number, stream);
        let user = Arc::<str>::from(login.user);
        let mut table = lock(&self.inner.connector.logouts.table);
        if table.has_ended(login) {
            drop(table);
            self.end_for_logout(stream);
            return None;
        }
        table.streams.entry(user.clone()).or_default().insert(key, self.this.clone());
        Some(UserStream { inner: self.inner.clone(), key, user, since: login.since })
    }

    fn end_for_logout(&self, stream: StreamNumber) {
        let error = forms::logged_out();
        self.with(|session| match stream {
            StreamNumber::Sent(number) => session.end_items(number, Err(error)),
            StreamNumber::Received(number) => session.fail_stream(number, error),
        });
    }
}

impl CallLogin {
    /// Begins the login of a call that has just arrived.
    #[inline]
    pub(crate) fn begin(inner: &Inner) -> Self {
        Self { caller: None, since: inner.connector.logouts.moment() }
    }

    /// Notes the user that a call has once all guards have let it in.
    #[inline]
    pub(crate) fn admit(&mut self, call: &Header) {
        if let Some(caller) = &call.parent
            && caller.user().is_some()
        {
            self.caller = Some(caller.clone());
        }
    }

    #[inline]
    pub(crate) fn get(&self) -> Option<Login<'_>> {
        Some(Login { user: self.caller.as_ref()?.user()?, since: self.since })
    }
}

impl UserStream {
    /// Returns the login for the streams among this one's items.
    pub(crate) fn login(&self) -> Login<'_> {
        Login { user: &self.user, since: self.since }
    }
}

impl Drop for UserStream {
    fn drop(&mut self) {
        let mut table = lock(&self.inner.connector.logouts.table);
        let Some(streams) = table.streams.get_mut(&self.user) else { return };
        streams.remove(&self.key);
        if streams.is_empty() {
            table.streams.remove(&self.user);
        }
    }
}
