//! One subscriber's way to the values of a query: through the guards of the entity's node, and into the shared reads.

use std::{fmt, sync::Arc, time::Duration};

use actor_core::{BoxFuture, NodeId, Place, SystemError};
use tokio::{sync::watch::Receiver, time::timeout};

use super::{
    audience::Seat,
    feed::Visit,
    shared::{LatestValue, LiveReads, LiveValue, Queries, QueryKey, ReadValue, SharedQuery},
    subscriber::Subscriber,
    watch::try_watch,
};
use crate::{
    node::{Inner, Node, extension::Extension as _},
    server::admission::is_refusal,
};

/// The values of a live method after the first one.
pub struct LiveSubscription {
    inner: Arc<Inner>,
    subscriber: Subscriber,
    reads: Arc<LiveReads>,
    visit: Visit,
    /// `true` if the reads are not made in the subscriber's name, although it has one.
    needs_own_call: bool,
    /// The node whose guards have last let the subscriber's own call in.
    admitted_by: Option<NodeId>,
    /// The latest transient error of that call.
    error: Option<Box<SystemError>>,
    joined: Option<JoinedQuery>,
    last: Option<Arc<LiveValue>>,
}

struct JoinedQuery {
    query: Arc<SharedQuery>,
    latest: Receiver<LatestValue>,
    seat: Option<Seat>,
}

impl LiveSubscription {
    /// Subscribes to a live method, and returns its first value.
    ///
    /// # Errors
    /// As a call of the method fails, or if there is no value within `time`.
    pub async fn begin(
        node: &Node,
        subscriber: Subscriber,
        reads: LiveReads,
        time: Duration,
    ) -> Result<(Arc<LiveValue>, Self), SystemError> {
        let mut subscription = Self {
            inner: node.inner.clone(),
            visit: Visit::begin(&node.inner, &subscriber)?,
            subscriber,
            reads: Arc::new(reads),
            needs_own_call: false,
            admitted_by: None,
            error: None,
            joined: None,
            last: None,
        };
        match timeout(time, subscription.next()).await {
            Ok(first) => Ok((first?, subscription)),
            Err(_) => Err(subscription.late(time)),
        }
    }

    /// Waits for a value that differs from the last one.
    ///
    /// # Errors
    /// If the subscription has ended.
    pub async fn next(&mut self) -> Result<Arc<LiveValue>, SystemError> {
        loop {
            match self.read().await {
                Ok(value) => {
                    let last = self.last.replace(value.clone());
                    if last.is_none_or(|last| last.bytes != value.bytes) {
                        return Ok(value);
                    }
                }
                Err(error) => {
                    self.visit = self.visit_after(&error)?.ok_or(error)?;
                    self.joined = None;
                }
            }
        }
    }

    /// Returns the query's next value, or its present one if the subscriber has not joined it yet.
    async fn read(&mut self) -> Result<Arc<LiveValue>, SystemError> {
        // The rare steps are boxed, because each subscriber keeps this future.
        let ReadValue { value, host } = match &mut self.joined {
            Some(joined) => {
                joined.latest.changed().await.map_err(|_| SystemError::ShuttingDown)?;
                joined.latest.borrow_and_update().clone().unwrap_or(Err(SystemError::ShuttingDown))?
            }
            None => Box::pin(self.join()).await?,
        };
        // The entity has moved to a node whose guards have not seen this subscriber.
        if self.needs_own_call && host.is_some() && host != self.admitted_by {
            Box::pin(self.pass_guards()).await?;
        }
        Ok(value)
    }

