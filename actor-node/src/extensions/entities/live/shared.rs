//! One evaluation of a live method for all equal subscriptions of a node.
//!
//! A *feed* is this node's watch of one entity. A new subscriber asks it for a numbered *check*. A value that is read
//! after that check is at least as new as all that the subscriber can have seen before.

use std::{any::Any, fmt, pin::pin, sync::Arc, time::Duration};

use actor_core::{ActorId, BoxFuture, Header, MethodInfo, Pauses, Place, SystemError};
use bytes::Bytes;
use tokio::{
    sync::watch::{Receiver, Sender, channel, error::RecvError},
    time::{sleep, timeout},
};

use super::{
    audience::{Audience, Seat},
    feed::{Feed, Visit, is_transient},
};
use crate::{
    node::{Node, extension::Extension},
    runtime::before,
    weak_table::WeakTable,
};

/// What a subscriber asks for.
#[derive(Debug)]
pub struct LiveRequest {
    /// The id of the entity.
    pub entity: ActorId,
    /// The method that is evaluated.
    pub method: &'static MethodInfo,
    /// Equal for subscriptions that may share their values: the arguments, the encoding, and who asks.
    pub key: Vec<u8>,
    /// Who is present through the subscription.
    pub user: Option<Arc<str>>,
    /// The time for the first value.
    pub timeout: Duration,
    /// The header with which the subscription passes the interceptors of its reference, if that has any.
    pub intercepted: Option<Header>,
}

impl LiveRequest {
    /// Returns `true` if the method, or one that it waits for, can see who asks. Others have to be called without metadata.
    #[must_use]
    pub fn is_personal(method: &MethodInfo) -> bool {
        method.uses_context() || method.is_async() || method.result().contains("Delegated")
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

/// Calls a live method where its entity runs, on this node or another one.
pub(super) type Evaluate = Box<dyn FnMut(&Place<Node>) -> BoxFuture<'static, Result<LiveValue, SystemError>> + Send>;

/// The queries of a node, by their feeds, methods and keys. A query's task ends with its last subscriber.
#[derive(Default)]
pub(crate) struct Queries(WeakTable<(usize, u64, Vec<u8>), SharedQuery>);

impl Extension for Queries {}

/// A live method with its arguments, which one task evaluates for all equal subscriptions.
struct SharedQuery {
    /// The query's key has the feed's address in memory. This keeps another feed from getting that address.
    _feed: Arc<Feed>,
    audience: Arc<Audience>,
    latest: Receiver<LatestValue>,
    /// Apart from the value, so that a new subscriber wakes no others.
    status: Receiver<QueryStatus>,
}

/// The latest value of a query, or `None` before the first. After an error, nothing follows.
type LatestValue = Option<Result<Arc<LiveValue>, SystemError>>;

#[derive(Default)]
struct QueryStatus {
    /// The number of the feed's latest check for which the value is up to date.
    checked: u64,
    /// Why the last evaluation has failed.
    error: Option<SystemError>,
}

/// The values of a live method after the first one.
pub struct LiveSubscription {
    latest: Receiver<LatestValue>,
    last: Arc<LiveValue>,
    _query: Arc<SharedQuery>,
    _seat: Option<Seat>,
}

impl fmt::Debug for LiveSubscription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LiveSubscription").field("last", &self.last).finish_non_exhaustive()
    }
}

