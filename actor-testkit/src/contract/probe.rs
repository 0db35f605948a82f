//! The actors of the suite.

use std::{collections::BTreeMap, sync::Arc};

use actor_core::{ActorRef, ActorSystem, Context, distributed_actor, spawn};
use actor_node::Streaming;
use serde::{Deserialize, Serialize};
use tokio::{
    sync::{Notify, oneshot},
    time::Instant,
};

use super::{Carried, DivisionByZero, Fragile, Surroundings};

type Map = BTreeMap<u8, Vec<f64>>;

/// An actor that the suite calls, observes from within, and blocks.
pub struct ProbeActor<S: ActorSystem> {
    count: u64,
    held: Vec<ActorRef<ProbeActor<S>>>,
    gate: Arc<Gate>,
    /// Dropped together with the actor's state.
    _alive: oneshot::Sender<()>,
}

/// Controls and observes a probe from the test.
pub struct ProbeControl {
    gate: Arc<Gate>,
    alive: oneshot::Receiver<()>,
}

/// Where [`ProbeActor::wait`] waits.
#[derive(Default)]
struct Gate {
    entered: Notify,
    open: Notify,
    given_up: Notify,
}

impl<S: ActorSystem> ProbeActor<S> {
    /// Creates a probe and its control.
    pub fn new() -> (Self, ProbeControl) {
        let (sender, alive) = oneshot::channel();
        let gate = Arc::<Gate>::default();
        (Self { count: 0, held: Vec::new(), gate: gate.clone(), _alive: sender }, ProbeControl { gate, alive })
    }

    /// Creates a probe without a control.
    pub fn plain() -> Self {
        Self::new().0
    }
}

impl ProbeControl {
    /// Waits until a call of `wait` has begun.
    pub async fn entered(&self) {
        self.gate.entered.notified().await;
    }

    /// Lets one call of `wait` finish.
    pub fn open(&self) {
        self.gate.open.notify_one();
    }

    /// Waits until a call of `wait` was cancelled.
    pub async fn given_up(&self) {
        self.gate.given_up.notified().await;
    }

    /// Waits until the probe's state has been dropped.
    pub async fn ended(&mut self) {
        assert!((&mut self.alive).await.is_err(), "nothing is ever sent");
    }

    /// Returns `true` if the probe's state has been dropped.
    pub fn has_ended(&mut self) -> bool {
        matches!(self.alive.try_recv(), Err(oneshot::error::TryRecvError::Closed))
    }
}

/// A user-defined struct that contains references.
#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Pack<S: ActorSystem> {
    pub label: String,
    pub leader: Option<ActorRef<ProbeActor<S>>>,
    pub members: BTreeMap<String, Vec<ActorRef<ProbeActor<S>>>>,
}

impl Gate {
    async fn pass(&self) {
        /// Records when the waiting future is dropped.
        struct GateGuard<'a>(Option<&'a Gate>);
        impl Drop for GateGuard<'_> {
            fn drop(&mut self) {
                if let Some(gate) = self.0 {
                    gate.given_up.notify_one();
                }
            }
        }
        let mut waiting = GateGuard(Some(self));
        self.entered.notify_one();
        self.open.notified().await;
        waiting.0 = None;
    }
}

#[distributed_actor(system = S, crate = actor_core)]
impl<S: ActorSystem> ProbeActor<S> {
    #[distributed]
    pub fn add(&mut self, more: u64) -> u64 {
        self.count += more;
        self.count
    }

    #[distributed]
    pub async fn add_later(&mut self, more: u64) -> u64 {
        tokio::task::yield_now().await;
        self.count += more;
        self.count
    }

    #[distributed]
    pub fn nothing(&self) {}

    #[distributed]
    pub fn join(&self, text: String, signed: i64, maybe: Carried<Option<char>>, map: Carried<Map>) -> String {
        format!("{text} {signed} {:?} {:?}", *maybe, *map)
    }

    #[distributed]
    pub fn divide(&mut self, dividend: i64, divisor: i64) -> Result<i64, Carried<DivisionByZero>> {
        self.count += 1;
        if divisor == 0 { Err(DivisionByZero { dividend }.into()) } else { Ok(dividend.wrapping_div(divisor)) }
    }

    #[distributed]
    pub fn panic_now(&mut self) -> u64 {
        panic!("the probe was asked to")
    }

    #[distributed]
    pub async fn panic_later(&mut self) -> u64 {
        tokio::task::yield_now().await;
        panic!("the probe was asked to, and took its time")
    }

    /// Waits until the test opens the gate.
    #[distributed]
    pub async fn wait(&mut self) -> u64 {
        let gate = self.gate.clone();
        gate.pass().await;
        self.count += 1;
        self.count
    }

    #[distributed(cancellable)]
    pub async fn wait_while_wanted(&mut self) -> u64 {
        self.wait().await
    }

    #[distributed(complete)]
    pub async fn wait_in_any_case(&mut self) -> u64 {
        self.wait().await
    }

    /// Returns the variant of `Fragile` with the number `result`, so that a test chooses whether the argument or the
    /// result fails to be encoded or decoded.
    #[distributed]
    pub fn fragile(&mut self, argument: Carried<Fragile>, result: u32) -> Carried<Fragile> {
        self.count += 1;
        let _ = argument;
        Fragile::ALL[result as usize].into()
    }

