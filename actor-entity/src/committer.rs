//! Sends what many entities want of a store in shared batches.

use std::{
    mem,
    pin::pin,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use actor_core::{ActorSystem, BoxFuture, NodeId, Outcome};
use tokio::{
    sync::{Notify, oneshot},
    time::timeout,
};

use crate::{
    Change, Claim, Claimed, EntityId, Epoch, Saved, StateStore, StoreError, activation::Activation, reminders::Alarm,
};

/// Maximum number of entities in one batch.
pub(crate) const BATCH_MAX: usize = 4096;

/// Collects requests while the store is busy with earlier ones. Runs a task only while there is something to do.
pub(crate) struct Committer<S: ActorSystem> {
    /// `None` once the node has closed, so that the store can be opened again.
    store: Mutex<Option<Arc<dyn StateStore>>>,
    owner: NodeId,
    system: S,
    /// Time limit for each request to the store.
    timeout: Duration,
    queue: Mutex<Queue<S>>,
    /// Set for the reminders that are saved.
    alarm: Arc<Alarm>,
    /// Notified when nothing is left to do.
    emptied: Notify,
}

struct Queue<S: ActorSystem> {
    changed: Vec<Arc<Activation<S>>>,
    released: Vec<((EntityId, Epoch), oneshot::Sender<()>)>,
    claims: Vec<(Claim, oneshot::Sender<Result<Claimed, StoreError>>)>,
    is_running: bool,
}

impl<S: ActorSystem> Committer<S> {
    pub(crate) fn new(store: Option<Arc<dyn StateStore>>, owner: NodeId, system: S, timeout: Duration) -> Arc<Self> {
        let queue = Queue { changed: Vec::new(), released: Vec::new(), claims: Vec::new(), is_running: false };
        Arc::new(Self {
            store: Mutex::new(store),
            owner,
            system,
            timeout,
            queue: Mutex::new(queue),
            alarm: Arc::default(),
            emptied: Notify::new(),
        })
    }

    /// Queues an activation with changes, or with replies that wait for earlier ones.
    pub(crate) fn save(self: &Arc<Self>, activation: Arc<Activation<S>>) {
        self.add(|queue| queue.changed.push(activation));
    }

    /// Gives an entity up, after its changes are saved. The result completes when that is done.
    pub(crate) fn release(self: &Arc<Self>, id: EntityId, epoch: Epoch) -> oneshot::Receiver<()> {
        let (sender, receiver) = oneshot::channel();
        self.add(|queue| queue.released.push(((id, epoch), sender)));
        receiver
    }

    /// Claims an entity, after earlier changes of it are saved.
    pub(crate) async fn claim(self: &Arc<Self>, claim: Claim) -> Result<Claimed, StoreError> {
        let (sender, receiver) = oneshot::channel();
        self.add(|queue| queue.claims.push((claim, sender)));
        receiver.await.unwrap_or_else(|_| Err(StoreError::new("the node is shutting down")))
    }

    /// Claims several entities, without waiting for their earlier changes.
    pub(crate) async fn claim_now(&self, claims: Vec<Claim>) -> Result<Vec<Claimed>, StoreError> {
        self.within_limit(|store| store.claim(self.owner, claims)).await
    }

    pub(crate) fn alarm(&self) -> &Arc<Alarm> {
        &self.alarm
    }

    /// Returns entities whose reminders are due.
    pub(crate) async fn due(&self, now: u64, limit: usize) -> Result<Vec<EntityId>, StoreError> {
        self.within_limit(|store| store.due(now, limit)).await
    }

    /// Gives the store up. Later requests fail.
    pub(crate) fn close(&self) {
        let store = self.store.lock().unwrap_or_else(|poisoned| poisoned.into_inner()).take();
        drop(store);
    }

    /// Waits until nothing is queued.
    pub(crate) async fn all_done(&self) {
        loop {
            let mut emptied = pin!(self.emptied.notified());
            emptied.as_mut().enable();
            if !self.lock().is_running {
                return;
            }
            emptied.await;
        }
    }

    fn add(self: &Arc<Self>, add: impl FnOnce(&mut Queue<S>)) {
        let starts = {
            let mut queue = self.lock();
            add(&mut queue);
            !mem::replace(&mut queue.is_running, true)
        };
        if starts {
            let running = Running { committer: self.clone(), is_over: false };
            // Without a runtime the task is dropped, which fails all requests.
            drop(self.system.execute(Box::pin(run(running))));
        }
    }

    async fn save_all(&self, changed: Vec<Arc<Activation<S>>>) {
        let mut changes = Vec::with_capacity(changed.len());
        let mut waiting = Vec::with_capacity(changed.len());
        let mut unchanged = Vec::new();
        for activation in changed {
            let (record, replies) = activation.take();
            match record {
                Some(record) => {
                    changes.push(Change { id: activation.id.clone(), epoch: activation.epoch, record });
                    waiting.push((activation, replies));
                }
                None => unchanged.push((activation, replies)),
            }
        }
        // Their earlier changes were part of earlier batches.
        for (activation, replies) in unchanged {
            activation.reply_unwritten(replies);
        }
        if changes.is_empty() {
            return;
        }
        let reminders: Vec<_> = changes.iter().filter_map(|change| change.record.remind_at).collect();
        match self.within_limit(|store| store.save(changes)).await {
            Ok(results) if results.len() == waiting.len() => {
                self.alarm.set(&reminders);
                for ((activation, replies), saved) in waiting.into_iter().zip(results) {
                    match saved {
                        Saved::Written => replies.into_iter().for_each(|reply| reply.finish(Ok(()))),
                        Saved::Fenced => {
                            activation.lose(replies, "another node has taken the entity over", Outcome::NotExecuted);
                        }
                    }
                }
            }
            result => {
                let why = match result {
                    Ok(_) => "the store has not answered for each change".to_owned(),
                    Err(error) => error.to_string(),
                };
                tracing::warn!(%why, "changes of {} entities could not be saved", waiting.len());
                for (activation, replies) in waiting {
                    activation.lose(replies, &why, Outcome::Unknown);
                }
            }
        }
    }

    async fn release_all(&self, released: Vec<((EntityId, Epoch), oneshot::Sender<()>)>) {
        if released.is_empty() {
            return;
        }
        let (released, _senders): (Vec<_>, Vec<_>) = released.into_iter().unzip();
        // If this fails, the next owner takes the entities over.
        if let Err(error) = self.within_limit(|store| store.release(released)).await {
            tracing::debug!(%error, "entities could not be released");
        }
    }

    async fn claim_all(&self, claims: Vec<(Claim, oneshot::Sender<Result<Claimed, StoreError>>)>) {
        if claims.is_empty() {
            return;
        }
        let (claims, senders): (Vec<_>, Vec<_>) = claims.into_iter().unzip();
        let mut results = match self.claim_now(claims).await {
            Ok(results) => results.into_iter().map(Ok).collect(),
            Err(error) => vec![Err(error); senders.len()],
        }
        .into_iter();
        for sender in senders {
            let missing = || Err(StoreError::new("the store has not answered for each claim"));
            // The entity may have given up.
            let _ = sender.send(results.next().unwrap_or_else(missing));
        }
    }

    async fn within_limit<T>(
        &self,
        request: impl for<'a> FnOnce(&'a dyn StateStore) -> BoxFuture<'a, Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let store = self.store.lock().unwrap_or_else(|poisoned| poisoned.into_inner()).clone();
        let store = store.ok_or_else(|| StoreError::new("the node is shutting down"))?;
        let late =
            || StoreError::new(format_args!("the store has not answered within {} ms", self.timeout.as_millis()));
        timeout(self.timeout, request(&*store)).await.unwrap_or_else(|_| Err(late()))
    }

    fn lock(&self) -> MutexGuard<'_, Queue<S>> {
        self.queue.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
}

