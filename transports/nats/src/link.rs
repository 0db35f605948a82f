//! The connection to a NATS server, which all connections of a node to that server share.

use std::{
    collections::HashMap,
    future::poll_fn,
    pin::{Pin, pin},
    sync::{Arc, Mutex, MutexGuard},
    task::{Context, Poll},
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite},
    sync::mpsc::Sender,
    time::{Instant, Sleep, sleep, timeout},
};

use crate::{
    fault::Fault,
    message::{Kind, parse},
    output::Output,
    pipe::{Budget, Pipe},
    protocol::{self, Operation},
};

/// Pause after which the server is asked for a sign of life. The connection ends if there is none within another one.
const QUIET_MAX: Duration = Duration::from_secs(10);
/// Time that the server has to read what was sent last.
const LINGER_TIME: Duration = Duration::from_secs(1);
/// Bytes requested per read.
const READ_LENGTH: usize = 64 * 1024;
/// Reads in a row before other tasks get to run.
const READS_PER_TURN: usize = 16;
/// Longest subject that is answered. The inboxes of nodes have 40 bytes.
const REPLY_LENGTH_MAX: usize = 256;

/// A connection to a server. Dropping it closes the connection, behind all that was sent.
pub(crate) struct Link(Arc<Shared>);

struct Shared {
    /// Tells the node's connections from those of others.
    id: u64,
    /// Longest payload that the server accepts.
    payload_length_max: usize,
    budget: Arc<Budget>,
    output: Mutex<Output>,
    routes: Mutex<Routes>,
}

#[derive(Default)]
struct Routes {
    next: u64,
    by_subscription: HashMap<u64, Route>,
    /// Why the connection has ended.
    fault: Option<Fault>,
    /// What the server complained about last. It then often closes the connection.
    complaint: Option<Arc<str>>,
    is_closing: bool,
}

/// Where the messages of a subscription go.
enum Route {
    Listener(Sender<Opening>),
    Pipe(Arc<Pipe>),
}

/// The request of another node for a connection.
#[derive(Debug)]
pub(crate) struct Opening {
    /// The inbox of the other node.
    pub(crate) peer: String,
    /// Bytes that it allows this node to send.
    pub(crate) sendable: u64,
}

/// A subscription. Dropping it ends it.
pub(crate) struct Subscription {
    link: Arc<Link>,
    number: u64,
}

impl Link {
    /// Starts to use a connection on which both sides have greeted each other.
    pub(crate) fn start(
        reader: Box<dyn AsyncRead + Send + Unpin>,
        writer: Box<dyn AsyncWrite + Send + Unpin>,
        input: BytesMut,
        payload_length_max: usize,
    ) -> Result<Self, Fault> {
        let id = random()?;
        let shared = Arc::new(Shared {
            id,
            payload_length_max,
            budget: Arc::new(Budget::new()),
            output: Mutex::new(Output::new(writer)),
            routes: Mutex::default(),
        });
        let task =
            Task { shared: shared.clone(), reader, input, heard: Instant::now(), quiet: Box::pin(sleep(QUIET_MAX)) };
        tokio::spawn(task.run());
        Ok(Self(shared))
    }

    pub(crate) fn has_ended(&self) -> bool {
        lock(&self.0.routes).fault.is_some()
    }

    pub(crate) fn payload_length_max(&self) -> usize {
        self.0.payload_length_max
    }

    pub(crate) fn budget(&self) -> Arc<Budget> {
        self.0.budget.clone()
    }

