//! What users see if their actor system lacks an optional ability.

use std::{
    any::{TypeId, type_name},
    cell::{Cell, RefCell},
    collections::HashMap,
    fmt::Display,
};

use actor_wire::assumptions::type_names;

use crate::{
    ActorSystem, BoxFuture, DecodeContext, InvocationEncoder, MethodInfo, NetworkError, Reply, Shape, SystemError,
    Terminated,
};

/// The outcome of a request to stop, which is sent already. If the request succeeds, this may stay pending.
pub(crate) type StopRequest = BoxFuture<'static, Result<(), SystemError>>;

thread_local! {
    /// Set by the default of a method that asks an actor to stop. Such a method has no result by which to say so.
    static CANNOT_STOP: Cell<bool> = const { Cell::new(false) };
    /// For the replies that this thread has looked at under a requirement: whether they contain a stream.
    static HAS_STREAM: RefCell<HashMap<TypeId, bool>> = RefCell::default();
}

/// Logs that a request to `actor` was not sent, because the system has the default of `method`.
pub(super) fn warn_of_default(method: &str, actor: &dyn Display) {
    tracing::warn!(target: "distributed_actor", "actor {actor} gets no request: {}", lacks(method));
}

/// The default of a method of `ActorSystem` that asks an actor to stop. Logs a warning, and makes `request_with` fail.
pub(super) fn cannot_stop(method: &str, actor: &dyn Display) {
    CANNOT_STOP.set(true);
    warn_of_default(method, actor);
}

/// Asks a remote actor to stop. The result fails if the system cannot do that, or if a node's peer refuses.
pub(crate) fn request_stop<S: ActorSystem>(system: &S, target: &S::ActorId) -> StopRequest {
    match system.internals() {
        Some(node) => node.request_stop(target),
        None => request_with("remote_stop", &|| system.remote_stop(target)),
    }
}

/// Asks a remote actor to stop after its queue, with a result like that of [`request_stop`].
pub(crate) fn request_stop_after_queue<S: ActorSystem>(system: &S, target: &S::ActorId) -> StopRequest {
    match system.internals() {
        Some(node) => node.request_stop_after_queue(target),
        None => request_with("remote_stop_after_queue", &|| system.remote_stop_after_queue(target)),
    }
}

/// Calls `request`, which calls `method` of a system. The result fails if that is the default.
fn request_with(method: &str, request: &dyn Fn()) -> StopRequest {
    CANNOT_STOP.set(false);
    request();
    let mut result = Ok(());
    if CANNOT_STOP.replace(false) {
        let why = format!("a remote actor cannot be stopped: {}", lacks(method));
        result = Err(SystemError::Network(NetworkError::without_node(why)));
    }
    Box::pin(std::future::ready(result))
}

/// Returns what a caller of `stop` learns if the request has failed. `None` if the actor is gone, which its watch reports.
pub(crate) fn not_stopped(error: SystemError) -> Option<Terminated> {
    let lost = match error {
        SystemError::UnknownActor { .. } => return None,
        SystemError::Network(lost) => lost,
        error => NetworkError::without_node(format!("the request to stop has failed: {error}")),
    };
    Some(Terminated::NodeLost(lost))
}

/// Returns the result of a watch in a system that cannot watch.
pub(super) fn unwatched() -> Terminated {
    let why = format!("a remote actor cannot be watched: {}", lacks("remote_terminated"));
    Terminated::NodeLost(NetworkError::without_node(why))
}

/// Returns `true` if the result of a watch only says that the system cannot watch: as in `unwatched`, it names no node.
pub(crate) fn is_unwatched(how: &Terminated) -> bool {
    matches!(how, Terminated::NodeLost(lost) if !lost.has_node())
}

/// Logs that a link or a monitor will not learn of the end of `actor`.
pub(crate) fn warn_of_unwatched(what: &str, actor: &dyn Display, why: &Terminated) {
    tracing::warn!(target: "distributed_actor", "the {what} will miss the end of actor {actor}: {why}");
}

fn lacks(method: &str) -> String {
    format!("the actor system does not implement `ActorSystem::{method}`")
}

/// Fails if the result of `method` contains a `Streaming`, which only a node can send.
pub(super) fn check_reply<R: Reply<S::Requirement>, S: ActorSystem>(
    system: &S,
    method: &MethodInfo,
) -> Result<(), SystemError> {
    if S::Encoder::CARRIES_STREAMS {
        return Ok(());
    }
    let has_stream = || {
        // The name of the type is all that a requirement without schemas reveals.
        let is_named = type_names::contains_item(type_name::<R>(), "actor_transport", "Streaming");
        let with_defaults = false;
        let schemas = DecodeContext::new(system.unguarded()).scope(|| R::schemas(with_defaults));
        is_named || schemas.iter().flat_map(|schema| schema.shapes()).any(|shape| matches!(shape, Shape::Follows(_)))
    };
    check_once(TypeId::of::<(R, S::Requirement)>(), method, &has_stream)
}

/// Runs `has_stream` only once for each type of reply and each thread.
fn check_once(reply: TypeId, method: &MethodInfo, has_stream: &dyn Fn() -> bool) -> Result<(), SystemError> {
    // A thread that is ending may have lost its table.
    let known = HAS_STREAM.try_with(|known| known.borrow().get(&reply).copied()).ok().flatten();
    let has_stream = known.unwrap_or_else(|| {
        let has_stream = has_stream();
        let _ = HAS_STREAM.try_with(|known| known.borrow_mut().insert(reply, has_stream));
        has_stream
    });
    if !has_stream {
        return Ok(());
    }
    let why = "the method returns a `Streaming`, which only a `Node` can send to another node".into();
    Err(SystemError::Unencodable { method: method.name().into(), why })
}
