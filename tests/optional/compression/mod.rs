//! Compression of calls, replies and stream items.

mod blocks;
mod by_hand;
mod messages;
mod model;
mod room;
mod ways;

use actor_testkit::Network;
use distributed_actor::{ActorRef, Bytes, Compression, Node, NodeBuilder, Streaming, distributed_actor};
use futures::{TryStreamExt, stream};

#[derive(Default)]
struct Archive {
    stored: Vec<Bytes>,
}

#[distributed_actor(name = "compression::Archive")]
impl Archive {
    #[distributed(spawn)]
    fn with(first: Bytes) -> Self {
        Self { stored: vec![first] }
    }

    #[distributed]
    fn echo(&self, bytes: Bytes) -> Bytes {
        bytes
    }

    #[distributed]
    fn echo_all(&self, pieces: Vec<Bytes>) -> Vec<Bytes> {
        pieces
    }

    #[distributed]
    fn text(&self, text: String) -> String {
        text
    }

    #[distributed]
    fn refuse(&self, why: String) -> Result<(), String> {
        Err(why)
    }

    #[distributed]
    fn store(&mut self, bytes: Bytes) {
        self.stored.push(bytes);
    }

    #[distributed]
    fn take(&mut self) -> Vec<Bytes> {
        std::mem::take(&mut self.stored)
    }

    #[distributed]
    fn echo_items(&self, items: Streaming<Bytes>) -> Streaming<Bytes> {
        items
    }

    #[distributed]
    fn zeros(&self, length: usize) -> Bytes {
        vec![0; length].into()
    }
}

/// Two nodes, and the client's reference to an archive on the server.
struct Scene {
    network: Network,
    server: Node,
    client: Node,
    archive: ActorRef<Archive>,
}

impl Scene {
    /// Both nodes compress.
    async fn start() -> Self {
        Self::with(lz4, lz4).await
    }

    async fn with(
        server: impl FnOnce(NodeBuilder) -> NodeBuilder,
        client: impl FnOnce(NodeBuilder) -> NodeBuilder,
    ) -> Self {
        let network = Network::seeded(7);
        let server = network.node_with(server).await;
        let client = network.node_with(client).await;
        let local = server.spawn(Archive::default());
        server.register("archive", &local).unwrap();
        let archive = client.resolve(local.id()).unwrap();
        Self { network, server, client, archive }
    }

    async fn echo_items(&self, items: &[Bytes]) -> Vec<Bytes> {
        let items = Streaming::new(stream::iter(items.to_vec()));
        self.archive.echo_items(items).await.unwrap().try_collect().await.unwrap()
    }
}

fn lz4(builder: NodeBuilder) -> NodeBuilder {
    builder.compression(Compression::Lz4)
}

/// The bytes on a node's connections.
#[derive(Debug)]
struct Traffic {
    sent: usize,
    received: usize,
}

impl Traffic {
    fn of(node: &Node) -> Self {
        let sessions: Vec<_> = node.peers().into_iter().filter_map(|peer| peer.session).collect();
        Self {
            sent: sessions.iter().map(|session| session.bytes_out as usize).sum(),
            received: sessions.iter().map(|session| session.bytes_in as usize).sum(),
        }
    }

    async fn during(node: &Node, work: impl Future<Output = ()>) -> Self {
        let before = Self::of(node);
        work.await;
        let after = Self::of(node);
        Self { sent: after.sent - before.sent, received: after.received - before.received }
    }

    #[track_caller]
    fn assert_below(&self, length: usize) {
        assert!(self.sent < length && self.received < length, "{self:?}, but expected less than {length}");
    }

    #[track_caller]
    fn assert_above(&self, length: usize) {
        assert!(self.sent > length && self.received > length, "{self:?}, but expected more than {length}");
    }
}

struct Random(u64);

impl Random {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(actor_wire::SPLIT_MIX_STEP);
        actor_wire::mix_bits(self.0)
    }

    fn below(&mut self, end: usize) -> usize {
        (self.next() % end as u64) as usize
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    /// Returns bytes that do not shrink.
    fn noise(&mut self, length: usize) -> Bytes {
        let words: Vec<_> = (0..length.div_ceil(8)).map(|_| self.next().to_le_bytes()).collect();
        Bytes::copy_from_slice(&words.as_flattened()[..length])
    }

    /// Returns lines that shrink to about a quarter.
    fn log(&mut self, length: usize) -> String {
        let mut log = String::new();
        while log.len() < length {
            let order = self.below(1_000_000);
            let millis = self.below(100);
            log +=
                format!("level=INFO target=shop::http path=/api/orders/{order} status=200 millis={millis}\n").as_str();
        }
        log.truncate(length);
        log
    }

    /// Returns noise, a log, zeros, or a mixture of them.
    fn data(&mut self, length: usize) -> Bytes {
        match self.below(4) {
            0 => self.noise(length),
            1 => self.log(length).into(),
            2 => vec![0; length].into(),
            _ => {
                let first = self.below(length + 1);
                [self.data(first), self.data(length - first)].concat().into()
            }
        }
    }
}

fn log(length: usize) -> String {
    Random(length as u64).log(length)
}