    #[distributed]
    pub fn me(&self, #[ctx] ctx: &Context<Self>) -> Carried<ActorRef<ProbeActor<S>>> {
        ctx.actor_ref().into()
    }

    #[distributed]
    pub fn child(&self, #[ctx] ctx: &Context<Self>) -> Carried<ActorRef<ProbeActor<S>>> {
        ctx.spawn(ProbeActor::plain()).into()
    }

    /// Returns the only reference to a new actor.
    #[distributed]
    pub fn hire(&self, #[ctx] ctx: &Context<Self>) -> Carried<ActorRef<ProbeActor<S>>> {
        spawn(ctx.system(), ProbeActor::plain()).into()
    }

    #[distributed]
    pub fn link_to(&self, another: Carried<ActorRef<ProbeActor<S>>>, #[ctx] ctx: &Context<Self>) {
        ctx.link(&*another);
    }

    /// Counts the call and returns a stream. If a system refuses streams, the count shows whether the method has run.
    #[distributed]
    pub fn add_and_stream(&mut self) -> Carried<Streaming<u64>> {
        Streaming::from_iter([self.add(1)]).into()
    }

    /// Returns the stream that it gets.
    #[distributed]
    pub fn pass_on(&self, numbers: Carried<Streaming<u64>>) -> Carried<Streaming<u64>> {
        numbers
    }

    /// Streams the only references to new actors.
    #[distributed]
    pub fn hire_many(&self, count: u32, #[ctx] ctx: &Context<Self>) -> Carried<Streaming<ActorRef<ProbeActor<S>>>> {
        Streaming::from_iter((0..count).map(|_| spawn(ctx.system(), ProbeActor::plain()))).into()
    }

    /// Keeps a reference. Returns `true` if it has arrived as a local one.
    #[distributed]
    pub fn introduce(&mut self, another: Carried<ActorRef<ProbeActor<S>>>) -> bool {
        let is_local = another.is_local();
        self.held.push(another.into_inner());
        is_local
    }

    #[distributed]
    pub fn introduce_all(
        &mut self,
        some: Carried<Vec<ActorRef<ProbeActor<S>>>>,
        one: Carried<Option<ActorRef<ProbeActor<S>>>>,
    ) {
        self.held.extend(some.into_inner());
        self.held.extend(one.into_inner());
    }

    #[distributed]
    pub fn held(&self) -> Carried<Vec<ActorRef<ProbeActor<S>>>> {
        self.held.clone().into()
    }

    #[distributed]
    pub fn forget(&mut self) {
        self.held.clear();
    }

    /// Returns the pack with the references that this actor has kept, which it gives up.
    #[distributed]
    pub fn repack(&mut self, pack: Carried<Pack<S>>) -> Carried<Pack<S>> {
        let mut pack = pack.into_inner();
        pack.members.entry("held".into()).or_default().append(&mut self.held);
        pack.into()
    }

    #[distributed]
    pub async fn add_to(&mut self, another: Carried<ActorRef<ProbeActor<S>>>, more: u64) -> Result<u64, String> {
        another.add(more).await.map_err(|error| error.to_string())
    }

    /// Calls the first actor in `path` with the rest of the path. The last actor adds.
    #[distributed]
    pub async fn relay(&mut self, path: Carried<Vec<ActorRef<ProbeActor<S>>>>, more: u64) -> Result<u64, String> {
        let mut rest = path.into_inner().into_iter();
        match rest.next() {
            Some(next) => next.relay(rest.collect::<Vec<_>>().into(), more).await.map_err(|error| error.to_string()),
            None => Ok(self.add(more)),
        }
    }

    #[distributed]
    pub async fn surroundings_of(
        &mut self,
        another: Carried<ActorRef<ProbeActor<S>>>,
    ) -> Result<Carried<Surroundings>, String> {
        another.surroundings().await.map_err(|error| error.to_string())
    }

    #[distributed]
    pub fn surroundings(&self, #[ctx] ctx: &Context<Self>) -> Carried<Surroundings> {
        let left = |deadline: std::time::Instant| deadline.saturating_duration_since(Instant::now().into_std());
        let surroundings = Surroundings {
            remaining_ms: ctx.deadline().map(|deadline| left(deadline).as_millis() as u64),
            trace: ctx.trace_parent().map(|trace| trace.to_string()),
            caller: ctx.caller().map(|caller| caller.actor()),
        };
        surroundings.into()
    }
}

/// An actor of another type, with a method of the same name and signature.
#[derive(Clone)]
pub struct Bystander<S: ActorSystem> {
    pub friend: Option<ActorRef<ProbeActor<S>>>,
}

#[distributed_actor(system = S, crate = actor_core)]
impl<S: ActorSystem> Bystander<S> {
    #[distributed]
    pub fn add(&self, more: u64) -> u64 {
        let _ = more;
        panic!("a bystander is never called")
    }

    #[distributed]
    pub fn friend(&self) -> Carried<Option<ActorRef<ProbeActor<S>>>> {
        self.friend.clone().into()
    }
}
