//! One protocol from a crate of its own, on `Node` and on the system with JSON.

use std::io;

use actor_testkit::Network;
use counter_api::{Counter, CounterCodec, add_two};
use counter_server::{Meter, Tally};
use distributed_actor::{
    ActorRef, CallError, Node, distributed_actor,
    system::{ActorSystem, spawn},
};
use json_system::{JsonSystem, Wire};

/// Uses two counters of another node, of which it knows only the ids and the protocol.
async fn client<S: ActorSystem<Requirement: CounterCodec<S>>>(system: &S, ids: [&S::ActorId; 2]) {
    let [first, second] = ids.map(|id| ActorRef::<dyn Counter<S>>::resolve(system, id.clone()).unwrap());
    assert!(!first.is_local());
    assert_eq!(add_two(&first).await.unwrap(), 2);
    assert_eq!(first.who().await.unwrap(), ids[0].to_string());
    assert_eq!(second.add(5).await.unwrap(), 5);
    assert_eq!(first.pour(second.clone()).await.unwrap(), 7);
    let Err(CallError::Actor(full)) = first.add(u64::MAX).await else { panic!("the count has overflowed") };
    assert_eq!(full.kind(), io::ErrorKind::StorageFull);
}

/// Implements the protocol for one system, and has no impl of its own.
struct Abacus(u64);

#[distributed_actor(system = JsonSystem)]
impl Counter<JsonSystem> for Abacus {
    fn add(&mut self, amount: u64) -> io::Result<u64> {
        self.0 += amount;
        Ok(self.0)
    }

    async fn pour(&mut self, _: ActorRef<dyn Counter<JsonSystem>>) -> Result<u64, String> {
        Err("it does not pour".into())
    }
}

#[tokio::test]
async fn a_protocol_of_another_crate_works_on_a_system_of_ones_own() {
    let wire = Wire::new();
    let [server, caller] = ["server", "caller"].map(|name| JsonSystem::start(name, &wire).unwrap());
    let tally = spawn(&server, Tally::<JsonSystem>::default());
    let abacus = spawn(&server, Abacus(0));
    client(&caller, [tally.id(), abacus.id()]).await;
}

#[tokio::test]
async fn the_same_protocol_works_on_nodes() {
    let [server, caller] = Network::seeded(1).nodes().await;
    let tallies = [(); 2].map(|()| server.spawn(Tally::<Node>::default()));
    client(&caller, [tallies[0].id(), tallies[1].id()]).await;
    server.register("tally", &tallies[1]).unwrap();
    let found: ActorRef<dyn Counter> = caller.lookup(server.address(), "tally").await.unwrap();
    assert_eq!(found.add(0).await.unwrap(), 7);
}

/// A protocol of this crate, for actors of another one.
#[distributed_actor]
trait Describe {
    fn describe(&self) -> String;
}

#[distributed_actor]
impl Describe for Meter {
    fn describe(&self) -> String {
        format!("a meter at {}", self.0)
    }
}

#[distributed_actor]
impl Describe for Tally<Node> {
    fn describe(&self) -> String {
        "a tally".into()
    }
}

#[tokio::test]
async fn a_protocol_is_implemented_for_the_actors_of_another_crate() {
    let [server, caller] = Network::seeded(2).nodes().await;
    let meter = server.spawn(Meter(3));
    let tally = server.spawn(Tally::<Node>::default());
    for (id, text) in [(meter.id(), "a meter at 3"), (tally.id(), "a tally")] {
        assert_eq!(caller.resolve::<dyn Describe>(id).unwrap().describe().await.unwrap(), text);
    }
    assert_eq!(caller.resolve::<Meter>(meter.id()).unwrap().read().await.unwrap(), 3);
    assert_eq!(caller.resolve::<dyn Counter>(tally.id()).unwrap().add(1).await.unwrap(), 1);
}
