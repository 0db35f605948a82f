use std::{
    any::type_name,
    collections::{HashMap, HashSet},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
};

use distributed_actor::{
    ActorId, ActorRef, Bytes, CallError, CancelToken, NodeId, Outcome, SystemError, distributed_actor,
    error::CodecError,
    system::{
        ActorSystem, AnyLocal, CallHeader, Callable, Codec, DecodeContext, DistributedActor, EncodeBuffer,
        InvocationDecoder, InvocationEncoder, Local, MethodInfo, Postcard, RemoteCall, Reply, ResultHandler,
        WeakAnyLocal, WeakLocal, encode_result, execute_distributed_target, spawn,
    },
};
use tokio::sync::oneshot;

/// Stands in for a network: it knows all stations and their actors.
#[derive(Default)]
struct Hub {
    stations: Mutex<HashSet<NodeId>>,
    actors: Mutex<HashMap<ActorId, WeakAnyLocal<Station>>>,
}

/// One node of the system.
#[derive(Clone)]
struct Station {
    id: NodeId,
    hub: Arc<Hub>,
}

/// What travels to the callee. Serde can encode all of it.
struct Request {
    actor: ActorId,
    method: String,
    header: CallHeader,
    arguments: Bytes,
}

/// What travels back: a failure of the system, or else the method's encoded value or error.
type Response = Result<Result<Bytes, Bytes>, SystemError>;

fn fresh_number() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

impl Station {
    fn join(hub: &Arc<Hub>) -> Self {
        let id = NodeId::from_bits(fresh_number().into());
        hub.stations.lock().unwrap().insert(id);
        Self { id, hub: hub.clone() }
    }

    fn actor(&self, id: &ActorId) -> Result<AnyLocal<Self>, SystemError> {
        let weak = self.hub.actors.lock().unwrap().get(id).cloned();
        weak.and_then(|weak| weak.upgrade()).ok_or_else(|| SystemError::UnknownActor { actor: id.to_string().into() })
    }

    /// Passes a call to the station of its actor. A real system would write the request to a connection.
    fn send(&self, actor: ActorId, method: &MethodInfo, encoder: Encoder, call: &RemoteCall) -> Pending {
        let arguments = encoder.0.into_bytes();
        let request = Request { actor, method: method.name().into(), header: call.header_with_types(self, method), arguments };
        let (reply, response) = oneshot::channel();
        let callee = Self { id: actor.node(), hub: self.hub.clone() };
        Pending { response, cancel: callee.receive(request, reply) }
    }

    /// Starts a call that has arrived. Returns the token that cancels it.
    fn receive(&self, request: Request, reply: oneshot::Sender<Response>) -> Option<CancelToken> {
        let Request { actor, method, header, arguments } = request;
        let decoder = Decoder { arguments, context: DecodeContext::new(self.clone()) };
        let handler = Handler { method: method.clone(), reply };
        match self.actor(&actor) {
            Ok(actor) => execute_distributed_target(&actor, &method, decoder, handler, header.into()),
            Err(error) => {
                handler.on_failure(error);
                None
            }
        }
    }
}

/// A call that waits for its response. Dropping it cancels the call.
struct Pending {
    response: oneshot::Receiver<Response>,
    cancel: Option<CancelToken>,
}

impl Drop for Pending {
    fn drop(&mut self) {
        if let Some(cancel) = &self.cancel {
            cancel.cancel();
        }
    }
}

impl ActorSystem for Station {
    type ActorId = ActorId;
    type Requirement = Postcard;
    type Encoder = Encoder;
    type Decoder = Decoder;
    type ResultHandler = Handler;
    type Error = SystemError;

    fn assign_id<A: DistributedActor<System = Self>>(&self) -> ActorId {
        ActorId::new(self.id, fresh_number())
    }

    fn actor_ready<A: DistributedActor<System = Self>>(&self, id: &ActorId, actor: WeakLocal<A>) {
        if let Some(actor) = actor.erase() {
            self.hub.actors.lock().unwrap().insert(*id, actor);
        }
    }

    fn resign_id(&self, id: &ActorId) {
        self.hub.actors.lock().unwrap().remove(id);
    }

    fn resolve<A>(&self, id: &ActorId) -> Result<Option<Local<A>>, SystemError>
    where
        A: Callable<System = Self> + ?Sized + 'static,
    {
        if id.node() == self.id {
            let wrong = || SystemError::WrongType { actor: id.to_string().into(), expected: type_name::<A>().into() };
            self.actor(id)?.downcast().ok_or_else(wrong).map(Some)
        } else if self.hub.stations.lock().unwrap().contains(&id.node()) {
            Ok(None)
        } else {
            Err(SystemError::UnknownNode { node: id.node() })
        }
    }

