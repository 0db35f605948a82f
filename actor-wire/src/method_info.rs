//! Descriptions of distributed methods, which can be found by name and listed by tools.

use std::{fmt, time::Duration};

use crate::{ErrorRules, hash::hash_name};

/// Describes a distributed method at run time.
#[derive(Debug, PartialEq, Eq)]
pub struct MethodInfo {
    parts: MethodParts,
    hash: u64,
    method_with_types: &'static str,
    takes_stream: bool,
    is_cancellable: bool,
    is_delegating: bool,
    is_local: bool,
    is_idempotent: bool,
    timeout: Option<Duration>,
    /// Where an actor keeps its estimate of the method's run time.
    place: usize,
    error_rules: ErrorRules,
}

/// One parameter of a distributed method, as written in the source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Parameter {
    /// The parameter's name.
    pub name: &'static str,
    /// The parameter's type.
    pub ty: &'static str,
}

/// The parts of a description that the macro provides.
#[doc(hidden)]
#[derive(Debug, PartialEq, Eq)]
pub struct MethodParts {
    pub name: &'static str,
    pub module: &'static str,
    pub actor: &'static str,
    pub method: &'static str,
    pub parameters: &'static [Parameter],
    pub result: &'static str,
    pub error: Option<&'static str>,
    pub docs: &'static str,
    pub signature: &'static str,
    pub is_async: bool,
    pub uses_context: bool,
    pub completes: bool,
    pub is_urgent: bool,
    pub constructs: bool,
    pub is_exclusive: bool,
    pub of_protocol: bool,
    pub position: usize,
}

impl MethodParts {
    /// The description of a method of which nothing is known.
    pub const BLANK: Self = Self {
        name: "",
        module: "",
        actor: "",
        method: "",
        parameters: &[],
        result: "()",
        error: None,
        docs: "",
        signature: "",
        is_async: false,
        uses_context: false,
        completes: false,
        is_urgent: false,
        constructs: false,
        is_exclusive: false,
        of_protocol: false,
        position: 0,
    };
}

