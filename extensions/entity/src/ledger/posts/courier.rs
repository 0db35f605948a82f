//! Sends the posts of one host's entities, and runs their reply methods. A lane has one task while it sends posts, and
//! another while it runs reply methods. Lanes that only owe a confirmation share their tasks.
//!
//! A *lane* has the open posts of one sender to one receiver. When its posts have run, it *rests* for a moment, so that
//! its confirmation can travel with a new post. A *way* names a lane's posts or its reply methods, across activations.

use std::{
    collections::{HashMap, HashSet, VecDeque},
    mem,
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_core::{
    ActorSystem, AnyLocal, BoxFuture, OnceReply, Outcome, Pauses, PostAddress, PostNumber, StoredValues, SystemError,
};
use actor_wire::lock;
use futures_util::{StreamExt, stream::FuturesUnordered};
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep, sleep_until, timeout},
};

use super::{
    delivery::{Delivery, Receipt, Refusal, post_id},
    failures::{Failures, Way},
    lane::Step,
};
use crate::{EntityId, Placement, commit::committer::Committer, host::activation::Activation};

/// How long a lane without posts waits for a new one, or for another change of its entity, whose write also saves it.
const REST_TIME: Duration = Duration::from_millis(50);
/// How many lanes share a task after their rests.
const CONFIRMING_MAX: usize = 32;
/// How often a lane looks whether the post of an earlier activation has left its service.
const SERVICE_PAUSE: Duration = Duration::from_millis(20);
/// How many lanes of one host send posts to one receiver at once. The others wait in turn.
const SENDING_MAX: usize = 256;
/// The pauses for a receiver with too many results, and after how long that counts as a failure.
const BUSY_PAUSES: Pauses = Pauses::new(Duration::from_millis(5), Duration::from_millis(200));
const BUSY_TIME_MAX: Duration = Duration::from_secs(10);
/// How often a lane that pauses checks whether its activation has ended.
const CHECK_PERIOD: Duration = Duration::from_secs(1);
/// How many unused receivers, and how many entities with late receipts, are remembered.
const REMEMBERED_MAX: usize = 16 * 1024;

pub(crate) struct Courier<S: ActorSystem> {
    system: S,
    placement: Arc<dyn Placement>,
    committer: Arc<Committer<S>>,
    call_reply: CallReply<S>,
    /// The fields that the type of the senders has given up. Their posts tell the receivers.
    removed: Vec<Box<str>>,
    activation_of: ActivationOf<S>,
    /// In the order in which the rests end. A task waits for that while there are some.
    resting: Mutex<VecDeque<Rest<S>>>,
    receivers: Mutex<HashMap<PostAddress, Arc<Receiver>>>,
    /// The receipts that have outlived the activation that asked for them. Without them, an entity whose methods keep
    /// failing would never get rid of its posts.
    late: Mutex<HashMap<EntityId, Vec<(PostAddress, Receipt)>>>,
    /// The ways on which calls may outlive their activation: posts at services, and reply methods.
    entered: Mutex<HashSet<Way>>,
    pub(crate) failures: Failures,
}

/// What a host knows of a receiver.
struct Receiver {
    stamp: Mutex<PostNumber>,
    /// A lane needs one of these permits, a *turn*, to send posts to the receiver.
    turns: Semaphore,
}

/// A lane whose posts have run.
struct Rest<S: ActorSystem> {
    ends_at: Instant,
    activation: Arc<Activation<S>>,
    to: PostAddress,
    revision: u64,
}

/// The task on which a lane is sent.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LaneTask {
    Own,
    /// The lane has rested, and shares the task with other lanes. It sends only a confirmation there.
    Shared,
}

/// A post that has run, with the arguments of its reply method and its result.
pub(crate) type Answered = (PostNumber, StoredValues, StoredValues);
pub(crate) type Replying = Result<BoxFuture<'static, Result<(), SystemError>>, SystemError>;
pub(crate) type CallReply<S> = fn(&AnyLocal<S>, &Answered, Box<dyn FnOnce() -> bool + Send>) -> Replying;
/// Returns the latest activation of the entity with a key.
type ActivationOf<S> = Box<dyn Fn(&str) -> Option<Arc<Activation<S>>> + Send + Sync>;

