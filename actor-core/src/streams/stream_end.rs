//! The hidden actor at the source of a stream. A user's crate compiles this for each system of its own, so it is kept small.

use std::{
    any::{Any, TypeId, type_name},
    sync::{Arc, OnceLock},
};

use actor_wire::{Instant, system_error};
use bytes::Bytes;
use tokio::sync::oneshot;

use super::{
    inbox::{self, Addressee},
    port::{OpensPorts, Port, ReaderPort, SourcePort},
    reader,
};
use crate::{
    ActorSystem, AnyLocal, BoxFuture, CallScope, Callable, Codec, CodecError, Context, DecodeContext, DistributedActor,
    EncodeBuffer, Entry, Hold, InvocationEncoder, Never, Postcard, Proxy, Settings, SystemError, Target, WeakAnyLocal,
    WeakLocal,
    cell::{ActorCell, ActorType, AnyActor, CellCore, CellState, Counted, Remains, options::CellOptions},
    system::{SharedContext, StopHookForm, abilities},
};

/// Passes the `request` of another system's [`remote_pull`](ActorSystem::remote_pull) to the local actor that it was sent to.
/// Returns the future of the bytes to send back.
///
/// The future waits up to 10 s for the stream's next items, so await it in a task of its own. It does not keep the actor alive.
/// Dropping it loses no item.
///
/// # Errors
/// The future fails with [`UnknownActor`](SystemError::UnknownActor) if `actor` is not the source of a stream, or if `request`
/// lacks that stream's secret. Such a request has no effect. Send any error back in place of the bytes.
pub fn serve_pull<S: ActorSystem>(
    actor: AnyLocal<S>,
    request: &[u8],
) -> BoxFuture<'static, Result<Bytes, SystemError>> {
    inbox::deliver(&actor, request)
}

impl<S: ActorSystem> Addressee for AnyLocal<S> {
    fn key(&self) -> usize {
        let cell: &ActorCell<S> = &self.0;
        (&raw const *cell).addr()
    }

    fn unknown(&self) -> SystemError {
        SystemError::UnknownActor { actor: self.0.id.to_string().into() }
    }

    fn stop(&self) {
        self.stop_now();
    }
}

/// Lets the messages of systems of this type have streams. Called before such a message can be decoded.
#[inline(always)]
pub(crate) fn register<S: ActorSystem>() {
    if const { !S::Encoder::CARRIES_STREAMS } {
        reader::register(TypeId::of::<S>(), open_in_context::<S>);
    }
}

/// Returns `true` for the hidden actor of a stream, which statistics leave out.
#[inline(always)]
pub(crate) fn is_stream_end<S: ActorSystem>(cell: &ActorCell<S>) -> bool {
    if const { S::Encoder::CARRIES_STREAMS } { false } else { (cell.actor_type.id)() == TypeId::of::<StreamEnd<S>>() }
}

/// Opens a reader's port, if a system of this type is decoding a message.
fn open_in_context<S: ActorSystem>(mut id: Bytes) -> Option<Result<Arc<dyn ReaderPort>, CodecError>> {
    let system = DecodeContext::current_system::<S>().ok()?.unguarded();
    match Postcard::decode(&mut id, &DecodeContext::new(())) {
        Ok(id) => Some(Ok(Arc::new(PortOn { system, id, actor: () }))),
        Err(error) => Some(Err(error)),
    }
}

/// The state of the actor. It has no methods: it only gives the source an id, and a life that holds can extend.
///
/// The cell gets this directly, because a `TypedActor` would add much code for messages and contexts.
pub(crate) struct StreamEnd<S: ActorSystem> {
    alive: Option<oneshot::Sender<()>>,
    shared: OnceLock<Arc<SharedContext<S>>>,
}

impl<S: ActorSystem> StreamEnd<S> {
    const TYPE: &'static ActorType<S> = &ActorType {
        name: type_name::<Self>,
        id: TypeId::of::<Self>,
        own_methods: |_| None,
        own_methods_count: 0,
        protocols: no_protocols,
        begin_message: None,
        on_stop: None,
        stop_hook: StopHookForm::PLAIN,
        has_on_start: false,
        completes: None,
        has_conditions: false,
        is_reentrant: false,
        needs_drop: true,
    };

    fn spawn(system: &S, alive: oneshot::Sender<()>) -> AnyLocal<S> {
        let core = CellCore::new(system.assign_id::<Self>(), system.unguarded());
        let mut state = Some(CellState::new(Box::new(Self { alive: Some(alive), shared: OnceLock::new() })));
        // Another node that guesses the id must not stop, kill or link the actor.
        let options = CellOptions { is_local_only: true, ..CellOptions::plain() };
        let cell = ActorCell::spawn(core, Self::TYPE, options, None, &mut |_| state.take());
        system.actor_ready::<Self>(&cell.id, WeakLocal(cell.me.clone(), None));
        AnyLocal(Counted::new(cell))
    }
}

