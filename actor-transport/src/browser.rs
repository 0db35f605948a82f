//! `ws://` and `wss://` in a web page, over the browser's `WebSocket`.

use std::{
    collections::VecDeque,
    io,
    sync::Arc,
    task::{Context, Poll, ready},
};

use actor_wire::{
    SystemError,
    input::without_secrets,
    runtime::{after_panic, spawn},
};
use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use wasm_bindgen::prelude::*;
use web_sys::{
    BinaryType, MessageEvent, WebSocket,
    js_sys::{Reflect, Uint8Array, global},
};

use crate::{
    Address, Connection, Listener, Receiver, Sender, Transport, TransportError,
    connection::{Carries, Proven},
    messages::{MESSAGE_LENGTH, next_message},
};

/// The transport for one of the two schemes.
pub struct BrowserTransport(pub &'static str);

#[async_trait]
impl Transport for BrowserTransport {
    fn scheme(&self) -> &str {
        self.0
    }

    async fn listen(&self, _: &Address) -> Result<Box<dyn Listener>, TransportError> {
        Err(TransportError::Other("a web page cannot listen".into()))
    }

    async fn connect(&self, address: &Address) -> Result<Box<dyn Connection>, TransportError> {
        let mut receiver = SocketReceiver::open(address)?;
        let Some(Event::Opened) = receiver.events.recv().await else {
            let why =
                "the WebSocket did not open, and browsers hide why: no server is there, or its log has the reason";
            return Err(io::Error::new(io::ErrorKind::ConnectionRefused, why).into());
        };
        let sender = SocketSender(receiver.socket.clone());
        let carries = Carries { checksum: true, ..Carries::INTACT };
        Ok(carries.established(address.shown(), (Box::new(receiver), Box::new(sender)), Proven::default()))
    }

    fn is_exposed(&self, address: &Address) -> bool {
        self.0 == "ws" && !address.is_loopback()
    }
}

/// Returns the address of the WebSocket at a path of the server from which the page or the worker was loaded.
pub(crate) fn at_own_origin(path: &str) -> Result<Address, SystemError> {
    let origin =
        Reflect::get(&global(), &"location".into()).and_then(|location| Reflect::get(&location, &"origin".into()));
    let origin = origin.ok().and_then(|origin| origin.as_string()).unwrap_or_default();
    match origin.split_once("://") {
        Some(("http", host)) => ["ws://", host, path].concat().parse(),
        Some(("https", host)) => ["wss://", host, path].concat().parse(),
        _ => {
            let why = "a path needs a page from `http` or `https`; give the whole address, as in `wss://host/path`";
            Err(SystemError::BadAddress { address: without_secrets(path).into(), why: why.into() })
        }
    }
}

/// What the browser's callbacks report to the receiver.
enum Event {
    Opened,
    Data(Vec<u8>),
    Closed,
}

/// The browser's socket. It is closed when both halves are dropped, or after a panic.
struct Socket {
    socket: WebSocket,
    _after_panic: Arc<()>,
}

impl Drop for Socket {
    fn drop(&mut self) {
        let _ = self.socket.close();
    }
}

struct SocketReceiver {
    socket: Arc<Socket>,
    /// A page cannot slow a socket down. The session's credit limits what the peer sends.
    events: UnboundedReceiver<Event>,
}

impl SocketReceiver {
    fn open(address: &Address) -> Result<Self, TransportError> {
        let socket = WebSocket::new(address.as_str()).map_err(|_| TransportError::Address {
            address: address.shown(),
            why: "the browser refuses it: it is no URL, or has `ws` in a page with `https`".into(),
        })?;
        socket.set_binary_type(BinaryType::Arraybuffer);
        let (sender, events) = unbounded_channel();
        report_events(socket.clone(), sender);
        let copy = socket.clone();
        let _after_panic = after_panic(Box::new(move || drop(copy.close())));
        Ok(Self { socket: Arc::new(Socket { socket, _after_panic }), events })
    }
}

/// Sends the socket's events to the channel, until that is closed.
fn report_events(socket: WebSocket, sender: UnboundedSender<Event>) {
    let handler = |event: fn(MessageEvent) -> Event| {
        let sender = sender.clone();
        Closure::<dyn Fn(MessageEvent)>::new(move |value| drop(sender.send(event(value))))
    };
    let opened = handler(|_| Event::Opened);
    let closed = handler(|_| Event::Closed);
    let received = handler(|message| Event::Data(Uint8Array::new(&message.data()).to_vec()));
    socket.set_onopen(Some(opened.as_ref().unchecked_ref()));
    socket.set_onclose(Some(closed.as_ref().unchecked_ref()));
    socket.set_onmessage(Some(received.as_ref().unchecked_ref()));
    // A task owns the handlers, because they are not `Send`. The garbage collector would free them late, since it does not see
    // their part of the module's memory.
    spawn(async move {
        sender.closed().await;
        socket.set_onopen(None);
        socket.set_onclose(None);
        socket.set_onmessage(None);
        drop((opened, closed, received));
    });
}

impl Receiver for SocketReceiver {
    fn poll_receive(&mut self, cx: &mut Context<'_>, into: &mut BytesMut) -> Poll<Result<usize, TransportError>> {
        loop {
            match ready!(self.events.poll_recv(cx)) {
                Some(Event::Data(data)) if !data.is_empty() => {
                    into.extend_from_slice(&data);
                    return Poll::Ready(Ok(data.len()));
                }
                Some(Event::Closed) => self.events.close(),
                Some(_) => {}
                None => return Poll::Ready(Ok(0)),
            }
        }
    }
}

struct SocketSender(Arc<Socket>);

impl Sender for SocketSender {
    fn poll_send(&mut self, _: &mut Context<'_>, batch: &mut VecDeque<Bytes>) -> Poll<Result<(), TransportError>> {
        let socket = &self.0.socket;
        while let Some(message) = next_message(batch, MESSAGE_LENGTH) {
            // A socket that is closed discards data without an error.
            if socket.ready_state() != WebSocket::OPEN || socket.send_with_u8_array(&message).is_err() {
                return Poll::Ready(Err(io::Error::from(io::ErrorKind::BrokenPipe).into()));
            }
        }
        Poll::Ready(Ok(()))
    }

    fn poll_close(&mut self, _: &mut Context<'_>) -> Poll<Result<(), TransportError>> {
        let _ = self.0.socket.close();
        Poll::Ready(Ok(()))
    }
}
