//! A seeded simulation that draws an actor from all kinds, and ends it in one of all ways.
//!
//! `plan.rs` draws a run, `subjects.rs` has its actors, `books.rs` counts what they own and do, and `run.rs` ends them.
//! `family/` does the same for actors with children, and for two ends at once. `waits/` draws what an end waits for.

mod books;
mod family;
mod plan;
mod run;
mod subjects;
mod waits;

use std::fmt::Debug;

use tokio::runtime::Builder;

use self::plan::Plan;

fn simulate<P: Debug + Copy>(
    seeds: u64,
    has_threads: bool,
    draw: fn(u64, bool) -> P,
    run: impl AsyncFn(P) -> Result<(), String>,
) {
    let broken = actor_testkit::seeds(seeds).filter_map(|seed| {
        let runtime = if has_threads {
            Builder::new_multi_thread().worker_threads(4).enable_time().build()
        } else {
            Builder::new_current_thread().enable_time().start_paused(true).build()
        };
        let plan = draw(seed, has_threads);
        runtime.unwrap().block_on(run(plan)).err().map(|rule| format!("seed {seed}: {rule}\n  {plan:?}"))
    });
    let broken: Vec<_> = broken.collect();
    assert!(broken.is_empty(), "{} runs broke a rule:\n{}", broken.len(), broken.join("\n"));
}

#[test]
fn what_an_actor_owns_ends_with_it_on_one_thread() {
    simulate(20_000, false, Plan::draw, run::run);
}

#[test]
fn what_an_actor_owns_ends_with_it_on_four_threads() {
    simulate(5000, true, Plan::draw, run::run);
}

#[test]
fn a_family_is_gone_when_any_of_its_ends_returns_on_one_thread() {
    simulate(10_000, false, family::Plan::draw, family::run);
}

#[test]
fn a_family_is_gone_when_any_of_its_ends_returns_on_four_threads() {
    simulate(1500, true, family::Plan::draw, family::run);
}

#[test]
fn an_end_waits_for_what_ends_with_it_and_not_for_what_waits_for_it_on_one_thread() {
    simulate(5000, false, waits::Plan::draw, waits::run);
}

#[test]
fn an_end_waits_for_what_ends_with_it_and_not_for_what_waits_for_it_on_four_threads() {
    simulate(300, true, waits::Plan::draw, waits::run);
}