/// Stands for the committer's task. If that is dropped before its end, all requests fail.
struct Running<S: ActorSystem> {
    committer: Arc<Committer<S>>,
    is_over: bool,
}

async fn run<S: ActorSystem>(mut running: Running<S>) {
    let committer = running.committer.clone();
    loop {
        let (batches, released, claims) = {
            let mut queue = committer.lock();
            let Queue { changed, released, claims, is_running } = &mut *queue;
            if changed.is_empty() && released.is_empty() && claims.is_empty() {
                *is_running = false;
                running.is_over = true;
                break;
            }
            let claims = claims.drain(..claims.len().min(BATCH_MAX)).collect();
            (changed.len().div_ceil(BATCH_MAX), mem::take(released), claims)
        };
        // Releases and claims wait for the changes that were queued before them, but not for later ones.
        for _ in 0..batches {
            let batch = {
                let changed = &mut committer.lock().changed;
                changed.drain(..changed.len().min(BATCH_MAX)).collect()
            };
            committer.save_all(batch).await;
        }
        committer.release_all(released).await;
        committer.claim_all(claims).await;
    }
    committer.emptied.notify_waiters();
}

impl<S: ActorSystem> Drop for Running<S> {
    fn drop(&mut self) {
        if self.is_over {
            return;
        }
        let (changed, _claims) = {
            let mut queue = self.committer.lock();
            queue.is_running = false;
            (mem::take(&mut queue.changed), mem::take(&mut queue.claims))
        };
        for activation in changed {
            let (_, replies) = activation.take();
            activation.lose(replies, "the node is shutting down", Outcome::NotExecuted);
        }
        self.committer.emptied.notify_waiters();
    }
}
