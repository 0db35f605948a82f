//! Reads and writes one socket, within its limits.

use std::{collections::HashMap, pin::pin, sync::Arc, time::Duration};

use actor_core::SystemError;
use futures_util::{FutureExt as _, SinkExt as _, StreamExt as _, stream::SelectAll};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    time::{Instant, sleep, sleep_until},
};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        Error, Message,
        protocol::{CloseFrame, Role, WebSocketConfig, frame::coding::CloseCode},
    },
};
use tonic::Code;

use super::{
    exchange::{Control, Exchange, Handshake, Outgoing, refusal},
    message::{self, HEAD_LENGTH_MAX, HEARTBEAT, Order, Post, Violation},
};
use crate::{call::within, catalog::failure::Failure, server::shared::DRAIN_TIME_MAX};

/// The time between two heartbeats.
const BEAT_INTERVAL: Duration = Duration::from_secs(15);
/// A socket is closed after this many heartbeats without an answer to a ping, or without a request.
const QUIET_BEATS_MAX: u8 = 4;
/// The time for a client to take one write.
const WRITE_TIME_MAX: Duration = Duration::from_secs(60);
/// The requests of a socket that wait for the head of their answer, and those that are open at all.
const CALLS_MAX: usize = 256;
const OPEN_MAX: usize = 4096;
/// The messages that are written together.
const MESSAGES_TOGETHER: usize = 64;

/// Why a socket is closed. `None` if the client has gone.
type End = Option<(CloseCode, String)>;

struct Connection<S> {
    socket: WebSocketStream<S>,
    handshake: Handshake,
    exchanges: SelectAll<Exchange>,
    open: HashMap<u64, Arc<Control>>,
    /// Each request that waits for the head of its answer has a clone.
    calls: Arc<()>,
    /// The time at which the client's messages so far would all have come at the highest rate.
    paced_until: Instant,
    /// The heartbeats since the client's last message, and since its last request was open.
    silent_beats: u8,
    idle_beats: u8,
    is_stopping: bool,
}

/// Serves a socket until it is closed.
pub(super) async fn serve(stream: impl AsyncRead + AsyncWrite + Unpin, handshake: Handshake) {
    let length_max = Some(handshake.shared.settings.body_max.saturating_add(HEAD_LENGTH_MAX));
    // Each socket has its read buffer all the time, and most messages are short.
    let config = WebSocketConfig::default().read_buffer_size(512).write_buffer_size(16 * 1024);
    let config = config.max_message_size(length_max).max_frame_size(length_max);
    let mut connection = Connection {
        socket: Box::pin(WebSocketStream::from_raw_socket(stream, Role::Server, Some(config))).await,
        handshake,
        exchanges: SelectAll::new(),
        open: HashMap::new(),
        calls: Arc::default(),
        paced_until: Instant::now(),
        silent_beats: 0,
        idle_beats: 0,
        is_stopping: false,
    };
    let Err(end) = connection.run().await;
    connection.exchanges.clear();
    let frame = end.map(|(code, reason)| CloseFrame { code, reason: reason.into() });
    let _ = within(Duration::from_secs(1), Box::pin(connection.socket.close(frame))).await;
}

impl<S: AsyncRead + AsyncWrite + Unpin> Connection<S> {
    async fn run(&mut self) -> Result<std::convert::Infallible, End> {
        let (mut beat, mut stopping) = (pin!(sleep(BEAT_INTERVAL)), pin!(self.handshake.shared.stopping()));
        // A client that sends too fast is read more slowly. It may send the messages of one second at once.
        let mut pause: Option<std::pin::Pin<Box<tokio::time::Sleep>>> = None;
        while !(self.is_stopping && self.open.is_empty()) {
            let reply = tokio::select! {
                Some(outgoing) = self.exchanges.next() => Some(self.finish(outgoing)),
                message = self.socket.next(), if pause.is_none() => {
                    pause = self.pace().map(|until| Box::pin(sleep_until(until)));
                    self.receive(message)?
                }
                Some(()) = futures_util::future::OptionFuture::from(pause.as_mut()) => pause.take().and(None),
                () = &mut stopping, if !self.is_stopping => {
                    self.is_stopping = true;
                    beat.as_mut().reset(Instant::now() + DRAIN_TIME_MAX);
                    None
                }
                () = &mut beat => {
                    if self.is_stopping {
                        break;
                    }
                    beat.as_mut().reset(Instant::now() + BEAT_INTERVAL);
                    self.count_beat()?;
                    Box::pin(self.write(Message::Ping(Default::default()))).await?;
                    Some(Message::text(HEARTBEAT))
                }
            };
            if let Some(reply) = reply {
                // In a box, so that a socket that waits does not keep the memory.
                Box::pin(self.write(reply)).await?;
            }
        }
        Err(Some((CloseCode::Away, "the server is shutting down".into())))
    }

