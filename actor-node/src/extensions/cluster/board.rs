//! The board: the membership posts its view there, and the rest of the node reads it.

use std::{
    any::Any,
    sync::{Arc, Mutex, OnceLock},
};

use actor_core::NodeId;
use actor_transport::Address;
use actor_wire::{lock, now};
use tokio::sync::watch;

use super::{
    attempts::Attempts,
    member::{Labels, Member, MemberState},
    missing::Missing,
    view::ClusterView,
};

/// Maximum number of departed members that a view keeps.
const DEPARTED_MAX: usize = 256;

pub(super) type ProblemSource = Box<dyn Fn() -> Vec<String> + Send + Sync>;

/// Holds the latest view of the cluster, and notifies its readers of changes.
pub(crate) struct Board {
    own: Member,
    /// The value that the membership offers to users in addition to the view.
    pub(super) lent: OnceLock<Arc<dyn Any + Send + Sync>>,
    /// Returns the problems that the membership knows of.
    pub(super) problems: OnceLock<ProblemSource>,
    /// `None` once the node has ended.
    sender: Mutex<Option<watch::Sender<ClusterView>>>,
    views: watch::Receiver<ClusterView>,
    /// The last view with other members, once the node has left.
    left: OnceLock<ClusterView>,
    pub(crate) attempts: Attempts,
    missing: Mutex<Missing>,
}

impl Board {
    pub(crate) fn new(own: NodeId, name: String, addresses: Vec<Address>, labels: Labels) -> Self {
        let own = Member::new(own, name, addresses, labels, MemberState::Alive);
        let (sender, views) = watch::channel(ClusterView::new(own.id(), vec![own.clone()], Vec::new()));
        Self {
            own,
            lent: OnceLock::new(),
            problems: OnceLock::new(),
            sender: Mutex::new(Some(sender)),
            views,
            left: OnceLock::new(),
            attempts: Attempts::default(),
            missing: Mutex::default(),
        }
    }

    pub(crate) fn own(&self) -> &Member {
        &self.own
    }

    /// Returns the members that have died lately, and whose places no others have taken.
    pub(crate) fn dead(&self) -> Vec<Member> {
        lock(&self.missing).dead(now())
    }

    pub(crate) fn view(&self) -> ClusterView {
        self.views.borrow().clone()
    }

    /// Returns the cluster that the node has left, as it was then.
    #[cfg_attr(not(feature = "entities"), allow(dead_code, reason = "entities alone need it"))]
    pub(crate) fn left_view(&self) -> Option<&ClusterView> {
        self.left.get()
    }

    pub(crate) fn views(&self) -> watch::Receiver<ClusterView> {
        self.views.clone()
    }

    /// Posts all other members. The node itself is added.
    pub(crate) fn post(&self, mut members: Vec<Member>, mut departed: Vec<Member>) {
        let sender = lock(&self.sender);
        let Some(sender) = &*sender else { return };
        // After the node has left, the membership still runs until it has notified the others. Its views no longer
        // count.
        if sender.borrow().has_left() {
            return;
        }
        members.retain(|member| member.id() != self.own.id());
        members.push(self.own.clone());
        let excess = departed.len().saturating_sub(DEPARTED_MAX);
        departed.drain(..excess);
        let view = ClusterView::new(self.own.id(), members, departed);
        let posted = self.view();
        if posted != view {
            lock(&self.missing).update(&posted, &view, now());
            sender.send_replace(view);
        }
    }

    /// Posts the last view: the node is no longer a member.
    pub(crate) fn leave(&self) {
        if let Some(sender) = &*lock(&self.sender) {
            self.left.get_or_init(|| self.view());
            *lock(&self.missing) = Missing::default();
            sender.send_modify(|view| *view = ClusterView::of_leaver(self.own.clone(), view.departed().to_vec()));
        }
    }

    /// Notifies all readers that the node has ended.
    pub(crate) fn close(&self) {
        *lock(&self.sender) = None;
    }
}
