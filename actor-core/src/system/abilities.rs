//! What users see if their actor system lacks an optional ability.

use std::{
    any::{TypeId, type_name},
    cell::{Cell, RefCell},
    collections::HashMap,
    fmt::Display,
};

use actor_wire::assumptions::type_names;
use bytes::Bytes;

use crate::{
    ActorSystem, BoxFuture, DecodeContext, InvocationEncoder, MethodInfo, NetworkError, Reply, Schema, Shape, StopTime,
    SystemError, Terminated, streams::stream_end::StreamEnd,
};

/// The outcome of a request to stop, which is sent already. If the request succeeds, this may stay pending.
pub(crate) type StopRequest = BoxFuture<'static, Result<(), SystemError>>;

thread_local! {
    /// Set by the defaults of the methods that stop, keep or pull from an actor. Such a method has no result by which to say so.
    static HAS_MET_DEFAULT: Cell<bool> = const { Cell::new(false) };
    /// For the replies that this thread has looked at on a type of system: what it lacks for the streams in them.
    static REFUSALS: RefCell<HashMap<TypeId, Result<(), NoStreams>>> = RefCell::default();
}

/// Logs that a request to `actor` was not sent, because the system has the default of `method`.
pub(super) fn warn_of_default(method: &str, actor: &dyn Display) {
    tracing::warn!(target: "distributed_actor", "actor {actor} gets no request: {}", lacks(method));
}

/// The default of a method of `ActorSystem` that asks an actor to stop. Logs a warning, and makes `request_with` fail.
pub(super) fn cannot_stop(method: &str, actor: &dyn Display) {
    HAS_MET_DEFAULT.set(true);
    warn_of_default(method, actor);
}

/// Asks a remote actor to stop. The result fails if the system cannot do that, or if a node's peer refuses.
pub(crate) fn request_stop<S: ActorSystem>(system: &S, target: &S::ActorId, time: StopTime) -> StopRequest {
    match system.internals() {
        Some(node) => node.request_stop(target, time),
        None => request_with("remote_stop", &|| system.remote_stop(target)),
    }
}

/// Calls `request`, which calls `method` of a system. The result fails if that is the default.
fn request_with(method: &str, request: &dyn Fn()) -> StopRequest {
    HAS_MET_DEFAULT.set(false);
    request();
    let mut result = Ok(());
    if HAS_MET_DEFAULT.replace(false) {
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
        SystemError::Unauthorized { .. } | SystemError::Overloaded { .. } | SystemError::Service { .. } => {
            return Some(Terminated::Refused { why: error.to_string().into() });
        }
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

/// The default of `ActorSystem::reference_encoded`, which makes `lend_source` fail.
pub(super) fn cannot_lend() {
    HAS_MET_DEFAULT.set(true);
}

/// The default of `ActorSystem::remote_pull`, which makes `lend_source` fail. Returns the error of the pull.
pub(super) fn cannot_pull() -> SystemError {
    HAS_MET_DEFAULT.set(true);
    SystemError::Network(NetworkError::without_node(NoStreams { missing: "remote_pull" }.to_string()))
}

/// A system has the default of a method that streams need.
#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error("a `Streaming` cannot be sent, because {}", lacks(.missing))]
pub(crate) struct NoStreams {
    missing: &'static str,
}

/// Has a system keep the source of a stream for its receiver. Fails, and keeps nothing, if the system cannot carry streams.
pub(crate) fn lend_source<S: ActorSystem>(system: &S, id: &S::ActorId) -> Result<(), NoStreams> {
    HAS_MET_DEFAULT.set(false);
    drop(system.remote_pull(id, Bytes::new()));
    if HAS_MET_DEFAULT.replace(false) {
        return Err(NoStreams { missing: "remote_pull" });
    }
    system.reference_encoded(id);
    if HAS_MET_DEFAULT.replace(false) {
        return Err(NoStreams { missing: "reference_encoded" });
    }
    Ok(())
}

/// Fails if the result of `method` contains a `Streaming`, and the system cannot carry streams.
pub(super) fn check_reply<R: Reply<S::Requirement>, S: ActorSystem>(
    system: &S,
    method: &MethodInfo,
) -> Result<(), SystemError> {
    if const { S::Encoder::CARRIES_STREAMS } {
        return Ok(());
    }
    let check = || {
        let with_defaults = false;
        let schemas = DecodeContext::new(system.unguarded()).scope(|| R::schemas(with_defaults));
        if has_stream(type_name::<R>(), &schemas) { check_streams(system) } else { Ok(()) }
    };
    check_once(TypeId::of::<(R, S)>(), method, &check)
}

fn has_stream(type_name: &'static str, schemas: &[Schema]) -> bool {
    // The name of the type is all that a requirement without schemas reveals.
    let is_named = type_names::contains_item(type_name, "actor_node", "Streaming");
    is_named || schemas.iter().flat_map(|schema| schema.shapes()).any(|shape| matches!(shape, Shape::Follows(_)))
}

/// Asks with an id that no actor has, so that nothing is kept.
fn check_streams<S: ActorSystem>(system: &S) -> Result<(), NoStreams> {
    let id = system.assign_id::<StreamEnd<S>>();
    let lent = lend_source(system, &id);
    system.resign_id(&id);
    lent
}

/// Runs `check` only once for each type of reply and each thread.
fn check_once(
    reply: TypeId,
    method: &MethodInfo,
    check: &dyn Fn() -> Result<(), NoStreams>,
) -> Result<(), SystemError> {
    // A thread that is ending may have lost its table.
    let known = REFUSALS.try_with(|known| known.borrow().get(&reply).copied()).ok().flatten();
    let checked = known.unwrap_or_else(|| {
        let checked = check();
        let _ = REFUSALS.try_with(|known| known.borrow_mut().insert(reply, checked));
        checked
    });
    checked.map_err(|why| {
        let why = format!("the method returns a stream: {why}").into();
        SystemError::Unencodable { method: method.name().into(), why }
    })
}