impl<S: ActorSystem> Courier<S> {
    pub(crate) fn new(
        system: S,
        placement: Arc<dyn Placement>,
        committer: Arc<Committer<S>>,
        call_reply: CallReply<S>,
        removed: &[Box<str>],
        activation_of: ActivationOf<S>,
    ) -> Arc<Self> {
        Arc::new(Self {
            system,
            placement,
            committer,
            call_reply,
            removed: removed.into(),
            activation_of,
            resting: Mutex::default(),
            receivers: Mutex::default(),
            late: Mutex::default(),
            entered: Mutex::default(),
            failures: Failures::default(),
        })
    }

    /// Returns the latest stamp that this host has from a receiver. Posts carry it: `posts/mod.rs` explains why.
    pub(crate) fn stamp_of(&self, to: &PostAddress) -> PostNumber {
        lock(&self.receivers).get(to).map(|receiver| *lock(&receiver.stamp)).unwrap_or_default()
    }

    /// Returns `true` if an entity has open posts, and the latest attempt has failed for each of their receivers.
    pub(crate) fn is_stuck(&self, activation: &Activation<S>) -> bool {
        let fails = |to: &PostAddress| {
            self.failures.latest(&Way::of_posts(&activation.id, to)).is_some()
                || self.failures.latest(&Way::of_replies(&activation.id, to)).is_some()
        };
        activation.with_ledger(|open| open.ledger.outbox.has_work() && open.ledger.outbox.receivers().all(fails))
            == Some(true)
    }

    /// Starts the tasks that an entity's lanes lack.
    pub(crate) fn start(self: &Arc<Self>, activation: &Arc<Activation<S>>) {
        let mut ways = Vec::new();
        activation.with_ledger(|open| {
            for to in open.ledger.outbox.take_stirred() {
                let Some(lane) = open.ledger.outbox.lane(&to) else { continue };
                if lane.starts() {
                    ways.push(Way::of_posts(&activation.id, &to));
                }
                if lane.starts_replying() {
                    ways.push(Way::of_replies(&activation.id, &to));
                }
            }
        });
        for way in ways {
            self.begin(activation.clone(), way);
        }
    }

