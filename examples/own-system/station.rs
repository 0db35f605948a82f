use std::{
    any::type_name,
    collections::{BTreeMap, HashMap},
    convert::Infallible,
    hash::{BuildHasher, RandomState},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use distributed_actor::{
    ActorId, Bytes, CallError, CancelToken, DeadLetter, NodeId, Outcome, SystemError, distributed_actor,
    error::CodecError,
    system::{
        ActorSystem, AnyLocal, CallHeader, Callable, Codec, DecodeContext, DistributedActor, EncodeBuffer, Hold,
        InvocationDecoder, InvocationEncoder, Local, MethodInfo, Postcard, RemoteCall, Reply, ResultHandler,
        WeakAnyLocal, WeakLocal, encode_result, execute_distributed_target, serve_pull,
    },
};
use serde::{Deserialize, Serialize};
use tokio::{
    io::{self, AsyncRead, BufReader},
    sync::{mpsc, oneshot},
    time::sleep,
};

#[derive(Clone)]
struct Station {
    id: NodeId,
    next_number: Arc<AtomicU64>,
    actors: Arc<Mutex<HashMap<ActorId, WeakAnyLocal<Station>>>>,
    peers: Arc<Mutex<HashMap<NodeId, Arc<Connection>>>>,
    loans: Arc<Mutex<Loans>>,
}

impl Station {
    fn new() -> Self {
        let random = || u128::from(RandomState::new().hash_one(0));
        let id = NodeId::from_bits((random() << 64) | random());
        Self { id, next_number: Arc::default(), actors: Arc::default(), peers: Arc::default(), loans: Arc::default() }
    }

    fn fresh_number(&self) -> u64 {
        self.next_number.fetch_add(1, Ordering::Relaxed)
    }

    fn actor(&self, id: &ActorId) -> Result<AnyLocal<Self>, SystemError> {
        let actor = self.actors.lock().unwrap().get(id).and_then(WeakAnyLocal::upgrade);
        actor.ok_or_else(|| SystemError::UnknownActor { actor: id.to_string().into() })
    }

    fn connection_to(&self, id: &ActorId) -> Result<Arc<Connection>, SystemError> {
        let node = id.node();
        // A reference that comes home after its actor has ended counts as remote.
        if node == self.id {
            return Err(SystemError::UnknownActor { actor: id.to_string().into() });
        }
        self.peers.lock().unwrap().get(&node).cloned().ok_or(SystemError::UnknownNode { node })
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
        ActorId::new(self.id, self.fresh_number())
    }

    fn actor_ready<A: DistributedActor<System = Self>>(&self, id: &ActorId, actor: WeakLocal<A>) {
        if let Some(actor) = actor.erase() {
            self.actors.lock().unwrap().insert(*id, actor);
        }
    }

    fn resign_id(&self, id: &ActorId) {
        self.actors.lock().unwrap().remove(id);
    }

    fn resolve<A>(&self, id: &ActorId) -> Result<Option<Local<A>>, SystemError>
    where
        A: Callable<System = Self> + ?Sized + 'static,
    {
        if id.node() != self.id {
            self.connection_to(id)?;
            return Ok(None);
        }
        let wrong = || SystemError::WrongType { actor: id.to_string().into(), expected: type_name::<A>().into() };
        self.actor(id)?.downcast().ok_or_else(wrong).map(Some)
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
        self.call::<R>(self.request(target, method, encoder, &call)).await
    }

    async fn remote_call_void(
        &self,
        target: &ActorId,
        method: &'static MethodInfo,
        encoder: Encoder,
        call: RemoteCall,
    ) -> Result<(), SystemError> {
        self.cast(Request { is_one_way: true, ..self.request(target, method, encoder, &call) }).await
    }

    fn dead_letter(&self, letter: DeadLetter) {
        eprintln!("the message `{}` to {} has failed: {}", letter.method, letter.actor, letter.error);
    }

    fn reference_encoded(&self, id: &ActorId) {
        let Ok(actor) = self.actor(id) else { return };
        let loan = (*id, self.fresh_number());
        self.loans.lock().unwrap().insert(loan, actor);
        let loans = self.loans.clone();
        let _ = self.execute(Box::pin(async move {
            sleep(LOAN_TIME).await;
            let _actor = loans.lock().unwrap().remove(&loan);
        }));
    }

    fn hold(&self, id: &ActorId) -> Option<Hold> {
        DecodeContext::current()?;
        if id.node() == self.id {
            self.end_loan(*id);
            return None;
        }
        let claim = Claim { outbox: self.connection_to(id).ok()?.outbox.clone(), number: self.fresh_number() };
        claim.outbox.send_anyway(&Frame::Claim(claim.number, *id));
        Some(Arc::new(claim))
    }

    async fn remote_pull(&self, source: &ActorId, request: Bytes) -> Result<Bytes, SystemError> {
        let connection = self.connection_to(source)?;
        let number = self.fresh_number();
        let response = connection.send(number, "pull", Frame::Pull(number, *source, request))?.await;
        Ok(response?.unwrap_or_default())
    }
}

const LOAN_TIME: Duration = Duration::from_secs(10);

type Loans = BTreeMap<(ActorId, u64), AnyLocal<Station>>;

impl Station {
    fn end_loan(&self, id: ActorId) -> Option<AnyLocal<Self>> {
        let mut loans = self.loans.lock().unwrap();
        let loan = *loans.range((id, 0)..=(id, u64::MAX)).next()?.0;
        loans.remove(&loan)
    }
}

struct Claim {
    outbox: Outbox,
    number: u64,
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.outbox.send_anyway(&Frame::Release(self.number));
    }
}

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

