//! Keeps a host from loading entities from another store than the other hosts use.
//!
//! Each host compares its store once with that of each other host: it sets a [`Beacon`](actor_entity::Beacon), and asks the other
//! to look for it. If two stores differ, the host with the lower *standing* loads nothing, and the others stand in for it. Each
//! host decides only for itself, and asks again for as long as a difference is open.
//!
//! | topic | file |
//! |---|---|
//! | what a host knows of the others, and which of two hosts yields | `findings.rs`, `standing.rs` |
//! | the task that asks, and the answer | `comparison.rs` |
//! | what a load and a start wait for | `clearance.rs` |

pub(crate) mod clearance;
pub(crate) mod comparison;
mod findings;
mod standing;

use std::{
    sync::{Arc, Mutex},
    time::SystemTime,
};

use actor_core::{NodeId, calendar_time};
use actor_wire::lock;
use tokio::sync::{Notify, watch};

use self::findings::Findings;
use super::{names::can_stand_in, stand_ins::set_has_store, table::Entities};
use crate::{
    extensions::cluster::{ClusterView, Member, state::board},
    node::{Inner, extension::Extension},
};

/// The comparison of the store of one type.
pub(crate) struct StoreCheck {
    kind: &'static str,
    started_at: SystemTime,
    findings: watch::Sender<Findings>,
    /// Notified when a load waits for a comparison.
    wanted: Notify,
    /// Held while the findings are passed on, so that older ones cannot overwrite newer ones.
    reporting: Mutex<()>,
}

impl StoreCheck {
    pub(crate) fn new(kind: &'static str) -> Arc<Self> {
        Arc::new(Self {
            kind,
            started_at: calendar_time(),
            findings: watch::Sender::default(),
            wanted: Notify::new(),
            reporting: Mutex::new(()),
        })
    }

    /// Returns why this host loads nothing, if its store is not that of the others.
    pub(crate) fn refusal(&self) -> Option<String> {
        self.findings.borrow().refusal.clone()
    }

    /// Returns `true` while this host is finding out whether another one has its store, or waits for that one to make way.
    pub(crate) fn doubts(&self, inner: &Inner, other: NodeId) -> bool {
        let is_open = {
            let findings = self.findings.borrow();
            findings.has_store() && findings.doubts(other)
        };
        is_open && self.other_hosts(&board(inner).view()).any(|host| host.id() == other)
    }

    /// Returns `true` if this host serves, and [doubts](Self::doubts) the other. It then gives that one no entities: they might
    /// come back at once, ahead of the messages that were sent after them.
    pub(crate) fn withholds_from(&self, inner: &Inner, other: NodeId) -> bool {
        let serves = self.findings.borrow().serves();
        serves && self.doubts(inner, other)
    }

    /// Records whether the store works.
    pub(crate) fn set_works(&self, inner: &Arc<Inner>, works: bool) {
        self.findings.send_modify(|findings| findings.is_store_lost = !works);
        self.report_store(inner);
    }

    /// Lets the other hosts stand in for this one, or takes its entities back, if the findings have changed that.
    fn report_store(&self, inner: &Arc<Inner>) {
        let _in_order = lock(&self.reporting);
        let has_store = self.findings.borrow().has_store();
        if has_store == Entities::of(inner).moves.lacks_store(inner.id, self.kind) {
            set_has_store(inner, self.kind, has_store);
        }
    }

    /// Returns the other members that should have the same store.
    fn other_hosts<'a>(&self, view: &'a ClusterView) -> impl Iterator<Item = &'a Member> {
        let is_shared = view.get(view.own_id()).is_some_and(|own| can_stand_in(own, self.kind));
        view.others().filter(move |member| is_shared && can_stand_in(member, self.kind))
    }
}
