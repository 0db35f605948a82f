//! A `tracing` span for each call.
//!
//! Each test has a process of its own: if a thread without a subscriber is the first to reach a `tracing` span, that
//! span is disabled for all threads.

use std::sync::{Arc, Mutex};

use distributed_actor::{Context, Node, TraceParent, distributed_actor};
use tracing::{
    Event, Metadata, Subscriber,
    field::{Field, Visit},
    span,
};
use tracing_core::span::Current;

use crate::isolated::isolated_in_virtual_time;

struct Worker;

#[distributed_actor]
impl Worker {
    #[distributed]
    fn plain(&mut self) {
        tracing::info!("inside");
    }

    #[distributed]
    fn with_context(&mut self, #[ctx] ctx: &Context<Self>) {
        assert_eq!(ctx.actor_ref().id(), ctx.id());
        tracing::info!("inside");
    }

    #[distributed]
    fn refuse(&mut self) -> Result<(), String> {
        Err("not now".into())
    }

    #[distributed]
    async fn refuse_later(&mut self) -> Result<(), u32> {
        tokio::task::yield_now().await;
        Err(7)
    }

    #[distributed]
    fn crash(&mut self) {
        panic!("expected")
    }

    #[distributed]
    async fn in_two_steps(&mut self) {
        tracing::info!("inside");
        tokio::task::yield_now().await;
        tracing::info!("inside");
    }
}

#[test]
fn every_call_has_a_span_with_its_name_and_its_trace() {
    isolated_in_virtual_time(async {
        let recorder = Recorder::default();
        let _default = tracing::subscriber::set_default(recorder.clone());
        let node = Node::builder().start().await.unwrap();
        let actor = node.spawn(Worker);
        let root: TraceParent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01".parse().unwrap();
        let span = |method: &str, events: usize| Span {
            method: format!("local::spans::Worker/{method}"),
            name: format!("local::spans::Worker/{method}"),
            actor: actor.to_string(),
            trace: Some(root.trace_id()),
            error: None,
            events,
            depth: 0,
        };
        // Scheduled, then inlined, then queued.
        for _ in 0..2 {
            actor.plain().trace_parent(root).await.unwrap();
            actor.with_context().trace_parent(root).await.unwrap();
            actor.in_two_steps().trace_parent(root).await.unwrap();
            assert_eq!(recorder.take(), [span("plain", 1), span("with_context", 1), span("in_two_steps", 2)]);
        }
        let (one, two) = futures::join!(
            actor.in_two_steps().trace_parent(root).into_future(),
            actor.plain().trace_parent(root).into_future()
        );
        one.unwrap();
        two.unwrap();
        assert_eq!(recorder.take(), [span("in_two_steps", 2), span("plain", 1)]);
        actor.plain().await.unwrap();
        actor.plain().trace_parent(root).cast().await.unwrap();
        actor.when_local(|_| ()).await.unwrap();
        assert_eq!(recorder.take(), [Span { trace: None, ..span("plain", 1) }, span("plain", 1)]);
    });
}

#[test]
fn a_span_names_the_error_of_its_call() {
    isolated_in_virtual_time(async {
        let recorder = Recorder::default();
        let _default = tracing::subscriber::set_default(recorder.clone());
        let node = Node::builder().start().await.unwrap();
        let actor = node.spawn(Worker);
        let errors = || recorder.take().into_iter().map(|span| span.error.unwrap_or_default()).collect::<Vec<_>>();
        actor.plain().await.unwrap();
        // Scheduled, then inlined.
        for _ in 0..2 {
            actor.refuse().await.unwrap_err();
            actor.refuse_later().await.unwrap_err();
        }
        assert_eq!(errors(), ["", "alloc::string::String", "u32", "alloc::string::String", "u32"]);
        actor.crash().await.unwrap_err();
        assert_eq!(errors(), ["Panicked"]);
    });
}

#[derive(Clone, Debug, Default, PartialEq)]
struct Span {
    method: String,
    name: String,
    actor: String,
    /// The trace that the call belongs to.
    trace: Option<u128>,
    /// The kind of error with which the call has failed.
    error: Option<String>,
    /// The events logged in the span.
    events: usize,
    /// The number of times that the span is currently entered.
    depth: usize,
}

/// A subscriber that remembers the spans of calls, in the order in which they began.
#[derive(Clone, Default)]
struct Recorder(Arc<Mutex<Recorded>>);

#[derive(Default)]
struct Recorded {
    spans: Vec<Span>,
    metadata: Vec<&'static Metadata<'static>>,
    entered: Vec<usize>,
}

impl Recorder {
    fn take(&self) -> Vec<Span> {
        std::mem::take(&mut *self.0.lock().unwrap()).spans
    }
}

impl Visit for Span {
    fn record_debug(&mut self, field: &Field, value: &dyn std::fmt::Debug) {
        let text = format!("{value:?}");
        match field.name() {
            "rpc.method" => self.method = text.trim_matches('"').into(),
            "otel.name" => self.name = text.trim_matches('"').into(),
            "error.type" => self.error = Some(text.trim_matches('"').into()),
            "actor" => self.actor = text,
            "traceparent" => self.trace = Some(text.parse::<TraceParent>().unwrap().trace_id()),
            _ => {}
        }
    }
}

fn place(id: &span::Id) -> usize {
    usize::try_from(id.into_u64()).unwrap() - 1
}

impl Subscriber for Recorder {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.name() == "actor_call" || metadata.target() == module_path!()
    }

    fn new_span(&self, attributes: &span::Attributes<'_>) -> span::Id {
        let mut span = Span::default();
        attributes.record(&mut span);
        let mut recorded = self.0.lock().unwrap();
        recorded.spans.push(span);
        recorded.metadata.push(attributes.metadata());
        span::Id::from_u64(recorded.spans.len() as u64)
    }

    fn record(&self, id: &span::Id, values: &span::Record<'_>) {
        values.record(&mut self.0.lock().unwrap().spans[place(id)]);
    }

    fn current_span(&self) -> Current {
        let recorded = self.0.lock().unwrap();
        match recorded.entered.last() {
            Some(place) => Current::new(span::Id::from_u64(*place as u64 + 1), recorded.metadata[*place]),
            None => Current::none(),
        }
    }

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn event(&self, _: &Event<'_>) {
        let mut recorded = self.0.lock().unwrap();
        let current = *recorded.entered.last().expect("it was logged outside any call");
        recorded.spans[current].events += 1;
    }

    fn enter(&self, id: &span::Id) {
        let mut recorded = self.0.lock().unwrap();
        recorded.entered.push(place(id));
        recorded.spans[place(id)].depth += 1;
    }

    fn exit(&self, id: &span::Id) {
        let mut recorded = self.0.lock().unwrap();
        assert_eq!(recorded.entered.pop(), Some(place(id)));
        recorded.spans[place(id)].depth -= 1;
    }
}