    pub(crate) fn output(&self) -> MutexGuard<'_, Output> {
        lock(&self.0.output)
    }

    /// Returns a new subject for one end of a connection. Others cannot guess it.
    pub(crate) fn new_inbox(&self) -> Result<String, Fault> {
        Ok(format!("_INBOX.{:016x}.{:016x}", self.0.id, random()?))
    }

    /// Publishes a short message at once.
    pub(crate) fn publish(&self, to: &str, reply: &str, kind: Kind, position: u64, content: &[u8]) {
        self.0.publish(to, reply, kind, position, content);
    }

    /// Passes on the requests for connections that arrive at a subject.
    pub(crate) fn listen(self: &Arc<Self>, subject: &str, openings: Sender<Opening>) -> Result<Subscription, Fault> {
        self.subscribe(subject, Route::Listener(openings))
    }

    /// Passes all messages that arrive at the pipe's inbox to it.
    pub(crate) fn attach(self: &Arc<Self>, pipe: &Arc<Pipe>) -> Result<Subscription, Fault> {
        self.subscribe(pipe.inbox(), Route::Pipe(pipe.clone()))
    }

    fn subscribe(self: &Arc<Self>, subject: &str, route: Route) -> Result<Subscription, Fault> {
        let number = {
            let mut routes = lock(&self.0.routes);
            if let Some(fault) = &routes.fault {
                return Err(fault.clone());
            }
            routes.next += 1;
            let number = routes.next;
            routes.by_subscription.insert(number, route);
            number
        };
        self.output().add(&["SUB ", subject, " ", &number.to_string(), "\r\n"].map(str::as_bytes));
        Ok(Subscription { link: self.clone(), number })
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        lock(&self.0.routes).is_closing = true;
        self.output().wake_task();
    }
}

impl Subscription {
    pub(crate) fn link(&self) -> &Arc<Link> {
        &self.link
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        let route = lock(&self.link.0.routes).by_subscription.remove(&self.number);
        drop(route);
        let mut output = self.link.output();
        output.add(&["UNSUB ", &self.number.to_string(), "\r\n"].map(str::as_bytes));
        output.flush();
    }
}

impl Shared {
    fn publish(&self, to: &str, reply: &str, kind: Kind, position: u64, content: &[u8]) {
        let mut output = lock(&self.output);
        output.publish(to, reply, kind, position, &[content]);
        output.flush();
    }

    /// Ends all connections over this one.
    fn fail(&self, error: &str) {
        let _ = lock(&self.output).fail(error.into());
        let (routes, fault) = {
            let mut routes = lock(&self.routes);
            let fault = match &routes.complaint {
                Some(complaint) => Fault::Server(complaint.clone()),
                None => Fault::Server(error.into()),
            };
            let fault = routes.fault.get_or_insert(fault).clone();
            (std::mem::take(&mut routes.by_subscription), fault)
        };
        for route in routes.into_values() {
            if let Route::Pipe(pipe) = route {
                pipe.fail(&fault);
            }
        }
    }

    fn handle(&self, operation: Operation) {
        match operation {
            Operation::Message { subscription, reply, payload } => self.deliver(subscription, reply, payload),
            Operation::Unanswered { subscription } => {
                if let Some(pipe) = self.pipe(subscription) {
                    pipe.fail(&Fault::Unanswered);
                }
            }
            Operation::Ping => {
                let mut output = lock(&self.output);
                output.add(&[b"PONG\r\n"]);
                output.flush();
            }
            Operation::Error(error) => self.complain(&error),
            Operation::Info(_) | Operation::Pong | Operation::Ok => {}
        }
    }

    fn pipe(&self, subscription: u64) -> Option<Arc<Pipe>> {
        match lock(&self.routes).by_subscription.get(&subscription) {
            Some(Route::Pipe(pipe)) => Some(pipe.clone()),
            _ => None,
        }
    }

    fn deliver(&self, subscription: u64, reply: String, payload: Bytes) {
        // The server closes the link of a client that publishes to an empty or very long subject.
        let can_answer = (1..=REPLY_LENGTH_MAX).contains(&reply.len());
        let message = parse(payload).filter(|(kind, ..)| can_answer || !matches!(kind, Kind::Open | Kind::Accept));
        let openings = match lock(&self.routes).by_subscription.get(&subscription) {
            Some(Route::Listener(openings)) => openings.clone(),
            Some(Route::Pipe(pipe)) => {
                let pipe = pipe.clone();
                if pipe.receive(&reply, message).is_err() {
                    // The peer has no use for its connection.
                    self.publish(&reply, "", Kind::Refuse, 0, b"");
                }
                return;
            }
            None => return,
        };
        let accepted = match message {
            Some((Kind::Open, sendable, content)) if content == crate::message::PROTOCOL => {
                openings.try_send(Opening { peer: reply.clone(), sendable }).is_ok()
            }
            _ => false,
        };
        if !accepted && can_answer {
            self.publish(&reply, "", Kind::Refuse, 0, b"");
        }
    }

