//! tonic: gRPC over HTTP/2 in the clear, with room for all calls.

use bytes::Bytes;
use tokio::net::TcpListener;
use tonic::{
    Request, Response, Status,
    transport::{Channel, Endpoint, Server, server::TcpIncoming},
};

pub(crate) use super::callee::Order;
use super::callee::{Callee, TIMER};
use crate::subject::Kept;

const IN_FLIGHT: u32 = 4096;

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Body {
    #[prost(bytes = "bytes", tag = "1")]
    bytes: Bytes,
}

mod generated {
    tonic::include_proto!("peers.Desk");
}

use generated::{
    desk_client::DeskClient,
    desk_server::{Desk, DeskServer},
};

struct Service;

#[tonic::async_trait]
impl Desk for Service {
    async fn echo(&self, body: Request<Body>) -> Result<Response<Body>, Status> {
        Ok(Response::new(body.into_inner()))
    }

    async fn store(&self, order: Request<Order>) -> Result<Response<Order>, Status> {
        tokio::time::sleep(TIMER).await;
        Ok(Response::new(order.into_inner()))
    }
}

#[derive(Clone)]
pub(crate) struct Tonic(DeskClient<Channel>);

impl Callee for Tonic {
    async fn serve() -> (String, Kept) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        let server = Server::builder().max_concurrent_streams(IN_FLIGHT).add_service(DeskServer::new(Service));
        let incoming = TcpIncoming::from(listener).with_nodelay(Some(true));
        (address, Box::new(tokio::spawn(server.serve_with_incoming(incoming))))
    }

    async fn connect(address: String) -> Self {
        let channel = Endpoint::from_shared(address).unwrap().tcp_nodelay(true).connect().await.unwrap();
        Self(DeskClient::new(channel))
    }

    async fn echo(&self, bytes: Bytes) -> Bytes {
        self.0.clone().echo(Body { bytes }).await.unwrap().into_inner().bytes
    }

    async fn store(&self, order: Order) -> u64 {
        self.0.clone().store(order).await.unwrap().into_inner().id
    }
}