fn no_protocols() -> &'static [&'static (dyn Any + Send + Sync)] {
    &[]
}

impl<S: ActorSystem> AnyActor<S> for StreamEnd<S> {
    fn set_scope(&mut self, _: Option<CallScope>) {}

    fn shared(&self) -> &OnceLock<Arc<SharedContext<S>>> {
        &self.shared
    }

    fn clear(&mut self) -> Remains {
        self.alive = None;
        Remains::Nothing
    }
}

impl<S: ActorSystem> Callable for StreamEnd<S> {
    type System = S;
    type Methods = NoMethods<S>;
    type Context = Context<Self>;
    type Message = Never;
}

impl<S: ActorSystem> DistributedActor for StreamEnd<S> {
    type __IsExclusive = crate::system::bare::Flag<true>;
    const METHODS: &'static [Entry<Self>] = &[];
}

/// The proxy of the actor.
pub(crate) struct NoMethods<S: ActorSystem>(Target<StreamEnd<S>>);

impl<S: ActorSystem> Proxy<StreamEnd<S>> for NoMethods<S> {
    fn new(target: Target<StreamEnd<S>>) -> Self {
        Self(target)
    }

    fn target(&self) -> &Target<StreamEnd<S>> {
        &self.0
    }
}

impl<S: ActorSystem> OpensPorts for S {
    fn open_port(&self, alive: oneshot::Sender<()>) -> (Arc<dyn SourcePort>, Hold) {
        let actor = StreamEnd::spawn(self, alive);
        let port = PortOn { system: self.unguarded(), id: actor.0.id.clone(), actor: actor.downgrade() };
        (Arc::new(port), Arc::new(actor))
    }
}

/// The one implementation of the ports.
struct PortOn<S: ActorSystem, Actor> {
    system: S,
    /// The id of the source's actor.
    id: S::ActorId,
    /// That actor in the port of a source, and nothing in the port of a reader.
    actor: Actor,
}

impl<S: ActorSystem, Actor: Send + Sync> Port for PortOn<S, Actor> {
    fn settings(&self) -> &Settings {
        self.system.settings()
    }

    fn execute(&self, task: BoxFuture<'static, ()>) -> bool {
        self.system.execute(task).is_ok()
    }

    fn sleep_until(&self, deadline: Instant) -> BoxFuture<'static, ()> {
        self.system.sleep_until(deadline)
    }
}

impl<S: ActorSystem> OpensPorts for PortOn<S, WeakAnyLocal<S>> {
    fn open_port(&self, alive: oneshot::Sender<()>) -> (Arc<dyn SourcePort>, Hold) {
        self.system.open_port(alive)
    }
}

impl<S: ActorSystem> SourcePort for PortOn<S, WeakAnyLocal<S>> {
    fn encoded_id(&self) -> Result<Bytes, CodecError> {
        let mut bytes = EncodeBuffer::new();
        Postcard::encode(&self.id, &mut bytes)?;
        Ok(bytes.into_bytes())
    }

    fn key(&self) -> usize {
        self.actor.0.as_ptr().addr()
    }

    fn lend(&self) -> Result<(), CodecError> {
        abilities::lend_source(&self.system, &self.id).map_err(CodecError::new)
    }

    fn stop(&self) {
        if let Some(actor) = self.actor.upgrade() {
            actor.stop_now();
        }
    }
}

impl<S: ActorSystem> ReaderPort for PortOn<S, ()> {
    fn hold(&self) -> Option<Hold> {
        // A system may learn of a node here. As for a reference, only the first request reports an error.
        let _ = self.system.resolve::<StreamEnd<S>>(&self.id);
        self.system.hold(&self.id)
    }

    fn send(&self, request: Bytes) -> BoxFuture<'_, Result<Bytes, SystemError>> {
        Box::pin(async move { self.system.remote_pull(&self.id, request).await.map_err(|error| system_error(&error)) })
    }

    fn context(&self) -> DecodeContext {
        DecodeContext::new(self.system.clone())
    }
}
