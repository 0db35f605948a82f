//! Keeps calls in order when a peer reconnects.

use std::sync::{
    Arc,
    atomic::{AtomicU64, AtomicUsize, Ordering::SeqCst},
};

use actor_core::NodeId;
use tokio::sync::Notify;

use crate::{waiting::wait_for, weak_table::WeakTable};

/// A session's position among the sessions with the same peer, from oldest to newest.
///
/// When a peer calls over a new connection, this node may still be processing data from the old one: each has a reader,
/// and the old connection's end may not be known yet. So a new session first waits until no older one is serving
/// anything. From then on, the older ones serve nothing more.
#[derive(Debug)]
pub(crate) struct SessionOrder {
    order: Arc<PeerSessions>,
    number: u64,
}

/// The state that all sessions with one peer share.
#[derive(Debug, Default)]
pub(crate) struct PeerSessions {
    next: AtomicU64,
    /// The number of the newest session that has begun.
    newest: AtomicU64,
    /// Number of turns in progress, over all sessions.
    turns: AtomicUsize,
    over: Notify,
}

/// A turn in which a session serves what it has read.
pub(crate) struct ServingGuard<'a> {
    session_order: &'a SessionOrder,
    is_last: bool,
}

/// The session orders of all peers that have links.
pub(crate) type SessionOrders = WeakTable<NodeId, PeerSessions>;

impl SessionOrder {
    /// Returns the position after all earlier sessions with the peer.
    pub(crate) fn next(orders: &SessionOrders, peer: NodeId) -> Self {
        let order = orders.get_or_add(peer, PeerSessions::default);
        let number = order.next.fetch_add(1, SeqCst) + 1;
        Self { order, number }
    }

    /// Stops older sessions from serving anything new, and waits until they have finished what they are serving.
    ///
    /// If the future is dropped while it waits, the older sessions stay stopped.
    pub(crate) async fn comes(&self) {
        self.order.newest.fetch_max(self.number, SeqCst);
        // A turn that begins from now on sees that there is a newer session.
        wait_for(&self.order.over, || (self.order.turns.load(SeqCst) == 0).then_some(())).await;
    }

    /// Begins a turn in which this session serves what it has read. A newer session waits until the result is dropped.
    pub(crate) fn begin(&self) -> ServingGuard<'_> {
        self.order.turns.fetch_add(1, SeqCst);
        ServingGuard { session_order: self, is_last: self.is_last() }
    }

    /// Ends a turn. Called directly only for a turn that cannot be dropped, because a method blocks its thread.
    pub(crate) fn end_turn(&self) {
        self.order.turns.fetch_sub(1, SeqCst);
        if !self.is_last() {
            self.order.over.notify_waiters();
        }
    }

    fn is_last(&self) -> bool {
        self.order.newest.load(SeqCst) <= self.number
    }
}

impl ServingGuard<'_> {
    /// Returns `true` if there is no newer session. Calls of an older session must not begin.
    pub(crate) fn is_last(&self) -> bool {
        self.is_last
    }
}

impl Drop for ServingGuard<'_> {
    fn drop(&mut self) {
        self.session_order.end_turn();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(number: u128) -> NodeId {
        NodeId::from_bits(number)
    }

    #[tokio::test]
    async fn a_new_session_waits_until_nothing_of_the_old_one_is_served_and_then_nothing_more_is() {
        let orders = SessionOrders::default();
        let old = SessionOrder::next(&orders, peer(1));
        let new = SessionOrder::next(&orders, peer(1));
        let other = SessionOrder::next(&orders, peer(2));
        old.comes().await;
        let turn = old.begin();
        assert!(turn.is_last());
        // Other peers are not affected.
        other.comes().await;
        let mut coming = Box::pin(new.comes());
        std::future::poll_fn(|cx| {
            assert!(coming.as_mut().poll(cx).is_pending());
            std::task::Poll::Ready(())
        })
        .await;
        let ((), ()) = tokio::join!(coming, async { drop(turn) });
        assert!(new.begin().is_last());
        assert!(!old.begin().is_last());
    }

    /// However the threads interleave, the new session's calls run after those of the old one.
    #[test]
    fn of_two_sessions_on_two_threads_the_old_one_is_served_first() {
        for _ in 0..2000 {
            let orders = SessionOrders::default();
            let old = SessionOrder::next(&orders, peer(1));
            let new = SessionOrder::next(&orders, peer(1));
            let served = std::sync::Mutex::new(Vec::new());
            std::thread::scope(|scope| {
                scope.spawn(|| {
                    for _ in 0..20 {
                        let turn = old.begin();
                        if turn.is_last() {
                            served.lock().unwrap().push(1);
                        }
                    }
                });
                scope.spawn(|| {
                    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
                    runtime.block_on(new.comes());
                    served.lock().unwrap().push(2);
                });
            });
            assert!(served.lock().unwrap().is_sorted(), "{served:?}");
        }
    }
}
