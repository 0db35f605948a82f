//! One evaluation of a live method for all equal subscriptions of a node.
//!
//! A *feed* is this node's watch of one entity. A new subscriber asks it for a numbered *check*. A value that is read
//! after that check is at least as new as all that the subscriber can have seen before.

use std::{any::Any, fmt, pin::pin, sync::Arc};

use actor_core::{BoxFuture, CallScope, MethodInfo, NodeId, Pauses, Place, SystemError};
use bytes::Bytes;
use tokio::{
    sync::watch::{Receiver, Sender, channel},
    time::sleep,
};

use super::{
    audience::Audience,
    feed::{Feed, Visit, is_final},
    subscriber::Subscriber,
};
use crate::{
    node::{Inner, Node, extension::Extension},
    runtime::before,
    weak_table::WeakTable,
};

/// How a live method is read.
pub struct LiveReads {
    /// Equal for subscriptions whose reads differ at most in their metadata. It has the arguments and the encoding.
    pub key: Vec<u8>,
    /// Calls the method where its entity runs, with the metadata of a scope.
    pub evaluate: Evaluate,
}

type Evaluate =
    Box<dyn Fn(&Place<Node>, Option<CallScope>) -> BoxFuture<'static, Result<LiveValue, SystemError>> + Send + Sync>;

impl fmt::Debug for LiveReads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LiveReads")
    }
}

/// The result of an evaluation.
pub struct LiveValue {
    /// The encoded result. Subscribers are notified when it changes.
    pub bytes: Bytes,
    /// `true` for an error of the method. Its subscribers are not present meanwhile.
    pub is_error: bool,
    /// What else they need.
    pub attached: Box<dyn Any + Send + Sync>,
}

impl fmt::Debug for LiveValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("LiveValue").field(&self.bytes).finish()
    }
}

/// The queries of a node. A query's task ends with its last subscriber.
#[derive(Default)]
pub(crate) struct Queries(WeakTable<QueryKey, SharedQuery>);

impl Extension for Queries {}

/// Equal for subscriptions that share their reads.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct QueryKey {
    /// The address of the feed in memory.
    feed: usize,
    method: u64,
    reads: Vec<u8>,
    /// In whose name the reads are made.
    name: Option<String>,
}

/// A live method with its arguments, which one task evaluates for all equal subscriptions.
pub(super) struct SharedQuery {
    /// Keeps another feed from getting the address in the query's key.
    _feed: Arc<Feed>,
    pub(super) reads: Arc<LiveReads>,
    pub(super) audience: Arc<Audience>,
    pub(super) latest: Receiver<LatestValue>,
    /// Apart from the value, so that a new subscriber wakes no others.
    pub(super) status: Receiver<QueryStatus>,
}

/// The latest value of a query, or `None` before the first. After an error, nothing follows.
pub(super) type LatestValue = Option<Result<ReadValue, SystemError>>;

#[derive(Clone)]
pub(super) struct ReadValue {
    pub(super) value: Arc<LiveValue>,
    /// The node on which it was read, unless that is this one.
    pub(super) host: Option<NodeId>,
}

#[derive(Default)]
pub(super) struct QueryStatus {
    /// The number of the feed's latest check for which the value is up to date.
    pub(super) checked: u64,
    /// Why the last evaluation has failed.
    pub(super) error: Option<SystemError>,
}

impl QueryKey {
    pub(super) fn new(visit: &Visit, method: &MethodInfo, reads: &LiveReads, caller: Option<&Subscriber>) -> Self {
        let feed = Arc::as_ptr(&visit.feed).addr();
        Self { feed, method: method.hash(), reads: reads.key.clone(), name: caller.map(Subscriber::name) }
    }
}

impl Queries {
    pub(super) fn has(&self, key: &QueryKey) -> bool {
        self.0.get(key).is_some_and(|query| query.is_running())
    }

