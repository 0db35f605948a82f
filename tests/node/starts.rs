//! A system knows an actor before its start hook runs, and that hook still comes before each call.

use std::sync::{
    Arc, Mutex, OnceLock,
    atomic::{AtomicUsize, Ordering::SeqCst},
};

use actor_core::{BoxFuture, Callable, DistributedActor, Local, MethodInfo, Postcard, RemoteCall, Reply, WeakLocal};
use distributed_actor::{
    ActorId, ActorRef, CallError, Context, Dispatcher, Node, SpawnOptions, SystemError, distributed_actor,
    system::ActorSystem,
};
use futures::FutureExt;

use crate::support::{pair, until};

struct Desk;

#[distributed_actor]
impl Desk {
    #[distributed]
    async fn sign_in(&self, worker: ActorRef<Worker>) {
        worker.work().cast().await.unwrap();
    }
}

#[derive(Clone)]
struct Worker {
    desk: ActorRef<Desk>,
    jobs: Arc<AtomicUsize>,
}

#[distributed_actor]
impl Worker {
    #[on_start]
    async fn start(&mut self, #[ctx] ctx: &Context<Self>) -> Result<(), SystemError> {
        self.desk.sign_in(ctx.actor_ref()).cast().await
    }

    #[distributed]
    fn work(&self) {
        self.jobs.fetch_add(1, SeqCst);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn each_worker_that_signs_in_at_its_start_gets_its_job() {
    let (server, client) = pair("mem://?").await;
    server.register("desk", &server.spawn(Desk)).unwrap();
    let desk = client.lookup(server.address(), "desk").await.unwrap();
    let worker = Worker { desk, jobs: Arc::default() };
    let thread = Dispatcher::thread("workers").unwrap();
    for round in 1..=500 {
        // Only the desk's reference keeps each of them alive.
        drop(client.spawn(worker.clone()));
        drop(client.spawn_cloned(worker.clone()));
        drop(client.spawn_with(worker.clone(), SpawnOptions::new().dispatcher(&thread)));
        until(|| worker.jobs.load(SeqCst) == 3 * round).await;
    }
}

/// A system that wins each race: it begins a task at once, and sends a message to an actor as soon as it knows it.
#[derive(Clone, Default)]
struct Eager {
    ids: Arc<AtomicUsize>,
    first: Arc<OnceLock<actor_core::WeakAnyLocal<Self>>>,
    log: Arc<Mutex<Vec<&'static str>>>,
}

impl ActorSystem for Eager {
    type ActorId = ActorId;
    type Requirement = Postcard;
    type Encoder = <Node as ActorSystem>::Encoder;
    type Decoder = <Node as ActorSystem>::Decoder;
    type ResultHandler = <Node as ActorSystem>::ResultHandler;
    type Error = SystemError;

    fn assign_id<A: DistributedActor<System = Self>>(&self) -> ActorId {
        ActorId::new(actor_core::NodeId::from_bits(1), self.ids.fetch_add(1, SeqCst) as u64)
    }

    fn actor_ready<A: DistributedActor<System = Self>>(&self, id: &ActorId, actor: WeakLocal<A>) {
        // Later ids are those of a pool's workers.
        if id.instance() == 0 {
            self.log.lock().unwrap().push("ready");
            self.first.set(actor.erase().unwrap()).unwrap();
            ActorRef::<Logger>::resolve(self, *id).unwrap().greet().send().unwrap();
        }
    }

    fn resign_id(&self, _: &ActorId) {}

    fn resolve<A: Callable<System = Self> + ?Sized + 'static>(
        &self,
        _: &ActorId,
    ) -> Result<Option<Local<A>>, SystemError> {
        Ok(self.first.get().unwrap().upgrade().unwrap().downcast())
    }

    fn make_invocation_encoder(&self) -> Self::Encoder {
        Self::Encoder::default()
    }

    async fn remote_call<R: Reply<Postcard>>(
        &self,
        _: &ActorId,
        _: &'static MethodInfo,
        _: Self::Encoder,
        _: RemoteCall,
    ) -> Result<R::Value, CallError<R::Error>> {
        Err(SystemError::ShuttingDown.into())
    }

    async fn remote_call_void(
        &self,
        _: &ActorId,
        _: &'static MethodInfo,
        _: Self::Encoder,
        _: RemoteCall,
    ) -> Result<(), SystemError> {
        Err(SystemError::ShuttingDown)
    }

    fn execute(&self, mut task: BoxFuture<'static, ()>) -> Result<(), BoxFuture<'static, ()>> {
        if (&mut task).now_or_never().is_none() {
            tokio::spawn(task);
        }
        Ok(())
    }
}

#[derive(Clone)]
struct Logger;

#[distributed_actor(system = Eager)]
impl Logger {
    #[on_start]
    fn start(&mut self, #[ctx] ctx: &Context<Self>) {
        ctx.system().log.lock().unwrap().push("start");
    }

    #[distributed]
    fn greet(&self, #[ctx] ctx: &Context<Self>) {
        ctx.system().log.lock().unwrap().push("call");
    }
}

#[tokio::test(start_paused = true)]
async fn each_kind_of_actor_is_announced_and_then_started_and_then_called() {
    for kind in ["plain", "dispatcher", "cloned", "pool", "reserved"] {
        let system = Eager::default();
        let _actor = match kind {
            "plain" => actor_core::spawn(&system, Logger),
            "dispatcher" => {
                actor_core::spawn_with(&system, SpawnOptions::new().dispatcher(&Dispatcher::new()), |_| Logger)
            }
            "cloned" => actor_core::spawn_cloned(&system, Logger),
            "pool" => actor_core::spawn_pool(&system, 1, || Logger),
            _ => {
                let (actor, reserved) = actor_core::reserve(&system);
                reserved.spawn(Logger);
                actor
            }
        };
        until(|| system.log.lock().unwrap().len() == 3).await;
        assert_eq!(*system.log.lock().unwrap(), ["ready", "start", "call"], "{kind}");
    }
}