    /// Joins the query, and returns a value that is at least as new as all that the subscriber can have seen before.
    async fn join(&mut self) -> Result<ReadValue, SystemError> {
        let method = self.subscriber.method;
        let is_in_no_name = self.visit.feed.shares_reads_of(method);
        let caller = if is_in_no_name { None } else { Some(&self.subscriber) };
        let key = QueryKey::new(&self.visit, method, &self.reads, caller);
        let scope = caller.and_then(|caller| caller.header.parent.clone());
        self.needs_own_call = is_in_no_name && self.subscriber.is_named();
        // The first read of a new query is checked like its subscriber's call. The guards may have changed since that of an older one.
        if self.needs_own_call || Queries::of(&self.inner).has(&key) {
            self.pass_guards().await?;
        }
        let query = Queries::join(&self.inner, key, &self.visit, method, &self.reads, scope);
        // Equal subscriptions keep one copy of their arguments.
        self.reads = query.reads.clone();
        let mut status = query.status.clone();
        let joined = self.joined.insert(JoinedQuery { latest: query.latest.clone(), query, seat: None });
        // An older value could admit a user whom the method refuses by now.
        let check = self.visit.check;
        let mut is_checked = status.wait_for(|status| status.checked >= check).await.is_ok();
        if is_checked {
            let user = self.subscriber.user();
            let has_user = user.is_some() || self.visit.feed.may_name_user(&self.inner, method);
            joined.seat = Some(joined.query.audience.join(user));
            if has_user && matches!(&*joined.latest.borrow(), Some(Ok(read)) if !read.value.is_error) {
                // The first value already shows its user as present.
                let check = self.visit.feed.ask_check();
                is_checked = status.wait_for(|status| status.checked >= check).await.is_ok();
            }
        }
        // If the query has ended before the check, only its error may be returned: its value may be too old.
        let first = joined.latest.borrow_and_update().clone().filter(|first| is_checked || first.is_err());
        first.unwrap_or(Err(SystemError::ShuttingDown))
    }

    /// Calls the method in the subscriber's name, if the entity is on another node. Only a failure of that call counts.
    ///
    /// A subscriber without a name only opens a watch. That passes the same guards, and loads no idle entity.
    async fn pass_guards(&mut self) -> Result<(), SystemError> {
        let Self { inner, subscriber, reads, visit, error, .. } = self;
        let call = |place: &Place<Node>| -> BoxFuture<'static, _> {
            let Place::There(id) = place else { return Box::pin(async { Ok(None) }) };
            let host = id.node();
            if !subscriber.is_named() {
                let watching = try_watch(inner.clone(), subscriber.entity, subscriber.method);
                return Box::pin(async move { watching.await.map(|()| Some(host)) });
            }
            let reading = (reads.evaluate)(place, subscriber.header.parent.clone());
            Box::pin(async move { reading.await.map(|_| Some(host)) })
        };
        match visit.call(error, call).await {
            Ok((_, host)) => self.admitted_by = host,
            Err(error) => {
                self.joined = None;
                return Err(error);
            }
        }
        self.error = None;
        Ok(())
    }

    /// Returns the feed with which the subscriber goes on, if the entity's node has refused a watch or a read that was not its own.
    fn visit_after(&self, error: &SystemError) -> Result<Option<Visit>, SystemError> {
        let Self { inner, subscriber, visit, .. } = self;
        let is_of_shared_read =
            self.joined.is_some() && visit.feed.is_running() && visit.feed.shares_reads_of(subscriber.method);
        if is_of_shared_read && is_refusal(error) && subscriber.may_overcome(error) {
            return Visit::in_own_name(inner, subscriber).map(Some);
        }
        visit.after_refusal(inner, subscriber)
    }

    /// Returns the error of a subscription whose first value has not come in time.
    fn late(self, time: Duration) -> SystemError {
        let of_query = || self.joined.as_ref()?.query.status.borrow().error.clone();
        let error = self.error.as_deref().cloned().or_else(of_query);
        error.unwrap_or_else(|| self.visit.feed.state.borrow().late(time))
    }
}

impl fmt::Debug for LiveSubscription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LiveSubscription").field("last", &self.last).finish_non_exhaustive()
    }
}