    /// Returns the query with this key. Starts it if there is none, with reads that have the metadata of `caller`.
    pub(super) fn join(
        inner: &Arc<Inner>,
        key: QueryKey,
        visit: &Visit,
        method: &'static MethodInfo,
        reads: &Arc<LiveReads>,
        caller: Option<CallScope>,
    ) -> Arc<SharedQuery> {
        Self::of(inner).0.get_usable_or_add(key, SharedQuery::is_running, || {
            let (values, latest) = channel(None);
            let (statuses, status) = channel(QueryStatus::default());
            let are_present = false;
            let audience = Audience::new(visit.feed.clone(), are_present);
            let task = Evaluating {
                feed: visit.feed.clone(),
                audience: audience.clone(),
                method,
                reads: reads.clone(),
                caller,
                first_check: visit.check,
                values,
                statuses,
            };
            inner.clone().run_until_closed(|_| async move {
                if let Some(error) = before(pin!(task.values.closed()), task.run()).await {
                    task.audience.set_present(false);
                    task.values.send_replace(Some(Err(error)));
                }
            });
            SharedQuery { _feed: visit.feed.clone(), reads: reads.clone(), audience, latest, status }
        })
    }
}

impl SharedQuery {
    fn is_running(&self) -> bool {
        self.latest.has_changed().is_ok() && !matches!(*self.latest.borrow(), Some(Err(_)))
    }
}

/// The task of a query.
struct Evaluating {
    feed: Arc<Feed>,
    audience: Arc<Audience>,
    method: &'static MethodInfo,
    reads: Arc<LiveReads>,
    caller: Option<CallScope>,
    first_check: u64,
    values: Sender<LatestValue>,
    statuses: Sender<QueryStatus>,
}

impl Evaluating {
    /// Evaluates the method after each change, one evaluation at a time. Returns why that has to end.
    async fn run(&self) -> SystemError {
        let mut states = self.feed.state.clone();
        let mut shifts = self.feed.shifts.clone();
        // The version of the entity at the last evaluation. `visits` is how often its present users had changed then.
        let mut evaluated = None;
        let mut visits = 0;
        // The version at which an error of the method has made the users leave.
        let mut left_at = None;
        let mut pauses = Pauses::OF_CALLS;
        while states.has_changed().is_ok() {
            let state = states.borrow_and_update().clone();
            let place = if state.checked >= self.first_check { state.place.as_ref() } else { None };
            let Some(place) = place else {
                let _ = states.changed().await;
                continue;
            };
            // `session` rises when a watch ends, and `doubts` when the state may have changed without a commit.
            // `is_reader` returns `true` if the method's result may depend on which users are present.
            let version = Some((state.session, state.progress.commits, state.progress.doubts));
            if evaluated != version || (visits != state.progress.visits && state.is_reader(self.method)) {
                // An evaluation is given up when the watch ends, because the entity may no longer be at `place`.
                let mut moved = pin!(async { drop(shifts.wait_for(|now| now.session != state.session).await) });
                match before(moved.as_mut(), (self.reads.evaluate)(place, self.caller.clone())).await {
                    Some(Ok(value)) => {
                        // A method that refuses users because they are present would have them come and go forever.
                        let are_present = !value.is_error && left_at != version;
                        let were_present = self.audience.set_present(are_present);
                        if were_present && value.is_error {
                            left_at = version;
                        }
                        self.publish(value, place);
                    }
                    Some(Err(error)) if is_final(&error, self.feed.shares_reads_of(self.method)) => return error,
                    Some(Err(error)) => {
                        let pause = pauses.take_after(Some(&error));
                        self.statuses.send_modify(|status| status.error = Some(error));
                        before(moved, sleep(pause)).await;
                        continue;
                    }
                    None => continue,
                }
                evaluated = version;
                visits = state.progress.visits;
                pauses = Pauses::OF_CALLS;
            }
            self.statuses.send_replace(QueryStatus { checked: state.checked, error: None });
            let _ = states.changed().await;
        }
        states.borrow().end()
    }

    /// Sends a value to the subscribers, unless it equals the last one.
    fn publish(&self, value: LiveValue, place: &Place<Node>) {
        let is_unchanged = matches!(&*self.values.borrow(), Some(Ok(known)) if known.value.bytes == value.bytes);
        if !is_unchanged {
            let host = if let Place::There(id) = place { Some(id.node()) } else { None };
            self.values.send_replace(Some(Ok(ReadValue { value: Arc::new(value), host })));
        }
    }
}
