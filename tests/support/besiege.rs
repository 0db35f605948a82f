//! Runs an attack from four connections, and measures its effect on another client.
//!
//! The server, its client and the attackers have threads of their own, as if they were different processes. They share
//! the machine's processors, though, so that the figures here are loose.

#![allow(dead_code, reason = "each test program uses a part of it")]

use std::{
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use actor_node::protocol::{CallId, Frame, HelloConfig, Request};
use actor_testkit::{Heap, RawPeer};
use distributed_actor::{
    ActorId, ActorRef, Limits, Node, NodeBuilder, NodeId, distributed_actor, system::MethodInfo,
    transport::TcpTransport,
};
use tokio::{
    runtime::{Builder, Runtime},
    time::sleep,
};

use crate::isolated::undisturbed;

const ATTACKERS: u128 = 4;
/// How long each attack goes on.
const LENGTH: Duration = Duration::from_millis(2500);
/// The median of the client's calls may be ten times that without an attack, and never has to be below this: on a busy
/// machine, each thread waits tens of milliseconds for its turn.
const MEDIAN_FLOOR: Duration = Duration::from_millis(60);
/// The time in which a newcomer has its first answer.
const NEWCOMER_MAX: Duration = Duration::from_secs(2);

struct Victim;

#[distributed_actor]
impl Victim {
    #[distributed]
    fn number(&self, number: u32) -> u32 {
        number
    }

    #[distributed]
    fn made(&self, length: usize) -> Vec<u8> {
        vec![7; length]
    }

    #[distributed]
    async fn keep(&mut self, numbers: Vec<u64>) {
        std::future::pending::<()>().await;
        drop(numbers);
    }
}

/// The information that attackers have.
#[derive(Clone)]
pub(crate) struct Target {
    pub(crate) server: Node,
    pub(crate) victim: ActorId,
    ends: Arc<AtomicBool>,
    /// Numbers the nodes that attackers say they are.
    next: Arc<AtomicUsize>,
}

impl Target {
    pub(crate) fn goes_on(&self) -> bool {
        !self.ends.load(Ordering::Relaxed)
    }

    pub(crate) fn node(&self) -> NodeId {
        NodeId::from_bits(1 + self.next.fetch_add(1, Ordering::Relaxed) as u128)
    }

    pub(crate) async fn peer(&self) -> Option<RawPeer> {
        let mut peer = RawPeer::connect(&TcpTransport::new(), self.server.address()).await.ok()?;
        peer.dial(HelloConfig::new(self.node(), Limits::default())).await.ok()?;
        for (index, method) in (0..).zip(["number", "made", "keep"]) {
            peer.define(index, MethodInfo::find(&format!("{}::Victim::{method}", module_path!())).unwrap())
                .await
                .ok()?;
        }
        Some(peer)
    }

    pub(crate) fn call<'a>(&self, slot: u16, method: u32, payload: &'a [u8], total: Option<u64>) -> Frame<'a> {
        let request = Request { total, remaining_ms: 3_600_000, ..RawPeer::request(&self.victim, method, payload) };
        Frame::Call { id: CallId { slot, generation: 0 }, request }
    }
}

/// Runs `attack` from four connections, restarting it when it ends, and measures the effect on another client.
pub(crate) fn besiege<F: Future<Output = Option<()>> + Send + 'static>(
    attack: impl Fn(Target) -> F + Send + Sync + Copy + 'static,
) {
    besiege_node(Node::builder(), attack);
}

/// Does what `besiege` does, to a node that has further listeners.
pub(crate) fn besiege_node<F: Future<Output = Option<()>> + Send + 'static>(
    server: NodeBuilder,
    attack: impl Fn(Target) -> F + Send + Sync + Copy + 'static,
) {
    undisturbed(|| measure(server.listen("tcp://127.0.0.1:0"), attack));
}

fn measure<F: Future<Output = Option<()>> + Send + 'static>(
    server: NodeBuilder,
    attack: impl Fn(Target) -> F + Send + Sync + Copy + 'static,
) {
    let runtime = |threads| Builder::new_multi_thread().worker_threads(threads).enable_all().build().unwrap();
    let serving: Runtime = runtime(2);
    let calling: Runtime = runtime(1);
    let attacking: Runtime = runtime(1);
    let server = serving.block_on(server.start()).unwrap();
    let victim = server.spawn(Victim);
    let friend = server.spawn(Victim);
    server.register("friend", &friend).unwrap();
    let target = Target { server: server.clone(), victim: *victim.id(), ends: Arc::default(), next: Arc::default() };
    let address = server.addresses().iter().find(|address| address.scheme() == "tcp").unwrap().clone();
    let (idle, besieged) = calling.block_on(async {
        let client = Node::builder().start().await.unwrap();
        let remote: ActorRef<Victim> = client.lookup(&address, "friend").await.unwrap();
        let idle = Seen::of(&remote, Duration::from_millis(500)).await;
        for _ in 0..ATTACKERS {
            let target = target.clone();
            attacking.spawn(async move {
                while target.goes_on() {
                    attack(target.clone()).await;
                    sleep(Duration::from_millis(10)).await;
                }
            });
        }
        sleep(Duration::from_millis(200)).await;
        let newcomers = async {
            for _ in 0..4 {
                let began = Instant::now();
                let newcomer = Node::builder().start().await.unwrap();
                let remote: ActorRef<Victim> = newcomer.lookup(&address, "friend").await.unwrap();
                assert_eq!(remote.number(7).await.unwrap(), 7);
                assert!(began.elapsed() < NEWCOMER_MAX, "a newcomer waits for {:?}", began.elapsed());
                sleep(LENGTH / 5).await;
            }
        };
        let (besieged, ()) = tokio::join!(Seen::of(&remote, LENGTH), newcomers);
        (idle, besieged)
    });
    target.ends.store(true, Ordering::Relaxed);
    println!("idle: {idle:?}\nbesieged: {besieged:?}");
    assert!(besieged.answered * 100 >= besieged.calls * 99, "{besieged:?}");
    assert!(besieged.median < (idle.median * 10).max(MEDIAN_FLOOR), "{idle:?}, then {besieged:?}");
    let memory_max = Limits::default().peer_memory_max() as usize;
    assert!(besieged.memory < 1 << 30 && memory_max < 2 << 30, "{besieged:?}");
    attacking.shutdown_background();
    drop((target, victim, friend));
    serving.block_on(server.shutdown());
}

/// The measurements of a client.
#[derive(Debug)]
struct Seen {
    calls: usize,
    answered: usize,
    median: Duration,
    /// The peak size of the heap, in bytes.
    memory: usize,
}

impl Seen {
    /// Calls for so long, a thousand times a second at most.
    async fn of(remote: &ActorRef<Victim>, length: Duration) -> Self {
        let began = Instant::now();
        let mut times = Vec::new();
        let mut calls = 0;
        let mut memory = 0;
        while began.elapsed() < length {
            let called = Instant::now();
            calls += 1;
            if remote.number(calls).timeout(Duration::from_secs(1)).await == Ok(calls) {
                times.push(called.elapsed());
            }
            memory = memory.max(Heap::now().bytes);
            sleep(Duration::from_millis(1)).await;
        }
        times.sort_unstable();
        let median = times.get(times.len() / 2).copied().unwrap_or(length);
        Self { calls: calls as usize, answered: times.len(), median, memory }
    }
}
