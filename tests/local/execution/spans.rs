//! The span of the caller reaches the method on each route.

use std::sync::atomic::{AtomicU32, Ordering::SeqCst};

use actor_testkit::in_own_process;
use distributed_actor::Node;
use futures::{FutureExt, poll};
use tokio::task;
use tracing::{Instrument, Level, Span, Subscriber, info_span, level_filters::LevelFilter, span};
use tracing_subscriber::{
    Layer, Registry,
    filter::Targets,
    layer::{Context, SubscriberExt},
    registry::LookupSpan,
};

use super::{
    probe::{Log, Probe, Script},
    way::{CALLERS, Caller, KINDS, Kind, Scene, in_all_ways},
};
use crate::isolated::isolated_in_virtual_time;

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
    let log = Log::default();
    let callee = scene.callee.clone();
    let awaits = scene.way.kind == Kind::Async;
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
    let called = fails(log.clone());
    let sent = fails(log.clone());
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
        subscribe(
            Targets::new()
                .with_target(env!("CARGO_CRATE_NAME"), Level::DEBUG)
                .with_target("distributed_actor", LevelFilter::OFF),
        );
        in_all_ways(KINDS, &[Caller::Worker], "request", |scene| spans_of_methods(scene, "request"));
        assert_eq!(MARKS.load(SeqCst), 0);
    });
}

#[test]
fn a_method_stays_in_its_span_if_its_caller_polls_it_in_another_one() {
    isolated_in_virtual_time(async {
        subscribe(Targets::new().with_default(Level::INFO));
        let node = Node::builder().start().await.unwrap();
        let probe = node.spawn(Probe::default());
        probe.waits(Script::default()).await.unwrap();
        for (first, expected) in [(Span::none(), ""), (info_span!("first"), "first")] {
            let mut call = probe.waits(Script::new(task::yield_now().map(|()| Ok(current_spans()))));
            assert!(poll!((&mut call).instrument(first)).is_pending());
            assert_eq!(call.instrument(info_span!("later")).await.unwrap(), expected);
        }
    });
}
