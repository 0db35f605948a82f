//! The limit: a bare multiplexer on tokio's TCP, without deadlines, limits, pings or versions of types.
//!
//! Its server polls each call once on the task of the connection, and gives it a task only if it waits. Calls that compute or
//! encode for long get their task at once, so that they use all workers.

#![expect(clippy::disallowed_methods, reason = "the limit checks nothing, and reads only its own messages")]

mod frames;

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
};

use bytes::Bytes;
use futures::FutureExt as _;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_bytes::ByteBuf;
use tokio::{
    net::{TcpListener, TcpStream},
    sync::oneshot,
};

use self::frames::{Input, Output, compact, frame};
use crate::{
    api::{Api, Profile, Record, bytes, labels},
    cell::{Cell, Method},
    contender::Contender,
    handler::Handler,
};

#[derive(Serialize, Deserialize)]
enum Request {
    Get(u64),
    Query(u64),
    Compute(u64),
    List(u64),
    Profiles(u64),
    Label(HashMap<String, String>),
    Upload(ByteBuf),
    Download(usize),
}

#[derive(Clone)]
pub(crate) struct Limit {
    output: Arc<Output>,
    pending: Arc<Mutex<Pending>>,
}

#[derive(Default)]
struct Pending {
    last_id: u32,
    replies: HashMap<u32, oneshot::Sender<Bytes>>,
}

impl Contender for Limit {
    const NAME: &str = "the limit";

    async fn serve(cell: Cell, api: Api) {
        let handler = Handler::new(cell, api);
        let is_long = matches!(cell.method, Method::Compute | Method::List | Method::Profiles);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        println!("{}", listener.local_addr().unwrap());
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            tokio::spawn(serve_connection(stream, handler.clone(), !is_long));
        }
    }

    async fn connect(_: Cell, address: &str) -> Self {
        let (mut input, output) = split(TcpStream::connect(address).await.unwrap());
        let pending = Arc::<Mutex<Pending>>::default();
        let client = Self { output, pending: pending.clone() };
        tokio::spawn(async move {
            while input.read().await {
                while let Some((id, reply)) = input.next_frame() {
                    let caller = pending.lock().unwrap().replies.remove(&id).unwrap();
                    let _ = caller.send(reply);
                }
            }
        });
        client
    }

    async fn call(&self, method: Method, size: usize) -> usize {
        let number = size as u64;
        match method {
            Method::Get | Method::Tagged | Method::Login => self.ask::<Record>(Request::Get(number)).await.id as usize,
            Method::Query => self.ask::<Record>(Request::Query(number)).await.id as usize,
            Method::Compute => self.ask::<Record>(Request::Compute(number)).await.id as usize,
            Method::List => self.ask::<Vec<Record>>(Request::List(number)).await.len(),
            Method::Profiles => {
                let reply = self.exchange(Request::Profiles(number)).await;
                serde_json::from_slice::<Vec<Profile>>(&reply).unwrap().len()
            }
            Method::Label => self.ask(Request::Label(labels(size))).await,
            Method::Upload => self.ask(Request::Upload(bytes(size))).await,
            Method::Download => self.ask::<ByteBuf>(Request::Download(size)).await.len(),
        }
    }

    /// The connection ends with the process.
    async fn shut_down(self) {}
}

impl Limit {
    async fn ask<T: DeserializeOwned>(&self, request: Request) -> T {
        postcard::from_bytes(&self.exchange(request).await).unwrap()
    }

    async fn exchange(&self, request: Request) -> Bytes {
        let (reply_to, reply) = oneshot::channel();
        let (id, is_alone) = {
            let mut pending = self.pending.lock().unwrap();
            pending.last_id += 1;
            let id = pending.last_id;
            pending.replies.insert(id, reply_to);
            (id, pending.replies.len() == 1)
        };
        self.output.send(&compact(id, &request), is_alone);
        drop(request);
        reply.await.unwrap()
    }
}

fn split(stream: TcpStream) -> (Input, Arc<Output>) {
    stream.set_nodelay(true).unwrap();
    let (input, output) = stream.into_split();
    (Input::new(input), Output::start(output))
}

async fn serve_connection(stream: TcpStream, handler: Handler, begins_here: bool) {
    let (mut input, output) = split(stream);
    let running = Arc::new(());
    while input.read().await {
        while let Some((id, request)) = input.next_frame() {
            let mut call = Box::pin(answer(handler.clone(), id, request));
            if begins_here && let Some(reply) = (&mut call).now_or_never() {
                output.send(&reply, input.is_empty());
                continue;
            }
            let output = output.clone();
            let running = running.clone();
            tokio::spawn(async move {
                let reply = call.await;
                output.send(&reply, Arc::strong_count(&running) == 2);
            });
        }
        output.try_flush();
    }
}

async fn answer(handler: Handler, id: u32, request: Bytes) -> Vec<u8> {
    let request = postcard::from_bytes(&request).unwrap();
    let api = &handler.api;
    match request {
        Request::Get(number) => compact(id, &handler.in_turn(api.get(number)).await),
        Request::Query(number) => compact(id, &handler.in_turn(api.query(number)).await),
        Request::Compute(number) => compact(id, &handler.in_turn(api.compute(number)).await),
        Request::List(count) => compact(id, &handler.in_turn(api.list(count)).await),
        Request::Profiles(count) => {
            let profiles = handler.in_turn(api.profiles(count)).await;
            frame(id, |bytes| serde_json::to_writer(bytes, &profiles).unwrap())
        }
        Request::Label(labels) => compact(id, &handler.in_turn(api.label(labels)).await),
        Request::Upload(data) => compact(id, &handler.in_turn(api.upload(data)).await),
        Request::Download(length) => compact(id, &handler.in_turn(api.download(length)).await),
    }
}
