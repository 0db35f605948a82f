//! Records what the running method waits for, with its own actor and with each actor in its chain of calls.

use std::{
    ptr,
    sync::{Arc, atomic::AtomicBool},
};

use actor_wire::now;

use super::{
    frame::current_waits,
    scope::CallScope,
    waits::{Wait, WaitFor, Waits},
};

/// Records a wait until the result is dropped. `describe` is called only if an actor waits.
pub(crate) fn record_wait(describe: impl FnOnce() -> (Arc<Waits>, WaitFor)) -> Option<Arc<Wait>> {
    let Some(scope) = CallScope::current() else {
        // Most hooks have no scope.
        let own = current_waits()?;
        let (other, awaited) = describe();
        return Some(own.begin(other, awaited));
    };
    let (other, awaited) = describe();
    Some(record_in_chain(&scope, other, awaited))
}

fn record_in_chain(scope: &CallScope, other: Arc<Waits>, awaited: WaitFor) -> Arc<Wait> {
    // A state may keep the waiting future, which must not keep its own actor alive through the scope.
    let weak = Arc::downgrade(&scope.0);
    let holds_up = move |actor: &Waits| {
        let Some(scope) = weak.upgrade().map(CallScope) else { return false };
        scope.waiting_actors().any(|waiting| ptr::eq(&*waiting, actor))
    };
    let holds_up = Box::new(holds_up);
    let wait = Arc::new(Wait { other, awaited, since: now(), holds_up, has_failed_call: AtomicBool::new(false) });
    for actor in scope.waiting_actors() {
        actor.add(&wait);
    }
    wait
}

/// Awaits something that `other` was asked to do.
#[doc(hidden)]
pub async fn await_request<F: Future>(other: Arc<Waits>, done: F) -> F::Output {
    let _wait = record_wait(|| (other, WaitFor::Request));
    done.await
}

/// Awaits the end of `other`, which may never come. `has_begun` returns `true` once it is under way.
#[doc(hidden)]
pub async fn await_end<F: Future>(
    other: Arc<Waits>,
    has_begun: impl Fn() -> bool + Send + Sync + 'static,
    ended: F,
) -> F::Output {
    let _wait = record_wait(|| (other, WaitFor::End(Box::new(has_begun))));
    ended.await
}

/// Records a call to another node, if a child waits for it.
pub(crate) fn record_remote_wait(caller: &CallScope) -> Option<Arc<Wait>> {
    // A stop hook does not wait for input.
    let may_be_long_poll = caller.first_of_child()?.is_call();
    Some(record_in_chain(caller, Arc::default(), WaitFor::Reply { may_be_long_poll }))
}
