//! The client that each actor awaits, and the tasks that answer it.

use std::net::SocketAddr;

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::{mpsc, oneshot},
};

pub(super) const CAPACITY: usize = 1024;

/// A number, and where to send the reply.
pub(super) type Request = (u64, oneshot::Sender<u64>);

/// Stands in for the client of a database.
pub(crate) enum Client {
    Channel(mpsc::Sender<Request>),
    Socket(TcpStream),
}

impl Client {
    pub(super) async fn connect(echo: SocketAddr) -> Self {
        let stream = TcpStream::connect(echo).await.unwrap();
        stream.set_nodelay(true).unwrap();
        Self::Socket(stream)
    }

    /// Sends a number, and waits until it comes back.
    pub(super) async fn ask(&mut self, n: u64) -> u64 {
        match self {
            Self::Channel(requests) => {
                let (reply_to, reply) = oneshot::channel();
                requests.send((n, reply_to)).await.unwrap();
                reply.await.unwrap()
            }
            Self::Socket(stream) => {
                stream.write_u64(n).await.unwrap();
                stream.read_u64().await.unwrap()
            }
        }
    }
}

/// Returns a channel, and the task that answers its requests.
pub(super) fn backend() -> (mpsc::Sender<Request>, impl Future<Output = ()> + Send) {
    let (sender, mut requests) = mpsc::channel::<Request>(CAPACITY);
    let task = async move {
        while let Some((n, reply_to)) = requests.recv().await {
            let _ = reply_to.send(n);
        }
    };
    (sender, task)
}

/// Starts an echo server on the loopback interface, with a task for each connection.
pub(super) async fn start_echo() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        loop {
            tokio::spawn(echo(listener.accept().await.unwrap().0));
        }
    });
    address
}

async fn echo(mut stream: TcpStream) {
    stream.set_nodelay(true).unwrap();
    while let Ok(n) = stream.read_u64().await {
        stream.write_u64(n).await.unwrap();
    }
}
