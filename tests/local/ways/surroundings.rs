//! The caller's surroundings do not reach into the actor, except for its span.

use std::{
    hint::black_box,
    sync::{
        atomic::{AtomicU32, Ordering::SeqCst},
        mpsc,
    },
    time::Duration,
};

use actor_testkit::in_own_process;
use distributed_actor::{Dispatcher, Node, SpawnOptions};
use futures::{FutureExt, future::join_all};
use tokio::{
    runtime::{Builder, Handle},
    sync::Mutex,
    task::{self, coop::consume_budget},
    time::sleep,
};
use tracing::{Instrument, Level, Span, Subscriber, info_span, level_filters::LevelFilter, span};
use tracing_subscriber::{
    Layer, Registry,
    filter::Targets,
    layer::{Context, SubscriberExt},
    registry::LookupSpan,
};

use super::{
    probe::{Log, Probe, Script},
    way::{Age, CALLERS, Caller, KINDS, Kind, LONG, Route, STACK, Scene, Stage, Way, in_all_ways},
};

/// Uses about this much of the stack, and calls `then` there.
#[inline(never)]
fn deep<T>(bytes: usize, then: impl FnOnce() -> T) -> T {
    let buffer = [0_u8; 64 << 10];
    let result = if bytes > buffer.len() { deep(bytes - buffer.len(), then) } else { then() };
    black_box(&buffer);
    result
}

#[test]
fn a_method_has_the_runtime_and_the_stack_of_its_program() {
    in_all_ways(KINDS, CALLERS, "its task has run on the node's runtime", |scene| {
        let (tell, told) = mpsc::channel();
        let seen = scene.call(Script::of(async move {
            task::block_in_place(|| deep(4 << 20, || ()));
            tokio::spawn(async move {
                sleep(Duration::from_millis(1)).await;
                tell.send(Handle::current().id()).unwrap();
            });
        }));
        match told.recv_timeout(LONG) {
            Ok(id) if id == scene.stage.runtime.handle().id() => {
                format!("{seen}its task has run on the node's runtime")
            }
            other => format!("{seen}: {other:?}"),
        }
    });
}

