//! Takes the calls of a stream's actor to the task of its end.

use std::{collections::BTreeMap, sync::Mutex};

use actor_wire::lock;
use tokio::sync::mpsc;

use super::message::{Answer, Request};
use crate::Header;

/// The two ends take turns, so a second request can wait only while the first one is being answered.
const LENGTH_MAX: usize = 2;

/// The open inboxes, by their keys. A call finds only the cell of its actor, which has no place for one.
static INBOXES: Mutex<BTreeMap<usize, mpsc::Sender<Request>>> = Mutex::new(BTreeMap::new());

/// The way to the task of one end.
pub(crate) struct Requests(mpsc::Sender<Request>);

impl Requests {
    pub(super) fn channel() -> (Self, mpsc::Receiver<Request>) {
        let (sender, receiver) = mpsc::channel(LENGTH_MAX);
        (Self(sender), receiver)
    }
}

/// Takes requests under a key, until it is dropped.
pub(super) struct Inbox {
    key: usize,
}

impl Inbox {
    pub(super) fn open(key: usize, Requests(sender): Requests) -> Self {
        lock(&INBOXES).insert(key, sender);
        Self { key }
    }

    /// Passes on the call with this header. Dropping `answer` fails the call, if the inbox is closed or full.
    pub(super) fn deliver(key: usize, header: &Header, answer: Answer) {
        let sender = lock(&INBOXES).get(&key).cloned();
        if let Some(sender) = sender
            && let Some(request) = Request::read(header, answer)
        {
            let _ = sender.try_send(request);
        }
    }
}

impl Drop for Inbox {
    fn drop(&mut self) {
        // The last sender may drop requests, whose answers run the system's code. So it outlives the lock.
        let _sender = lock(&INBOXES).remove(&self.key);
    }
}
