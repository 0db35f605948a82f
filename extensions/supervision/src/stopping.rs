//! Stops children within their time limit: first their queues, then their last methods and hooks, and then a kill.

use std::{
    future::{pending, poll_fn},
    sync::Arc,
    time::Duration,
};

use actor_core::{Exit, ExitReason, SpawnSystem, Waits};
use actor_wire::{now, now_or_never};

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
        let time_left = if urgency == Urgency::AfterQueue {
            run_queues(system, lifecycle, &mut running, limit).await
        } else {
            for entry in &mut running {
                entry.driver.stop();
            }
            limit
        };
        if lifecycle.ends_in_time(system, time_left, Urgency::AtOnce, all_ended(waits, &mut running)).await {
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

/// Lets children run their queues. They begin no further message after half of `limit`, or after a more urgent request.
///
/// Returns the time that is left for their last methods and hooks. It counts from the start if nothing was queued.
async fn run_queues<S: SpawnSystem>(
    system: &S,
    lifecycle: &Lifecycle,
    running: &mut Vec<&mut ChildEntry<S>>,
    limit: Option<Duration>,
) -> Option<Duration> {
    let start = now();
    let queues: Vec<_> = running.iter_mut().filter_map(|entry| entry.driver.stop_after_queue()).collect();
    let has_queues = !queues.is_empty();
    let all_run = async {
        for queue in queues {
            queue.await;
        }
        // A call may still come, and overtake the request to stop.
        if !has_queues {
            pending::<()>().await;
        }
    };
    let run_or_ended = either(all_run, all_ended(&lifecycle.waits, running));
    if !lifecycle.ends_in_time(system, limit.map(|limit| limit / 2), Urgency::AfterMethod, run_or_ended).await {
        for entry in running {
            entry.driver.end_queue();
        }
    }
    if has_queues { limit } else { Some(limit?.saturating_sub(now().saturating_duration_since(start))) }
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
