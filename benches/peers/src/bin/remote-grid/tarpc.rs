//! tarpc with its defaults, and a task for each call. It uses bincode, and JSON for what bincode cannot read.

use std::{collections::HashMap, sync::Arc};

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
use tokio::{
    net::{TcpListener, TcpStream},
    sync::{Mutex, MutexGuard},
};

use crate::{
    api::{Api, Profile, Record, bytes, labels},
    cell::{Cell, Method, ServerKind},
    contender::Contender,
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
        let mutex = match cell.server {
            ServerKind::Cloned | ServerKind::NeverBlocks => None,
            ServerKind::Actor => Some(Arc::default()),
        };
        let handler = Handler { api, mutex };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        println!("{}", listener.local_addr().unwrap());
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            stream.set_nodelay(true).unwrap();
            if cell.method == Method::Profiles {
                handler.spawn_channel(Transport::from((stream, Json::default())));
            } else {
                handler.spawn_channel(Transport::from((stream, Bincode::default())));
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
            Method::Get => self.0.get(context, size as u64).await.unwrap().id as usize,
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

#[derive(Clone)]
struct Handler {
    api: Api,
    /// Makes the server run one call at a time, as an actor does.
    mutex: Option<Arc<Mutex<()>>>,
}

impl Handler {
    fn spawn_channel<T>(&self, transport: T)
    where
        T: tarpc::Transport<Response<ServiceResponse>, ClientMessage<ServiceRequest>> + Send + 'static,
    {
        let calls = BaseChannel::with_defaults(transport).execute(self.clone().serve());
        tokio::spawn(calls.for_each(|call| async { drop(tokio::spawn(call)) }));
    }

    async fn lock(&self) -> Option<MutexGuard<'_, ()>> {
        let mutex = self.mutex.as_ref()?;
        Some(mutex.lock().await)
    }
}

impl Service for Handler {
    async fn get(self, _: Context, id: u64) -> Record {
        let _guard = self.lock().await;
        self.api.get(id).await
    }

    async fn query(self, _: Context, id: u64) -> Record {
        let _guard = self.lock().await;
        self.api.query(id).await
    }

    async fn compute(self, _: Context, id: u64) -> Record {
        let _guard = self.lock().await;
        self.api.compute(id).await
    }

    async fn list(self, _: Context, count: u64) -> Vec<Record> {
        let _guard = self.lock().await;
        self.api.list(count).await
    }

    async fn profiles(self, _: Context, count: u64) -> Vec<Profile> {
        let _guard = self.lock().await;
        self.api.profiles(count).await
    }

    async fn label(self, _: Context, labels: HashMap<String, String>) -> usize {
        let _guard = self.lock().await;
        self.api.label(labels).await
    }

    async fn upload(self, _: Context, data: ByteBuf) -> usize {
        let _guard = self.lock().await;
        self.api.upload(data).await
    }

    async fn download(self, _: Context, length: usize) -> ByteBuf {
        let _guard = self.lock().await;
        self.api.download(length).await
    }
}
