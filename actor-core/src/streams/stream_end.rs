//! The hidden actor at each end of a stream. A user's crate compiles this for each system of its own, so it is kept small.

use std::{
    any::{Any, TypeId, type_name},
    marker::PhantomData,
    sync::{Arc, OnceLock},
};

use actor_wire::{Instant, system_error};
use bytes::Bytes;
use tokio::sync::oneshot;

use super::{
    inbox::{Inbox, Requests},
    message::{Answer, from_text, to_text},
    port::{OpenedPort, OpensPorts, Port},
    reader,
};
use crate::{
    ActorIdentity, ActorSystem, AnyLocal, BoxFuture, CallError, CallScope, Callable, CancelToken, Codec, CodecError,
    Context, DecodeContext, DistributedActor, EncodeBuffer, Entry, Header, Hold, Incoming, InvocationEncoder,
    MethodInfo, MethodTypes, Never, Postcard, Proxy, RemoteCall, Reply, ResultHandler, Schema, Settings, SystemError,
    Target, WeakAnyLocal, WeakLocal,
    cell::{ActorCell, ActorType, AnyActor, CellCore, CellState, Counted, Remains, options::CellOptions},
    system::{AnyEntry, SharedContext, abilities},
};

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

/// Opens a port, if a system of this type is decoding a message.
fn open_in_context<S: ActorSystem>() -> Option<OpenedPort> {
    match DecodeContext::current_system::<S>() {
        Ok(system) => Some(OpenedPort::on(&system)),
        Err(_) => None,
    }
}

/// The state of the actor. It runs no method: its entry passes each call to the [`Inbox`] of its end.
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
        own_methods: |position| if position == 0 { Some(&Self::METHODS[0].any) } else { None },
        own_methods_count: 1,
        protocols: no_protocols,
        begin_message: None,
        on_stop: None,
        stops_always: false,
        completes: None,
        has_conditions: false,
        is_reentrant: false,
        needs_drop: true,
    };

    fn spawn(system: &S, alive: oneshot::Sender<()>) -> AnyLocal<S> {
        let core = CellCore::new(system.assign_id::<Self>(), system.unguarded());
        let mut state = Some(CellState::new(Box::new(Self { alive: Some(alive), shared: OnceLock::new() })));
        let cell = ActorCell::spawn(core, Self::TYPE, CellOptions::plain(), None, &mut |_| state.take());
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
    const METHODS: &'static [Entry<Self>] = &[Entry {
        any: AnyEntry {
            info: MethodInfo::OF_STREAMS,
            instance: None,
            types: MethodTypes::UNDESCRIBED,
            execute: Some(receive::<S>),
            record: None,
            ready: None,
            lend: None,
            shared_job: None,
            begin: None,
        },
        actor: PhantomData,
    }];
}

fn receive<S: ActorSystem>(
    cell: &ActorCell<S>,
    _: S::Decoder,
    handler: S::ResultHandler,
    call: Incoming,
) -> Option<CancelToken> {
    let answer = Answer::new(Box::new(move |error| handler.on_failure(error)));
    Inbox::deliver(key_of(cell), &call.header, answer);
    None
}

/// Returns the key of an actor's inbox. No other actor gets it while a weak reference to this one exists.
#[inline(always)]
fn key_of<S: ActorSystem>(cell: &ActorCell<S>) -> usize {
    (&raw const *cell).addr()
}

/// The proxy of an end.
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
    fn open_port(&self, requests: Requests, alive: oneshot::Sender<()>) -> (Arc<dyn Port>, Hold) {
        let actor = StreamEnd::spawn(self, alive);
        let inbox = Inbox::open(key_of(&actor.0), requests);
        let port = PortOn { _inbox: inbox, system: self.unguarded(), id: actor.0.id.clone(), actor: actor.downgrade() };
        (Arc::new(port), Arc::new(actor))
    }
}

/// The one implementation of [`Port`].
struct PortOn<S: ActorSystem> {
    /// Dropped before `actor`, which reserves its key.
    _inbox: Inbox,
    system: S,
    id: S::ActorId,
    actor: WeakAnyLocal<S>,
}

impl<S: ActorSystem> OpensPorts for PortOn<S> {
    fn open_port(&self, requests: Requests, alive: oneshot::Sender<()>) -> (Arc<dyn Port>, Hold) {
        self.system.open_port(requests, alive)
    }
}

impl<S: ActorSystem> Port for PortOn<S> {
    fn address(&self) -> Result<String, CodecError> {
        let mut bytes = EncodeBuffer::new();
        Postcard::encode(&self.id, &mut bytes)?;
        Ok(to_text(&bytes.into_bytes()))
    }

    fn lend(&self) -> bool {
        abilities::lend(&self.system, &self.id)
    }

    fn hold(&self, peer: &str) -> Result<Option<Hold>, CodecError> {
        let id = id_in(peer)?;
        // A system may learn of a node here. As for a reference, only the first call reports an error.
        let _ = self.system.resolve::<StreamEnd<S>>(&id);
        Ok(self.system.hold(&id))
    }

    fn call<'a>(&'a self, peer: &'a str, header: Header) -> BoxFuture<'a, SystemError> {
        let method = MethodInfo::OF_STREAMS;
        Box::pin(async move {
            // `hold` has read this address before.
            let Ok(id) = id_in(peer) else { return SystemError::Cancelled };
            let mut encoder = self.system.make_invocation_encoder_for(&id, method);
            let error = match encoder.done() {
                Ok(()) => {
                    let call = self.system.remote_call::<NoReply>(&id, method, encoder, RemoteCall::of(header, None));
                    let Err(CallError::System(error)) = call.await;
                    error
                }
                Err(error) => error,
            };
            system_error(&error)
        })
    }

    fn stop(&self) {
        if let Some(actor) = self.actor.upgrade() {
            actor.stop_now();
        }
    }

    fn context(&self) -> DecodeContext {
        DecodeContext::new(self.system.clone())
    }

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

fn id_in<Id: ActorIdentity>(address: &str) -> Result<Id, CodecError> {
    Postcard::decode(&mut from_text(address)?.into(), &DecodeContext::new(()))
}

/// The reply of a method that only fails, which every requirement can carry.
enum NoReply {}

impl<Q> Reply<Q> for NoReply {
    type Declared = Never;
    type Value = Never;
    type Error = Never;

    fn split(declared: Never) -> Result<Never, Never> {
        match declared {}
    }

    fn join(result: Result<Never, Never>) -> Never {
        match result {}
    }

    fn answer<H: ResultHandler<Requirement = Q>>(result: Result<Never, Never>, _: H) {
        match result {}
    }

    fn record_types<E: InvocationEncoder<Requirement = Q>>(_: &mut E) -> Result<(), E::Error> {
        Ok(())
    }

    fn decode_value(_: &mut Bytes, _: &DecodeContext) -> Result<Never, CodecError> {
        Err(CodecError::new("the method has no value, yet one was sent"))
    }

    fn decode_error(_: &mut Bytes, _: &DecodeContext) -> Result<Never, CodecError> {
        Err(CodecError::new("the method has no error of its own, yet one was sent"))
    }

    fn schemas(_: bool) -> [Schema; 2] {
        [Schema::opaque::<Never>(), Schema::opaque::<Never>()]
    }
}
