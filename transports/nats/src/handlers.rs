//! Passes the messages that arrive over an uplink to its pipes and listeners.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
};

use actor_wire::lock;
use async_nats::{Message, StatusCode, Subject};
use tokio::sync::mpsc::Sender;

use crate::{
    fault::Fault,
    message::{Kind, PROTOCOL, parse},
    pipe::Pipe,
};

/// Longest subject that is answered. The inboxes of nodes have 40 bytes, and the server closes the uplink of a client that
/// publishes to a very long subject.
const REPLY_LENGTH_MAX: usize = 256;

/// The pipes and listeners of one uplink, by the subject at which each receives.
pub(crate) struct SubjectHandlers {
    /// The wildcard for all inboxes of the uplink.
    inboxes: Subject,
    table: Mutex<Table>,
}

#[derive(Default)]
struct Table {
    by_subject: HashMap<String, SubjectHandler>,
    /// Why the uplink has ended.
    fault: Option<Fault>,
    /// What the server complained about last. It then often closes the connection.
    complaint: Option<Arc<str>>,
}

/// Where the messages at a subject go.
#[derive(Clone)]
pub(crate) enum SubjectHandler {
    Listener(Sender<Opening>),
    Pipe(Arc<Pipe>),
}

/// The request of another node for a connection.
#[derive(Debug)]
pub(crate) struct Opening {
    /// The inbox of the other node.
    pub(crate) peer: Subject,
    /// Bytes that it allows this node to send.
    pub(crate) sendable: u64,
}

impl SubjectHandlers {
    pub(crate) fn new(inboxes: Subject) -> Self {
        Self { inboxes, table: Mutex::default() }
    }

    pub(crate) fn fault(&self) -> Option<Fault> {
        lock(&self.table).fault.clone()
    }

    pub(crate) fn complaint(&self) -> Option<Arc<str>> {
        lock(&self.table).complaint.clone()
    }

    /// Passes the messages at `subject` to `handler` from now on. Fails if the uplink has ended.
    pub(crate) fn add(&self, subject: &Subject, handler: SubjectHandler) -> Result<(), Fault> {
        let mut table = lock(&self.table);
        if let Some(fault) = &table.fault {
            return Err(fault.clone());
        }
        table.by_subject.insert(subject.to_string(), handler);
        Ok(())
    }

    pub(crate) fn remove(&self, subject: &Subject) -> Option<SubjectHandler> {
        lock(&self.table).by_subject.remove(subject.as_str())
    }

    /// Delivers a message. Returns the inbox of its sender, if the caller has to send a refusal there.
    pub(crate) fn deliver(&self, message: Message) -> Option<Subject> {
        let handler = lock(&self.table).by_subject.get(message.subject.as_str()).cloned();
        let reply = message.reply.filter(|reply| (1..=REPLY_LENGTH_MAX).contains(&reply.len()));
        let parsed = parse(message.payload);
        let is_taken = match (handler, parsed) {
            (Some(SubjectHandler::Pipe(pipe)), _) if message.status == Some(StatusCode::NO_RESPONDERS) => {
                pipe.fail(&Fault::Unanswered);
                true
            }
            (Some(SubjectHandler::Pipe(pipe)), parsed) => pipe.receive(reply.as_ref(), parsed).is_ok(),
            (Some(SubjectHandler::Listener(openings)), Some((Kind::Open, sendable, content)))
                if content == PROTOCOL =>
            {
                openings.try_send(Opening { peer: reply.clone()?, sendable }).is_ok()
            }
            _ => false,
        };
        if is_taken { None } else { reply }
    }

    /// Handles a complaint of the server, such as `Permissions Violation for Publish to "subject"`.
    pub(crate) fn complain(&self, error: &str) {
        tracing::warn!(?error, "a NATS server refused an operation");
        let mut table = lock(&self.table);
        table.complaint = Some(error.into());
        // The refused subject stands in quotes. Only what depends on that subject ends.
        let Some(subject) = error.split('"').nth(1) else { return };
        let denied = Fault::Denied(error.into());
        if subject == self.inboxes.as_str() {
            return table.end(denied);
        }
        table.by_subject.retain(|own, handler| match handler {
            // Removing a listener closes its channel, which tells it that it has ended.
            SubjectHandler::Listener(_) => own.as_str() != subject,
            SubjectHandler::Pipe(pipe) => {
                if pipe.uses(subject) {
                    pipe.fail(&denied);
                }
                true
            }
        });
    }

    /// Ends all connections and listeners.
    pub(crate) fn fail(&self, error: &str) {
        let mut table = lock(&self.table);
        let fault = Fault::Server(table.complaint.clone().unwrap_or_else(|| error.into()));
        table.end(fault);
    }
}

impl Table {
    /// Fails all pipes and removes all listeners. If the uplink has ended before, the first reason stays.
    fn end(&mut self, fault: Fault) {
        let fault = self.fault.get_or_insert(fault);
        for (_, handler) in self.by_subject.drain() {
            if let SubjectHandler::Pipe(pipe) = handler {
                pipe.fail(fault);
            }
        }
    }
}