#[derive(Serialize, Deserialize)]
struct Request {
    /// Pairs the request with its response.
    number: u64,
    actor: ActorId,
    method: String,
    header: CallHeader,
    arguments: Bytes,
    is_one_way: bool,
}

/// A failure of the system, or else the method's encoded value or error.
type Response = Result<Result<Bytes, Bytes>, SystemError>;

impl Station {
    fn request(&self, actor: &ActorId, method: &MethodInfo, encoder: Encoder, call: &RemoteCall) -> Request {
        Request {
            number: self.fresh_number(),
            actor: *actor,
            method: method.name().into(),
            header: call.header_with_types(self, method),
            arguments: encoder.0.into_bytes(),
            is_one_way: false,
        }
    }
}

impl Station {
    async fn call<R: Reply<Postcard>>(&self, request: Request) -> Result<R::Value, CallError<R::Error>> {
        let connection = self.connection_to(&request.actor)?;
        let method: Box<str> = request.method.as_str().into();
        let _guard = CancelOnDrop { connection: &connection, number: request.number };
        let response = connection.send(request.number, &method, Frame::Request(request))?.await;

        let context = DecodeContext::new(self.clone());
        let decoded = match response? {
            Ok(mut value) => R::decode_value(&mut value, &context).map(Ok),
            Err(mut error) => R::decode_error(&mut error, &context).map(Err),
        };
        let result = decoded.map_err(|why| SystemError::BadReply { method, why: why.to_string().into() })?;
        result.map_err(CallError::Actor)
    }
}

struct CancelOnDrop<'a> {
    connection: &'a Connection,
    number: u64,
}

impl Drop for CancelOnDrop<'_> {
    fn drop(&mut self) {
        self.connection.cancel(self.number);
    }
}

impl Station {
    async fn cast(&self, request: Request) -> Result<(), SystemError> {
        let connection = self.connection_to(&request.actor)?;
        let method = request.method.clone();
        let receipt = connection.send(request.number, &method, Frame::Request(request))?;
        if connection.is_crowded() { receipt.await.map(drop) } else { Ok(()) }
    }
}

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

struct Handler {
    station: Station,
    actor: ActorId,
    method: String,
    /// `None` for a one-way message.
    reply: Option<oneshot::Sender<Response>>,
}

impl ResultHandler for Handler {
    type Requirement = Postcard;

    fn on_return<T: 'static>(self, value: &T)
    where
        Postcard: Codec<T>,
    {
        let Some(reply) = self.reply else { return };
        let _ = reply.send(encode_result::<Postcard, T>(&self.method, value).map(Ok));
    }

    fn on_throw<E: 'static>(self, error: &E)
    where
        Postcard: Codec<E>,
    {
        let Some(reply) = self.reply else { return };
        let _ = reply.send(encode_result::<Postcard, E>(&self.method, error).map(Err));
    }

    fn on_failure(self, error: SystemError) {
        match self.reply {
            Some(reply) => drop(reply.send(Err(error))),
            None => self.station.dead_letter(DeadLetter::new(self.actor.to_string(), self.method, error)),
        }
    }

    fn is_one_way(&self) -> bool {
        self.reply.is_none()
    }
}

impl Station {
    fn start(&self, request: Request, reply: Option<oneshot::Sender<Response>>) -> Option<CancelToken> {
        let Request { actor, method, header, arguments, .. } = request;
        let decoder = Decoder { arguments, context: DecodeContext::new(self.clone()) };
        let handler = Handler { station: self.clone(), actor, method: method.clone(), reply };
        match self.actor(&actor) {
            Ok(actor) => execute_distributed_target(&actor, &method, decoder, handler, header.into()),
            Err(error) => {
                handler.on_failure(error);
                None
            }
        }
    }
}

