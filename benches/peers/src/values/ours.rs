//! This project, with a node's defaults.

use distributed_actor::{ActorRef, Node, distributed_actor};
use serde_json::Value;

use super::samples::{Carrier, Event, Record, Sample};
use crate::subject::Kept;

struct Mirror;

#[distributed_actor]
impl Mirror {
    #[distributed]
    async fn records(&mut self, records: Vec<Record>) -> Vec<Record> {
        records
    }

    #[distributed]
    async fn embedding(&mut self, numbers: Vec<f32>) -> Vec<f32> {
        numbers
    }

    #[distributed]
    async fn tagged(&mut self, events: Vec<Event>) -> Vec<Event> {
        events
    }

    #[distributed]
    async fn json(&mut self, value: Value) -> Value {
        value
    }
}

#[derive(Clone)]
pub(crate) struct Ours(ActorRef<Mirror>);

impl Carrier for Ours {
    async fn serve() -> (String, Kept) {
        let node = Node::builder().listen("tcp://127.0.0.1:0").start().await.unwrap();
        node.register("mirror", &node.spawn(Mirror)).unwrap();
        (node.address().to_string(), Box::new(node))
    }

    async fn connect(address: String) -> Self {
        Self(Node::builder().start().await.unwrap().lookup(&address, "mirror").await.unwrap())
    }

    async fn echo(&self, sample: Sample) -> Sample {
        match sample {
            Sample::Records(records) => Sample::Records(self.0.records(records).await.unwrap()),
            Sample::Embedding(numbers) => Sample::Embedding(self.0.embedding(numbers).await.unwrap()),
            Sample::Tagged(events) => Sample::Tagged(self.0.tagged(events).await.unwrap()),
            Sample::Json(value) => Sample::Json(self.0.json(value).await.unwrap()),
        }
    }
}
