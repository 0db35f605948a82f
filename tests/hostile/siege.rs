//! Attacks from four connections over TCP, and their effect on another client.
//!
//! The server, its client and the attackers have threads of their own, as if they were different processes. They share
//! the machine's processors, though, so that the figures here are loose.

use std::{
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use actor_testkit::{Heap, RawPeer};
use actor_transport::protocol::{CallId, ChunkOf, Frame, HelloConfig, Request};
use distributed_actor::{ActorId, ActorRef, Limits, MethodInfo, Node, NodeId, TcpTransport, distributed_actor};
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
struct Target {
    server: Node,
    victim: ActorId,
    ends: Arc<AtomicBool>,
    /// Numbers the nodes that attackers say they are.
    next: Arc<AtomicUsize>,
}

impl Target {
    fn goes_on(&self) -> bool {
        !self.ends.load(Ordering::Relaxed)
    }

    fn node(&self) -> NodeId {
        NodeId::from_bits(1 + self.next.fetch_add(1, Ordering::Relaxed) as u128)
    }

    async fn peer(&self) -> Option<RawPeer> {
        let mut peer = RawPeer::connect(&TcpTransport::new(), self.server.address()).await.ok()?;
        peer.dial(HelloConfig::new(self.node(), Limits::default())).await.ok()?;
        for (index, method) in (0..).zip(["number", "made", "keep"]) {
            peer.define(index, MethodInfo::find(&format!("hostile::siege::Victim::{method}")).unwrap()).await.ok()?;
        }
        Some(peer)
    }

    fn call<'a>(&self, slot: u16, method: u32, payload: &'a [u8], total: Option<u64>) -> Frame<'a> {
        let request = Request { total, remaining_ms: 3_600_000, ..RawPeer::request(&self.victim, method, payload) };
        Frame::Call { id: CallId { slot, generation: 0 }, request }
    }
}

/// Runs `attack` from four connections, restarting it when it ends, and measures the effect on another client.
fn besiege<F: Future<Output = Option<()>> + Send + 'static>(
    attack: impl Fn(Target) -> F + Send + Sync + Copy + 'static,
) {
    undisturbed(|| measure(attack));
}