    fn make_invocation_encoder(&self) -> Encoder {
        Encoder(EncodeBuffer::new())
    }

    async fn remote_call<R: Reply<Postcard>>(
        &self,
        target: &ActorId,
        method: &'static MethodInfo,
        encoder: Encoder,
        call: RemoteCall,
    ) -> Result<R::Value, CallError<R::Error>> {
        let mut pending = self.send(*target, method, encoder, &call);
        let dropped = SystemError::ActorStopped { outcome: Outcome::Unknown };
        let context = DecodeContext::new(self.clone());
        let decoded = match (&mut pending.response).await.unwrap_or(Err(dropped))? {
            Ok(mut value) => R::decode_value(&mut value, &context).map(Ok),
            Err(mut error) => R::decode_error(&mut error, &context).map(Err),
        };
        let bad = |why: CodecError| SystemError::BadReply { method: method.name().into(), why: why.to_string().into() };
        decoded.map_err(bad)?.map_err(CallError::Actor)
    }

    async fn remote_call_void(
        &self,
        target: &ActorId,
        method: &'static MethodInfo,
        encoder: Encoder,
        call: RemoteCall,
    ) -> Result<(), SystemError> {
        // A one-way message is never cancelled.
        self.send(*target, method, encoder, &call).cancel = None;
        Ok(())
    }
}

/// Writes the arguments of a call, one after the other.
struct Encoder(EncodeBuffer);

impl InvocationEncoder for Encoder {
    type Requirement = Postcard;
    type Error = SystemError;

    fn record_argument<T: 'static>(&mut self, value: &T) -> Result<(), SystemError>
    where
        Postcard: Codec<T>,
    {
        // The runtime fills in the method.
        let failed = |why: CodecError| SystemError::Unencodable { method: "".into(), why: why.to_string().into() };
        Postcard::encode(value, &mut self.0).map_err(failed)
    }

    fn done(&mut self) -> Result<(), SystemError> {
        Ok(())
    }
}

/// Reads them in the same order.
struct Decoder {
    arguments: Bytes,
    context: DecodeContext,
}

impl InvocationDecoder for Decoder {
    type Requirement = Postcard;
    type Error = CodecError;

    fn next_argument<T: 'static>(&mut self) -> Result<T, CodecError>
    where
        Postcard: Codec<T>,
    {
        Postcard::decode(&mut self.arguments, &self.context)
    }

    fn done(&mut self) -> Result<(), CodecError> {
        if self.arguments.is_empty() { Ok(()) } else { Err(CodecError::new("there are too many arguments")) }
    }
}

/// Sends the result of a call back. That fails only if the caller has stopped waiting.
struct Handler {
    method: String,
    reply: oneshot::Sender<Response>,
}

impl ResultHandler for Handler {
    type Requirement = Postcard;

    fn on_return<T: 'static>(self, value: &T)
    where
        Postcard: Codec<T>,
    {
        let _ = self.reply.send(encode_result::<Postcard, T>(&self.method, value).map(Ok));
    }

    fn on_throw<E: 'static>(self, error: &E)
    where
        Postcard: Codec<E>,
    {
        let _ = self.reply.send(encode_result::<Postcard, E>(&self.method, error).map(Err));
    }

    fn on_failure(self, error: SystemError) {
        let _ = self.reply.send(Err(error));
    }
}

struct Greeter;

#[distributed_actor(system = Station)]
impl Greeter {
    #[distributed]
    fn hello(&self, name: String) -> String {
        format!("Hello, {name}!")
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let hub = Arc::default();
    let (server, client) = (Station::join(&hub), Station::join(&hub));
    let greeter = spawn(&server, Greeter);
    let remote = ActorRef::<Greeter>::resolve(&client, *greeter.id())?;
    assert_eq!(remote.hello("world".to_owned()).await?, "Hello, world!");
    Ok(())
}

/// Each test of the contract gets a hub of its own.
#[cfg(test)]
#[derive(Default)]
struct Stations(Arc<Hub>);

#[cfg(test)]
impl actor_testkit::SystemUnderTest for Stations {
    type System = Station;
    const ENDS_ACTORS_REMOTELY: bool = false;

    async fn pair(&self) -> (Station, Station) {
        (Station::join(&self.0), Station::join(&self.0))
    }

    async fn beyond(&self, _second: &Station) -> Station {
        Station::join(&self.0)
    }

    async fn stranger(&self) -> Station {
        Station::join(&Arc::default())
    }

    fn cause(error: &SystemError) -> Option<SystemError> {
        Some(error.clone())
    }
}

#[cfg(test)]
actor_testkit::system_contract!(Stations);