    /// Writes a message, and those that are ready behind it.
    async fn write(&mut self, first: Message) -> Result<(), End> {
        let stopping = self.handshake.shared.stopping();
        let writing = async {
            self.socket.feed(first).await?;
            for _ in 1..MESSAGES_TOGETHER {
                let Some(Some(outgoing)) = self.exchanges.next().now_or_never() else { break };
                let message = self.finish(outgoing);
                self.socket.feed(message).await?;
            }
            self.socket.flush().await
        };
        tokio::select! {
            biased;
            written = writing => written.map_err(|_| None),
            () = async { sleep(WRITE_TIME_MAX).await } => Err(None),
            () = stopping.then(|()| sleep(DRAIN_TIME_MAX)) => Err(None),
        }
    }

    fn finish(&mut self, Outgoing { text, ends }: Outgoing) -> Message {
        ends.and_then(|id| self.open.remove(&id));
        to_message(text)
    }

    /// Counts a message of the client. Returns until when no other is read.
    fn pace(&mut self) -> Option<Instant> {
        let (now, second) = (Instant::now(), Duration::from_secs(1));
        self.paced_until = self.paced_until.max(now) + second / self.handshake.shared.settings.socket_rate_max;
        (self.paced_until > now + second).then(|| self.paced_until - second)
    }

    fn count_beat(&mut self) -> Result<(), End> {
        self.silent_beats += 1;
        self.idle_beats = if self.open.is_empty() { self.idle_beats + 1 } else { 0 };
        match self.silent_beats.max(self.idle_beats) {
            ..=QUIET_BEATS_MAX => Ok(()),
            _ => Err(Some((CloseCode::Normal, "the socket is not used".into()))),
        }
    }

    /// Acts on what the client has sent. Returns the answer, if there is one at once.
    fn receive(&mut self, message: Option<Result<Message, Error>>) -> Result<Option<Message>, End> {
        let violated = |violation: Violation| Some((CloseCode::Policy, violation.to_string()));
        self.silent_beats = 0;
        let text = match message {
            Some(Ok(Message::Text(text))) => text,
            Some(Ok(Message::Ping(_) | Message::Pong(_))) => return Ok(None),
            Some(Ok(Message::Binary(_)) | Err(Error::Utf8(_))) => return Err(violated(Violation::Malformed)),
            Some(Err(Error::Capacity(error))) => return Err(Some((CloseCode::Size, error.to_string()))),
            _ => return Err(None),
        };
        match message::parse(text.into()).map_err(violated)? {
            (id, Order::Post(_)) if self.open.contains_key(&id) => return Err(violated(Violation::IdInUse)),
            (id, Order::Post(post)) => {
                return Ok(self.begin(id, *post).err().map(|failure| to_message(refusal(id, &failure))));
            }
            // The request may have ended meanwhile.
            (id, Order::Read(count)) => self.open.get(&id).into_iter().for_each(|control| control.read(count)),
            (id, Order::Cancel) => self.open.remove(&id).into_iter().for_each(|control| control.cancel()),
        }
        Ok(None)
    }

    fn begin(&mut self, id: u64, post: Post) -> Result<(), Failure> {
        self.idle_beats = 0;
        if self.is_stopping {
            return Err(Failure::of_system(&SystemError::ShuttingDown));
        }
        if self.open.len() >= OPEN_MAX {
            let why = format!("the socket has {OPEN_MAX} open requests already");
            return Err(Failure::new(Code::ResourceExhausted, why).named("too-many-streams"));
        }
        if Arc::strong_count(&self.calls) > CALLS_MAX {
            return Err(Failure::new(
                Code::ResourceExhausted,
                format_args!("the socket has {CALLS_MAX} calls already"),
            ));
        }
        let (exchange, control) = Exchange::begin(&self.handshake, (id, post), &self.calls)?;
        self.exchanges.push(exchange);
        self.open.insert(id, control);
        Ok(())
    }
}

/// All answers to a `POST` are JSON or events, and so they are text.
fn to_message(text: Vec<u8>) -> Message {
    Message::text(String::from_utf8(text).unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into()))
}
