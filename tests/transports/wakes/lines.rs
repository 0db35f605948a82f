//! A transport that makes each kind of connection from hesitant streams.

use std::{
    collections::VecDeque,
    io,
    sync::{Arc, Mutex},
    task::{Context, Poll, ready},
    time::Duration,
};

use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use distributed_actor::transport::{
    Address, Connection, Listener, Receiver, Sender, Transport, TransportError, message_connection, stream_connection,
};
use futures::{StreamExt, TryStreamExt, channel::mpsc};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, BufWriter, DuplexStream, duplex, join},
    task::JoinSet,
    time::sleep,
};
use tokio_util::codec::{Framed, LengthDelimitedCodec};

use super::hesitant::{Hesitant, Random};

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Kind {
    Plain,
    Buffered,
    Framed,
    /// A `Sender` of its own, with two streams for large messages.
    Parallel,
}

/// Connects two nodes. Clones share the connections.
#[derive(Clone)]
pub(super) struct Lines {
    kind: Kind,
    latency: Duration,
    state: Arc<Mutex<LinesState>>,
}

struct LinesState {
    random: Random,
    backlog: Option<mpsc::UnboundedSender<Box<dyn Connection>>>,
    carriers: JoinSet<io::Result<()>>,
}

/// The reading and the writing half of one end of a stream.
type Halves = (Hesitant<DuplexStream>, Hesitant<DuplexStream>);

impl Lines {
    pub(super) fn new(kind: Kind, latency: Duration, random: Random) -> Self {
        let state = LinesState { random, backlog: None, carriers: JoinSet::new() };
        Self { kind, latency, state: Arc::new(Mutex::new(state)) }
    }

    /// Breaks all connections.
    pub(super) fn cut(&self) {
        self.state.lock().unwrap().carriers.abort_all();
    }

    fn one_way(&self) -> Halves {
        let state = &mut *self.state.lock().unwrap();
        let room = state.random.pick(&[1000, 8192, 1 << 20]);
        let (writer, from) = duplex(room);
        let (to, reader) = duplex(room);
        state.carriers.spawn(carry(from, to, self.latency));
        (Hesitant::new(reader, state.random.fork()), Hesitant::new(writer, state.random.fork()))
    }

    fn ends(&self) -> [Box<dyn Connection>; 2] {
        let there = self.one_way();
        let back = self.one_way();
        [(there.0, back.1), (back.0, there.1)].map(|(reader, writer)| match self.kind {
            Kind::Plain => stream_connection(reader, writer, "peer", true),
            Kind::Buffered | Kind::Parallel => stream_connection(reader, BufWriter::new(writer), "peer", true),
            Kind::Framed => {
                let (sink, stream) = Framed::new(join(reader, writer), LengthDelimitedCodec::new()).split::<Bytes>();
                message_connection(stream.map_ok(BytesMut::freeze), sink, "peer").into()
            }
        })
    }
}

async fn carry(mut from: DuplexStream, mut to: DuplexStream, latency: Duration) -> io::Result<()> {
    let mut bytes = Vec::with_capacity(1 << 18);
    while from.read_buf(&mut bytes).await? > 0 {
        if !latency.is_zero() {
            sleep(latency).await;
        }
        to.write_all(&bytes).await?;
        bytes.clear();
    }
    Ok(())
}

#[async_trait]
impl Transport for Lines {
    fn scheme(&self) -> &str {
        "line"
    }

    async fn listen(&self, address: &Address) -> Result<Box<dyn Listener>, TransportError> {
        let (backlog, incoming) = mpsc::unbounded();
        self.state.lock().unwrap().backlog = Some(backlog);
        Ok(Box::new(Accepting { address: address.clone(), incoming }))
    }

    async fn connect(&self, _: &Address) -> Result<Box<dyn Connection>, TransportError> {
        let [dialed, accepted] = if self.kind == Kind::Parallel {
            let (one, other) = (0..3).map(|_| <(_, _)>::from(self.ends())).unzip();
            [one, other].map(|streams| Box::new(Parallel::<Box<dyn Connection>>(streams)) as Box<dyn Connection>)
        } else {
            self.ends()
        };
        let sent = self.state.lock().unwrap().backlog.as_ref().unwrap().unbounded_send(accepted);
        sent.map_err(|_| io::Error::from(io::ErrorKind::ConnectionRefused))?;
        Ok(dialed)
    }

    fn is_local(&self) -> bool {
        true
    }

    fn is_exposed(&self, _: &Address) -> bool {
        false
    }
}

struct Accepting {
    address: Address,
    incoming: mpsc::UnboundedReceiver<Box<dyn Connection>>,
}

#[async_trait]
impl Listener for Accepting {
    fn address(&self) -> Address {
        self.address.clone()
    }

    async fn accept(&mut self) -> Result<Box<dyn Connection>, TransportError> {
        self.incoming.next().await.ok_or_else(|| TransportError::Other("the transport is gone".into()))
    }
}

/// The main stream, and then those for large messages.
struct Parallel<T>(Vec<T>);

impl Connection for Parallel<Box<dyn Connection>> {
    fn remote(&self) -> String {
        "peer".into()
    }

    fn bulk_streams(&self) -> usize {
        self.0.len() - 1
    }

    fn split(self: Box<Self>) -> (Box<dyn Receiver>, Box<dyn Sender>) {
        let (receivers, senders): (Vec<_>, Vec<_>) = self.0.into_iter().map(Connection::split).unzip();
        (Box::new(Parallel(receivers)), Box::new(Parallel(senders)))
    }
}

impl Receiver for Parallel<Box<dyn Receiver>> {
    fn poll_receive(&mut self, cx: &mut Context<'_>, into: &mut BytesMut) -> Poll<Result<usize, TransportError>> {
        self.0[0].poll_receive(cx, into)
    }

    fn poll_receive_bulk(
        &mut self,
        cx: &mut Context<'_>,
        stream: usize,
        into: &mut BytesMut,
    ) -> Poll<Result<usize, TransportError>> {
        self.0[stream + 1].poll_receive(cx, into)
    }
}

impl Sender for Parallel<Box<dyn Sender>> {
    fn poll_send(&mut self, cx: &mut Context<'_>, batch: &mut VecDeque<Bytes>) -> Poll<Result<(), TransportError>> {
        self.0[0].poll_send(cx, batch)
    }

    fn poll_send_bulk(
        &mut self,
        cx: &mut Context<'_>,
        stream: usize,
        batch: &mut VecDeque<Bytes>,
    ) -> Poll<Result<(), TransportError>> {
        self.0[stream + 1].poll_send(cx, batch)
    }

    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), TransportError>> {
        for sender in &mut self.0 {
            ready!(sender.poll_close(cx))?;
        }
        Poll::Ready(Ok(()))
    }
}
