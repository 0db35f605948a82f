//! tarpc with its defaults, and a task for each call. It uses bincode, and JSON for what bincode cannot read.

use std::collections::HashMap;

use futures::StreamExt;
use serde_bytes::ByteBuf;
use tarpc::{
    ClientMessage, Response,
    client::Config,
    context::{self, Context},
    serde_transport::Transport,
    server::{BaseChannel, Channel},
    tokio_serde::formats::{Bincode, Json},
};
use tokio::net::{TcpListener, TcpStream};

use crate::{
    api::{Api, Profile, Record, bytes, labels},
    cell::{Cell, Method},
    contender::Contender,
    handler::Handler,
};

#[tarpc::service]
trait Service {
    async fn get(id: u64) -> Record;
    async fn query(id: u64) -> Record;
    async fn compute(id: u64) -> Record;
    async fn list(count: u64) -> Vec<Record>;
    async fn profiles(count: u64) -> Vec<Profile>;
    async fn label(labels: HashMap<String, String>) -> usize;
    async fn upload(data: ByteBuf) -> usize;
    async fn download(length: usize) -> ByteBuf;
}

#[derive(Clone)]
pub(crate) struct Tarpc(ServiceClient);

impl Contender for Tarpc {
    const NAME: &str = "tarpc";

    async fn serve(cell: Cell, api: Api) {
        let handler = Handler::new(cell, api);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        println!("{}", listener.local_addr().unwrap());
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            stream.set_nodelay(true).unwrap();
            if cell.method == Method::Profiles {
                spawn_channel(&handler, Transport::from((stream, Json::default())));
            } else {
                spawn_channel(&handler, Transport::from((stream, Bincode::default())));
            }
        }
    }

    async fn connect(cell: Cell, address: &str) -> Self {
        let stream = TcpStream::connect(address).await.unwrap();
        stream.set_nodelay(true).unwrap();
        if cell.method == Method::Profiles {
            Self(ServiceClient::new(Config::default(), Transport::from((stream, Json::default()))).spawn())
        } else {
            Self(ServiceClient::new(Config::default(), Transport::from((stream, Bincode::default()))).spawn())
        }
    }

    async fn call(&self, method: Method, size: usize) -> usize {
        let context = context::current();
        match method {
            Method::Get | Method::Tagged | Method::Login => self.0.get(context, size as u64).await.unwrap().id as usize,
            Method::Query => self.0.query(context, size as u64).await.unwrap().id as usize,
            Method::Compute => self.0.compute(context, size as u64).await.unwrap().id as usize,
            Method::List => self.0.list(context, size as u64).await.unwrap().len(),
            Method::Profiles => self.0.profiles(context, size as u64).await.unwrap().len(),
            Method::Label => self.0.label(context, labels(size)).await.unwrap(),
            Method::Upload => self.0.upload(context, bytes(size)).await.unwrap(),
            Method::Download => self.0.download(context, size).await.unwrap().len(),
        }
    }

    /// Dropping the client closes its connection.
    async fn shut_down(self) {}
}

fn spawn_channel<T>(handler: &Handler, transport: T)
where
    T: tarpc::Transport<Response<ServiceResponse>, ClientMessage<ServiceRequest>> + Send + 'static,
{
    let calls = BaseChannel::with_defaults(transport).execute(handler.clone().serve());
    tokio::spawn(calls.for_each(|call| async { drop(tokio::spawn(call)) }));
}

impl Service for Handler {
    async fn get(self, _: Context, id: u64) -> Record {
        self.in_turn(self.api.get(id)).await
    }

    async fn query(self, _: Context, id: u64) -> Record {
        self.in_turn(self.api.query(id)).await
    }

    async fn compute(self, _: Context, id: u64) -> Record {
        self.in_turn(self.api.compute(id)).await
    }

    async fn list(self, _: Context, count: u64) -> Vec<Record> {
        self.in_turn(self.api.list(count)).await
    }

    async fn profiles(self, _: Context, count: u64) -> Vec<Profile> {
        self.in_turn(self.api.profiles(count)).await
    }

    async fn label(self, _: Context, labels: HashMap<String, String>) -> usize {
        self.in_turn(self.api.label(labels)).await
    }

    async fn upload(self, _: Context, data: ByteBuf) -> usize {
        self.in_turn(self.api.upload(data)).await
    }

    async fn download(self, _: Context, length: usize) -> ByteBuf {
        self.in_turn(self.api.download(length)).await
    }
}
