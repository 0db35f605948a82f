//! The pending requests of a node.

use std::{
    collections::HashMap,
    sync::{
        Mutex, MutexGuard,
        atomic::{AtomicU64, Ordering},
    },
};

use tokio::sync::oneshot;

use crate::{
    JsonSystem, SampleError, SampleId,
    wire::{Answer, Envelope, Question},
};

/// The questions that were not answered yet, by their numbers.
#[derive(Default)]
pub(crate) struct Asked {
    waiting: Mutex<HashMap<u64, Waiting>>,
    next: AtomicU64,
}

struct Waiting {
    /// The node that was asked.
    node: String,
    answer: oneshot::Sender<Answer>,
}

impl Asked {
    pub(crate) fn answered(&self, number: u64, answer: Answer) {
        if let Some(waiting) = self.lock().remove(&number) {
            let _ = waiting.answer.send(answer);
        }
    }

    /// Fails all pending requests to a node that has ended.
    pub(crate) fn gone(&self, node: &str) {
        self.lock().retain(|_, waiting| waiting.node != node);
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<u64, Waiting>> {
        self.waiting.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
}

impl JsonSystem {
    /// Asks an actor's node, and waits for the answer. Dropping the future, for example at the call's deadline, cancels
    /// the request.
    pub(crate) async fn ask(&self, actor: &SampleId, question: Question) -> Result<Answer, SampleError> {
        /// Cancels the request when it is dropped, unless the answer has arrived.
        struct TakeBack<'a>(&'a JsonSystem, u64);
        impl Drop for TakeBack<'_> {
            fn drop(&mut self) {
                let Self(system, number) = *self;
                let waiting = system.asked().lock().remove(&number);
                if let Some(Waiting { node, .. }) = waiting {
                    let _ = system.wire().send(&node, &Envelope::Cancel { from: system.node().into(), number });
                }
            }
        }

        let number = self.asked().next.fetch_add(1, Ordering::Relaxed);
        let (sender, answer) = oneshot::channel();
        self.asked().lock().insert(number, Waiting { node: actor.node.clone(), answer: sender });
        let _take_back = TakeBack(self, number);
        self.send(Some(number), actor, question)?;
        match answer.await.map_err(|_| SampleError::ProcessTerminated(actor.node.clone()))? {
            Answer::Failed(error) => Err(error),
            answer => Ok(answer),
        }
    }

    /// Sends a request. Without a number, no reply is expected.
    pub(crate) fn send(&self, number: Option<u64>, actor: &SampleId, question: Question) -> Result<(), SampleError> {
        self.wire()
            .send(&actor.node, &Envelope::Ask { from: self.node().into(), number, actor: actor.clone(), question })
    }
}
