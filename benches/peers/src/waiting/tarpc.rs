//! tarpc: bincode over TCP, with room for all calls, and a task for each.

use bytes::Bytes;
use futures::StreamExt;
use tarpc::{
    client,
    context::{self, Context},
    serde_transport::Transport,
    server::{self, BaseChannel, Channel},
    tokio_serde::formats::Bincode,
};
use tokio::net::{TcpListener, TcpStream};

use super::callee::{Callee, Order, TIMER};
use crate::subject::Kept;

const IN_FLIGHT: usize = 4096;

#[tarpc::service]
trait Desk {
    async fn echo(body: Bytes) -> Bytes;
    async fn store(order: Box<Order>) -> Box<Order>;
}

#[derive(Clone)]
struct DeskServer;

impl Desk for DeskServer {
    async fn echo(self, _: Context, body: Bytes) -> Bytes {
        body
    }

    async fn store(self, _: Context, order: Box<Order>) -> Box<Order> {
        tokio::time::sleep(TIMER).await;
        order
    }
}

#[derive(Clone)]
pub(crate) struct Tarpc(DeskClient);

impl Callee for Tarpc {
    async fn serve() -> (String, Kept) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let serve = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                stream.set_nodelay(true).unwrap();
                let config = server::Config { pending_response_buffer: IN_FLIGHT };
                let channel = BaseChannel::new(config, Transport::from((stream, Bincode::default())));
                tokio::spawn(channel.execute(DeskServer.serve()).for_each(|call| async { drop(tokio::spawn(call)) }));
            }
        });
        (address, Box::new(serve))
    }

    async fn connect(address: String) -> Self {
        let stream = TcpStream::connect(address).await.unwrap();
        stream.set_nodelay(true).unwrap();
        let mut config = client::Config::default();
        config.max_in_flight_requests = IN_FLIGHT;
        config.pending_request_buffer = IN_FLIGHT;
        Self(DeskClient::new(config, Transport::from((stream, Bincode::default()))).spawn())
    }

    async fn echo(&self, body: Bytes) -> Bytes {
        self.0.echo(context::current(), body).await.unwrap()
    }

    async fn store(&self, order: Order) -> u64 {
        self.0.store(context::current(), order.into()).await.unwrap().id
    }
}
