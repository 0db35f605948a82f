//! The context of a decoder: the system that references belong to, and the limits.

use std::{any::Any, cell::RefCell, fmt, sync::Arc};

use super::{
    DecodeLimits, DecodeMemory, Schema, stack,
    via::{InVia, NO_REFERENCES},
};

/// The context of a decoder: the actor system that resolves references, and the limits for decoded values.
///
/// Every [`Codec::decode`](super::Codec::decode) gets one.
///
/// serde cannot pass it through a `Deserialize` impl. Codecs for serde types therefore open a [`scope`](Self::scope): a
/// thread-local that lasts for one synchronous decode.
#[derive(Clone)]
pub struct DecodeContext {
    system: Arc<dyn Any + Send + Sync>,
    limits: DecodeLimits,
    memory: Option<Arc<dyn DecodeMemory>>,
    written: Option<Arc<Schema>>,
    /// `true` while the parts of a value with names are read.
    is_named: bool,
    /// Set if the input is a gateway's JSON.
    json: Option<&'static JsonForms>,
}

/// The forms of JSON that only a gateway knows.
#[derive(Debug)]
pub struct JsonForms {
    /// Decodes base64. With `is_strict`, only the standard alphabet with padding is accepted.
    pub bytes: fn(text: &str, is_strict: bool) -> Result<Vec<u8>, String>,
    /// Prints the pieces of one value.
    pub text: fn(pieces: &[u8]) -> Result<String, String>,
}

/// The innermost scope of a thread.
struct Current {
    context: DecodeContext,
    /// See [`DecodeContext::of_scope`].
    shared: Option<Arc<dyn Any + Send + Sync>>,
}

thread_local! {
    static CURRENT: RefCell<Option<Current>> = const { RefCell::new(None) };
}

impl DecodeContext {
    /// Creates a context for `system`, with the default limits.
    pub fn new<S: Clone + Send + Sync + 'static>(system: S) -> Self {
        Self::of(Arc::new(system))
    }

    pub(super) fn of(system: Arc<dyn Any + Send + Sync>) -> Self {
        Self { system, limits: DecodeLimits::default(), memory: None, written: None, is_named: false, json: None }
    }

    /// Opens a [`scope`](Self::scope) for the parts of a value that is written with names.
    pub(super) fn enter_named(&self) -> Scope {
        Scope(CURRENT.with_borrow_mut(|current| {
            current.replace(Current { context: Self { is_named: true, ..self.clone() }, shared: None })
        }))
    }

    /// Returns `true` if the innermost scope is that of a value with names.
    pub(super) fn is_in_named_value() -> bool {
        CURRENT.with_borrow(|current| current.as_ref().is_some_and(|current| current.context.is_named))
    }

    /// Makes [`Postcard`](crate::Postcard) read a gateway's JSON, and describe the human-readable forms of types.
    #[doc(hidden)]
    #[must_use]
    pub fn with_json(mut self, forms: Option<&'static JsonForms>) -> Self {
        self.json = forms;
        self
    }

    /// Returns the forms of JSON, if the input is that. A page reads no JSON, so the compiler leaves that code out there.
    #[inline]
    pub(super) fn json(&self) -> Option<&'static JsonForms> {
        if crate::IN_PAGE { None } else { self.json }
    }

    /// Returns `true` if the innermost scope reads or describes a gateway's JSON.
    #[doc(hidden)]
    #[must_use]
    pub fn is_in_json() -> bool {
        CURRENT.with_borrow(|current| current.as_ref().is_some_and(|current| current.context.json().is_some()))
    }

    /// Sets the limits for decoded values.
    #[must_use]
    pub fn with_limits(mut self, limits: DecodeLimits) -> Self {
        stack::allow_depth(limits.depth_max);
        self.limits = limits;
        self
    }

    /// Sets the memory that decoded values share with those of other calls.
    #[must_use]
    pub fn with_memory(mut self, memory: Arc<dyn DecodeMemory>) -> Self {
        self.memory = Some(memory);
        self
    }

    /// Sets the structure in which the value was written, if it differs from that of the type to decode.
    ///
    /// Use it for one value of another version of a method: see [`MethodSchema`](crate::MethodSchema).
    #[must_use]
    pub fn with_written(mut self, written: Option<Arc<Schema>>) -> Self {
        self.written = written;
        self
    }

    /// Returns the structure in which the value was written, if it differs from that of the type to decode.
    #[must_use]
    #[inline]
    pub fn written(&self) -> Option<&Schema> {
        self.written.as_deref()
    }

    /// Returns the memory that decoded values share, if it is limited.
    #[must_use]
    pub fn memory(&self) -> Option<&dyn DecodeMemory> {
        self.memory.as_deref()
    }

    /// Returns the limits for decoded values.
    #[must_use]
    pub fn limits(&self) -> &DecodeLimits {
        &self.limits
    }

    /// Runs `decode` with this context, so that it can deserialize references.
    pub fn scope<R>(&self, decode: impl FnOnce() -> R) -> R {
        let _scope = self.enter();
        decode()
    }

    /// Opens a [`scope`](Self::scope) that lasts until the result is dropped.
    pub(super) fn enter(&self) -> Scope {
        Scope(CURRENT.with_borrow_mut(|current| current.replace(Current { context: self.clone(), shared: None })))
    }

    /// Returns the context of the innermost [`scope`](Self::scope), for a `Deserialize` impl that decodes nested bytes.
    #[must_use]
    pub fn current() -> Option<Self> {
        CURRENT.with_borrow(|current| Some(current.as_ref()?.context.clone().with_json(None)))
    }

    /// Returns a value that is dropped with the innermost scope, and that all callers in that scope share. A scope has only one.
    #[doc(hidden)]
    #[must_use]
    pub fn of_scope<T: Default + Any + Send + Sync>() -> Option<Arc<T>> {
        CURRENT.with_borrow_mut(|current| {
            let value = current.as_mut()?.shared.get_or_insert_with(|| Arc::new(T::default()));
            value.clone().downcast().ok()
        })
    }

    /// Lowers the heap that later decoders of nested bytes in the innermost scope may take.
    pub(super) fn reduce_heap_base(bytes: usize) {
        CURRENT.with_borrow_mut(|current| {
            if let Some(Current { context: Self { limits, .. }, .. }) = current {
                limits.heap_base_bytes = limits.heap_base_bytes.saturating_sub(bytes);
            }
        });
    }

    /// Returns the system of the innermost scope.
    #[doc(hidden)]
    pub fn current_system<S: Clone + 'static>() -> Result<S, &'static str> {
        CURRENT.with(|current| match current.borrow().as_ref().map(|current| &current.context) {
            None => Err("a reference can only be decoded by an actor system; open a `DecodeContext::scope`"),
            // A client could otherwise reach actors that the gateway does not expose.
            Some(Self { json: Some(_), is_named: true, .. }) => Err("only nodes can pass a reference to an actor"),
            Some(context) => match context.system.downcast_ref::<S>() {
                Some(system) => Ok(system.clone()),
                None if context.system.is::<InVia>() => Err(NO_REFERENCES),
                None => Err("the reference belongs to another type of actor system"),
            },
        })
    }
}

/// Restores the outer context when it is dropped, also after a panic.
pub(super) struct Scope(Option<Current>);

impl Drop for Scope {
    fn drop(&mut self) {
        CURRENT.with_borrow_mut(|current| std::mem::swap(current, &mut self.0));
    }
}

impl fmt::Debug for DecodeContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DecodeContext").field("limits", &self.limits).finish_non_exhaustive()
    }
}