impl MethodInfo {
    #[doc(hidden)]
    #[must_use]
    pub const fn new(parts: MethodParts) -> Self {
        let hash = hash_name(parts.name);
        let takes_stream = has_stream(parts.parameters);
        let place = if parts.of_protocol { estimate_place(hash) } else { parts.position };
        Self {
            method_with_types: parts.method,
            parts,
            hash,
            takes_stream,
            is_cancellable: false,
            is_delegating: false,
            is_local: false,
            is_idempotent: false,
            timeout: None,
            place,
            error_rules: ErrorRules::UNKNOWN,
        }
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn with_error_rules(mut self, error_rules: ErrorRules) -> Self {
        self.error_rules = error_rules;
        self
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn error_rules(&self) -> ErrorRules {
        self.error_rules
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn cancellable_if(mut self, is_cancellable: bool) -> Self {
        self.is_cancellable = is_cancellable;
        self
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn delegating(mut self) -> Self {
        self.is_delegating = true;
        self
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn local(mut self) -> Self {
        self.is_local = true;
        self
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn idempotent(mut self) -> Self {
        self.is_idempotent = true;
        self
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn listed(mut self, method_with_types: &'static str) -> Self {
        self.method_with_types = method_with_types;
        self
    }

    /// The macro calls this for a `static`, so a timeout of zero does not compile.
    #[doc(hidden)]
    #[must_use]
    pub const fn with_timeout(mut self, timeout: Duration) -> Self {
        assert!(!timeout.is_zero(), "a method's `timeout` cannot be zero, because each call would fail");
        self.timeout = Some(timeout);
        self
    }

    /// Describes this method of a generic protocol for the generic `arguments`, such as `<u8>`. Leaks the new name.
    #[doc(hidden)]
    #[must_use]
    pub fn with_arguments(&self, arguments: &str) -> Self {
        let (protocol, method) = self.name().split_at(self.name().rfind("::").unwrap_or(self.name().len()));
        let instance = Self::new(MethodParts { name: [protocol, arguments, method].concat().leak(), ..self.parts });
        let takes_stream = self.takes_stream || (arguments.contains("Streaming") && !self.parameters().is_empty());
        Self { parts: instance.parts, hash: instance.hash, place: instance.place, takes_stream, ..*self }
    }

    /// Finds the method with this mangled name, in any actor of this binary.
    ///
    /// If two actors share a name (two modules with the same path, or items inside functions), returns the first one
    /// found.
    #[must_use]
    pub fn find(name: &str) -> Option<&'static Self> {
        Self::all().find(|info| info.name() == name)
    }

    /// Returns all distributed methods of this binary, in no particular order. Those under `#[local]` are not among them.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        inventory::iter::<Registered>.into_iter().map(|registered| registered.0)
    }

    /// Returns the hash of a method with this name. For systems that have methods of their own.
    #[must_use]
    pub const fn hash_of(name: &str) -> u64 {
        hash_name(name)
    }

    /// Returns the name that identifies the method: `crate::module::Actor::method`, or the one set by
    /// `#[distributed(name = "..")]`. In an instance of a generic method, its types follow, as in `echo<u32>`.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        self.parts.name
    }

    /// Returns the name as OpenTelemetry writes it: `module::Type/method`.
    #[must_use]
    pub fn rpc_name(&self) -> impl fmt::Display + use<> {
        struct RpcName(&'static str);
        impl fmt::Display for RpcName {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self.0.rsplit_once("::") {
                    Some((actor, method)) => write!(f, "{actor}/{method}"),
                    None => f.write_str(self.0),
                }
            }
        }
        RpcName(self.name())
    }

    /// Returns the 64-bit hash of [`name`](Self::name), by which calls are dispatched.
    #[must_use]
    pub const fn hash(&self) -> u64 {
        self.hash
    }

    /// Returns the path of the module that contains the actor's impl.
    #[must_use]
    pub const fn module(&self) -> &'static str {
        self.parts.module
    }

    /// Returns the actor's type, without its generics.
    #[must_use]
    pub const fn actor(&self) -> &'static str {
        self.parts.actor
    }

    /// Returns the method's name in the source. All instances of a generic method have the same one.
    #[must_use]
    pub const fn method(&self) -> &'static str {
        self.parts.method
    }

    /// Returns the [method](Self::method) with the types of its instance, such as `echo<u32>`. It is unique in its actor.
    #[doc(hidden)]
    #[must_use]
    pub const fn method_with_types(&self) -> &'static str {
        self.method_with_types
    }

