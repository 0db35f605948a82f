//! The caller's surroundings do not reach into the actor.

use std::time::Duration;

use distributed_actor::{Dispatcher, Node, SpawnOptions};
use futures::FutureExt;
use tokio::{
    runtime::{Builder, Handle},
    task::{self, coop::consume_budget},
    time::sleep,
};

use super::{
    probe::{Log, Probe, Script},
    scenarios::{deep, takes_locks},
    way::{Age, Caller, KINDS, LONG, Route, STACK, Stage, Way},
};

#[test]
fn a_warm_method_does_not_run_in_a_runtime_that_its_caller_has_entered() {
    let stage = Stage::new(4, Route::Local);
    let other = Builder::new_multi_thread().worker_threads(1).build().unwrap();
    for &kind in KINDS {
        let scene = stage.scene(Way { kind, age: Age::Warm, route: Route::Local, caller: Caller::Worker });
        let callee = scene.callee.clone();
        let other = other.handle().clone();
        let seen = scene.as_caller(async move {
            callee.warm_up().await;
            let mut call = callee.call(Script::new(async { Ok(Handle::current().id().to_string()) }));
            std::future::poll_fn(|cx| {
                let _entered = other.enter();
                call.poll_unpin(cx)
            })
            .await
        });
        assert_eq!(seen.unwrap(), stage.runtime.handle().id().to_string());
    }
}

#[test]
fn a_thread_that_was_a_worker_runs_no_method_within_spawn_blocking() {
    let stage = Stage::new(1, Route::Local);
    for &kind in KINDS {
        let scene = stage.scene(Way { kind, age: Age::Warm, route: Route::Local, caller: Caller::Worker });
        for _ in 0..10 {
            let callee = scene.callee.clone();
            // Another thread becomes the worker, and this one is left to `spawn_blocking`.
            scene.as_caller(async move {
                callee.warm_up().await;
                task::block_in_place(|| Handle::current().block_on(tokio::spawn(async {}))).unwrap();
            });
            let callee = scene.callee.clone();
            let blocking = stage.runtime.spawn_blocking(move || {
                let peeks = Script::new(async { Ok(OF_CALLER.try_with(|()| ()).is_ok().to_string()) });
                Handle::current().block_on(OF_CALLER.scope((), callee.call(peeks)))
            });
            assert_eq!(stage.runtime.block_on(blocking).unwrap().unwrap(), "false");
        }
    }
}

#[test]
fn a_caller_that_has_used_up_its_stack_does_not_run_the_method() {
    let stage = Stage::new(2, Route::Local);
    for &kind in KINDS {
        let scene = stage.scene(Way { kind, age: Age::Warm, route: Route::Local, caller: Caller::Worker });
        let mut call = scene.callee.call(Script::of(async { deep(STACK / 2, || ()) }));
        let called = scene.as_caller(std::future::poll_fn(move |cx| deep(STACK * 3 / 4, || call.poll_unpin(cx))));
        assert_eq!(called, Ok(String::new()));
    }
}

#[tokio::test(start_paused = true)]
async fn no_message_fails_or_starves_because_others_have_spent_the_budget() {
    let node = Node::builder().start().await.unwrap();
    let log = Log::default();
    let probe = node.spawn(Probe::default());
    for number in 0..400 {
        let log = log.clone();
        let script = Script::of(async move {
            for _ in 0..100 {
                consume_budget().await;
            }
            log.note(number);
        });
        if number % 4 == 0 { probe.waits(script).send() } else { probe.plain(script).send() }.unwrap();
    }
    probe.plain(Script::default()).await.unwrap();
    assert_eq!(log.entries(), Vec::from_iter((0..400).map(|number| number.to_string())));
}

#[tokio::test]
async fn a_method_that_spends_every_budget_starves_neither_other_methods_nor_their_timers() {
    let node = Node::builder().start().await.unwrap();
    let greedy = node.spawn(Probe::default());
    let other = node.spawn(Probe::default());
    let log = Log::default();
    let seen = log.clone();
    let spins = greedy.waits(Script::of(async move {
        while seen.entries().is_empty() {
            consume_budget().await;
        }
    }));
    let works = async {
        assert_eq!(other.waits(takes_locks()).await.unwrap(), "100");
        other.waits(Script::of(sleep(Duration::from_millis(1)))).await.unwrap();
        log.note("done");
    };
    tokio::join!(spins, works).0.unwrap();
}

#[tokio::test]
async fn a_method_that_never_waits_yields_when_the_budget_is_spent() {
    let node = Node::builder().start().await.unwrap();
    let probe = node.spawn(Probe::default());
    for _ in 0..100 {
        probe.waits(Script::default()).await.unwrap();
    }
    let spins = Script::new(async {
        let other = tokio::spawn(async {});
        for _ in 0..10_000_000 {
            if other.is_finished() {
                return Ok("another task has run".into());
            }
            consume_budget().await;
        }
        Err("it has kept the thread".into())
    });
    assert_eq!(probe.waits(spins).await.unwrap(), "another task has run");
}

tokio::task_local! {
    static OF_CALLER: ();
}

#[tokio::test(start_paused = true)]
async fn one_setting_keeps_all_methods_off_their_callers_tasks() {
    for is_allowed in [true, false] {
        let node = Node::builder().run_on_callers(is_allowed).start().await.unwrap();
        let log = Log::default();
        let dispatcher = Dispatcher::new();
        let peeks = || Script::new(async { Ok(OF_CALLER.try_with(|()| ()).is_ok().to_string()) });
        let bound = || node.spawn_with(Probe::default(), SpawnOptions::new().dispatcher(&dispatcher));
        for [outer, inner] in [[(); 2].map(|()| node.spawn(Probe::default())), [bound(), bound()]] {
            let log = log.clone();
            let calls = move || {
                let inner = inner.clone();
                let log = log.clone();
                OF_CALLER.scope((), async move {
                    for _ in 0..3 {
                        log.note(inner.plain(peeks()).await.unwrap());
                        log.note(inner.waits(peeks()).await.unwrap());
                    }
                })
            };
            calls().await;
            outer.waits(Script::of(calls())).await.unwrap();
        }
        assert_eq!(log.entries().contains(&"true".into()), is_allowed);
    }
}

/// Otherwise the other scenarios would pass without ever taking the fast path.
#[test]
fn a_warm_method_does_run_on_the_task_of_a_worker() {
    let stage = Stage::new(4, Route::Local);
    for &kind in KINDS {
        let scene = stage.scene(Way { kind, age: Age::Warm, route: Route::Local, caller: Caller::Worker });
        let callee = scene.callee.clone();
        let runs_here = async move {
            let here = task::id().to_string();
            // A measurement can be too long on a busy machine.
            while callee.call(Script::new(async { Ok(task::id().to_string()) })).await.unwrap() != here {
                callee.warm_up().await;
            }
        };
        scene.as_caller(async { tokio::time::timeout(LONG, runs_here).await }).unwrap();
    }
}