fn measure<F: Future<Output = Option<()>> + Send + 'static>(
    attack: impl Fn(Target) -> F + Send + Sync + Copy + 'static,
) {
    let runtime = |threads| Builder::new_multi_thread().worker_threads(threads).enable_all().build().unwrap();
    let (serving, calling, attacking): (Runtime, Runtime, Runtime) = (runtime(2), runtime(1), runtime(1));
    let server = Node::builder().listen("tcp://127.0.0.1:0");
    #[cfg(feature = "optional")]
    let server = server.transport(distributed_actor::WebSocketTransport::new()).listen("ws://127.0.0.1:0");
    let server = serving.block_on(server.start()).unwrap();
    let victim = server.spawn(Victim);
    let friend = server.spawn(Victim);
    server.register("friend", &friend).unwrap();
    let target = Target { server: server.clone(), victim: *victim.id(), ends: Arc::default(), next: Arc::default() };
    let address = server.address().clone();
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
    assert!(besieged.memory < memory_max && memory_max < 1 << 30, "{besieged:?}");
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
        let (began, mut times, mut calls, mut memory) = (Instant::now(), Vec::new(), 0, 0);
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

/// Sends the same bytes as fast as the node takes them, until it closes the connection.
async fn flood(target: &Target, peer: &mut RawPeer, bytes: &[u8]) -> Option<()> {
    while target.goes_on() {
        peer.send_bytes(bytes).await.ok()?;
        while peer.try_receive().is_some() {}
    }
    Some(())
}

#[test]
fn messages_that_are_announced_and_not_sent() {
    besiege(|target| async move {
        let mut peer = target.peer().await?;
        for slot in 0..2 {
            peer.send(&target.call(slot, 0, &[0; 16 * 1024], Some(4 << 20))).await.ok()?;
        }
        while target.goes_on() {
            peer.send(&Frame::Ping).await.ok()?;
            sleep(Duration::from_millis(110)).await;
        }
        Some(())
    });
}

#[test]
fn replies_that_are_not_read() {
    besiege(|target| async move {
        let mut peer = target.peer().await?;
        for slot in 0..1000 {
            // A MiB each.
            peer.send(&target.call(slot, 1, &[0x80, 0x80, 0x40], None)).await.ok()?;
        }
        while target.goes_on() {
            peer.send(&Frame::Ping).await.ok()?;
            sleep(Duration::from_millis(110)).await;
        }
        Some(())
    });
}

#[test]
fn arguments_that_take_many_times_their_length() {
    besiege(|target| async move {
        let mut peer = target.peer().await?;
        // As many numbers as bytes, of eight bytes each.
        let mut arguments = vec![1_u8; 4 << 20];
        arguments[..4].copy_from_slice(&[0xfc, 0xff, 0xff, 0x01]);
        let mut chunks = arguments.chunks(16 * 1024);
        for slot in 0..2 {
            peer.send(&target.call(slot, 2, chunks.next()?, Some(4 << 20))).await.ok()?;
            for payload in chunks.by_ref() {
                let of = ChunkOf::Call(CallId { slot, generation: 0 });
                peer.send(&Frame::Chunk { of, payload }).await.ok()?;
            }
            chunks = arguments.chunks(16 * 1024);
        }
        sleep(Duration::from_millis(100)).await;
        Some(())
    });
}

#[test]
fn introductions_without_end() {
    besiege(|target| async move {
        let mut peer = target.peer().await?;
        while target.goes_on() {
            let mut bytes = Vec::new();
            for _ in 0..1000 {
                bytes.extend(
                    peer.encode(&Frame::Introduce { node: target.node(), addresses: vec!["tcp://10.0.0.1:1"] }),
                );
            }
            peer.send_bytes(bytes).await.ok()?;
        }
        Some(())
    });
}

#[test]
fn definitions_of_methods_without_end() {
    besiege(|target| async move {
        let mut peer = target.peer().await?;
        let mut bytes = Vec::new();
        for index in 0..1000 {
            let (name, signature) = ("some::Actor::method", "fn(u64) -> u64");
            bytes.extend(peer.encode(&Frame::DefineMethod {
                index,
                hash: index.into(),
                name,
                signature,
                structure: 0,
            }));
        }
        flood(&target, &mut peer, &bytes).await
    });
}

#[test]
fn gossip_without_end() {
    besiege(|target| async move {
        let mut peer = target.peer().await?;
        let bytes = peer.encode(&Frame::System(&[7; 20])).repeat(1000);
        flood(&target, &mut peer, &bytes).await
    });
}

#[test]
fn watches_without_end() {
    besiege(|target| async move {
        let mut peer = target.peer().await?;
        let instance = target.victim.instance();
        let watch = [peer.encode(&Frame::Watch { instance }), peer.encode(&Frame::Unwatch { instance })].concat();
        flood(&target, &mut peer, &watch.repeat(1000)).await
    });
}

#[cfg(feature = "optional")]
#[test]
fn websocket_messages_without_content() {
    use actor_transport::protocol::Handshake;
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpStream,
    };

    besiege(|target| async move {
        let address = target.server.addresses().iter().find(|address| address.scheme() == "ws")?.clone();
        let mut stream = TcpStream::connect(address.rest().trim_end_matches('/')).await.ok()?;
        let upgrade = "GET / HTTP/1.1\r\nHost: node\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
                       Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";
        stream.write_all(upgrade.as_bytes()).await.ok()?;
        let mut answer = [0; 1024];
        let length = stream.read(&mut answer).await.ok()?;
        assert!(answer[..length].starts_with(b"HTTP/1.1 101"));
        let hello = Handshake::dial(HelloConfig::new(target.node(), Limits::default())).transmit()?;
        // A binary message of less than 64 KiB, under a mask of zeros.
        let mut message = vec![0x82, 0xfe];
        message.extend(u16::try_from(hello.len()).ok()?.to_be_bytes());
        message.extend([0; 4]);
        message.extend(&hello[..]);
        stream.write_all(&message).await.ok()?;
        let empty = [0x82, 0x80, 0, 0, 0, 0].repeat(10_000);
        while target.goes_on() {
            stream.write_all(&empty).await.ok()?;
        }
        Some(())
    });
}
