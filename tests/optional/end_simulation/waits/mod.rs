//! Draws a scene in which an end could wait too long, or not long enough.

mod actors;
mod children;
mod hooks;
mod siblings;

use std::{panic::AssertUnwindSafe, time::Duration};

use futures::FutureExt;
use tokio::time::Instant;

use crate::{client_simulation::one_of, random::Random};

const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy)]
pub(super) struct Plan {
    scene: Scene,
    /// The scene draws its details from this.
    seed: u64,
    has_threads: bool,
}

#[derive(Debug, Clone, Copy)]
enum Scene {
    ChildLivesOn,
    ChildFlushes,
    ChildWaitsForParent,
    SiblingCallsCrashedChild,
    HookWritesThroughLibrary,
    ChildNeverEnds,
    SlowStandaloneHooks,
}

impl Plan {
    pub(super) fn draw(seed: u64, has_threads: bool) -> Self {
        use Scene::*;
        let mut scenes =
            vec![ChildLivesOn, ChildFlushes, ChildWaitsForParent, SiblingCallsCrashedChild, HookWritesThroughLibrary];
        if !has_threads {
            scenes.extend([ChildNeverEnds, SlowStandaloneHooks]);
        }
        Self { scene: one_of(&mut Random::seeded(seed), &scenes), seed: !seed, has_threads }
    }

    /// Checks that no more than `virtual_time` has passed. In real time, it only checks that no time limit was reached.
    #[track_caller]
    fn expect_within(&self, began: Instant, virtual_time: Duration) {
        let limit = if self.has_threads { 4 * SECOND } else { virtual_time };
        assert!(began.elapsed() <= limit, "the end has taken {:?}", began.elapsed());
    }
}

pub(super) async fn run(plan: Plan) -> Result<(), String> {
    let random = &mut Random::seeded(plan.seed);
    let scene = match plan.scene {
        Scene::ChildLivesOn => children::lives_on(plan, random).boxed_local(),
        Scene::ChildFlushes => children::flushes(plan, random).boxed_local(),
        Scene::ChildWaitsForParent => children::waits_for_parent(plan, random).boxed_local(),
        Scene::ChildNeverEnds => children::never_ends(random).boxed_local(),
        Scene::SiblingCallsCrashedChild => siblings::call_crashed_child(plan, random).boxed_local(),
        Scene::HookWritesThroughLibrary => hooks::write_through_library(plan, random).boxed_local(),
        Scene::SlowStandaloneHooks => hooks::are_slow(random).boxed_local(),
    };
    let ran = AssertUnwindSafe(scene).catch_unwind().await;
    ran.map_err(|panic| panic.downcast_ref::<String>().cloned().unwrap_or_default())
}