    /// Handles a complaint of the server, such as `Permissions Violation for Publish to "subject"`.
    fn complain(&self, error: &str) {
        tracing::warn!(error, "a NATS server refused an operation");
        let pipes: Vec<_> = {
            let mut routes = lock(&self.routes);
            routes.complaint = Some(error.into());
            let subject = error.split('"').nth(1);
            let concerned = |route: &Route| match route {
                Route::Pipe(pipe) if subject.is_some_and(|subject| pipe.uses(subject)) => Some(pipe.clone()),
                _ => None,
            };
            routes.by_subscription.values().filter_map(concerned).collect()
        };
        for pipe in pipes {
            pipe.fail(&Fault::Denied(error.into()));
        }
    }
}

/// Reads from the server, and writes what senders could not write themselves.
struct Task {
    shared: Arc<Shared>,
    reader: Box<dyn AsyncRead + Send + Unpin>,
    input: BytesMut,
    heard: Instant,
    quiet: Pin<Box<Sleep>>,
}

impl Task {
    async fn run(mut self) {
        let ended = poll_fn(|cx| self.poll(cx)).await;
        if let Err(error) = ended {
            self.shared.fail(&error);
            return;
        }
        // If the connection were closed with unread input, data that was sent last could be lost.
        let _ = timeout(LINGER_TIME, async {
            poll_fn(|cx| lock(&self.shared.output).poll_close(cx)).await;
            while self.reader.read_buf(&mut self.input).await.is_ok_and(|read| read > 0) {
                self.input.clear();
            }
        })
        .await;
    }

    /// Is ready when the connection has an error, or is not used any more.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), String>> {
        {
            let mut output = lock(&self.shared.output);
            output.set_task(cx);
            if output.is_blocked() {
                let _ = output.poll_flush(cx);
            }
            if let Some(error) = output.error() {
                return Poll::Ready(Err(error.into()));
            }
        }
        if let Poll::Ready(error) = self.poll_read(cx) {
            return Poll::Ready(Err(error));
        }
        while self.quiet.as_mut().poll(cx).is_ready() {
            if self.heard.elapsed() >= 2 * QUIET_MAX {
                return Poll::Ready(Err("the server does not answer".into()));
            }
            let mut output = lock(&self.shared.output);
            output.add(&[b"PING\r\n"]);
            output.flush();
            self.quiet.as_mut().reset(Instant::now() + QUIET_MAX);
        }
        let is_closing = lock(&self.shared.routes).is_closing;
        if is_closing && !lock(&self.shared.output).is_blocked() { Poll::Ready(Ok(())) } else { Poll::Pending }
    }

    fn poll_read(&mut self, cx: &mut Context<'_>) -> Poll<String> {
        for _ in 0..READS_PER_TURN {
            if self.input.capacity() - self.input.len() < READ_LENGTH / 4 {
                self.input.reserve(READ_LENGTH);
            }
            let read = match pin!(self.reader.read_buf(&mut self.input)).poll(cx) {
                Poll::Ready(Ok(0)) => return Poll::Ready("the server has closed it".into()),
                Poll::Ready(Ok(_)) => self.handle_input(),
                Poll::Ready(Err(error)) => Err(error.to_string()),
                Poll::Pending => return Poll::Pending,
            };
            if let Err(error) = read {
                return Poll::Ready(error);
            }
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    fn handle_input(&mut self) -> Result<(), String> {
        self.heard = Instant::now();
        while let Some(operation) = protocol::next(&mut self.input)? {
            self.shared.handle(operation);
        }
        Ok(())
    }
}

impl Drop for Task {
    /// The task also ends with its runtime.
    fn drop(&mut self) {
        self.shared.fail("it was closed");
    }
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
}

fn random() -> Result<u64, Fault> {
    let mut bits = [0; 8];
    getrandom::fill(&mut bits).map_err(|_| Fault::Random)?;
    Ok(u64::from_le_bytes(bits))
}