impl Node {
    /// Subscribes to a live method, and returns its first value. For gateways to other protocols.
    #[doc(hidden)]
    pub async fn subscribe_live(
        &self,
        request: LiveRequest,
        evaluate: Evaluate,
    ) -> Result<(Arc<LiveValue>, LiveSubscription), SystemError> {
        let LiveRequest { entity, method, key, user, timeout: time, intercepted } = request;
        let visit = Visit::begin(&self.inner, entity, method, intercepted).await?;
        let key = (Arc::as_ptr(&visit.feed) as usize, method.hash(), key);
        let is_running =
            |query: &SharedQuery| query.latest.has_changed().is_ok() && !matches!(*query.latest.borrow(), Some(Err(_)));
        let query = Queries::of(&self.inner).0.get_usable_or_add(key, is_running, || {
            let (values, latest) = channel(None);
            let (statuses, status) = channel(QueryStatus::default());
            let feed = visit.feed.clone();
            let are_present = false;
            let audience = Audience::new(visit.feed.clone(), are_present);
            let task =
                Evaluating { feed, audience: audience.clone(), method, first_check: visit.check, values, statuses };
            self.inner.clone().run_until_closed(|_| async move {
                if let Some(error) = before(pin!(task.values.closed()), task.run(evaluate)).await {
                    task.audience.set_present(false);
                    task.values.send_replace(Some(Err(error)));
                }
            });
            SharedQuery { _feed: visit.feed.clone(), audience, latest, status }
        });
        let mut status = query.status.clone();
        let mut seat = None;
        let checking = async {
            // An older value could admit a user whom the method refuses by now.
            status.wait_for(|status| status.checked >= visit.check).await?;
            let has_user = user.is_some() || visit.feed.may_name_user(&self.inner, method);
            seat = Some(query.audience.join(user));
            if has_user && matches!(&*query.latest.borrow(), Some(Ok(value)) if !value.is_error) {
                // The first value already shows its user as present.
                let check = visit.feed.ask_check();
                status.wait_for(|status| status.checked >= check).await?;
            }
            Ok::<_, RecvError>(())
        };
        let is_checked = timeout(time, checking).await.map(|now| now.is_ok());
        let late = |_| query.status.borrow().error.clone().unwrap_or_else(|| visit.feed.state.borrow().late(time));
        let is_checked = is_checked.map_err(late)?;
        let mut latest = query.latest.clone();
        // If the query has ended before the check, only its error may be returned: its value may be too old.
        let first = latest.borrow_and_update().clone().filter(|first| is_checked || first.is_err());
        let first = first.unwrap_or(Err(SystemError::ShuttingDown))?;
        Ok((first.clone(), LiveSubscription { latest, last: first, _query: query, _seat: seat }))
    }
}

impl LiveSubscription {
    /// Waits for a value that differs from the last one.
    ///
    /// # Errors
    /// If the subscription has ended.
    pub async fn next(&mut self) -> Result<Arc<LiveValue>, SystemError> {
        loop {
            self.latest.changed().await.map_err(|_| SystemError::ShuttingDown)?;
            let next = self.latest.borrow_and_update().clone().unwrap_or(Err(SystemError::ShuttingDown))?;
            let has_changed = self.last.bytes != next.bytes;
            self.last = next.clone();
            if has_changed {
                return Ok(next);
            }
        }
    }
}

/// The task of a query.
struct Evaluating {
    feed: Arc<Feed>,
    audience: Arc<Audience>,
    method: &'static MethodInfo,
    first_check: u64,
    values: Sender<LatestValue>,
    statuses: Sender<QueryStatus>,
}

impl Evaluating {
    /// Evaluates the method after each change, one evaluation at a time. Returns why that has to end.
    async fn run(&self, mut evaluate: Evaluate) -> SystemError {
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
                match before(moved.as_mut(), evaluate(place)).await {
                    Some(Ok(value)) => {
                        // A method that refuses users because they are present would have them come and go forever.
                        let are_present = !value.is_error && left_at != version;
                        let were_present = self.audience.set_present(are_present);
                        if were_present && value.is_error {
                            left_at = version;
                        }
                        self.publish(value);
                    }
                    Some(Err(error)) if !is_transient(&error) => return error,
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
    fn publish(&self, value: LiveValue) {
        let is_unchanged = matches!(&*self.values.borrow(), Some(Ok(known)) if known.bytes == value.bytes);
        if !is_unchanged {
            self.values.send_replace(Some(Ok(Arc::new(value))));
        }
    }
}
