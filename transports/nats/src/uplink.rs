//! The connection to a NATS server, which all connections of a node to that server share.

use std::sync::Arc;

use async_nats::Subject;
use tokio::sync::{
    Semaphore,
    mpsc::{Sender, UnboundedSender, unbounded_channel},
};

use crate::{
    driver::{Command, Driver},
    fault::Fault,
    handlers::{Opening, SubjectHandler, SubjectHandlers},
    message::{Kind, compose},
    pipe::{Budget, Pipe},
    servers::{Server, Servers},
};

/// Messages with data that wait for the client before senders have to wait.
const QUEUED_MAX: usize = 64;

/// A connection to a server. Dropping it closes the connection, behind all that was sent.
pub(crate) struct Uplink {
    /// What all inboxes of this uplink begin with.
    prefix: String,
    /// Longest payload that the server accepts.
    pub(crate) payload_length_max: usize,
    pub(crate) budget: Arc<Budget>,
    /// A permit for each message with data that may be queued.
    pub(crate) room: Arc<Semaphore>,
    pub(crate) handlers: Arc<SubjectHandlers>,
    commands: UnboundedSender<Command>,
}

/// Receives the messages at a subject until it is dropped.
pub(crate) struct Subscription {
    uplink: Arc<Uplink>,
    subject: Subject,
}

impl Uplink {
    pub(crate) fn start(server: Server, servers: Arc<Servers>) -> Result<Self, Fault> {
        let prefix = format!("_INBOX.{:016x}", random()?);
        let inboxes = Subject::from(format!("{prefix}.*"));
        let handlers = Arc::new(SubjectHandlers::new(inboxes.clone()));
        let payload_length_max = server.client.max_payload();
        let (commands, received) = unbounded_channel();
        tokio::spawn(Driver::new(server, servers, handlers.clone()).run(received));
        let budget = Arc::new(Budget::new());
        let room = Arc::new(Semaphore::new(QUEUED_MAX));
        let uplink = Self { prefix, payload_length_max, budget, room, handlers, commands };
        uplink.send(Command::Subscribe(inboxes));
        Ok(uplink)
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.handlers.fault().is_some()
    }

    /// Returns a new subject for one end of a connection. Others cannot guess it.
    pub(crate) fn new_inbox(&self) -> Result<Subject, Fault> {
        Ok(format!("{}.{:016x}", self.prefix, random()?).into())
    }

    /// Publishes a short message without waiting for room.
    pub(crate) fn publish(&self, to: &Subject, reply: Option<&Subject>, kind: Kind, position: u64, content: &[u8]) {
        self.send(Command::Publish(compose(to, reply, kind, position, &[content]), None));
    }

    /// Queues a command. If the uplink has ended, its pipes report why.
    pub(crate) fn send(&self, command: Command) {
        let _ = self.commands.send(command);
    }

    /// Passes on the requests for connections that arrive at a subject.
    pub(crate) fn listen(self: &Arc<Self>, subject: &str, openings: Sender<Opening>) -> Result<Subscription, Fault> {
        let subscription = self.add(subject.to_owned().into(), SubjectHandler::Listener(openings))?;
        self.send(Command::Subscribe(subscription.subject.clone()));
        Ok(subscription)
    }

    /// Passes all messages that arrive at the pipe's inbox to it.
    pub(crate) fn attach(self: &Arc<Self>, pipe: &Arc<Pipe>) -> Result<Subscription, Fault> {
        self.add(pipe.inbox().clone(), SubjectHandler::Pipe(pipe.clone()))
    }

    fn add(self: &Arc<Self>, subject: Subject, handler: SubjectHandler) -> Result<Subscription, Fault> {
        self.handlers.add(&subject, handler)?;
        Ok(Subscription { uplink: self.clone(), subject })
    }
}

impl Subscription {
    pub(crate) fn uplink(&self) -> &Arc<Uplink> {
        &self.uplink
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        // A pipe has no subscription of its own at the server: one wildcard covers all inboxes.
        if !matches!(self.uplink.handlers.remove(&self.subject), Some(SubjectHandler::Pipe(_))) {
            self.uplink.send(Command::Unsubscribe(self.subject.clone()));
        }
    }
}

fn random() -> Result<u64, Fault> {
    getrandom::u64().map_err(|_| Fault::Random)
}
