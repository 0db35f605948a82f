//! tonic with its defaults: gRPC over HTTP/2 in the clear.

use std::time::Duration;

use tokio::net::TcpListener;
use tonic::{
    Request, Response, Status,
    transport::{Channel, Server, server::TcpIncoming},
};

use self::generated::{
    computer_client::ComputerClient,
    computer_server::{Computer, ComputerServer},
};
use crate::{
    contender::{Contender, Failure},
    work::Handler,
};

mod generated {
    tonic::include_proto!("peers.Computer");
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Number {
    #[prost(uint64, tag = "1")]
    value: u64,
}

#[tonic::async_trait]
impl Computer for Handler {
    async fn compute(&self, steps: Request<Number>) -> Result<Response<Number>, Status> {
        let value = self.run(steps.into_inner().value).await;
        Ok(Response::new(Number { value }))
    }
}

#[derive(Clone)]
pub(crate) struct Tonic(ComputerClient<Channel>);

impl Tonic {
    /// Starts a server that lives as long as the runtime, and returns its address.
    pub(crate) async fn serve(handler: Handler) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        let server = Server::builder().add_service(ComputerServer::new(handler));
        let incoming = TcpIncoming::from(listener).with_nodelay(Some(true));
        tokio::spawn(server.serve_with_incoming(incoming));
        address
    }
}

impl Contender for Tonic {
    async fn connect(address: &str) -> Self {
        Self(ComputerClient::connect(address.to_owned()).await.unwrap())
    }

    async fn call(mut self, steps: u64, timeout: Duration) -> Result<u64, Failure> {
        let mut request = Request::new(Number { value: steps });
        request.set_timeout(timeout);
        match self.0.compute(request).await {
            Ok(response) => Ok(response.into_inner().value),
            Err(status) => Err(Failure::Other(status.message().to_owned())),
        }
    }
}
