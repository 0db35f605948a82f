use std::{
    any::type_name,
    collections::{BTreeMap, HashMap, HashSet},
    future::ready,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use distributed_actor::{
    ActorId, ActorRef, Bytes, CallError, CancelToken, NodeId, Outcome, SystemError, Terminated, distributed_actor,
    error::CodecError,
    system::{
        ActorSystem, AnyLocal, BoxFuture, CallHeader, Callable, Codec, DecodeContext, DistributedActor, EncodeBuffer,
        Hold, InvocationDecoder, InvocationEncoder, LinkSignal, Local, MethodInfo, Postcard, RemoteCall, Reply,
        ResultHandler, Spawn, SpawnSystem, WeakAnyLocal, WeakLocal, encode_result, execute_distributed_target,
        serve_pull, shutdown, spawn,
    },
};
use tokio::{
    sync::{Semaphore, oneshot},
    time::Instant,
};

/// How many one-way messages may wait for room in one mailbox.
const WAITING_MAX: usize = 1024;
/// How long an actor is kept for a reference that is on its way.
const LOAN_TIME: Duration = Duration::from_secs(10);
/// How long a shutdown waits for the calls and messages that were accepted.
const DRAIN_TIME: Duration = Duration::from_secs(10);

/// Stands in for a network: it knows all stations and their actors.
#[derive(Default)]
struct Hub {
    stations: Mutex<HashSet<NodeId>>,
    /// The stations that shut down.
    leaving: Mutex<HashSet<NodeId>>,
    actors: Mutex<HashMap<ActorId, Entry>>,
    /// Keeps an actor alive for each reference to it that was encoded, and is not decoded yet.
    loans: Mutex<BTreeMap<(ActorId, u64), AnyLocal<Station>>>,
}

#[derive(Clone)]
struct Entry {
    actor: WeakAnyLocal<Station>,
    /// Each message that waits for room has a permit.
    waiting: Arc<Semaphore>,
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

fn unknown(id: &ActorId) -> SystemError {
    SystemError::UnknownActor { actor: id.to_string().into() }
}

impl Station {
    fn join(hub: &Arc<Hub>) -> Self {
        let id = NodeId::from_bits(fresh_number().into());
        hub.stations.lock().unwrap().insert(id);
        Self { id, hub: hub.clone() }
    }

    /// Refuses further calls from other stations, and ends the actors in order.
    async fn shutdown(&self) {
        self.hub.leaving.lock().unwrap().insert(self.id);
        let station = self.clone();
        let own_actors = move || {
            let actors = station.hub.actors.lock().unwrap();
            actors.iter().filter(|(id, _)| id.node() == station.id).map(|(_, entry)| entry.actor.clone()).collect()
        };
        shutdown(self, DRAIN_TIME, own_actors).await;
    }

    fn entry(&self, id: &ActorId) -> Option<Entry> {
        self.hub.actors.lock().unwrap().get(id).cloned()
    }

    fn actor(&self, id: &ActorId) -> Result<AnyLocal<Self>, SystemError> {
        self.entry(id).and_then(|entry| entry.actor.upgrade()).ok_or_else(|| unknown(id))
    }

    /// Returns the actor for another station's request that is no call. A real system would send the request.
    fn asked(&self, id: &ActorId) -> Option<AnyLocal<Self>> {
        self.actor(id).ok().filter(|actor| !actor.is_local_only())
    }

    /// Passes a call to the station of its actor. A real system would write the request to a connection.
    fn send(&self, actor: ActorId, method: &MethodInfo, encoder: Encoder, call: &RemoteCall) -> Pending {
        let arguments = encoder.0.into_bytes();
        let request = Request { actor, method: method.name().into(), header: call.header_with_types(self, method), arguments };
        let request = plant_in_request(request, call, self, method); // planted
        let (reply, response) = oneshot::channel();
        let callee = Self { id: actor.node(), hub: self.hub.clone() };
        Pending { response, cancel: callee.receive(request, reply) }
    }

    /// Starts a call that has arrived. Returns the token that cancels it.
    fn receive(&self, request: Request, reply: oneshot::Sender<Response>) -> Option<CancelToken> {
        let Request { actor, method, header, arguments } = request;
        let decoder = Decoder { arguments, context: DecodeContext::new(self.clone()) };
        let handler = Handler { method: method.clone(), reply };
        let actor = if self.is_shutting_down() { Err(SystemError::ShuttingDown) } else { self.actor(&actor) };
        match actor {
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
        plant_in_cancel(&mut self.cancel); // planted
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
            let entry = Entry { actor, waiting: Arc::new(Semaphore::new(WAITING_MAX)) };
            self.hub.actors.lock().unwrap().insert(*id, entry);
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
        plant_in_network(&call).await?; // planted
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
        plant_in_network(&call).await?; // planted
        // As on a network, the sender of a message does not learn that its actor has ended.
        let Some(Entry { actor, waiting }) = self.entry(target) else { return Ok(()) };
        let overloaded = |_| SystemError::Overloaded { what: format!("too many messages wait for {target}").into() };
        let _permit = waiting.try_acquire().map_err(overloaded)?;
        // It leaves before the wait, so that no later call overtakes it. A one-way message is never cancelled.
        self.send(*target, method, encoder, &call).cancel = None;
        if let Some(actor) = actor.upgrade() {
            actor.room().await;
        }
        Ok(())
    }

    // The methods from here on are optional. These watch, stop, kill and link remote actors.

    fn remote_terminated(&self, target: &ActorId) -> BoxFuture<'static, Terminated> {
        match self.asked(target) {
            Some(actor) => Box::pin(actor.terminated()),
            None => Box::pin(ready(Terminated::NoSuchActor)),
        }
    }

    fn remote_stop(&self, target: &ActorId) {
        if let Some(actor) = self.asked(target) {
            actor.stop();
        }
    }

    fn remote_kill(&self, target: &ActorId) -> BoxFuture<'static, Result<(), SystemError>> {
        match self.asked(target) {
            Some(actor) => Box::pin(actor.kill()),
            None => Box::pin(ready(Err(unknown(target)))),
        }
    }

    fn remote_link(&self, target: &ActorId, from: &ActorId, signal: LinkSignal) {
        if let Some(actor) = self.asked(target) {
            actor.link_signal(*from, signal);
        }
    }

    // These two let a reference in a message keep its actor alive.

    fn reference_encoded(&self, id: &ActorId) {
        let Ok(actor) = self.actor(id) else { return };
        let key = (*id, fresh_number());
        self.hub.loans.lock().unwrap().insert(key, actor);
        // The message may never be decoded.
        let expiry = self.sleep_until((Instant::now() + LOAN_TIME).into_std());
        let hub = self.hub.clone();
        let _ = self.execute(Box::pin(async move {
            expiry.await;
            // The actor may end with its loan, so that is dropped after the lock.
            let _loan = hub.loans.lock().unwrap().remove(&key);
        }));
    }

    fn hold(&self, id: &ActorId) -> Option<Hold> {
        plant_in_hold(self, id); // planted
        let mut loans = self.hub.loans.lock().unwrap();
        let key = *loans.range((*id, 0)..=(*id, u64::MAX)).next()?.0;
        Some(Arc::new(loans.remove(&key)?))
    }

    // With holds, this carries streams.

    async fn remote_pull(&self, source: &ActorId, request: Bytes) -> Result<Bytes, SystemError> {
        serve_pull(self.actor(source)?, &request).await
    }
}

/// This is optional, too. Supervisors need it, even for children on their own station.
impl SpawnSystem for Station {
    type Node = NodeId;

    fn this_node(&self) -> NodeId {
        self.id
    }

    fn node_of(id: &ActorId) -> NodeId {
        id.node()
    }

    fn is_shutting_down(&self) -> bool {
        self.hub.leaving.lock().unwrap().contains(&self.id)
    }

    fn reread(&self, encoder: Encoder) -> Result<Decoder, SystemError> {
        Ok(Decoder { arguments: encoder.0.into_bytes(), context: DecodeContext::new(self.clone()) })
    }

    /// Stations do not start actors for each other.
    async fn spawn_on<A: DistributedActor<System = Self>, E: Send + 'static>(
        &self,
        _node: NodeId,
        spawn: Spawn<A, E>,
    ) -> Result<ActorRef<A>, CallError<E>> {
        Err(SystemError::UnknownMethod { method: spawn.constructor().name().into() }.into())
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
        plant_in_result(value); // planted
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
    let server = Station::join(&hub);
    let client = Station::join(&hub);
    let greeter = spawn(&server, Greeter);
    let remote = ActorRef::<Greeter>::resolve(&client, *greeter.id())?;
    assert_eq!(remote.hello("world".to_owned()).await?, "Hello, world!");
    server.shutdown().await;
    assert!(!ActorRef::is_alive(&greeter));
    Ok(())
}

/// Each test of the contract gets a hub of its own.
#[cfg(test)]
#[derive(Default)]
struct Stations(Arc<Hub>);

#[cfg(test)]
impl actor_testkit::SystemUnderTest for Stations {
    type System = Station;
    const LINKS_ACTORS_REMOTELY: bool = true;
    const KEEPS_ACTORS_FOR_REFERENCES: bool = true;
    const SLOWS_SENDERS: bool = true;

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
