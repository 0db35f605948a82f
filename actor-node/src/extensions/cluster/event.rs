//! Changes in a cluster.

use std::{
    collections::VecDeque,
    future::poll_fn,
    pin::Pin,
    task::{Context, Poll, ready},
};

use futures_core::Stream;
use tokio::sync::watch;

use super::{
    member::{Member, MemberState},
    view::ClusterView,
    watched::Watched,
};

/// A change in a cluster, as one node sees it.
///
#[cfg_attr(not(doctest), doc = include_str!("../../examples/events.md"))]
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum ClusterEvent {
    /// All members at the start. This is always the first event.
    Snapshot(ClusterView),
    /// A member has joined.
    Joined(Member),
    /// The state of a member has changed.
    Changed {
        /// The member in its new state.
        member: Member,
        /// The previous state.
        was: MemberState,
    },
    /// A node is no longer a member. Its state says why.
    Departed(Member),
}

/// The changes in a cluster as a [`Stream`], starting with a snapshot of all members.
///
/// The stream ends when the node leaves the cluster, or ends. It does not report the remaining members as departed.
///
/// A slow reader misses states in between, but never the last one. Each event is the difference between what was
/// reported and the current view, so events do not pile up.
#[derive(Debug)]
pub struct ClusterEvents {
    views: Watched<ClusterView>,
    /// The view that the reader has once it has taken all of `events`.
    told: ClusterView,
    events: VecDeque<ClusterEvent>,
}

impl ClusterEvents {
    pub(crate) fn new(views: watch::Receiver<ClusterView>) -> Self {
        let mut views = Watched::new(views);
        let told = views.latest();
        Self { events: VecDeque::from([ClusterEvent::Snapshot(told.clone())]), views, told }
    }

    /// Waits for the next event. Returns `None` when the node has left the cluster, or has ended.
    ///
    /// This method needs no trait in scope.
    ///
    /// # Cancel safety
    /// No event is lost if the future is dropped.
    pub async fn next(&mut self) -> Option<ClusterEvent> {
        poll_fn(|cx| Pin::new(&mut *self).poll_next(cx)).await
    }
}

impl Stream for ClusterEvents {
    type Item = ClusterEvent;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<ClusterEvent>> {
        loop {
            if let Some(event) = self.events.pop_front() {
                return Poll::Ready(Some(event));
            }
            let view = self.views.latest();
            // The other members are missing from this view because this node has left, not because they have.
            if view.has_left() {
                return Poll::Ready(None);
            }
            self.events = difference(&self.told, &view);
            self.told = view;
            if self.events.is_empty() && !ready!(self.views.poll_changed(cx)) {
                return Poll::Ready(None);
            }
        }
    }
}

/// Returns the events that lead from `old` to `new`. Departures come first, so that a replaced node departs before its
/// successor joins.
fn difference(old: &ClusterView, new: &ClusterView) -> VecDeque<ClusterEvent> {
    let mut events = VecDeque::new();
    for gone in old.members().iter().filter(|member| new.get(member.id()).is_none()) {
        let departed = new.departure_of(gone.id()).cloned().unwrap_or_else(|| gone.with_state(MemberState::Dead));
        events.push_back(ClusterEvent::Departed(departed));
    }
    for member in new.members() {
        match old.get(member.id()) {
            None => events.push_back(ClusterEvent::Joined(member.clone())),
            Some(known) if known.state() != member.state() => {
                events.push_back(ClusterEvent::Changed { member: member.clone(), was: known.state() });
            }
            Some(_) => {}
        }
    }
    events
}