#[derive(Serialize, Deserialize)]
enum Frame {
    Request(Request),
    Response(u64, Response),
    Cancel(u64),
    Claim(u64, ActorId),
    Release(u64),
    Pull(u64, ActorId, Bytes),
}

include!("connection.rs");

impl Station {
    async fn read_frames(&self, input: impl AsyncRead + Unpin, connection: &Arc<Connection>) -> io::Result<Infallible> {
        let mut input = BufReader::new(input);
        // These actors are released when the connection ends.
        let mut claimed = HashMap::new();
        loop {
            match Frame::read(&mut input).await? {
                Frame::Request(request) if request.is_one_way => self.receive_message(request, connection.reserve()?),
                Frame::Request(request) => self.receive_call(request, connection.reserve()?, connection.clone()),
                Frame::Response(number, response) => {
                    let Some(reply) = connection.pending.lock().unwrap().remove(&number) else { continue };
                    let _ = reply.send(response);
                }
                Frame::Cancel(number) => {
                    let Some(token) = connection.running.lock().unwrap().remove(&number) else { continue };
                    token.cancel();
                }
                Frame::Claim(number, id) => {
                    claimed.insert(number, self.end_loan(id).or_else(|| self.actor(&id).ok()));
                }
                Frame::Release(number) => drop(claimed.remove(&number)),
                Frame::Pull(number, id, request) => self.receive_pull(number, id, &request, connection.reserve()?),
            }
        }
    }
}

impl Station {
    fn receive_call(&self, request: Request, slot: Slot, connection: Arc<Connection>) {
        let number = request.number;
        let method = request.method.as_str().into();
        let (reply, response) = oneshot::channel();
        if let Some(token) = self.start(request, Some(reply)) {
            connection.running.lock().unwrap().insert(number, token);
        }
        tokio::spawn(async move {
            // A shutdown may drop the handler.
            let response = response.await.unwrap_or(Err(SystemError::ActorStopped { outcome: Outcome::Unknown }));
            connection.running.lock().unwrap().remove(&number);
            let too_long = |why| Frame::Response(number, Err(SystemError::BadReply { method, why })).encode();
            if let Ok(frame) = Frame::Response(number, response).encode().or_else(too_long) {
                slot.send(frame);
            }
        });
    }

    fn receive_message(&self, request: Request, slot: Slot) {
        let receipt = Frame::Response(request.number, Ok(Ok(Bytes::new())));
        let actor = self.actor(&request.actor);
        self.start(request, None);
        tokio::spawn(async move {
            if let Ok(actor) = actor {
                actor.room().await;
            }
            if let Ok(frame) = receipt.encode() {
                slot.send(frame);
            }
        });
    }

    fn receive_pull(&self, number: u64, source: ActorId, request: &[u8], slot: Slot) {
        let reply = self.actor(&source).map(|source| serve_pull(source, request));
        tokio::spawn(async move {
            let response = async { reply?.await.map(Ok) }.await;
            if let Ok(frame) = Frame::Response(number, response).encode() {
                slot.send(frame);
            }
        });
    }
}

struct Counter(u32);

#[distributed_actor(system = Station)]
impl Counter {
    #[distributed]
    fn add(&mut self, n: u32) -> u32 {
        self.0 += n;
        self.0
    }
}

include!("program.rs");

#[cfg(test)]
mod contract {
    use super::*;

    /// The stations of one test.
    #[derive(Default)]
    struct Stations(tokio::sync::Mutex<Vec<Station>>);

    impl Stations {
        /// Creates a station, and connects it to all others.
        async fn add(&self) -> Station {
            let station = Station::new();
            let mut others = self.0.lock().await;
            for other in others.iter() {
                let (near, far) = io::duplex(4096);
                tokio::try_join!(station.connect(near), other.connect(far)).unwrap();
            }
            others.push(station.clone());
            station
        }
    }

    impl actor_testkit::SystemUnderTest for Stations {
        type System = Station;
        const ENDS_ACTORS_REMOTELY: bool = false;
        const KEEPS_ACTORS_FOR_REFERENCES: bool = true;
        const SLOWS_SENDERS: bool = true;

        async fn pair(&self) -> (Station, Station) {
            (self.add().await, self.add().await)
        }

        async fn beyond(&self, _second: &Station) -> Station {
            self.add().await
        }

        async fn stranger(&self) -> Station {
            Station::new()
        }

        fn cause(error: &SystemError) -> Option<SystemError> {
            Some(error.clone())
        }
    }

    actor_testkit::system_contract!(Stations);
}
