//! A transport of messages, through a broker in memory.

use std::{
    collections::HashMap,
    io,
    sync::{Arc, Mutex},
};

use async_trait::async_trait;
use distributed_actor::{
    ActorRef, Bytes, Node,
    transport::{Address, Connection, Listener, Transport, TransportError, message_connection},
};
use futures::{
    Sink, SinkExt, Stream, StreamExt,
    channel::mpsc::{Receiver, Sender, channel},
};

use crate::in_memory::Shop;

type Channels = (Sender<Bytes>, Receiver<Bytes>);

#[derive(Clone, Default)]
struct Broker(Arc<Mutex<HashMap<String, Sender<Channels>>>>);

impl Broker {
    async fn open(
        &self,
        topic: &str,
    ) -> io::Result<(impl Sink<Bytes, Error = io::Error> + use<>, impl Stream<Item = io::Result<Bytes>> + use<>)> {
        let (sink, their_stream) = channel(8);
        let (their_sink, stream) = channel(8);
        let listener = self.0.lock().unwrap().get(topic).cloned();
        let mut listener = listener.ok_or(io::ErrorKind::ConnectionRefused)?;
        listener.send((their_sink, their_stream)).await.map_err(io::Error::other)?;
        let limited = |message: Bytes| {
            let fits = message.len() <= 64 * 1024;
            std::future::ready(fits.then_some(message).ok_or(io::Error::other("the message is too long")))
        };
        Ok((sink.sink_map_err(io::Error::other).with(limited), stream.map(Ok)))
    }
}

struct OverBroker {
    broker: Broker,
}

#[async_trait]
impl Transport for OverBroker {
    fn scheme(&self) -> &'static str {
        "broker"
    }

    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        let (listener, opened) = channel(8);
        self.broker.0.lock().unwrap().insert(address.rest().into(), listener);
        Ok(Box::new(Topic { address: address.clone(), opened }))
    }

    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        let (sink, stream) = self.broker.open(address.rest()).await?;
        Ok(message_connection(stream, sink, address.rest()).message_length_max(64 * 1024).into())
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }
}

struct Topic {
    address: Address,
    opened: Receiver<Channels>,
}

#[async_trait]
impl Listener for Topic {
    fn address(&self) -> Address {
        self.address.clone()
    }

    async fn accept(&mut self) -> Result<Box<dyn Connection>, TransportError> {
        let (sink, stream) = self.opened.next().await.ok_or(io::Error::from(io::ErrorKind::BrokenPipe))?;
        Ok(message_connection(stream.map(Ok), sink, "a client").into())
    }
}

#[tokio::test]
async fn a_call_may_be_longer_than_a_message() {
    let broker = Broker::default();
    let node = || Node::builder().transport(OverBroker { broker: broker.clone() });
    let server = node().listen("broker://shop").start().await.unwrap();
    server.register("shop", &server.spawn(Shop::default())).unwrap();

    let client = node().start().await.unwrap();
    let shop: ActorRef<Shop> = client.lookup("broker://shop", "shop").await.unwrap();
    assert!(shop.has("tea").await.unwrap());
    assert!(!shop.has(&"tea".repeat(300_000)).await.unwrap());
}
