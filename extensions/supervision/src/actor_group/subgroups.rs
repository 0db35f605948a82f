//! The actor groups below another one.

use std::sync::{Arc, Mutex};

use crate::{
    lifecycle::{Lifecycle, Urgency},
    shared::Shared,
    time_limit::either,
};

/// The actor groups in the order in which they were added. `None` once no more are accepted.
pub(super) struct Subgroups<S>(Mutex<Option<Vec<Arc<Shared<S>>>>>);

impl<S> Subgroups<S> {
    pub(super) fn new() -> Self {
        Self(Mutex::new(Some(Vec::new())))
    }

    /// Adds an actor group. Returns `false` if the parent is already ending.
    pub(super) fn add(&self, group: &Arc<Shared<S>>) -> bool {
        let mut groups = actor_wire::lock(&self.0);
        let Some(groups) = &mut *groups else { return false };
        actor_core::push_and_tidy(groups, group.clone(), |group| !group.lifecycle.has_ended());
        true
    }

    /// Stops all of them at the same time, so that one that hangs does not use up the time of the others.
    pub(super) async fn stop(&self, parent: &Lifecycle, urgency: Urgency) {
        let groups = actor_wire::lock(&self.0).take().unwrap_or_default();
        let all_ended = async {
            for group in groups.iter().rev() {
                group.lifecycle.ended().await;
            }
        };
        let pass_requests_on = async {
            for next in [Urgency::AfterQueue, Urgency::AfterMethod, Urgency::AtOnce] {
                if next > urgency {
                    parent.until_asked(next).await;
                }
                for group in groups.iter().rev() {
                    group.ask_to_stop(next.max(urgency));
                }
            }
            std::future::pending::<()>().await;
        };
        let _ = either(pass_requests_on, all_ended).await;
    }
}
