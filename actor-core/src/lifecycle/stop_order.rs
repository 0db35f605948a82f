//! The order in which a shutdown stops parents and their children.

use std::{
    collections::{HashMap, HashSet},
    sync::{Arc, Mutex},
};

use actor_wire::lock;

use crate::{ActorSystem, AnyLocal, BoxFuture, Terminated, WeakAnyLocal, system::internals::StopTime};

/// Stops those of `actors` that have a method under `#[on_stop]`, except the supervised ones.
///
/// A child stops after its parent, when it has run what the parent's hook has sent. Returns the actors that are stopped at
/// once, and the children that are stopped later. The caller should not keep the children alive, so that those without other
/// references end with their parents.
pub(super) fn stop_parents_first<S: ActorSystem>(actors: &[AnyLocal<S>]) -> [Vec<AnyLocal<S>>; 2] {
    let families: HashMap<_, _> = actors.iter().filter_map(Family::of).collect();
    let children: HashSet<_> = families.values().flat_map(|family| &family.children).map(|(id, _)| id).collect();
    let (later, roots): (Vec<_>, Vec<_>) = actors.iter().cloned().partition(|actor| children.contains(&actor.0.id));
    let families = Arc::new(Mutex::new(families));
    for root in &roots {
        let follows_hook = false;
        stop_children_later(&families, &root.0.id, follows_hook);
    }
    let stopped_at_once: Vec<_> = roots.into_iter().filter(is_stopped_by_system).collect();
    let stopped_later: Vec<_> = later.into_iter().filter(is_stopped_by_system).collect();
    for actor in &stopped_at_once {
        actor.stop_at(StopTime::AfterMethod);
    }
    [stopped_at_once, stopped_later]
}

/// A parent and its children, none of which this keeps alive.
struct Family<S: ActorSystem> {
    system: S,
    parent: WeakAnyLocal<S>,
    /// The end of the parent, if it has a stop hook.
    ended: Option<BoxFuture<'static, Terminated>>,
    children: Vec<(S::ActorId, WeakAnyLocal<S>)>,
}

/// Families by the ids of their parents. A parent that has ended no longer knows its children.
type Families<S> = Arc<Mutex<HashMap<<S as ActorSystem>::ActorId, Family<S>>>>;

impl<S: ActorSystem> Family<S> {
    /// Returns the parent's id and its family, or `None` if it has no children.
    fn of(parent: &AnyLocal<S>) -> Option<(S::ActorId, Self)> {
        let children: Vec<_> =
            parent.0.children().iter().map(|child| (child.0.id.clone(), child.downgrade())).collect();
        if children.is_empty() {
            return None;
        }
        let ended: Option<BoxFuture<'static, _>> = if parent.has_on_stop() { Some(parent.0.ended()) } else { None };
        let family = Self { system: parent.0.system.clone(), parent: parent.downgrade(), ended, children };
        Some((parent.0.id.clone(), family))
    }
}

/// Stops the descendants of `parent` when it has ended. A parent without a stop hook is not stopped. If an ancestor has
/// a hook (`follows_hook`), such a parent first runs its queue, because it may pass on what that hook has sent.
fn stop_children_later<S: ActorSystem>(families: &Families<S>, parent: &S::ActorId, follows_hook: bool) {
    let Some(Family { system, parent, ended, children }) = lock(families).remove(parent) else { return };
    let families = families.clone();
    let stop: BoxFuture<'static, ()> = Box::pin(async move {
        let has_hook = ended.is_some();
        if let Some(ended) = ended {
            ended.await;
        } else if follows_hook && let Some(passed) = parent.upgrade().and_then(|parent| parent.passed()) {
            passed.wait().await;
        }
        for (id, child) in children {
            stop_children_later(&families, &id, follows_hook || has_hook);
            if let Some(child) = child.upgrade().filter(is_stopped_by_system) {
                child.stop();
            }
        }
    });
    drop(system.execute(stop));
}

/// Returns `true` if a shutdown has to stop this actor in order: it has a stop hook, and no supervisor stops it.
fn is_stopped_by_system<S: ActorSystem>(actor: &AnyLocal<S>) -> bool {
    actor.has_on_stop() && !actor.is_supervised()
}
