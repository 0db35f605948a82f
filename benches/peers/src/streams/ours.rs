//! distributed-actor: a method that returns a `Streaming`.

use std::{any::Any, time::Instant};

use bytes::Bytes;
use distributed_actor::{ActorRef, Node, Streaming, distributed_actor};
use futures::stream;

use super::source::{LONG, Streams, is_over};
use crate::subject::Kept;

struct Source;

#[distributed_actor]
impl Source {
    #[distributed]
    fn numbers(&self) -> Streaming<u64> {
        Streaming::new(stream::iter(0..))
    }

    #[distributed]
    fn blocks(&self) -> Streaming<Bytes> {
        let block = Bytes::from(vec![7; LONG]);
        Streaming::new(stream::repeat(block))
    }

    #[distributed]
    fn silent(&self) -> Streaming<u64> {
        Streaming::new(stream::pending())
    }

    #[distributed]
    fn call(&self, number: u64) -> u64 {
        number
    }
}

pub(super) struct Ours {
    source: ActorRef<Source>,
    _node: Node,
}

impl Streams for Ours {
    async fn serve() -> (String, Kept) {
        let node = Node::builder().listen("tcp://127.0.0.1:0").start().await.unwrap();
        node.register("source", &node.spawn(Source)).unwrap();
        (node.address().to_string(), Box::new(node))
    }

    async fn connect(address: String) -> Self {
        let node = Node::builder().start().await.unwrap();
        Self { source: node.lookup(&*address, "source").await.unwrap(), _node: node }
    }

    async fn read_numbers(&self, until: Instant) -> u64 {
        let mut numbers = self.source.numbers().await.unwrap();
        let mut count = 0;
        while !is_over(count, until) {
            assert_eq!(numbers.next().await.unwrap().unwrap(), count);
            count += 1;
        }
        count
    }

    async fn read_blocks(&self, until: Instant) -> u64 {
        let mut blocks = self.source.blocks().await.unwrap();
        let mut count = 0;
        while Instant::now() < until {
            assert_eq!(blocks.next().await.unwrap().unwrap().len(), LONG);
            count += 1;
        }
        count
    }

    async fn call(&self) {
        assert_eq!(self.source.call(7).await.unwrap(), 7);
    }

    async fn open(&self) -> Box<dyn Any + Send> {
        Box::new(self.source.silent().await.unwrap())
    }
}
