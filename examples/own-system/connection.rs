// Carries the frames of two stations over a byte stream. `station.rs` includes this file.

use distributed_actor::error::NetworkError;
use tokio::{
    io::{AsyncReadExt, AsyncWrite, AsyncWriteExt, BufWriter},
    time::timeout,
};

/// The sender checks this, too, so an oversized call or reply fails alone, and the connection stays open.
const FRAME_LENGTH_MAX: usize = 1024 * 1024;

impl Frame {
    fn encode(&self) -> Result<Bytes, Box<str>> {
        let mut buffer = EncodeBuffer::new();
        Postcard::encode(self, &mut buffer).map_err(|why| why.to_string())?;
        let bytes = buffer.into_bytes();
        Self::check_length(bytes.len())?;
        Ok(bytes)
    }

    async fn read(input: &mut (impl AsyncRead + Unpin)) -> io::Result<Self> {
        let length = input.read_u32().await? as usize;
        Self::check_length(length).map_err(io::Error::other)?;
        let mut bytes = vec![0; length];
        input.read_exact(&mut bytes).await?;
        Postcard::decode(&mut bytes.into(), &DecodeContext::new(())).map_err(io::Error::other)
    }

    fn check_length(length: usize) -> Result<(), String> {
        if length > FRAME_LENGTH_MAX {
            return Err(format!("the frame takes {length} bytes, and the limit is {FRAME_LENGTH_MAX}"));
        }
        Ok(())
    }
}

/// A request is pending until its response or receipt arrives, even if it is cancelled. So this limit bounds both the outbox
/// and the peer's mailboxes.
const PENDING_MAX: usize = 1024;
/// Room for requests, their cancellations, cancellations that came too late, and responses to the peer.
const OUTBOX_LENGTH: usize = 4 * PENDING_MAX;

struct Connection {
    peer: NodeId,
    /// Requests and responses leave through this queue, which keeps them in order.
    outbox: mpsc::Sender<Bytes>,
    /// Claims and releases must not be refused, so they bypass the outbox.
    holds: mpsc::UnboundedSender<Frame>,
    /// This station's requests to the peer.
    pending: Mutex<HashMap<u64, oneshot::Sender<Response>>>,
    /// The peer's calls to this station.
    running: Mutex<HashMap<u64, CancelToken>>,
}

impl Connection {
    /// Queues a request at once, and returns the future of its response.
    fn send(&self, number: u64, method: &str, frame: Frame) -> Result<impl Future<Output = Response>, SystemError> {
        let frame = frame.encode().map_err(|why| SystemError::Unencodable { method: method.into(), why })?;

        let mut pending = self.pending.lock().unwrap();
        if self.outbox.is_closed() {
            return Err(SystemError::UnknownNode { node: self.peer });
        }
        if pending.len() >= PENDING_MAX || self.outbox.try_send(frame).is_err() {
            return Err(SystemError::Overloaded { what: format!("too many requests wait for {}", self.peer).into() });
        }
        let (reply, response) = oneshot::channel();
        pending.insert(number, reply);
        Ok(async { response.await.unwrap_or(Err(SystemError::Cancelled)) })
    }

    /// Reserves a slot in the outbox for the response to a request of the peer.
    fn reserve(&self) -> io::Result<mpsc::OwnedPermit<Bytes>> {
        self.outbox.clone().try_reserve_owned().map_err(|_| io::Error::other("the peer has sent too many requests"))
    }

    fn cancel(&self, number: u64) {
        if self.pending.lock().unwrap().contains_key(&number)
            && let Ok(frame) = Frame::Cancel(number).encode()
        {
            let _ = self.outbox.try_send(frame);
        }
    }

    fn is_crowded(&self) -> bool {
        self.pending.lock().unwrap().len() > PENDING_MAX / 2
    }
}

async fn write_frames(
    output: impl AsyncWrite + Unpin,
    mut outbox: mpsc::Receiver<Bytes>,
    mut holds: mpsc::UnboundedReceiver<Frame>,
) -> io::Result<Infallible> {
    let mut output = BufWriter::new(output);
    loop {
        let frame = tokio::select! {
            frame = outbox.recv() => frame.ok_or(io::ErrorKind::BrokenPipe)?,
            Some(frame) = holds.recv() => frame.encode().map_err(|why| io::Error::other(&*why))?,
        };
        output.write_u32(frame.len() as u32).await?;
        output.write_all(&frame).await?;
        if outbox.is_empty() && holds.is_empty() {
            output.flush().await?;
        }
    }
}

const HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(10);

impl Station {
    /// Exchanges ids with the peer, and starts the loops that read and write frames. Both ends call this.
    async fn connect(&self, stream: impl AsyncRead + AsyncWrite + Send + 'static) -> io::Result<()> {
        let (mut input, mut output) = io::split(stream);
        output.write_u128(self.id.to_bits()).await?;
        output.flush().await?;
        let peer = NodeId::from_bits(timeout(HANDSHAKE_TIME_MAX, input.read_u128()).await??);

        let mut peers = self.peers.lock().unwrap();
        if peers.contains_key(&peer) {
            return Err(io::Error::other(format!("station {peer} is already connected")));
        }
        let (outbox, frames) = mpsc::channel(OUTBOX_LENGTH);
        let (holds, hold_frames) = mpsc::unbounded_channel();
        let connection =
            Arc::new(Connection { peer, outbox, holds, pending: Mutex::default(), running: Mutex::default() });
        peers.insert(peer, connection.clone());

        let station = self.clone();
        tokio::spawn(async move {
            let Err(why) = tokio::select! {
                ended = station.read_frames(input, &connection) => ended,
                ended = write_frames(output, frames, hold_frames) => ended,
            };
            // The outbox has closed with the writer, so no further request can become pending.
            station.peers.lock().unwrap().remove(&peer);
            for (_, reply) in connection.pending.lock().unwrap().drain() {
                let _ = reply.send(Err(SystemError::Network(NetworkError::new(peer, why.to_string()))));
            }
            for (_, token) in connection.running.lock().unwrap().drain() {
                token.cancel();
            }
        });
        Ok(())
    }
}
