//! Programs that come close to what the macro generates. Most of them only have to compile.

#![allow(dead_code, clippy::unused_self, reason = "see above")]

use distributed_actor::{
    ActorRef, CallError, Context, Node, TextError, distributed_actor,
    error::Never,
    supervision::Supervisor,
    system::{DistributedActor, RestartableActor, SpawnSystem},
};

#[derive(Default)]
struct Counter {
    count: u64,
    peers: Vec<ActorRef<Self>>,
    children: Vec<RestartableActor<Self>>,
}

#[distributed_actor]
impl Counter {
    #[distributed]
    fn add(&mut self, by: u64, _why: String) -> Result<u64, CallError> {
        self.count = self.count.checked_add(by).ok_or(distributed_actor::SystemError::Cancelled)?;
        Ok(self.count)
    }

    #[distributed]
    async fn relay(&mut self) -> Result<u64, CallError<CallError>> {
        self.peers[0].add(1, String::new()).await
    }

    #[allow(clippy::unnecessary_wraps, reason = "the error type is the subject")]
    #[distributed]
    fn infallible(&self) -> Result<(), Never> {
        Ok(())
    }

    fn twice(&self) {}
    fn thrice(&self) {}
}

impl CounterMethods {
    fn twice(&self) -> u8 {
        2
    }
}

trait Thrice {
    fn thrice(&self) -> u8 {
        3
    }
}

impl Thrice for CounterMethods {}

#[allow(clippy::default_trait_access, reason = "the type has to be inferred")]
async fn arguments_are_inferred(counter: &ActorRef<Counter>) -> Result<u8, Box<dyn std::error::Error>> {
    counter.add("1".parse()?, "why".into()).await?;
    counter.add(Default::default(), ['a'].iter().collect()).await?;
    Ok(counter.twice() + counter.thrice())
}

/// Has the name of a method of `Result`.
trait OrZero: Future<Output = Result<u64, CallError<CallError>>> + Sized {
    async fn unwrap_or_default(self) -> u64 {
        self.await.unwrap_or(0)
    }
}

impl<F: Future<Output = Result<u64, CallError<CallError>>>> OrZero for F {}

async fn a_trait_extends_calls(counter: &ActorRef<Counter>) -> u64 {
    counter.add(1, String::new()).unwrap_or_default().await
}

async fn errors_keep_their_types(counter: &ActorRef<Counter>) {
    let _: Result<u64, CallError<CallError>> = counter.add(1, String::new()).await;
    let _: Result<u64, CallError<TextError>> = counter.relay().await;
    let _: Result<(), CallError<TextError>> = counter.infallible().await;
}

#[test]
fn a_nested_error_of_a_method_that_cannot_fail_travels_as_the_system_error() {
    let context = distributed_actor::system::DecodeContext::new(());
    let schema = Counter::METHODS[0].types().schema(&context);
    let error = format!("{:?}", schema.error().shape(0));
    assert!(error.contains("UnknownActor"), "{error}");
}

/// Another actor of the same name, which is private and has hooks.
mod other {
    use distributed_actor::{Context, distributed_actor};

    struct Counter;

    #[derive(serde::Serialize, serde::Deserialize)]
    struct Private;

    #[distributed_actor]
    impl Counter {
        #[on_start]
        fn start(&mut self, #[ctx] _: &Context<Self>) {}

        #[on_terminated]
        fn ended(&mut self, _: distributed_actor::ActorId, _: distributed_actor::Terminated) {}

        #[distributed]
        pub fn take(&self, _: Private) {}
    }

    #[distributed_actor]
    impl super::v1::Ping for Counter {}

    fn call(counter: &distributed_actor::ActorRef<Counter>) {
        let methods: &CounterMethods = counter;
        let _ = (methods.take(Private), counter.ping());
    }
}

macro_rules! version {
    ($name:ident) => {
        mod $name {
            trait Sealed {}
            impl<T> Sealed for T {}

            #[allow(private_bounds, reason = "the supertrait is the subject")]
            #[distributed_actor::distributed_actor]
            pub trait Ping: Sealed {
                fn ping(&self) {}
            }

            #[distributed_actor::distributed_actor]
            impl Ping for super::Counter {}
        }
    };
}

version!(v1);
version!(v2);

#[distributed_actor]
trait Private {
    fn secret(&self, #[ctx] _: &Context<Self>) {}
}

type Alias = Counter;

#[distributed_actor]
impl Private for Alias {}

#[distributed_actor]
impl Private for actor_testkit::conformance::Worker {}

#[distributed_actor]
impl<S: SpawnSystem> v1::Ping for Wrapper<S> {}

pub struct Wrapper<S: SpawnSystem>(Option<ActorRef<Supervisor<S>>>);

#[distributed_actor]
impl<S: SpawnSystem> Wrapper<S> {}

#[distributed_actor]
trait Foreign {
    fn foreign(&self) {}
}

#[distributed_actor]
impl<S: SpawnSystem> Foreign for Supervisor<S> {}

fn convert(counter: ActorRef<Counter>, supervisor: ActorRef<Supervisor<Node>>) -> [ActorRef<dyn Foreign>; 1] {
    let _: ActorRef<dyn Private> = counter.into();
    [supervisor.into()]
}
