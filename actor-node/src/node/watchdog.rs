//! What the watchdog does for a node while threads of its runtimes do not run their tasks.

use std::{sync::Arc, time::Duration};

use actor_core::{
    __watchdog::{self as watchdog, Finding, Watched},
    RoundsLook, look_at_rounds, next_tick, run_ready_actors, tick_now,
};
use actor_wire::{now, runtime::workers_of};
use tokio::runtime::Handle;

use super::{Inner, Node};
use crate::{
    link::writer,
    server::{reader, takeover},
};

/// The watchdog handles a deadline only this long after it, so that the runtime's own timers come first.
const DEADLINE_MARGIN: Duration = Duration::from_millis(20);

/// Watches a node until it is closed or dropped.
pub(crate) fn watch(inner: &Arc<Inner>) {
    let mut runtimes = vec![&inner.runtimes.io];
    if inner.runtimes.own.is_some() {
        runtimes.push(&inner.runtimes.actors);
    }
    let take_over_readers = || {
        for blocked in takeover::take_blocked() {
            reader::take_over(blocked);
        }
    };
    watchdog::watch(Arc::<Inner>::downgrade(inner), &runtimes, Some(take_over_readers));
}

/// Stops watching a node.
pub(crate) fn forget(inner: &Inner) {
    watchdog::forget(inner);
}

impl Watched for Inner {
    fn look(self: Arc<Self>, has_workers: bool) -> Finding {
        // No worker stalls if a method blocks in `block_in_place`, but the actors that are ready on its thread do.
        let rounds = if has_workers { look_at_rounds(&self.settings) } else { RoundsLook::default() };
        let deadlines = [self.runtimes.stalls.next_deadline(), next_tick(&self.settings)];
        let next_deadline = deadlines.into_iter().flatten().min().map(|deadline| {
            // Entered so that `now` reads the runtime's clock, which may be virtual.
            let _runtime = self.runtimes.actors.enter();
            deadline.saturating_duration_since(now())
        });
        if rounds.has_stalled {
            let has_spare = true;
            stand_in(&self, &self.runtimes.actors, has_spare);
        }
        Finding { is_busy: rounds.is_busy, is_needed: self.peers.has_links(), next_deadline }
    }

    fn stand_in(self: Arc<Self>, runtime: &Handle, has_spare: bool) {
        stand_in(&self, runtime, has_spare);
    }
}

/// Handles a node's overdue deadlines in place of a stalled worker of `runtime`. If another worker could run tasks
/// (`has_spare`), wakes it, and has it run the ready actors and the writers of the links.
fn stand_in(inner: &Arc<Inner>, runtime: &Handle, has_spare: bool) {
    // Entered so that `now` reads the runtime's clock, which may be virtual.
    let _runtime = runtime.enter();
    let links = if runtime.id() == inner.runtimes.io.id() { inner.peers.links() } else { Vec::new() };
    if let Some(passed) = now().checked_sub(DEADLINE_MARGIN) {
        if runtime.id() == inner.runtimes.actors.id() && next_tick(&inner.settings).is_some_and(|tick| tick <= passed) {
            tick_now(&inner.settings);
        }
        inner.runtimes.stalls.expire(passed);
        for link in links.iter().filter(|link| link.next_timeout().is_some_and(|timeout| timeout <= passed)) {
            link.with(|session| session.end_overdue_calls(passed));
        }
    }
    // A runtime without workers also stalls if the program does not drive it.
    if !has_spare && workers_of(runtime) > 0 {
        for link in &links {
            link.session.ping_for_writer(now());
        }
    }
    // Without a spare worker, a peer may have closed its connection all the same. `fall_behind` holds requests
    // back until the runtime has run again. A simulation, which sets `wrap_task`, misses pings on purpose, and has to
    // repeat exactly.
    if let Some(one_ping_ago) = now().checked_sub(inner.limits.ping_interval)
        && !has_spare
        && inner.runtimes.wrap_task.is_none()
        && links.iter().any(|link| link.is_attached() && link.next_timeout().is_some_and(|at| at <= one_ping_ago))
    {
        inner.fall_behind();
    }
    if has_spare {
        watchdog::wake_worker(runtime);
        if runtime.id() == inner.runtimes.actors.id() {
            run_ready_actors(&Node::without_guard(inner.clone()));
        }
        for link in &links {
            writer::remind(link);
        }
    }
}
