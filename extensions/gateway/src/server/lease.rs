//! The right of a client to an open stream. It ends even while the client does not read.
//!
//! A stream is polled only while its client reads. So the stream lives in a [`SharedLease`], from which another task can
//! take it: after a logout, at an expiry, or when the hook refuses it. The client then gets the failure as its next
//! item.

use std::{
    collections::HashMap,
    pin::Pin,
    sync::{Arc, Mutex, OnceLock, Weak},
    task::{Context, Poll, Waker},
    time::Duration,
};

use actor_core::Outcome;
use actor_node::{__private::LogoutListener, snapshot::Counted};
use actor_wire::lock;
use axum::http::{StatusCode, header};
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream::BoxStream};
use tokio::{sync::OwnedSemaphorePermit, task::AbortHandle, time::Instant};
use tonic::Code;

use crate::{
    catalog::failure::Failure,
    server::sockets::{Moment, Sockets},
};

/// A user whose admission has expired stays present for this long. That is time enough to come back with a new token.
const RENEWAL_TIME: Duration = Duration::from_secs(3);

/// The items of a stream as they are sent, until a failure.
pub(crate) type SentItems = BoxStream<'static, Result<Bytes, Failure>>;

/// The leases of each user.
#[derive(Default)]
pub(crate) struct Leases {
    /// By user, and by the address of the `SharedLease`.
    open: Mutex<HashMap<Arc<str>, UserLeases>>,
    pub(crate) sockets: Arc<Sockets>,
}

type UserLeases = HashMap<usize, Weak<SharedLease>>;

impl Leases {
    /// Grants a lease until `expires`, unless the user has `limit` of them, or has logged out since the login has `begun`.
    pub(crate) fn grant(
        self: &Arc<Self>,
        user: Option<&str>,
        begun: Moment,
        limit: usize,
        expires: Option<Instant>,
        counted: Counted,
    ) -> Result<Lease, Failure> {
        let user = user.map(|user| (self.clone(), Arc::from(user)));
        let state = LeaseState { counted: Some(counted), ..LeaseState::default() };
        let shared = Arc::new(SharedLease { user, later_user: OnceLock::new(), state: Mutex::new(state) });
        if let Some((_, user)) = &shared.user {
            let mut open = lock(&self.open);
            if open.get(user).map_or(0, HashMap::len) >= limit {
                let why = format!("the user has {limit} open streams already (see `Gateway::streams_per_user_max`)");
                let failure = Failure::new(Code::ResourceExhausted, why).named("too-many-streams");
                return Err(failure.with_http(StatusCode::TOO_MANY_REQUESTS));
            }
            open.entry(user.clone()).or_default().insert(shared.address(), Arc::downgrade(&shared));
        }
        let lease = Lease { shared, begun, expires, keeper: None };
        if self.has_missed_logout(&lease) { Err(logged_out()) } else { Ok(lease) }
    }

    /// Also lists a lease under the user that an interceptor has named. Ends it if that user has logged out meanwhile.
    pub(crate) fn assign(self: &Arc<Self>, lease: &Lease, user: &str) {
        let user = Arc::<str>::from(user);
        let shared = &lease.shared;
        if shared.later_user.set((self.clone(), user.clone())).is_ok() {
            lock(&self.open).entry(user).or_default().insert(shared.address(), Arc::downgrade(shared));
            if self.has_missed_logout(lease) {
                drop(shared.end(logged_out()));
            }
        }
    }

    /// Ends all leases and sockets of a user, and returns the number of leases.
    pub(crate) fn end(&self, user: &str) -> usize {
        self.sockets.log_out(user);
        let user_leases = lock(&self.open).remove(user).unwrap_or_default();
        for shared in user_leases.values().filter_map(Weak::upgrade) {
            drop(shared.end(logged_out()));
        }
        user_leases.len()
    }

    /// Returns `true` if the user of a lease has logged out while its login was in flight.
    ///
    /// The lease has to be listed first. `end` notes a logout before it looks at the list, so one of the two sees the other.
    fn has_missed_logout(&self, lease: &Lease) -> bool {
        lease.shared.users().any(|(_, user)| self.sockets.has_logged_out(user, lease.begun))
    }
}

impl LogoutListener for Leases {
    fn end_streams(&self, user: &str) -> usize {
        self.end(user)
    }
}

/// Returns the end of a stream whose user has logged out.
fn logged_out() -> Failure {
    // A page that came back at once might still have the cookie that the logout is about to delete.
    Failure::expired().with_header(header::RETRY_AFTER, "1")
}

/// One client's stream, which fails when the lease ends.
pub(crate) struct Lease {
    shared: Arc<SharedLease>,
    /// When the login of its request began.
    begun: Moment,
    expires: Option<Instant>,
    /// The task that asks the hook again, and ends the lease.
    keeper: Option<AbortHandle>,
}

