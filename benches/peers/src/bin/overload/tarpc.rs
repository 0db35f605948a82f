//! tarpc with its defaults: bincode over TCP, and a task for each call.

use std::time::{Duration, Instant};

use futures::StreamExt;
use tarpc::{
    client, context,
    serde_transport::Transport,
    server::{BaseChannel, Channel},
    tokio_serde::formats::Bincode,
};
use tokio::net::{TcpListener, TcpStream};

use crate::{
    contender::{Contender, Failure},
    work::Handler,
};

#[tarpc::service]
trait Computer {
    async fn compute(steps: u64) -> u64;
}

impl Computer for Handler {
    async fn compute(self, _: context::Context, steps: u64) -> u64 {
        self.run(steps).await
    }
}

#[derive(Clone)]
pub(crate) struct Tarpc(ComputerClient);

impl Tarpc {
    /// Starts a server that lives as long as the runtime, and returns its address.
    pub(crate) async fn serve(handler: Handler) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(async move {
            let (stream, _) = listener.accept().await.unwrap();
            stream.set_nodelay(true).unwrap();
            let channel = BaseChannel::with_defaults(Transport::from((stream, Bincode::default())));
            let each = |call| async { drop(tokio::spawn(call)) };
            channel.execute(handler.serve()).for_each(each).await;
        });
        address
    }
}

impl Contender for Tarpc {
    async fn connect(address: &str) -> Self {
        let stream = TcpStream::connect(address).await.unwrap();
        stream.set_nodelay(true).unwrap();
        let transport = Transport::from((stream, Bincode::default()));
        Self(ComputerClient::new(client::Config::default(), transport).spawn())
    }

    async fn call(self, steps: u64, timeout: Duration) -> Result<u64, Failure> {
        let mut context = context::current();
        context.deadline = Instant::now() + timeout;
        let result = self.0.compute(context, steps).await;
        result.map_err(|error| Failure::Other(error.to_string()))
    }
}
