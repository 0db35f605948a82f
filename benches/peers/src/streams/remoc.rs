//! remoc: channels over a connection, with its default codec.

use std::{any::Any, time::Instant};

use bytes::Bytes;
use remoc::{
    Cfg, Connect, codec,
    rch::{base, mpsc, oneshot},
};
use serde::{Deserialize, Serialize};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::Mutex,
};

use super::source::{LONG, MANY, Streams, is_over};
use crate::subject::Kept;

/// Items that may wait on the way.
const BUFFER: usize = 1024;

type Sender<T> = mpsc::Sender<T, codec::Default, BUFFER>;
type Receiver<T> = mpsc::Receiver<T, codec::Default, BUFFER>;

/// What the client asks for, with the channel for the answer.
#[derive(Serialize, Deserialize)]
enum Ask {
    Numbers(Sender<u64>),
    Blocks(Sender<Bytes>),
    Silent(Sender<u64>),
    Call(u64, oneshot::Sender<u64>),
}

pub(super) struct Remoc(Mutex<base::Sender<Ask>>);

fn channel<T: remoc::RemoteSend>() -> (Sender<T>, Receiver<T>) {
    let (sender, receiver) = mpsc::with_local_buffer(BUFFER);
    (sender.set_buffer(), receiver.set_buffer())
}

/// Each open stream takes a port, and the default allows 8,192.
fn config() -> Cfg {
    Cfg { max_ports: 4 * MANY as u32, ..Cfg::default() }
}

async fn answer(ask: Ask) {
    match ask {
        Ask::Numbers(numbers) => {
            for number in 0.. {
                if numbers.send(number).await.is_err() {
                    return;
                }
            }
        }
        Ask::Blocks(blocks) => {
            let block = Bytes::from(vec![7; LONG]);
            while blocks.send(block.clone()).await.is_ok() {}
        }
        Ask::Silent(numbers) => numbers.closed().await,
        Ask::Call(number, reply) => drop(reply.send(number)),
    }
}

impl Remoc {
    async fn ask(&self, ask: Ask) {
        self.0.lock().await.send(ask).await.ok().unwrap();
    }
}

impl Streams for Remoc {
    async fn serve() -> (String, Kept) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let serve = tokio::spawn(async move {
            let (socket, _) = listener.accept().await.unwrap();
            socket.set_nodelay(true).unwrap();
            let (input, output) = socket.into_split();
            let (connection, _sender, mut asked): (_, base::Sender<()>, base::Receiver<Ask>) =
                Connect::io(config(), input, output).await.unwrap();
            tokio::spawn(connection);
            while let Ok(Some(ask)) = asked.recv().await {
                tokio::spawn(answer(ask));
            }
        });
        (address, Box::new(serve))
    }

    async fn connect(address: String) -> Self {
        let socket = TcpStream::connect(address).await.unwrap();
        socket.set_nodelay(true).unwrap();
        let (input, output) = socket.into_split();
        let (connection, ask, _receiver): (_, base::Sender<Ask>, base::Receiver<()>) =
            Connect::io(config(), input, output).await.unwrap();
        tokio::spawn(connection);
        Self(Mutex::new(ask))
    }

    async fn read_numbers(&self, until: Instant) -> u64 {
        let (sender, mut numbers) = channel();
        self.ask(Ask::Numbers(sender)).await;
        let mut count = 0;
        while !is_over(count, until) {
            assert_eq!(numbers.recv().await.unwrap().unwrap(), count);
            count += 1;
        }
        count
    }

    async fn read_blocks(&self, until: Instant) -> u64 {
        let (sender, mut blocks) = channel();
        self.ask(Ask::Blocks(sender)).await;
        let mut count = 0;
        while Instant::now() < until {
            assert_eq!(blocks.recv().await.unwrap().unwrap().len(), LONG);
            count += 1;
        }
        count
    }

    async fn call(&self) {
        let (sender, reply) = oneshot::channel();
        self.ask(Ask::Call(7, sender)).await;
        assert_eq!(reply.await.unwrap(), 7);
    }

    async fn open(&self) -> Box<dyn Any + Send> {
        let (sender, numbers) = channel();
        self.ask(Ask::Silent(sender)).await;
        Box::new(numbers)
    }
}
