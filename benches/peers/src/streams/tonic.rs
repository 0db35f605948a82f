//! tonic: methods with a stream of responses, over HTTP/2 in the clear.

use std::{any::Any, pin::Pin, time::Instant};

use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use tokio::net::TcpListener;
use tonic::{
    Request, Response, Status,
    transport::{Channel, Endpoint, Server, server::TcpIncoming},
};

use super::source::{LONG, MANY, Streams, is_over};
use crate::subject::Kept;

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Number {
    #[prost(uint64, tag = "1")]
    number: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Block {
    #[prost(bytes = "bytes", tag = "1")]
    bytes: Bytes,
}

mod generated {
    tonic::include_proto!("peers.Source");
}

use generated::{
    source_client::SourceClient,
    source_server::{Source, SourceServer},
};

struct Service;

type Items<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

#[tonic::async_trait]
impl Source for Service {
    type NumbersStream = Items<Number>;
    type BlocksStream = Items<Block>;
    type SilentStream = Items<Number>;

    async fn numbers(&self, _: Request<Number>) -> Result<Response<Items<Number>>, Status> {
        Ok(Response::new(Box::pin(stream::iter(0..).map(|number| Ok(Number { number })))))
    }

    async fn blocks(&self, _: Request<Number>) -> Result<Response<Items<Block>>, Status> {
        let bytes = Bytes::from(vec![7; LONG]);
        Ok(Response::new(Box::pin(stream::repeat_with(move || Ok(Block { bytes: bytes.clone() })))))
    }

    async fn silent(&self, _: Request<Number>) -> Result<Response<Items<Number>>, Status> {
        Ok(Response::new(Box::pin(stream::pending())))
    }

    async fn call(&self, number: Request<Number>) -> Result<Response<Number>, Status> {
        Ok(Response::new(number.into_inner()))
    }
}

pub(super) struct Tonic(SourceClient<Channel>);

impl Streams for Tonic {
    async fn serve() -> (String, Kept) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        let server = Server::builder().max_concurrent_streams(2 * MANY as u32).add_service(SourceServer::new(Service));
        let incoming = TcpIncoming::from(listener).with_nodelay(Some(true));
        (address, Box::new(tokio::spawn(server.serve_with_incoming(incoming))))
    }

    async fn connect(address: String) -> Self {
        let channel = Endpoint::from_shared(address).unwrap().tcp_nodelay(true).connect().await.unwrap();
        Self(SourceClient::new(channel))
    }

    async fn read_numbers(&self, until: Instant) -> u64 {
        let mut numbers = self.0.clone().numbers(Number::default()).await.unwrap().into_inner();
        let mut count = 0;
        while !is_over(count, until) {
            assert_eq!(numbers.message().await.unwrap().unwrap().number, count);
            count += 1;
        }
        count
    }

    async fn read_blocks(&self, until: Instant) -> u64 {
        let mut blocks = self.0.clone().blocks(Number::default()).await.unwrap().into_inner();
        let mut count = 0;
        while Instant::now() < until {
            assert_eq!(blocks.message().await.unwrap().unwrap().bytes.len(), LONG);
            count += 1;
        }
        count
    }

    async fn call(&self) {
        assert_eq!(self.0.clone().call(Number { number: 7 }).await.unwrap().into_inner().number, 7);
    }

    async fn open(&self) -> Box<dyn Any + Send> {
        Box::new(self.0.clone().silent(Number::default()).await.unwrap())
    }
}
