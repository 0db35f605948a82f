//! Sends spans to an OpenTelemetry collector, and writes the log. Copy this file into your program.

use distributed_actor::{TraceParent, TracePropagator};
use opentelemetry::{
    Context, SpanId, TraceFlags, TraceId,
    trace::{SpanContext, TraceContextExt, TraceState, TracerProvider},
};
use opentelemetry_otlp::{ExporterBuildError, SpanExporter};
use opentelemetry_sdk::{Resource, trace::SdkTracerProvider};
use tracing::{Level, Span};
use tracing_opentelemetry::OpenTelemetrySpanExt;
use tracing_subscriber::{
    Layer,
    filter::{LevelFilter, Targets},
    fmt,
    layer::SubscriberExt,
    registry,
    util::SubscriberInitExt,
};

/// Connects the spans of all nodes in one trace.
pub struct OpenTelemetry;

impl TracePropagator for OpenTelemetry {
    fn current(&self) -> Option<TraceParent> {
        let context = Span::current().context();
        let span = context.span().span_context().clone();
        let trace = span.trace_id().to_bytes();
        let id = span.span_id().to_bytes();
        TraceParent::new(u128::from_be_bytes(trace), u64::from_be_bytes(id), span.trace_flags().to_u8())
    }

    fn set_parent(&self, span: &Span, parent: TraceParent) {
        self.set_parent_and_state(span, parent, "");
    }

    fn current_state(&self) -> Option<String> {
        Some(Span::current().context().span().span_context().trace_state().header())
    }

    fn set_parent_and_state(&self, span: &Span, parent: TraceParent, state: &str) {
        let parent = SpanContext::new(
            TraceId::from_bytes(parent.trace_id().to_be_bytes()),
            SpanId::from_bytes(parent.span_id().to_be_bytes()),
            TraceFlags::new(parent.flags()),
            true,
            state.parse::<TraceState>().unwrap_or_default(),
        );
        // Fails only if the span was filtered out.
        let _ = span.set_parent(Context::new().with_remote_span_context(parent));
    }
}

/// Starts to send spans to `OTEL_EXPORTER_OTLP_ENDPOINT`, or else to a collector on this machine. The log goes to
/// the standard error.
///
/// Spans are sent in batches. Call `shutdown` before the program ends, so that the last ones leave, too.
pub fn export(service: &str) -> Result<SdkTracerProvider, ExporterBuildError> {
    let provider = SdkTracerProvider::builder()
        .with_resource(Resource::builder().with_service_name(service.to_owned()).build())
        .with_batch_exporter(SpanExporter::builder().with_tonic().build()?)
        .build();
    // The spans of calls, and those of this program. The exporter makes spans, too, and must not export them.
    let program = env!("CARGO_CRATE_NAME");
    let wanted = Targets::new().with_target("distributed_actor", Level::INFO).with_target(program, Level::INFO);
    let spans = tracing_opentelemetry::layer().with_tracer(provider.tracer("distributed-actor"));
    // A program has only one subscriber, so this one also writes the log.
    let log = fmt::layer().with_writer(std::io::stderr);
    registry().with(spans.with_filter(wanted)).with(log.with_filter(LevelFilter::INFO)).init();
    Ok(provider)
}
