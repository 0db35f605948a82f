//! What code that runs later, such as a stream, keeps of the method that has made it.

use super::frame::{has_trace_or_metadata, with_scope};
use crate::CallScope;

/// The metadata and the trace of a method. Its deadline and its chain of calls have ended with it.
#[doc(hidden)]
#[derive(Debug)]
pub struct Inherited(CallScope);

impl Inherited {
    /// Returns what the running method passes on, or `None` if that is nothing.
    #[must_use]
    pub fn current() -> Option<Self> {
        if !has_trace_or_metadata() {
            return None;
        }
        Some(Self(CallScope::current()?.lend_to(None)))
    }

    /// Runs `run`, whose calls and messages carry the metadata and the trace. If a method is running, they also remain
    /// calls of that method.
    pub fn enter(&self, run: &mut dyn FnMut()) {
        let scope = match CallScope::current() {
            Some(running) => self.0.lend_to(Some(running)),
            None => self.0.clone(),
        };
        with_scope(scope, run);
    }
}
