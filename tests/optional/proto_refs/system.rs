//! A small actor system under `Protobuf`. It treats each actor as remote, and lends an actor for each encoded reference.

use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
};

use distributed_actor::{
    ActorId, Bytes, CallError, NodeId, SystemError,
    error::CodecError,
    system::{
        ActorSystem, AnyLocal, Callable, Codec, DecodeContext, DistributedActor, EncodeBuffer, Hold, InvocationDecoder,
        InvocationEncoder, Local, MethodInfo, Protobuf, RemoteCall, Reply, ResultHandler, WeakAnyLocal, WeakLocal,
        encode_result, execute_distributed_target,
    },
};
use tokio::sync::oneshot;

#[derive(Clone, Default)]
pub(super) struct Lender(Arc<Tables>);

#[derive(Default)]
struct Tables {
    last_number: AtomicU64,
    actors: Mutex<HashMap<ActorId, WeakAnyLocal<Lender>>>,
    loans: Mutex<Vec<(ActorId, AnyLocal<Lender>)>>,
}

type Response = Result<Result<Bytes, Bytes>, SystemError>;

impl Lender {
    /// Returns how many references were encoded, and are not decoded yet.
    pub(super) fn loans(&self) -> usize {
        self.0.loans.lock().unwrap().len()
    }

    pub(super) fn context(&self) -> DecodeContext {
        DecodeContext::new(self.clone())
    }

    fn actor(&self, id: &ActorId) -> Result<AnyLocal<Self>, SystemError> {
        let actor = self.0.actors.lock().unwrap().get(id).and_then(WeakAnyLocal::upgrade);
        actor.ok_or_else(|| SystemError::UnknownActor { actor: id.to_string().into() })
    }

    fn send(
        &self,
        id: &ActorId,
        method: &'static MethodInfo,
        encoder: Encoder,
        call: &RemoteCall,
    ) -> Result<oneshot::Receiver<Response>, SystemError> {
        let (reply, response) = oneshot::channel();
        let decoder = Decoder(encoder.0.into_bytes(), self.context());
        let header = call.header_with_types(self, method);
        execute_distributed_target(&self.actor(id)?, method.name(), decoder, Handler(reply), header.into());
        Ok(response)
    }
}

impl ActorSystem for Lender {
    type ActorId = ActorId;
    type Requirement = Protobuf;
    type Encoder = Encoder;
    type Decoder = Decoder;
    type ResultHandler = Handler;
    type Error = SystemError;

    fn assign_id<A: DistributedActor<System = Self>>(&self) -> ActorId {
        ActorId::new(NodeId::from_bits(1), self.0.last_number.fetch_add(1, Ordering::Relaxed) + 1)
    }

    fn actor_ready<A: DistributedActor<System = Self>>(&self, id: &ActorId, actor: WeakLocal<A>) {
        self.0.actors.lock().unwrap().insert(*id, actor.erase().unwrap());
    }

    fn resign_id(&self, id: &ActorId) {
        self.0.actors.lock().unwrap().remove(id);
    }

    fn resolve<A: Callable<System = Self> + ?Sized>(&self, _: &ActorId) -> Result<Option<Local<A>>, SystemError> {
        Ok(None)
    }

    fn make_invocation_encoder(&self) -> Encoder {
        Encoder(EncodeBuffer::new())
    }

    async fn remote_call<R: Reply<Protobuf>>(
        &self,
        target: &ActorId,
        method: &'static MethodInfo,
        encoder: Encoder,
        call: RemoteCall,
    ) -> Result<R::Value, CallError<R::Error>> {
        let response = self.send(target, method, encoder, &call)?;
        match response.await.unwrap()? {
            Ok(mut value) => Ok(R::decode_value(&mut value, &self.context()).unwrap()),
            Err(mut error) => Err(CallError::Actor(R::decode_error(&mut error, &self.context()).unwrap())),
        }
    }

    async fn remote_call_void(
        &self,
        target: &ActorId,
        method: &'static MethodInfo,
        encoder: Encoder,
        call: RemoteCall,
    ) -> Result<(), SystemError> {
        self.send(target, method, encoder, &call).map(drop)
    }

    fn reference_encoded(&self, id: &ActorId) {
        if let Ok(actor) = self.actor(id) {
            self.0.loans.lock().unwrap().push((*id, actor));
        }
    }

    fn hold(&self, id: &ActorId) -> Option<Hold> {
        let mut loans = self.0.loans.lock().unwrap();
        let position = loans.iter().position(|(lent, _)| lent == id)?;
        Some(Arc::new(loans.remove(position).1))
    }
}

pub(super) struct Encoder(EncodeBuffer);

impl InvocationEncoder for Encoder {
    type Requirement = Protobuf;
    type Error = SystemError;

    fn record_argument<T: 'static>(&mut self, value: &T) -> Result<(), SystemError>
    where
        Protobuf: Codec<T>,
    {
        Protobuf::encode(value, &mut self.0).unwrap();
        Ok(())
    }

    fn done(&mut self) -> Result<(), SystemError> {
        Ok(())
    }
}

pub(super) struct Decoder(Bytes, DecodeContext);

impl InvocationDecoder for Decoder {
    type Requirement = Protobuf;
    type Error = CodecError;

    fn next_argument<T: 'static>(&mut self) -> Result<T, CodecError>
    where
        Protobuf: Codec<T>,
    {
        Protobuf::decode(&mut self.0, &self.1)
    }
}

pub(super) struct Handler(oneshot::Sender<Response>);

impl ResultHandler for Handler {
    type Requirement = Protobuf;

    fn on_return<T: 'static>(self, value: &T)
    where
        Protobuf: Codec<T>,
    {
        let _ = self.0.send(encode_result::<Protobuf, T>("", value).map(Ok));
    }

    fn on_throw<E: 'static>(self, error: &E)
    where
        Protobuf: Codec<E>,
    {
        let _ = self.0.send(encode_result::<Protobuf, E>("", error).map(Err));
    }

    fn on_failure(self, error: SystemError) {
        let _ = self.0.send(Err(error));
    }
}