    /// Returns the parameters, without the receiver and `#[ctx]` parameters.
    #[must_use]
    pub const fn parameters(&self) -> &'static [Parameter] {
        self.parts.parameters
    }

    /// Returns the declared result, as written; `()` if there is none.
    #[must_use]
    pub const fn result(&self) -> &'static str {
        self.parts.result
    }

    /// Returns the declared error, if the result is written as `Result<_, E>`.
    #[must_use]
    pub const fn error(&self) -> Option<&'static str> {
        self.parts.error
    }

    /// Returns the method's doc comment.
    #[must_use]
    pub const fn docs(&self) -> &'static str {
        self.parts.docs
    }

    /// Returns the argument and result types, as written in the source.
    ///
    /// Two binaries compare them before anything is decoded.
    #[must_use]
    pub const fn signature(&self) -> &'static str {
        self.parts.signature
    }

    /// Returns `true` if the method is an `async fn`. Callers and the wire see no difference.
    #[must_use]
    pub const fn is_async(&self) -> bool {
        self.parts.is_async
    }

    /// Returns `true` if the method takes a `#[ctx]` parameter.
    #[must_use]
    pub const fn uses_context(&self) -> bool {
        self.parts.uses_context
    }

    /// Returns `true` if calls of the method overtake all others that wait for the actor: `#[distributed(urgent)]`.
    #[must_use]
    pub const fn is_urgent(&self) -> bool {
        self.parts.is_urgent
    }

    /// Returns `true` if the method is not even dropped if it hangs, or by a shutdown: `#[distributed(complete)]`.
    #[must_use]
    pub const fn completes(&self) -> bool {
        self.parts.completes
    }

    /// Returns `true` if the method ends early when any caller gives up: `#[distributed(cancellable)]`.
    #[must_use]
    pub const fn is_cancellable(&self) -> bool {
        self.is_cancellable
    }

    /// Returns `true` if the method returns a `Delegated` reply.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_delegating(&self) -> bool {
        self.is_delegating
    }

    /// Returns `true` if a call may be repeated even if it may have run: `#[distributed(idempotent)]`.
    #[must_use]
    pub const fn is_idempotent(&self) -> bool {
        self.is_idempotent
    }

    /// Returns the timeout of calls whose callers set none, if the method has its own: `#[distributed(timeout = ..)]`.
    ///
    /// A call has this timeout already when it reaches an actor system.
    #[must_use]
    pub const fn timeout(&self) -> Option<Duration> {
        self.timeout
    }

    /// Returns `true` if only its actor's own node can call the method: `#[local]`.
    #[must_use]
    pub const fn is_local(&self) -> bool {
        self.is_local
    }

    /// Returns `true` if the method is a constructor, with which other nodes start an actor: `#[distributed(spawn)]`.
    #[must_use]
    pub const fn constructs(&self) -> bool {
        self.parts.constructs
    }

    /// Returns `true` if the method takes `&mut self`, and so may change the actor's state.
    #[must_use]
    pub const fn is_exclusive(&self) -> bool {
        self.parts.is_exclusive
    }

    /// Returns `true` if a parameter's type is written with the word `Streaming`.
    ///
    /// This misses a stream in a field or behind an alias, and it also matches other types with that word in their names.
    /// [`MethodTypes::schema`](crate::MethodTypes::schema) shows what the parameters really hold.
    #[must_use]
    pub const fn takes_stream(&self) -> bool {
        self.takes_stream
    }

    /// Returns `true` if the method belongs to a protocol, which any actor may implement.
    #[must_use]
    pub const fn is_of_protocol(&self) -> bool {
        self.parts.of_protocol
    }

    /// Returns where an actor keeps its estimate of the method's run time.
    #[doc(hidden)]
    pub const fn place(&self) -> usize {
        self.place
    }

    /// Returns the method's position in the actor's dispatch table. It has no meaning for a constructor.
    #[must_use]
    pub const fn position(&self) -> usize {
        self.parts.position
    }
}

/// How many methods of protocols have estimates of their own in one actor. Beyond that, some share an estimate.
pub const OF_PROTOCOLS: usize = 8;

/// Returns the place for the estimate of a protocol's method with this hash. It has no position among the actor's own
/// methods, and its place is counted from the end.
pub const fn estimate_place(hash: u64) -> usize {
    usize::MAX - hash as usize % OF_PROTOCOLS
}

const fn has_stream(parameters: &[Parameter]) -> bool {
    let mut next = 0;
    while next < parameters.len() {
        if contains(parameters[next].ty.as_bytes(), b"Streaming") {
            return true;
        }
        next += 1;
    }
    false
}

/// Searches for `word`, because `str::contains` is not a `const fn`.
const fn contains(text: &[u8], word: &[u8]) -> bool {
    let mut start = 0;
    while start + word.len() <= text.len() {
        let mut length = 0;
        while length < word.len() && text[start + length] == word[length] {
            length += 1;
        }
        if length == word.len() {
            return true;
        }
        start += 1;
    }
    false
}

/// A method in the process-wide registry.
#[doc(hidden)]
#[derive(Debug)]
pub struct Registered(pub &'static MethodInfo);

inventory::collect!(Registered);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_is_found_among_the_parameters() {
        let takes = |ty| has_stream(&[Parameter { name: "a", ty: "u64" }, Parameter { name: "b", ty }]);
        assert!(takes("Streaming<Bytes>") && takes("Option<distributed_actor::Streaming<u8>>"));
        assert!(!takes("Stream") && !takes("") && !has_stream(&[]));
    }
}
