//! The ways in which a method can run.

use std::{thread, time::Duration};

use distributed_actor::{ActorRef, CallError, Node};
use futures::{FutureExt, future::BoxFuture};
use tokio::{
    runtime::{Builder, Runtime},
    task::LocalSet,
};

use super::{
    probe::{Probe, Script, Scripted},
    routes::{self, ROUTES},
};
use crate::block_on::block_on;

/// The longest wait for what has to happen.
pub(super) const LONG: Duration = Duration::from_secs(20);
/// The stack of the program's threads.
pub(super) const STACK: usize = 16 << 20;

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Kind {
    Plain,
    Async,
    Complete,
    Cancellable,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Age {
    New,
    /// The method has proved short.
    Warm,
    /// Likewise, but another method runs.
    Busy,
}

#[derive(Debug, Clone, Copy, PartialEq)]
#[allow(dead_code, reason = "each test program has some of the routes")]
pub(super) enum Route {
    Local,
    Remote,
    /// To a member of a cluster, which reads its connections on threads of its own.
    Member,
    Protocol,
    /// To a method under `#[local]`.
    LocalMethod,
    Dispatcher,
    BlockingDispatcher,
    Entity,
    /// A pool of one worker, which keeps the order of calls.
    Pool,
    /// The reference is older than its actor.
    Reserved,
}

impl Route {
    pub(super) fn is_remote(self) -> bool {
        matches!(self, Self::Remote | Self::Member)
    }
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Caller {
    Worker,
    Main,
    LocalSet,
    PlainThread,
    /// A runtime with one thread, which ends after the call.
    OtherRuntime,
    /// Likewise, on a worker whose task has just made a call itself.
    RuntimeInWorker,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Way {
    pub(super) kind: Kind,
    pub(super) age: Age,
    pub(super) route: Route,
    pub(super) caller: Caller,
}

pub(super) const KINDS: &[Kind] = &[Kind::Plain, Kind::Async];
pub(super) const CALLERS: &[Caller] = &[
    Caller::Worker,
    Caller::Main,
    Caller::LocalSet,
    Caller::PlainThread,
    Caller::OtherRuntime,
    Caller::RuntimeInWorker,
];

/// Runs a scenario for all ages and routes, and demands that it observes `expected` each time.
pub(super) fn in_all_ways(kinds: &[Kind], callers: &[Caller], expected: &str, scenario: fn(&Scene<'_>) -> String) {
    let by = |route| {
        let stage = Stage::new(4, route);
        let mut wrong = Vec::new();
        for age in [Age::New, Age::Warm, Age::Busy] {
            for (&kind, &caller) in kinds.iter().flat_map(|kind| callers.iter().map(move |caller| (kind, caller))) {
                let way = Way { kind, age, route, caller };
                let seen = scenario(&stage.scene(way));
                if seen != expected {
                    wrong.push(format!("{way:?}: {seen}"));
                }
            }
        }
        wrong
    };
    let wrong: Vec<_> = thread::scope(|scope| {
        let threads = Vec::from_iter(ROUTES.into_iter().map(|route| scope.spawn(move || by(route))));
        threads.into_iter().flat_map(|ran| ran.join().unwrap()).collect()
    });
    assert!(wrong.is_empty(), "expected {expected}, but: {wrong:#?}");
}

/// A program with a node, and a client that has a runtime of its own.
pub(super) struct Stage {
    pub(super) node: Node,
    pub(super) client: Node,
    pub(super) runtime: Runtime,
    _of_client: Runtime,
}

impl Stage {
    pub(super) fn new(workers: usize, route: Route) -> Self {
        // Each runtime has open files, and many stages exist at once. macOS allows 256, unless a process asks for more.
        rlimit::increase_nofile_limit(8192).unwrap();
        let [runtime, of_client] = [workers, 1].map(|workers| {
            Builder::new_multi_thread().worker_threads(workers).thread_stack_size(STACK).enable_all().build().unwrap()
        });
        // The client calls the probes by their ids, so that each ends with its scene.
        let builder = routes::builder(route).trust(|_| true).listen("mem://?").call_timeout(LONG);
        let node = runtime.block_on(builder.start()).unwrap();
        let client = of_client.block_on(Node::builder().call_timeout(LONG).start()).unwrap();
        client.introduce(node.id(), node.addresses());
        Self { node, client, runtime, _of_client: of_client }
    }

    pub(super) fn scene(&self, way: Way) -> Scene<'_> {
        let _runtime = self.runtime.enter();
        let near = Callee { probe: routes::spawn(&self.node, way.route), kind: way.kind, route: way.route };
        let callee = match way.route {
            Route::Remote | Route::Member => {
                Callee { probe: self.client.resolve(near.probe.id()).unwrap(), ..near.clone() }
            }
            _ => near.clone(),
        };
        let scene = Scene { stage: self, way, callee, near };
        if way.age != Age::New {
            let callee = scene.callee.clone();
            let near = scene.near.clone();
            // Local calls do this best: without optimization, sending a reply takes longer than a short method may.
            let warm_up = async move {
                callee.call(Script::default()).await.unwrap();
                near.warm_up().await;
            };
            self.runtime.block_on(self.runtime.spawn(warm_up)).unwrap();
        }
        scene
    }
}

/// A method of an actor.
#[derive(Clone)]
pub(super) struct Callee {
    pub(super) probe: ActorRef<Probe>,
    kind: Kind,
    route: Route,
}

macro_rules! with_call {
    ($callee:expr, $script:expr, |$call:ident| $then:expr) => {{
        let Callee { probe, kind, route } = $callee.clone();
        let script = $script;
        async move {
            let protocol = ActorRef::<dyn Scripted>::from(&probe);
            let is_protocol = route == Route::Protocol;
            let is_local = route == Route::LocalMethod;
            match kind {
                Kind::Plain if is_protocol => with_call!($call = protocol.plain_too(script), $then),
                Kind::Async if is_protocol => with_call!($call = protocol.waits_too(script), $then),
                Kind::Plain if is_local => with_call!($call = probe.plain_here(script), $then),
                Kind::Async if is_local => with_call!($call = probe.waits_here(script), $then),
                Kind::Complete if is_local => with_call!($call = probe.whole_here(script), $then),
                Kind::Cancellable if is_local => with_call!($call = probe.loose_here(script), $then),
                Kind::Plain => with_call!($call = probe.plain(script), $then),
                Kind::Async => with_call!($call = probe.waits(script), $then),
                Kind::Complete => with_call!($call = probe.whole(script), $then),
                Kind::Cancellable => with_call!($call = probe.loose(script), $then),
            }
        }
        .boxed()
    }};
    ($call:ident = $made:expr, $then:expr) => {{
        let $call = $made;
        $then
    }};
}

impl Callee {
    pub(super) fn call(&self, script: Script) -> BoxFuture<'static, Result<String, CallError<String>>> {
        with_call!(self, script, |call| call.await)
    }

    pub(super) fn cast(&self, script: Script) -> BoxFuture<'static, ()> {
        with_call!(self, script, |call| call.cast().await.unwrap())
    }

    pub(super) async fn warm_up(&self) {
        for _ in 0..40 {
            self.call(Script::default()).await.unwrap();
        }
    }
}

/// One way, ready for a scenario.
pub(super) struct Scene<'a> {
    pub(super) stage: &'a Stage,
    pub(super) way: Way,
    pub(super) callee: Callee,
    near: Callee,
}

