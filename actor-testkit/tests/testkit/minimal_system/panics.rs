//! The text of a panic stays on a system that has an error type of its own, or takes calls that are to take effect once.

use std::{fmt, sync::Arc, time::Duration};

use actor_core::{OnceId, OnceReply};
use distributed_actor::{
    ActorId, ActorRef, Bytes, CallError, Delegated, IncomingCall, NodeId, Outcome, SystemError, distributed_actor,
    error::SystemFailure,
    system::{
        ActorSystem, Callable, Codec, DecodeContext, DistributedActor, InvocationEncoder, Local, MethodInfo, Postcard,
        RemoteCall, Reply, Settings, WeakLocal, execute_distributed_target, spawn,
    },
};
use tokio::sync::oneshot;

use super::{Decoder, Handler, Response, fresh_number};

/// A system that only receives calls.
#[derive(Clone, Default)]
struct Island(Arc<Settings>);

#[derive(Debug)]
struct Fault(SystemError);

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "fault: {}", self.0)
    }
}

impl std::error::Error for Fault {}

impl From<SystemError> for Fault {
    fn from(error: SystemError) -> Self {
        Self(error)
    }
}

impl SystemFailure for Fault {
    fn outcome(&self) -> Outcome {
        self.0.outcome()
    }
}

fn unknown(id: &ActorId) -> SystemError {
    SystemError::UnknownActor { actor: id.to_string().into() }
}

struct NoEncoder;

impl InvocationEncoder for NoEncoder {
    type Requirement = Postcard;
    type Error = Fault;

    fn record_argument<T: 'static>(&mut self, _: &T) -> Result<(), Fault>
    where
        Postcard: Codec<T>,
    {
        Ok(())
    }

    fn done(&mut self) -> Result<(), Fault> {
        Ok(())
    }
}

impl ActorSystem for Island {
    type ActorId = ActorId;
    type Requirement = Postcard;
    type Encoder = NoEncoder;
    type Decoder = Decoder;
    type ResultHandler = Handler;
    type Error = Fault;

    fn assign_id<A: DistributedActor<System = Self>>(&self) -> ActorId {
        ActorId::new(NodeId::from_bits(1), fresh_number())
    }

    fn actor_ready<A: DistributedActor<System = Self>>(&self, _: &ActorId, _: WeakLocal<A>) {}

    fn resign_id(&self, _: &ActorId) {}

    fn resolve<A: Callable<System = Self> + ?Sized + 'static>(&self, id: &ActorId) -> Result<Option<Local<A>>, Fault> {
        Err(unknown(id).into())
    }

    fn make_invocation_encoder(&self) -> NoEncoder {
        NoEncoder
    }

    async fn remote_call<R: Reply<Postcard>>(
        &self,
        target: &ActorId,
        _: &'static MethodInfo,
        _: NoEncoder,
        _: RemoteCall,
    ) -> Result<R::Value, CallError<R::Error, Fault>> {
        Err(CallError::System(unknown(target).into()))
    }

    async fn remote_call_void(
        &self,
        target: &ActorId,
        _: &'static MethodInfo,
        _: NoEncoder,
        _: RemoteCall,
    ) -> Result<(), Fault> {
        Err(unknown(target).into())
    }

    fn settings(&self) -> &Settings {
        &self.0
    }
}

struct Brittle {
    next: Option<ActorRef<Brittle>>,
}

#[distributed_actor(system = Island)]
impl Brittle {
    #[distributed]
    fn crash(&self) {
        panic!("a secret");
    }

    #[distributed]
    fn crash_later(&self) -> Delegated<()> {
        Delegated::new(async { panic!("a secret") })
    }

    #[distributed]
    fn pass_on(&self) -> Delegated<()> {
        Delegated::to(self.next.as_ref().unwrap().crash())
    }
}

fn brittle(send_panic_text: bool) -> ActorRef<Brittle> {
    let mut settings = Settings::new();
    settings.send_panic_text = send_panic_text;
    let island = Island(Arc::new(settings));
    let next = spawn(&island, Brittle { next: None });
    spawn(&island, Brittle { next: Some(next) })
}

/// Executes a method as if another node had called it. Returns what the handler gets.
fn receive(actor: &ActorRef<Brittle>, name: &str, call: IncomingCall) -> oneshot::Receiver<Response> {
    let local = ActorRef::local(actor).unwrap().erase();
    let (method, _) = local.methods().into_iter().find(|(method, _)| method.name().ends_with(name)).unwrap();
    let decoder = Decoder { arguments: Bytes::new(), context: DecodeContext::new(actor.system().clone()) };
    let (reply, response) = oneshot::channel();
    execute_distributed_target(&local, method.name(), decoder, Handler { method: name.into(), reply }, call);
    response
}

#[tokio::test(start_paused = true)]
async fn an_error_type_of_its_own_does_not_carry_the_text_of_a_panic_to_another_node() {
    for send_panic_text in [false, true] {
        let actor = brittle(send_panic_text);
        let error = receive(&actor, "pass_on", IncomingCall::new(Duration::from_secs(1))).await.unwrap().unwrap_err();
        assert_eq!(error.outcome(), Outcome::Executed);
        assert_eq!(error.to_string().contains("a secret"), send_panic_text, "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_that_takes_effect_once_gets_the_text_of_a_panic_only_if_the_settings_say_so() {
    for send_panic_text in [false, true] {
        for method in ["crash", "crash_later", "pass_on"] {
            let actor = brittle(send_panic_text);
            let (deliver, delivered) = oneshot::channel();
            let id = OnceId { caller: 1, number: 1, oldest: 1 };
            let mut call = IncomingCall::new(Duration::from_secs(1));
            call.once = Some(OnceReply::new(id, move |result| drop(deliver.send(result))));
            let _response = receive(&actor, method, call);
            let error = delivered.await.unwrap().unwrap_err();
            assert_eq!(error.outcome(), Outcome::Executed);
            assert_eq!(error.to_string().contains("a secret"), send_panic_text, "{method}: {error}");
        }
    }
}
