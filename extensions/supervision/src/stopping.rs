//! Stops children within their time limit: first their queues, then their last methods and hooks, and then a kill.

use std::{future::poll_fn, sync::Arc, time::Duration};

use actor_core::{Exit, ExitReason, SpawnSystem, Waits};
use actor_wire::now_or_never;

use crate::{
    child_entry::ChildEntry,
    lifecycle::{Lifecycle, Urgency},
    policy::Shutdown,
    report::ChildState,
    time_limit::{after_kill, chosen_hook_time, either},
};

/// Asks children to stop at the same time, and kills those that exceed the time limit. Without `shutdown`, the
/// limit is the default of the first child.
pub(crate) async fn stop_children<S: SpawnSystem>(
    system: &S,
    lifecycle: &Lifecycle,
    mut running: Vec<&mut ChildEntry<S>>,
    shutdown: Option<Shutdown>,
    urgency: Urgency,
) {
    let waits = &lifecycle.waits;
    let Some(first) = running.first() else { return };
    let limit = shutdown.unwrap_or_else(|| first.driver.shutdown()).limit();
    for entry in &mut running {
        entry.state = ChildState::Stopped;
    }
    if limit != Some(Duration::ZERO) && lifecycle.asked_to_stop() != Some(Urgency::AtOnce) {
        let have_run_queues = urgency == Urgency::AfterQueue
            && run_queues(system, lifecycle, &mut running, limit.map(|limit| limit / 2)).await;
        if !have_run_queues {
            for entry in &mut running {
                entry.driver.stop();
            }
        }
        if lifecycle.ends_in_time(system, limit, Urgency::AtOnce, all_ended(waits, &mut running)).await {
            return;
        }
        // A child with the default limit gets more time for its hook, if the program has chosen a longer one.
        if shutdown.is_none()
            && let Some(hook_time) = chosen_hook_time(system)
            && limit.is_some_and(|limit| limit < hook_time)
        {
            // A stuck method must not use up the time that a shutdown has for the hooks of the other children.
            let mut in_hooks: Vec<_> = running.extract_if(.., |entry| entry.driver.may_be_in_hook()).collect();
            for entry in &mut running {
                entry.driver.kill();
            }
            let hooks_ended = all_ended(waits, &mut in_hooks);
            if !lifecycle.ends_in_time(system, Some(hook_time), Urgency::AtOnce, hooks_ended).await {
                running.append(&mut in_hooks);
            }
        }
    }
    for entry in &mut running {
        entry.driver.kill();
        entry.past().last_exit = Some(ExitReason::new(Exit::Killed, "it did not stop in time"));
    }
    after_kill(system, all_ended(waits, &mut running)).await;
    // Only a child that blocks its thread is left behind.
    while running.iter().any(|entry| entry.driver.awaits_children()) {
        after_kill(system, all_ended(waits, &mut running)).await;
    }
}

/// Asks children to stop after their queues, and waits until each has begun its last message. Returns `false` if that takes longer
/// than `limit`, or if a more urgent request comes first.
async fn run_queues<S: SpawnSystem>(
    system: &S,
    lifecycle: &Lifecycle,
    running: &mut Vec<&mut ChildEntry<S>>,
    limit: Option<Duration>,
) -> bool {
    let queues: Vec<_> = running.iter_mut().filter_map(|entry| entry.driver.stop_after_queue()).collect();
    if queues.is_empty() {
        return true;
    }
    let all_begun = async {
        for queue in queues {
            queue.await;
        }
    };
    let begun_or_ended = either(all_begun, all_ended(&lifecycle.waits, running));
    lifecycle.ends_in_time(system, limit, Urgency::AfterMethod, begun_or_ended).await
}

/// Waits until these children have ended, and takes each one off the list then.
async fn all_ended<S>(supervisor: &Arc<Waits>, children: &mut Vec<&mut ChildEntry<S>>) {
    while let Some(child) = children.last_mut() {
        let has_ended = now_or_never(poll_fn(|cx| child.driver.poll_ended(cx))).is_some();
        if !has_ended {
            let waits = child.driver.waits().unwrap_or_default();
            supervisor.await_child(waits, poll_fn(|cx| child.driver.poll_ended(cx))).await;
        }
        children.pop();
    }
}
