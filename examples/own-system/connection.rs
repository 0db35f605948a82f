// Carries the frames of two stations over a byte stream. `station.rs` includes this file.

use distributed_actor::error::NetworkError;
use tokio::{
    io::{AsyncReadExt, AsyncWrite, AsyncWriteExt, BufWriter},
    sync::{OwnedSemaphorePermit, Semaphore},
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

/// A request is pending until its response or receipt arrives, even if it is cancelled. So this limit on calls and messages
/// bounds both the outbox and the peer's mailboxes.
const PENDING_MAX: usize = 1024;
/// A quiet stream always has a pending pull. So pulls have their own limit, and take no room from calls.
const PULLS_MAX: usize = 4096;
/// Room for requests, their cancellations, cancellations that came too late, and responses to the peer.
const OUTBOX_LENGTH: usize = 4 * PENDING_MAX + 2 * PULLS_MAX;

struct Connection {
    peer: NodeId,
    outbox: Outbox,
    /// This station's requests to the peer.
    pending: Mutex<Pending>,
    /// The peer's calls to this station.
    running: Mutex<HashMap<u64, CancelToken>>,
}

impl Connection {
    /// Queues a request at once, and returns the future of its response.
    fn send(&self, number: u64, method: &str, frame: Frame) -> Result<impl Future<Output = Response>, SystemError> {
        let bytes = frame.encode().map_err(|why| SystemError::Unencodable { method: method.into(), why })?;

        let mut pending = self.pending.lock().unwrap();
        if self.outbox.frames.is_closed() {
            return Err(SystemError::UnknownNode { node: self.peer });
        }
        let (requests, limit) = match frame {
            Frame::Pull(..) => (&mut pending.pulls, PULLS_MAX),
            _ => (&mut pending.calls, PENDING_MAX),
        };
        match self.outbox.reserve() {
            Some(slot) if requests.len() < limit => slot.send(bytes),
            _ => {
                let what = format!("too many requests wait for {}", self.peer).into();
                return Err(SystemError::Overloaded { what });
            }
        }
        let (reply, response) = oneshot::channel();
        requests.insert(number, reply);
        Ok(async { response.await.unwrap_or(Err(SystemError::Cancelled)) })
    }

    /// Reserves a slot in the outbox for the response to a request of the peer.
    fn reserve(&self) -> io::Result<Slot> {
        self.outbox.reserve().ok_or_else(|| io::Error::other("the peer has sent too many requests"))
    }

    fn cancel(&self, number: u64) {
        if self.pending.lock().unwrap().calls.contains_key(&number)
            && let Ok(frame) = Frame::Cancel(number).encode()
            && let Some(slot) = self.outbox.reserve()
        {
            slot.send(frame);
        }
    }

    fn is_crowded(&self) -> bool {
        self.pending.lock().unwrap().calls.len() > PENDING_MAX / 2
    }
}

#[derive(Default)]
struct Pending {
    calls: HashMap<u64, oneshot::Sender<Response>>,
    pulls: HashMap<u64, oneshot::Sender<Response>>,
}

impl Pending {
    fn remove(&mut self, number: &u64) -> Option<oneshot::Sender<Response>> {
        self.calls.remove(number).or_else(|| self.pulls.remove(number))
    }
}

/// All frames leave through this queue. So no pull overtakes the claim of its stream, and no release overtakes a message.
#[derive(Clone)]
struct Outbox {
    frames: mpsc::UnboundedSender<QueuedFrame>,
    slots: Arc<Semaphore>,
}

/// A frame keeps its slot until it is written.
type QueuedFrame = (Bytes, Option<OwnedSemaphorePermit>);

impl Outbox {
    fn reserve(&self) -> Option<Slot> {
        let permit = self.slots.clone().try_acquire_owned().ok()?;
        Some(Slot { frames: self.frames.clone(), permit })
    }

    /// Queues a claim or a release, which must not be refused.
    fn send_anyway(&self, frame: &Frame) {
        if let Ok(frame) = frame.encode() {
            let _ = self.frames.send((frame, None));
        }
    }
}

/// Room for one frame in the outbox.
struct Slot {
    frames: mpsc::UnboundedSender<QueuedFrame>,
    permit: OwnedSemaphorePermit,
}

impl Slot {
    fn send(self, frame: Bytes) {
        let _ = self.frames.send((frame, Some(self.permit)));
    }
}

async fn write_frames(
    output: impl AsyncWrite + Unpin,
    mut frames: mpsc::UnboundedReceiver<QueuedFrame>,
) -> io::Result<Infallible> {
    let mut output = BufWriter::new(output);
    loop {
        let (frame, _permit) = frames.recv().await.ok_or(io::ErrorKind::BrokenPipe)?;
        output.write_u32(frame.len() as u32).await?;
        output.write_all(&frame).await?;
        if frames.is_empty() {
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
        let (frames, queued) = mpsc::unbounded_channel();
        let outbox = Outbox { frames, slots: Arc::new(Semaphore::new(OUTBOX_LENGTH)) };
        let connection = Arc::new(Connection { peer, outbox, pending: Mutex::default(), running: Mutex::default() });
        peers.insert(peer, connection.clone());

        let station = self.clone();
        tokio::spawn(async move {
            let Err(why) = tokio::select! {
                ended = station.read_frames(input, &connection) => ended,
                ended = write_frames(output, queued) => ended,
            };
            // The outbox has closed with the writer, so no further request can become pending.
            station.peers.lock().unwrap().remove(&peer);
            let Pending { calls, pulls } = std::mem::take(&mut *connection.pending.lock().unwrap());
            for reply in calls.into_values().chain(pulls.into_values()) {
                let _ = reply.send(Err(SystemError::Network(NetworkError::new(peer, why.to_string()))));
            }
            for (_, token) in connection.running.lock().unwrap().drain() {
                token.cancel();
            }
        });
        Ok(())
    }
}
