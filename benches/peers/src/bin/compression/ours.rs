//! This library, with default limits.

use std::{
    future::pending,
    iter,
    net::{SocketAddr, TcpListener},
    sync::Arc,
};

use bytes::Bytes;
use distributed_actor::{ActorRef, Compression, Node, NodeBuilder, Streaming, distributed_actor};
use futures::stream;

use crate::{Caller, Contender, data::Work};

/// The length of a stream, in bytes.
const STREAM_LENGTH: usize = 16 * 1024 * 1024;

struct Sink;

#[distributed_actor]
impl Sink {
    #[distributed]
    fn store(&mut self, records: Vec<String>) -> usize {
        records.iter().map(String::len).sum()
    }

    #[distributed]
    fn echo(&mut self, bytes: Bytes) -> Bytes {
        bytes
    }

    #[distributed]
    fn repeat(&mut self, item: Bytes) -> Streaming<Bytes> {
        let count = STREAM_LENGTH / item.len();
        Streaming::new(stream::iter(iter::repeat_n(item, count)))
    }
}

fn builder(contender: Contender) -> NodeBuilder {
    if contender == Contender::Lz4 { Node::builder().compression(Compression::Lz4) } else { Node::builder() }
}

/// Starts a server that lives as long as the runtime, and returns its address.
pub(crate) async fn serve(contender: Contender) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let node = builder(contender).listen_on(listener).start().await.unwrap();
    node.register("sink", &node.spawn(Sink)).unwrap();
    tokio::spawn(async move {
        let _node = node;
        pending::<()>().await;
    });
    address
}

pub(crate) async fn connect(contender: Contender, address: SocketAddr, work: &Work) -> Caller {
    let node = builder(contender).start().await.unwrap();
    let sink: ActorRef<Sink> = node.lookup(format!("tcp://{address}"), "sink").await.unwrap();
    let work = work.clone();
    Arc::new(move || {
        // The caller keeps the node alive.
        let _node = &node;
        Box::pin(call(sink.clone(), work.clone()))
    })
}

async fn call(sink: ActorRef<Sink>, work: Work) -> usize {
    match work {
        Work::Logs(records) => sink.store(records).await.unwrap(),
        Work::Echo(bytes) => 2 * sink.echo(bytes).await.unwrap().len(),
        Work::Stream(item) => {
            let mut items = sink.repeat(item).await.unwrap();
            let mut length = 0;
            while let Some(item) = items.next().await {
                length += item.unwrap().len();
            }
            length
        }
    }
}
