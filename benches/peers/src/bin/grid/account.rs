//! The state and the method of an actor, which are the same for all contenders.

use std::time::Duration;

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::oneshot,
};

use crate::{
    cell::Work,
    contenders::Contender,
    work::{Backend, compute},
};

/// Adds up the numbers that it is sent.
#[derive(kameo::Actor)]
pub(crate) struct Account<C: Send + Sync + 'static> {
    work: Work,
    backend: Backend,
    socket: Option<TcpStream>,
    /// The actor that does the work instead, in a chain.
    next: Option<C>,
    sum: u64,
}

impl<C: Contender> Account<C> {
    pub(crate) async fn new(work: Work, backend: &Backend, next: Option<C>) -> Self {
        let needs_socket = work == Work::Socket && next.is_none();
        let socket = if needs_socket { Some(connect_to_echo().await) } else { None };
        Self { work, backend: backend.clone(), socket, next, sum: 0 }
    }

    /// Returns `true` if a user would write the method as a plain `fn`.
    pub(crate) fn never_waits(&self) -> bool {
        self.next.is_none() && matches!(self.work, Work::Nothing | Work::Compute(_))
    }

    /// Does the work, and returns the new sum.
    pub(crate) async fn add(&mut self, number: u64) -> u64 {
        if let Some(next) = &self.next {
            next.ask(number).await;
            self.sum += number;
            return self.sum;
        }
        match self.work {
            Work::Nothing | Work::Compute(_) => {}
            Work::Backend => self.query(number).await,
            Work::BackendThenCompute => {
                self.query(number).await;
                compute(8_000);
            }
            Work::Sometimes => {
                if self.sum.is_multiple_of(10) {
                    self.query(number).await;
                }
            }
            Work::Socket => {
                let socket = self.socket.as_mut().unwrap();
                socket.write_u64(number).await.unwrap();
                socket.read_u64().await.unwrap();
            }
            Work::Timer => tokio::time::sleep(Duration::from_millis(1)).await,
            Work::Blocking => tokio::task::spawn_blocking(|| compute(800)).await.unwrap(),
        }
        self.add_now(number)
    }

    /// Does the part of the work that does not wait, and returns the new sum.
    pub(crate) fn add_now(&mut self, number: u64) -> u64 {
        if let Work::Compute(steps) = self.work {
            compute(steps);
        }
        self.sum += number;
        self.sum
    }

    async fn query(&self, number: u64) {
        let (reply_to, reply) = oneshot::channel();
        self.backend.send((number, reply_to)).unwrap();
        reply.await.unwrap();
    }
}

/// Returns a loopback connection to a task that sends each number back.
async fn connect_to_echo() -> TcpStream {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (mut server, _) = listener.accept().await.unwrap();
    client.set_nodelay(true).unwrap();
    server.set_nodelay(true).unwrap();
    tokio::spawn(async move {
        while let Ok(number) = server.read_u64().await {
            server.write_u64(number).await.unwrap();
        }
    });
    client
}