impl Scene<'_> {
    /// Calls the method, and returns its result or error as text.
    pub(super) fn call(&self, script: Script) -> String {
        self.as_caller(self.callee.call(script)).unwrap_or_else(|error| error.to_string())
    }

    /// Runs `work` where the caller is.
    pub(super) fn as_caller<T: Send + 'static>(&self, work: impl Future<Output = T> + Send + 'static) -> T {
        let (sender, output) = std::sync::mpsc::channel();
        self.run(work.map(move |output| sender.send(output).unwrap()).boxed());
        output.recv().unwrap()
    }

    fn run(&self, work: BoxFuture<'static, ()>) {
        let runtime = &self.stage.runtime;
        let near = self.near.clone();
        let age = self.way.age;
        let probe = near.probe.clone();
        let work = async move {
            if age == Age::Busy {
                probe.whole(Script::of(async { tokio::time::sleep(Duration::from_millis(2)).await })).send().unwrap();
            }
            work.await;
        };
        let other_runtime = || Builder::new_current_thread().enable_all().build().unwrap();
        match self.way.caller {
            Caller::Worker => runtime.block_on(runtime.spawn(work)).unwrap(),
            Caller::Main => runtime.block_on(work),
            Caller::LocalSet => LocalSet::new().block_on(runtime, work),
            Caller::PlainThread => block_on(work),
            Caller::OtherRuntime => other_runtime().block_on(work),
            Caller::RuntimeInWorker => {
                let wrapper = async move {
                    if age != Age::New {
                        near.call(Script::default()).await.unwrap();
                    }
                    tokio::task::block_in_place(|| other_runtime().block_on(work));
                };
                runtime.block_on(runtime.spawn(wrapper)).unwrap();
            }
        }
    }
}