    /// Starts the task that sends a lane's posts, or the one that runs its reply methods.
    fn begin(self: &Arc<Self>, activation: Arc<Activation<S>>, way: Way) {
        let me = self.clone();
        let task: BoxFuture<'static, ()> = if way.is_reply {
            Box::pin(async move { me.reply(&activation, &way).await.unwrap_or_default() })
        } else {
            Box::pin(async move { me.send(&activation, &way, LaneTask::Own).await.unwrap_or_default() })
        };
        drop(self.system.execute(task));
    }

    /// Gives an entity the receipts that its earlier activations have asked for.
    pub(crate) fn take_late_receipts(&self, activation: &Activation<S>) {
        let late = lock(&self.late).remove(&activation.id);
        for (to, receipt) in late.into_iter().flatten() {
            // If the post is not there, the receipt may be from before a restore.
            activation.change_ledger(|open, _| {
                let is_open =
                    open.ledger.outbox.lane(&to).zip(receipt.ran).is_some_and(|(lane, ran)| lane.has_post(ran));
                is_open && open.take_receipt(&to, &receipt)
            });
        }
    }

    /// Sends the posts of a lane until it has none. Returns `None` if the activation ends before.
    async fn send(self: &Arc<Self>, activation: &Arc<Activation<S>>, way: &Way, task: LaneTask) -> Option<()> {
        let has_rested = task == LaneTask::Shared;
        let to = &way.receiver;
        let is_to_service = to.kind().is_none();
        let sender = activation.id.actor_id().node().to_bits();
        let receiver = self.receiver(to);
        let mut turn = None;
        let mut busy = None;
        let mut may_confirm = has_rested;
        loop {
            self.pause(activation, way).await?;
            let step = activation.with_ledger(|open| open.ledger.outbox.next_step(to, mem::take(&mut may_confirm)));
            let (has_posts, owes_confirmation) = match step?? {
                // The method of a post may run on this task, and must not hold up other senders.
                Step::Send { has_posts: true, .. } if has_rested => {
                    self.begin(activation.clone(), way.clone());
                    return Some(());
                }
                Step::Send { has_posts, owes_confirmation } => (has_posts, owes_confirmation),
                Step::Rest(revision) => {
                    self.rest(activation.clone(), to.clone(), revision);
                    return Some(());
                }
            };
            // A lane that owes a confirmation must not wait for a turn. The lanes that have the turns may be waiting
            // for the room that this confirmation frees at the receiver. Without a turn, the lane sends only the
            // confirmation.
            turn = match turn.take() {
                _ if !has_posts => None,
                Some(kept) => Some(kept),
                None if owes_confirmation => receiver.turns.try_acquire().ok(),
                None => receiver.turns.acquire().await.ok(),
            };
            // A service keeps no marks, so it gets one post at a time.
            let count = match turn {
                None => 0,
                Some(_) if is_to_service => 1,
                Some(_) => Delivery::POSTS_MAX,
            };
            let _at_service = if is_to_service { Some(self.enter_service(activation, way).await?) } else { None };
            let (delivery, revision) = activation.with_ledger(|open| open.delivery(to, sender, count))??;
            if !self.committer.saved(activation, revision).await {
                return None;
            }
            // If the last write was too long ago, the lane is saved again first, to show that this is still the owner.
            if !activation.with_ledger(|open| open.may_send(to))? {
                if !activation.is_running() {
                    return None;
                }
                may_confirm = has_rested;
                continue;
            }
            let first = delivery.posts.first().map(|post| post.number);
            let done = delivery.done;
            let mut receipt = self.deliver(to, delivery).await.unwrap_or_else(|error| Receipt {
                refusal: Some(Refusal::of(&error)),
                stamp: *lock(&receiver.stamp),
                ..Receipt::default()
            });
            *lock(&receiver.stamp) = receipt.stamp;
            let confirmed = if first.is_none() && receipt.refusal.is_none() { done } else { None };
            let taken = activation.change_ledger(|open, _| match confirmed {
                Some(done) => open.confirmed(to, done),
                None => open.take_receipt(to, &receipt),
            });
            if first.is_some() && receipt.ran >= first {
                self.failures.succeeded(way);
            }
            let refusal = receipt.refusal.clone();
            // After a stale stamp the lane keeps its turn, and sends again with the new one.
            if !matches!(refusal, Some(Refusal::Stale)) {
                turn = None;
            }
            let method = || {
                let next = first.and_then(|_| activation.with_ledger(|open| open.next_method(to, receipt.ran))?);
                next.unwrap_or_else(|| "the confirmation of a post".into())
            };
            match refusal {
                None => self.failures.succeeded(way),
                Some(Refusal::Stale) => {}
                Some(Refusal::Failed { why, is_passing }) => self.failures.failed(way, &method(), &why, is_passing),
                // The receiver has made progress, so the lane needs no pause.
                Some(Refusal::Busy) if receipt.ran >= first => {}
                Some(Refusal::Busy) => {
                    let (since, pauses) = busy.get_or_insert((Instant::now(), BUSY_PAUSES));
                    if since.elapsed() > BUSY_TIME_MAX {
                        let is_passing = true;
                        self.failures.failed(
                            way,
                            &method(),
                            "the receiver has too many results to confirm",
                            is_passing,
                        );
                    }
                    sleep(pauses.take()).await;
                    if !activation.is_running() {
                        return None;
                    }
                    continue;
                }
            }
            busy = None;
            // The activation has ended meanwhile, so the next one has to take the receipt.
            if taken.is_none() {
                receipt.refusal = None;
                // If a change was lost, the store may have been restored, and an entity may have lost what the receipt
                // reports.
                if !activation.is_lost() || is_to_service {
                    self.keep_late(way, receipt);
                }
                return None;
            }
            self.start(activation);
        }
    }

    /// Queues a lane for the end of its rest. The first such lane starts the task that ends the rests.
    fn rest(self: &Arc<Self>, activation: Arc<Activation<S>>, to: PostAddress, revision: u64) {
        let mut resting = lock(&self.resting);
        resting.push_back(Rest { ends_at: Instant::now() + REST_TIME, activation, to, revision });
        let is_first = resting.len() == 1;
        drop(resting);
        if is_first {
            drop(self.system.execute(Box::pin(self.clone().end_rests())));
        }
    }

    /// Saves each lane after its rest, unless another write has, and sends its confirmation. Ends with the last rest.
    async fn end_rests(self: Arc<Self>) {
        let mut next = lock(&self.resting).front().map(|rest| rest.ends_at);
        while let Some(ends_at) = next {
            sleep_until(ends_at).await;
            let ended: Vec<_> = {
                let now = Instant::now();
                let mut resting = lock(&self.resting);
                let count = resting.partition_point(|rest| rest.ends_at <= now);
                next = resting.get(count).map(|rest| rest.ends_at);
                resting.drain(..count).collect()
            };
            let mut confirming = Vec::new();
            for Rest { activation, to, revision, .. } in ended {
                let starts = activation
                    .change_ledger(|open, _| open.ledger.outbox.lane(&to).is_some_and(|lane| lane.ends_rest(revision)));
                if activation.flush_revision(revision) {
                    self.committer.save(activation.clone());
                }
                if starts == Some(true) {
                    let way = Way { sender: activation.id.clone(), receiver: to, is_reply: false };
                    confirming.push((activation, way));
                }
                if confirming.len() == CONFIRMING_MAX {
                    self.confirm(mem::take(&mut confirming));
                }
            }
            if !confirming.is_empty() {
                self.confirm(confirming);
            }
        }
    }

    /// Sends the confirmations of lanes that have rested. They share a task, because spawning a task costs about as
    /// much as a confirmation.
    fn confirm(self: &Arc<Self>, lanes: Vec<(Arc<Activation<S>>, Way)>) {
        let me = self.clone();
        drop(self.system.execute(Box::pin(async move {
            // Each future owns its activation, so that a lane which keeps failing does not keep those of others.
            let me = &me;
            let send = |(activation, way)| async move { me.send(&activation, &way, LaneTask::Shared).await };
            lanes.into_iter().map(send).collect::<FuturesUnordered<_>>().count().await;
        })));
    }

    /// Sends a delivery to its receiver, within the time limit for deliveries.
    async fn deliver(&self, to: &PostAddress, mut delivery: Delivery) -> Result<Receipt, SystemError> {
        delivery.note_removed(&self.removed);
        let after = Delivery::TIME_MAX;
        let late = SystemError::Deadline { after, outcome: Outcome::Unknown };
        timeout(after, self.placement.deliver(to, delivery)).await.unwrap_or(Err(late))
    }

    /// Runs the reply methods of a lane until it has none. Returns `None` if the activation ends before.
    async fn reply(self: &Arc<Self>, activation: &Arc<Activation<S>>, way: &Way) -> Option<()> {
        loop {
            self.pause(activation, way).await?;
            let mut replies = activation.with_ledger(|open| open.take_up_replies(&way.receiver))?;
            if replies.is_empty() {
                return Some(());
            }
            for (_, own, _) in &mut replies {
                own.signature.note_removed(&self.removed);
            }
            // Returns the reason if a post has run, but its result is lost. Its reply method cannot be called then.
            let lost = |(_, _, result): &Answered| OnceReply::split_posted(result.bytes.clone()).err();
            if lost(&replies[0]).is_some() {
                let lost: Vec<_> = replies.iter().map_while(|answered| Some((answered, lost(answered)?))).collect();
                self.leave_out(activation, way, &lost).await?;
                continue;
            }
            // The reply methods are queued even if the activation has ended, and then run in the next one. Otherwise a
            // caller that finds no room for its post could end each activation before this task gets to run.
            let _entered = if activation.is_running() {
                None
            } else {
                let entered = self.enter(way)?;
                if activation.is_lost() {
                    return None;
                }
                Some(entered)
            };
            let actor = activation.actor()?;
            let mut calls = Vec::new();
            for answered in replies.iter().take_while(|answered| lost(answered).is_none()) {
                let me = self.clone();
                let activation = activation.clone();
                let to = way.receiver.clone();
                let number = answered.0;
                let is_next = move || me.begins_reply(activation, &to, number);
                calls.push((self.call_reply)(&actor, answered, Box::new(is_next)));
                if calls.last().is_some_and(Result::is_err) {
                    break;
                }
            }
            drop(actor);
            for (call, (_, own, _)) in calls.into_iter().zip(&replies) {
                let result = match call {
                    Ok(running) => running.await,
                    Err(error) => Err(error),
                };
                match result.map_err(|error| Refusal::of(&error)) {
                    Err(Refusal::Failed { why, is_passing }) => {
                        self.failures.failed(way, &own.signature.name(), &why, is_passing);
                        break;
                    }
                    _ if activation.is_running() => self.failures.succeeded(way),
                    _ => {}
                }
            }
            if !activation.is_running() {
                return None;
            }
        }
    }

    /// Returns `true` if a reply method is to run now, in the activation that has queued it or in a later one.
    fn begins_reply(&self, queued_by: Arc<Activation<S>>, to: &PostAddress, number: PostNumber) -> bool {
        let latest = if queued_by.is_running() { Some(queued_by) } else { (self.activation_of)(queued_by.id.key()) };
        latest.and_then(|it| it.change_ledger(|open, _| open.ledger.outbox.begins_reply(to, number))) == Some(true)
    }

    /// Removes and reports posts that have run without a result, each with the reason.
    async fn leave_out(&self, activation: &Arc<Activation<S>>, way: &Way, lost: &[(&Answered, String)]) -> Option<()> {
        let revision = activation.change_ledger(|open, _| {
            for ((number, ..), _) in lost {
                open.ledger.outbox.remove(&way.receiver, *number);
            }
            open.rewrite()
        })?;
        // Reported only once the removal is durable, because a former owner also finds results missing.
        if !self.committer.saved(activation, revision).await {
            return None;
        }
        for ((number, own, _), why) in lost {
            let id = post_id(activation.id.actor_id().node().to_bits(), *number);
            self.failures.has_lost(way, &id, &own.signature.name(), why);
        }
        Some(())
    }

    /// Waits until a lane that has failed may try again. Returns `None` if the activation ends meanwhile.
    async fn pause(&self, activation: &Activation<S>, way: &Way) -> Option<()> {
        while let Some(again_at) = self.failures.pause_end(way).filter(|at| *at > Instant::now()) {
            sleep_until(again_at.min(Instant::now() + CHECK_PERIOD)).await;
            if !activation.is_running() {
                return None;
            }
        }
        Some(())
    }

    /// Waits until no earlier activation has a post of this lane at its service.
    async fn enter_service<'a>(
        self: &'a Arc<Self>,
        activation: &Arc<Activation<S>>,
        way: &'a Way,
    ) -> Option<Entered<'a>> {
        let entered = loop {
            if let Some(entered) = self.enter(way) {
                break entered;
            }
            sleep(SERVICE_PAUSE).await;
            if !activation.is_running() {
                return None;
            }
        };
        if activation.is_running() {
            self.take_late_receipts(activation);
            self.start(activation);
        }
        Some(entered)
    }

    /// Reserves a way for this task, until the result is dropped. Returns `None` if another task has entered it.
    fn enter<'a>(&'a self, way: &'a Way) -> Option<Entered<'a>> {
        let is_free = lock(&self.entered).insert(way.clone());
        if is_free { Some(Entered(&self.entered, way)) } else { None }
    }

    /// Keeps a receipt for the sender's next activation, and has the sender woken to take it.
    fn keep_late(&self, way: &Way, receipt: Receipt) {
        if receipt.ran.is_none() {
            return;
        }
        let mut late = lock(&self.late);
        if late.len() >= REMEMBERED_MAX {
            late.clear();
        }
        let of_sender = late.entry(way.sender.clone()).or_default();
        of_sender.retain(|(to, _)| *to != way.receiver);
        of_sender.push((way.receiver.clone(), receipt));
        drop(late);
        self.committer.alarm().set_again(way.sender.clone());
    }

    /// Returns what this host knows of a receiver. If the table is full, forgets the receivers that no lane is sending
    /// to.
    fn receiver(&self, to: &PostAddress) -> Arc<Receiver> {
        let mut receivers = lock(&self.receivers);
        if let Some(known) = receivers.get(to) {
            return known.clone();
        }
        if receivers.len() >= REMEMBERED_MAX && receivers.len() == receivers.capacity() {
            receivers.retain(|_, receiver| Arc::strong_count(receiver) > 1);
            let used = receivers.len();
            receivers.reserve(used);
        }
        let new = Arc::new(Receiver { stamp: Mutex::default(), turns: Semaphore::new(SENDING_MAX) });
        receivers.insert(to.clone(), new.clone());
        new
    }
}

/// Keeps other tasks off a way.
struct Entered<'a>(&'a Mutex<HashSet<Way>>, &'a Way);

impl Drop for Entered<'_> {
    fn drop(&mut self) {
        lock(self.0).remove(self.1);
    }
}