/// The part of a lease that its stream shares with the keeper's task and with `Leases`, so that either can end it.
struct SharedLease {
    /// The table that lists this lease, and the user under which it does. `None` if the hook has named none.
    user: Option<ListedUser>,
    /// The user that an interceptor has named.
    later_user: OnceLock<ListedUser>,
    state: Mutex<LeaseState>,
}

#[derive(Default)]
struct LeaseState {
    /// Taken out while it is polled, because it may run code that ends leases.
    held: Option<HeldStream>,
    /// Why the lease has ended, once it has.
    end: Option<Box<Failure>>,
    /// `true` once the stream has yielded `end`. After that, it is over.
    is_reported: bool,
    waker: Option<Waker>,
    /// Counts the stream in the gateway's metrics, until the lease ends.
    counted: Option<Counted>,
}

type ListedUser = (Arc<Leases>, Arc<str>);
type HeldStream = (SentItems, OwnedSemaphorePermit);

impl Lease {
    /// Ends the lease with the failure that `keep` returns. That runs on a task of its own.
    pub(crate) fn keep(&mut self, keep: impl Future<Output = Failure> + Send + 'static) {
        let shared = self.shared.clone();
        let keeper = tokio::spawn(futures_util::FutureExt::map(keep, move |end| shared.lapse(end)));
        self.keeper = Some(keeper.abort_handle());
    }

    /// Returns the items for as long as the lease lasts. At its end, the permit is dropped at once.
    pub(crate) fn hold(self, items: SentItems, permit: OwnedSemaphorePermit) -> SentItems {
        self.shared.put((items, permit));
        self.boxed()
    }

    /// Waits until the lease ends.
    pub(crate) fn poll_end(&self, cx: &mut Context<'_>) -> Poll<Failure> {
        let mut state = lock(&self.shared.state);
        state.waker = Some(cx.waker().clone());
        state.end.as_deref().cloned().map_or(Poll::Pending, Poll::Ready)
    }
}

impl Stream for Lease {
    type Item = Result<Bytes, Failure>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        // The keeper's task may be late.
        if self.expires.is_some_and(|expires| expires <= Instant::now()) {
            self.shared.lapse(Failure::expired());
        }
        let held = lock(&self.shared.state).held.take();
        if let Some(mut held) = held {
            let next = held.0.poll_next_unpin(cx);
            let is_valid = self.shared.put(held);
            if is_valid && next.is_ready() {
                return next;
            }
        }
        let end = std::task::ready!(self.poll_end(cx));
        let is_reported = std::mem::replace(&mut lock(&self.shared.state).is_reported, true);
        if is_reported { Poll::Ready(None) } else { Poll::Ready(Some(Err(end))) }
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        if let Some(keeper) = &self.keeper {
            keeper.abort();
        }
        self.shared.unlist();
        let mut state = lock(&self.shared.state);
        let held = state.held.take();
        let counted = state.counted.take();
        // The stream is dropped after the lock, because it may run code that ends leases.
        drop(state);
        drop(held);
        drop(counted);
    }
}

impl SharedLease {
    /// Puts a stream where `end` can take it. Returns `false`, and drops it, if the lease has ended.
    fn put(&self, held: HeldStream) -> bool {
        let mut state = lock(&self.state);
        if state.end.is_none() {
            state.held = Some(held);
        }
        state.end.is_none()
    }

    /// Ends the lease. After a 401, the stream is kept unread for `RENEWAL_TIME`, so that its user stays in
    /// `ctx.present()` while the client renews its token.
    fn lapse(&self, failure: Failure) {
        let may_return = self.users().next().is_some() && failure.status() == StatusCode::UNAUTHORIZED;
        let items = self.end(failure);
        if may_return && let Some(items) = items {
            tokio::spawn(async move {
                tokio::time::sleep(RENEWAL_TIME).await;
                drop(items);
            });
        }
    }

    /// Ends the lease, and returns its stream.
    fn end(&self, failure: Failure) -> Option<SentItems> {
        self.unlist();
        let mut state = lock(&self.state);
        state.end.get_or_insert_with(|| Box::new(failure.with_outcome(Outcome::Executed)));
        state.counted = None;
        let held = state.held.take();
        let waker = state.waker.take();
        drop(state);
        let items = held.map(|(items, _)| items);
        if let Some(waker) = waker {
            waker.wake();
        }
        items
    }

    /// Removes the lease from those of its user, so that it no longer counts against their limit.
    fn unlist(&self) {
        for (leases, user) in self.users() {
            let mut open = lock(&leases.open);
            let Some(user_leases) = open.get_mut(user) else { continue };
            let was_listed = user_leases.remove(&self.address()).is_some();
            if was_listed && user_leases.is_empty() {
                open.remove(user);
            }
        }
    }

    fn users(&self) -> impl Iterator<Item = &ListedUser> {
        self.user.iter().chain(self.later_user.get())
    }

    fn address(&self) -> usize {
        std::ptr::from_ref(self).addr()
    }
}
