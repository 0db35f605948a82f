//! A subscriber with the usual filter of `INFO`, and a propagator for it. Together they do what an exporter of traces does.

#![allow(dead_code, reason = "each test program uses a part of it")]

use std::{
    collections::{BTreeMap, HashMap},
    fmt,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use distributed_actor::{TraceParent, TracePropagator};
use tokio::time::Instant;
use tracing::{
    Event, Level, Span, Subscriber,
    field::{Field, Visit},
    level_filters::LevelFilter,
    span::{Attributes, Id, Record},
};
use tracing_subscriber::{
    Layer,
    layer::{Context, SubscriberExt},
    registry,
    util::SubscriberInitExt,
};

#[derive(Clone, Default)]
pub(crate) struct Observer {
    open: Arc<Mutex<HashMap<Id, SeenSpan>>>,
    closed: Arc<Mutex<Vec<SeenSpan>>>,
    lines: Arc<Mutex<Vec<Line>>>,
    /// `true` if lines and closed spans are printed, for the process that has started this one.
    prints: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct SeenSpan {
    pub(crate) name: &'static str,
    pub(crate) fields: Fields,
    pub(crate) trace: TraceParent,
    pub(crate) lasted: Duration,
    opened: Instant,
}

#[derive(Debug, Clone)]
pub(crate) struct Line {
    pub(crate) level: Level,
    pub(crate) text: String,
    /// The `rpc.method` of the span in which the line was written.
    pub(crate) method: String,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Fields(BTreeMap<&'static str, String>);

impl Observer {
    /// Becomes the subscriber of the process.
    pub(crate) fn install() -> Self {
        Self::default().into_subscriber()
    }

    pub(crate) fn install_printing() -> Self {
        Self { prints: true, ..Self::default() }.into_subscriber()
    }

    fn into_subscriber(self) -> Self {
        registry().with(LevelFilter::INFO).with(self.clone()).init();
        self
    }

    /// Takes the spans that have closed.
    pub(crate) fn spans(&self) -> Vec<SeenSpan> {
        std::mem::take(&mut self.closed.lock().unwrap())
    }

    /// Takes the closed spans, and returns those of the server's side.
    pub(crate) fn server_spans(&self) -> Vec<SeenSpan> {
        self.spans().into_iter().filter(|span| span.fields.get("otel.kind") == "server").collect()
    }

    pub(crate) fn lines(&self) -> Vec<Line> {
        std::mem::take(&mut self.lines.lock().unwrap())
    }

    /// Takes all lines, and returns the warnings and errors.
    pub(crate) fn warnings(&self) -> Vec<String> {
        self.lines().into_iter().filter(|line| line.level <= Level::WARN).map(|line| line.text).collect()
    }

    fn current_span(&self) -> Option<SeenSpan> {
        self.open.lock().unwrap().get(&Span::current().id()?).cloned()
    }
}

impl Fields {
    /// Returns the value of a field; empty if it has none.
    pub(crate) fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }
}

impl Visit for Fields {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.0.insert(field.name(), value.into());
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.0.insert(field.name(), format!("{value:?}"));
    }
}

impl fmt::Display for Fields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(name, value)| write!(f, " {name}={value}"))
    }
}

/// Returns a number that no other process has.
fn new_id() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    (u64::from(std::process::id()) << 32) + NEXT.fetch_add(1, Relaxed)
}

fn child_of(parent: TraceParent) -> TraceParent {
    TraceParent::new(parent.trace_id(), new_id(), parent.flags()).unwrap()
}

impl<S: Subscriber> Layer<S> for Observer {
    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        let mut fields = Fields::default();
        attributes.record(&mut fields);
        let mut open = self.open.lock().unwrap();
        let parent = context.current_span().id().and_then(|id| open.get(id)).map(|parent| parent.trace);
        let sampled = 1;
        let trace = child_of(parent.unwrap_or_else(|| TraceParent::new(new_id().into(), 1, sampled).unwrap()));
        let name = attributes.metadata().name();
        open.insert(id.clone(), SeenSpan { name, fields, trace, lasted: Duration::ZERO, opened: Instant::now() });
    }

    fn on_record(&self, id: &Id, values: &Record<'_>, _: Context<'_, S>) {
        values.record(&mut self.open.lock().unwrap().get_mut(id).unwrap().fields);
    }

    fn on_close(&self, id: Id, _: Context<'_, S>) {
        let mut span = self.open.lock().unwrap().remove(&id).unwrap();
        span.lasted = span.opened.elapsed();
        if self.prints {
            println!("SPAN {} ms={} trace={}{}", span.name, span.lasted.as_millis(), span.trace, span.fields);
        } else {
            self.closed.lock().unwrap().push(span);
        }
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        let mut fields = Fields::default();
        event.record(&mut fields);
        let open = self.open.lock().unwrap();
        let span = context.current_span().id().and_then(|id| open.get(id));
        let method = span.map_or("", |span| span.fields.get("rpc.method")).to_owned();
        let line = Line { level: *event.metadata().level(), text: fields.to_string(), method };
        if self.prints {
            println!("{}{} in={}", line.level, line.text, line.method);
        } else {
            self.lines.lock().unwrap().push(line);
        }
    }
}

impl TracePropagator for Observer {
    fn current(&self) -> Option<TraceParent> {
        Some(self.current_span()?.trace)
    }

    fn set_parent(&self, span: &Span, parent: TraceParent) {
        self.open.lock().unwrap().get_mut(&span.id().unwrap()).unwrap().trace = child_of(parent);
    }
}