#[test]
fn a_warm_method_does_not_run_in_a_runtime_that_its_caller_has_entered() {
    let (stage, other) = (Stage::new(4, Route::Local), Builder::new_multi_thread().worker_threads(1).build().unwrap());
    for &kind in KINDS {
        let scene = stage.scene(Way { kind, age: Age::Warm, route: Route::Local, caller: Caller::Worker });
        let (callee, other) = (scene.callee.clone(), other.handle().clone());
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

#[test]
fn a_cast_returns_before_its_method_runs() {
    in_all_ways(KINDS, CALLERS, "Ok(Ok(()))", |scene| {
        let ((release, released), (tell, told)) = (mpsc::channel(), mpsc::channel());
        let cast = scene.callee.cast(Script::of(async move { tell.send(released.recv_timeout(LONG)).unwrap() }));
        scene.as_caller(cast);
        let _ = release.send(());
        format!("{:?}", told.recv_timeout(2 * LONG))
    });
}

#[test]
fn a_method_that_sleeps_does_not_need_the_runtime_of_its_sender() {
    in_all_ways(&[Kind::Async], CALLERS, "slept", |scene| {
        let log = Log::default();
        let slept = log.clone();
        scene.as_caller(scene.callee.cast(Script::of(async move {
            sleep(Duration::from_millis(1)).await;
            slept.note("slept");
        })));
        scene.call(Script::new(async move { Ok(log.entries().concat()) }))
    });
}

/// Counts how often it gets a free lock. A `fn` has to get it at once.
fn takes_locks() -> Script {
    Script::new(async {
        let count = Mutex::new(0);
        for _ in 0..100 {
            *count.lock().await += 1;
        }
        Ok(count.into_inner().to_string())
    })
}

#[test]
fn no_method_fails_or_starves_because_its_caller_or_other_methods_have_spent_the_budget() {
    in_all_ways(KINDS, &[Caller::Worker, Caller::Main], "100", |scene| {
        let callee = scene.callee.clone();
        let mut seen = scene.as_caller(async move {
            task::yield_now().await;
            for _ in 0..125 {
                consume_budget().await;
            }
            join_all((0..10).map(|_| callee.call(takes_locks()))).await
        });
        seen.dedup();
        seen.into_iter().map(|seen| seen.unwrap()).collect()
    });
}

#[tokio::test(start_paused = true)]
async fn no_message_fails_or_starves_because_others_have_spent_the_budget() {
    let (node, log) = (Node::builder().start().await.unwrap(), Log::default());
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
    let (greedy, other, log) = (node.spawn(Probe::default()), node.spawn(Probe::default()), Log::default());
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
        let (node, log) = (Node::builder().run_on_callers(is_allowed).start().await.unwrap(), Log::default());
        let (dispatcher, peeks) =
            (Dispatcher::new(), || Script::new(async { Ok(OF_CALLER.try_with(|()| ()).is_ok().to_string()) }));
        let bound = || node.spawn_with(Probe::default(), SpawnOptions::new().dispatcher(&dispatcher));
        for [outer, inner] in [[(); 2].map(|()| node.spawn(Probe::default())), [bound(), bound()]] {
            let log = log.clone();
            let calls = move || {
                let (inner, log) = (inner.clone(), log.clone());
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

/// Counts the values that are recorded in the spans of requests.
struct Marks;

static MARKS: AtomicU32 = AtomicU32::new(0);

impl<S: Subscriber + for<'a> LookupSpan<'a>> Layer<S> for Marks {
    fn on_record(&self, id: &span::Id, _: &span::Record<'_>, context: Context<'_, S>) {
        MARKS.fetch_add((context.span(id).unwrap().name() == "request").into(), SeqCst);
    }
}

/// Returns the names of the current span and its parents, the outermost first.
fn current_spans() -> String {
    let names = Span::current().with_subscriber(|(id, subscriber)| {
        let span = subscriber.downcast_ref::<Registry>().unwrap().span(id).unwrap();
        span.scope().from_root().map(|span| span.name()).collect::<Vec<_>>().join(" ")
    });
    names.unwrap_or_default()
}

/// Returns the spans in which a call that fails and a message have run.
fn spans_of_methods(scene: &Scene<'_>, of_remote: &str) -> String {
    // A span ends at its process. Only its trace context goes on.
    if scene.way.route.is_remote() {
        return of_remote.into();
    }
    let (log, callee, awaits) = (Log::default(), scene.callee.clone(), scene.way.kind == Kind::Async);
    let fails = |log: Log| {
        Script::new(async move {
            log.note(current_spans());
            if awaits {
                task::yield_now().await;
                log.note(current_spans());
            }
            Err("handled by the caller".into())
        })
    };
    let (called, sent) = (fails(log.clone()), fails(log.clone()));
    let request = async move {
        callee.call(called).await.unwrap_err();
        callee.cast(sent).await;
        callee.call(Script::default()).await.unwrap();
    };
    scene.as_caller(request.instrument(info_span!("request", otel.status_code = tracing::field::Empty)));
    let mut seen = log.entries();
    seen.dedup();
    seen.join(", ")
}

fn subscribe(filter: Targets) {
    tracing::subscriber::set_global_default(Registry::default().with(Marks).with(filter)).unwrap();
}

#[test]
fn the_span_of_the_caller_is_the_parent() {
    in_own_process(|| {
        subscribe(Targets::new().with_default(Level::INFO));
        in_all_ways(KINDS, CALLERS, "request", |scene| spans_of_methods(scene, "request"));
    });
}

#[test]
fn the_span_of_a_call_stands_between_its_caller_and_its_method() {
    in_own_process(|| {
        subscribe(Targets::new().with_default(Level::INFO).with_target("distributed_actor", Level::DEBUG));
        in_all_ways(KINDS, CALLERS, "request actor_call", |scene| spans_of_methods(scene, "request actor_call"));
        assert_eq!(MARKS.load(SeqCst), 0);
    });
}

#[test]
fn an_error_does_not_mark_the_span_of_the_caller() {
    in_own_process(|| {
        subscribe(Targets::new().with_target("local", Level::DEBUG).with_target("distributed_actor", LevelFilter::OFF));
        in_all_ways(KINDS, &[Caller::Worker], "request", |scene| spans_of_methods(scene, "request"));
        assert_eq!(MARKS.load(SeqCst), 0);
    });
}
