//! Admits the requests of a stream's reader, and takes its pulls to the task of the source.

use std::{collections::BTreeMap, future::ready, sync::Mutex};

use actor_wire::lock;
use bytes::Bytes;
use tokio::sync::{mpsc, oneshot};

use super::{
    address::Secret,
    message::{Action, Part, Pull, Request, Response, encode},
};
use crate::{BoxFuture, Postcard, SystemError};

/// A reader pulls one part at a time, so a second pull waits only if a system has repeated the first.
const LENGTH_MAX: usize = 2;

/// The open inboxes, by their keys. A request finds only the cell of its actor, which has no place for one.
static INBOXES: Mutex<BTreeMap<usize, Entrance>> = Mutex::new(BTreeMap::new());

struct Entrance {
    secret: Secret,
    /// The reader whose request has come first.
    reader: Option<u64>,
    pulls: mpsc::Sender<PendingPull>,
}

pub(super) struct PendingPull {
    pub(super) pull: Pull,
    pub(super) reply: oneshot::Sender<Result<Part, SystemError>>,
}

/// Takes pulls under a key, until it is dropped.
pub(super) struct Inbox {
    key: usize,
    pulls: mpsc::Receiver<PendingPull>,
}

impl Inbox {
    pub(super) fn open(key: usize, secret: Secret) -> Self {
        let (sender, pulls) = mpsc::channel(LENGTH_MAX);
        lock(&INBOXES).insert(key, Entrance { secret, reader: None, pulls: sender });
        Self { key, pulls }
    }

    pub(super) async fn next(&mut self) -> Option<PendingPull> {
        self.pulls.recv().await
    }
}

impl Drop for Inbox {
    fn drop(&mut self) {
        lock(&INBOXES).remove(&self.key);
    }
}

/// The actor for which a request has arrived.
pub(super) trait Addressee {
    /// Returns the key of the actor's inbox, whether it has one or not.
    fn key(&self) -> usize;
    /// Returns the error for an id that no actor has.
    fn unknown(&self) -> SystemError;
    fn stop(&self);
}

/// Delivers a request at once, and returns the future of its reply.
pub(super) fn deliver(actor: &dyn Addressee, request: &[u8]) -> BoxFuture<'static, Result<Bytes, SystemError>> {
    match admit(actor, request) {
        Ok((Action::Pull(pull), pulls)) => Box::pin(enqueue(pull, &pulls)),
        Ok((Action::Close, _)) => {
            actor.stop();
            Box::pin(ready(Ok(encode(&Response::Closed))))
        }
        Err(error) => Box::pin(ready(Err(error))),
    }
}

/// Admits only the stream's first reader. A request without the secret changes nothing, and does not learn that the actor exists.
fn admit(actor: &dyn Addressee, request: &[u8]) -> Result<(Action, mpsc::Sender<PendingPull>), SystemError> {
    let Ok(Request { secret, reader, action }) = Postcard::read_own(request) else { return Err(actor.unknown()) };
    let mut inboxes = lock(&INBOXES);
    let Some(entrance) = inboxes.get_mut(&actor.key()).filter(|entrance| entrance.secret.matches(secret)) else {
        // Printing the id runs the system's code.
        drop(inboxes);
        return Err(actor.unknown());
    };
    if *entrance.reader.get_or_insert(reader) != reader {
        return Err(refusal("the stream has another reader"));
    }
    Ok((action, entrance.pulls.clone()))
}

fn enqueue(pull: Pull, pulls: &mpsc::Sender<PendingPull>) -> impl Future<Output = Result<Bytes, SystemError>> + use<> {
    let (reply, part) = oneshot::channel();
    let is_full = matches!(pulls.try_send(PendingPull { pull, reply }), Err(mpsc::error::TrySendError::Full(_)));
    async move {
        if is_full {
            return Err(SystemError::Overloaded { what: "too many pulls wait for a stream".into() });
        }
        let response = match part.await {
            Ok(part) => Response::Part(part?),
            Err(_) => Response::Closed,
        };
        Ok(encode(&response))
    }
}

/// Returns the error for a request that has the secret, but breaks the rules.
pub(super) fn refusal(why: &str) -> SystemError {
    SystemError::BadArguments { method: "the pull of a stream".into(), why: why.into() }
}
