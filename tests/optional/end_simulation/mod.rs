//! A seeded simulation that draws an actor from all kinds, and ends it in one of all ways.
//!
//! `plan.rs` draws a run, `subjects.rs` has its actors, `books.rs` counts what they own and do, and `run.rs` ends them.

mod books;
mod plan;
mod run;
mod subjects;

use tokio::runtime::Builder;

use self::plan::Plan;

fn simulate(seeds: u64, has_threads: bool) {
    let broken = actor_testkit::seeds(seeds).filter_map(|seed| {
        let runtime = if has_threads {
            Builder::new_multi_thread().worker_threads(4).enable_time().build()
        } else {
            Builder::new_current_thread().enable_time().start_paused(true).build()
        };
        let plan = Plan::draw(seed, has_threads);
        runtime.unwrap().block_on(run::run(plan)).err().map(|rule| format!("seed {seed}: {rule}\n  {plan:?}"))
    });
    let broken: Vec<_> = broken.collect();
    assert!(broken.is_empty(), "{} runs broke a rule:\n{}", broken.len(), broken.join("\n"));
}

#[test]
fn what_an_actor_owns_ends_with_it_on_one_thread() {
    simulate(20_000, false);
}

#[test]
fn what_an_actor_owns_ends_with_it_on_four_threads() {
    simulate(5000, true);
}
