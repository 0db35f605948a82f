//! The error that ends a stream: its code, and how it counts for the method that has returned the stream.
//!
//! A source knows its error, and only the reply knows the method. So the source notes its error in a thread-local, and a
//! wrapper that the reply has put around the stream takes it from there.

use std::{
    any::Any,
    cell::Cell,
    error::Error,
    fmt::Display,
    io,
    mem::{self, DropGuard},
    sync::{Arc, Weak},
    task::{Context, Poll},
};

use actor_core::{
    __spans::mark_current, ActorId, CallSide, Code, Coded as _, ErrorType, MethodInfo, OwnError, SystemError, TextError,
};
use actor_wire::{ErrorRules, brief, forms, returned_code};

use crate::{
    message::passing::{ItemBatch, ItemSource, Passed},
    node::Inner,
};

thread_local! {
    /// The class and the whole text of the error with which a source has just ended.
    static ENDED_WITH: Cell<Option<(ErrorType, String)>> = const { Cell::new(None) };
}

/// Returns what the reader gets for an error of the source. `text` displays that error.
#[cold]
pub(super) fn end_with(error: OwnError<'_>, text: &dyn Display) -> SystemError {
    if let Some(passed_on) = error.value.downcast_ref::<SystemError>() {
        if !is_usual_end(passed_on) {
            note(ErrorType::of_stream(error.name, returned_code(passed_on)), passed_on.to_string());
        }
        return passed_on.clone();
    }
    let code = stated_code(error.value).unwrap_or(Code::Internal);
    let whole = with_causes(error.value).unwrap_or_else(|| format!("{text:#}"));
    note(ErrorType::of_stream(error.name, code), whole);
    // A reader may pass the error on to a guest, and its text has no place for causes.
    forms::opaque(code, &brief(text))
}

/// Returns `true` for an error that ends streams while all is well, as when an entity moves, a subscriber is slow or a user logs out.
fn is_usual_end(error: &SystemError) -> bool {
    use SystemError::{ActorStopped, Cancelled, Overloaded, ShuttingDown, WrongNode};
    matches!(error, ActorStopped { .. } | Cancelled | Overloaded { .. } | ShuttingDown | WrongNode { .. })
        || *error == forms::logged_out()
}

fn note(class: ErrorType, text: String) {
    mark_current(class);
    // The destructor of another thread-local may poll a stream.
    let _ = ENDED_WITH.try_with(|ended| ended.set(Some((class, text))));
}

/// Returns the rules for the errors of all methods. Generic code cannot ask for the traits of an error, as the macro does.
fn known_rules() -> impl Iterator<Item = ErrorRules> {
    MethodInfo::all().map(MethodInfo::error_rules).chain(inventory::iter::<ErrorRules>.into_iter().copied())
}

fn stated_code(error: &dyn Any) -> Option<Code> {
    match error.downcast_ref::<TextError>() {
        Some(error) => Some(error.code()),
        None => known_rules().find_map(|rules| rules.code?(error)),
    }
}

fn with_causes(error: &dyn Any) -> Option<String> {
    let boxed = error.downcast_ref::<Box<dyn Error + Send + Sync>>().map(|error| TextError::of(&**error));
    match boxed.or_else(|| error.downcast_ref::<io::Error>().map(|error| TextError::of(error))) {
        Some(error) => Some(format!("{error:#}")),
        None => known_rules().find_map(|rules| rules.text?(error)),
    }
}

/// Has the streams in the result of a method report their failures.
pub(crate) fn report_failures(
    result: &mut Vec<Passed>,
    inner: &Arc<Inner>,
    instance: u64,
    method: &'static MethodInfo,
) {
    for passed in mem::take(result) {
        result.push(match passed {
            Passed::Departing(mut stream) => {
                let call = ReturningCall { inner: Arc::downgrade(inner), instance, method };
                stream.source = Box::new(ReportingSource { source: stream.source, call });
                Passed::Departing(stream)
            }
            other => other,
        });
    }
}

struct ReportingSource {
    source: Box<dyn ItemSource>,
    call: ReturningCall,
}

/// The call that has returned a stream.
struct ReturningCall {
    inner: Weak<Inner>,
    instance: u64,
    method: &'static MethodInfo,
}

impl ItemSource for ReportingSource {
    fn poll_encode(&mut self, cx: &mut Context<'_>, batch: &mut ItemBatch) -> Poll<()> {
        let Self { source, call } = self;
        // A stream that was read on this thread may have left its error.
        let _ = ENDED_WITH.try_with(Cell::take);
        let on_panic = DropGuard::new((), |()| {
            call.failed(ErrorType::of_stream("Panicked", Code::Internal), "its stream has panicked")
        });
        let polled = source.poll_encode(cx, batch);
        DropGuard::dismiss(on_panic);
        // A source may go on after the error of a stream that it reads.
        if let Ok(Some((class, text))) = ENDED_WITH.try_with(Cell::take)
            && batch.has_failed()
        {
            call.failed(class, &text);
        }
        polled
    }

    fn name(&self) -> &'static str {
        self.source.name()
    }
}

impl ReturningCall {
    #[cold]
    fn failed(&self, class: ErrorType, text: &str) {
        if let Some(inner) = self.inner.upgrade() {
            let actor = ActorId::new(inner.id, self.instance);
            inner.statistics.threw(self.method, CallSide::Callee, &actor, class, &|| text.to_owned());
        }
    }
}
