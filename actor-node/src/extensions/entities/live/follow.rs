//! Follows a log through unloads, moves and crashes: calls its method again, with the cursor that the reader has reached.

use std::{any::TypeId, collections::VecDeque, pin::pin, sync::Arc};

use actor_core::{
    BoxFuture, CallError, CallResult, Callable, Followed, Method, Never, Pauses, Place, Postcard, Query, Reply,
    SystemError, ThrownOf,
};
use actor_entity::{Cursor, Follower, UNLOADED};
use actor_wire::forms;
use futures_util::{FutureExt as _, stream};
use serde::{Serialize, de::DeserializeOwned};
use tokio::time::{sleep, timeout};

use super::{
    audience::{Audience, Seat},
    feed::{FeedState, Visit, is_transient},
    subscriber::Subscriber,
};
use crate::{Streaming, node::Node, runtime::before};

/// The maximum number of lines that are passed on after one check that the method still accepts its reader.
const LINES_TOGETHER: usize = 256;

type Entries<T> = Streaming<(Cursor, T)>;

impl<T: Serialize + DeserializeOwned + Send + 'static> From<Follower<T>> for Entries<T> {
    fn from(follower: Follower<T>) -> Self {
        Self::from_results(stream::unfold(
            follower,
            |mut follower| async move { Some((follower.next().await, follower)) },
        ))
    }
}

/// The type of a parameter that holds a cursor.
trait CursorParameter: From<Cursor> + 'static {}

impl CursorParameter for Cursor {}
impl CursorParameter for Option<Cursor> {}

impl<T: Send + 'static, C: CursorParameter> Followed<Node, C> for Entries<T> {
    fn follow<M, A>(query: Query<M, A>) -> BoxFuture<'static, CallResult<M, A>>
    where
        M: Method<A, Reply: Reply<Postcard, Value = Self>>,
        A: Callable<System = Node> + ?Sized + 'static,
    {
        Box::pin(async move {
            let subscriber = Subscriber { entity: *query.actor(), method: query.method(), header: query.header() };
            let visit = Visit::begin(&query.system().inner, &subscriber)?;
            let time = query.timeout();
            let set_cursor = |query: &mut Query<M, A>, cursor: Cursor| {
                if let Some(argument) = query.cursor().and_then(|any| any.downcast_mut::<C>()) {
                    *argument = cursor.into();
                }
            };
            let opened_at = FeedState::default();
            let mut reader =
                LogReader { query, set_cursor, subscriber, visit, seat: None, opened_at, accepted_at: 0, error: None };
            let opening = async {
                let entries = reader.open().await?;
                // The user is present only once the method has accepted it.
                reader.take_seat();
                let LogReader { query, subscriber, visit: Visit { feed, .. }, .. } = &mut reader;
                if subscriber.user().is_some() || feed.may_name_user(&query.system().inner, subscriber.method) {
                    let check = feed.ask_check();
                    drop(feed.state.clone().wait_for(|state| state.checked >= check).await);
                }
                Ok::<_, CallError<_>>(entries)
            };
            let Ok(opened) = timeout(time, Box::pin(opening)).await else {
                let error = reader.error.map_or_else(|| reader.visit.feed.state.borrow().late(time), |error| *error);
                return Err(error.into());
            };
            let open = Some((reader, opened?, VecDeque::new()));
            Ok(Streaming::from_results(stream::unfold(open, |open| async move {
                let (mut reader, mut entries, mut accepted) = open?;
                // A method that can fail may withdraw its permission, so it is called again before lines are passed on.
                let may_refuse = TypeId::of::<ThrownOf<M, A>>() != TypeId::of::<Never>();
                let next = if may_refuse {
                    Box::pin(reader.next_accepted(&mut entries, &mut accepted)).await?
                } else {
                    reader.next(&mut entries).await?
                };
                let open = next.is_ok().then_some((reader, entries, accepted));
                Some((next, open))
            })))
        })
    }
}

/// One subscriber's position in a log, and the call that opens the stream again from there.
struct LogReader<M: Method<A>, A: Callable + ?Sized> {
    query: Query<M, A>,
    /// Writes a cursor into the arguments of `query`, so that the next call resumes there.
    set_cursor: fn(&mut Query<M, A>, Cursor),
    subscriber: Subscriber,
    visit: Visit,
    seat: Option<Seat>,
    /// What was known of the entity before the call that has returned the stream.
    opened_at: FeedState,
    /// The number of commits before the latest call.
    accepted_at: u64,
    /// The latest transient error of a call, which is reported if the stream does not open in time.
    error: Option<Box<SystemError>>,
}

impl<T: Send + 'static, M, A> LogReader<M, A>
where
    M: Method<A, Reply: Reply<Postcard, Value = Entries<T>>>,
    A: Callable<System = Node> + ?Sized + 'static,
{
    /// Calls the method on the entity's node, and returns its result. If that node refuses a watch that was not the
    /// reader's own, the reader goes on with another.
    async fn open(&mut self) -> Result<Entries<T>, CallError<ThrownOf<M, A>>> {
        loop {
            let query = &mut self.query;
            let caller = &self.subscriber.header.parent;
            let call = move |place: &Place<Node>| -> BoxFuture<'static, _> {
                let query = &mut *query;
                let calling = query.call_at(place, caller.clone());
                Box::pin(async move {
                    match calling.await {
                        Err(CallError::System(error)) => Err(error),
                        result => Ok(result),
                    }
                })
            };
            match self.visit.call(&mut self.error, call).await {
                Ok((state, result)) => {
                    self.accepted_at = state.progress.commits;
                    self.opened_at = state;
                    return result;
                }
                Err(error) => {
                    self.visit =
                        self.visit.after_refusal(&self.query.system().inner, &self.subscriber)?.ok_or(error)?;
                    if self.seat.is_some() {
                        self.take_seat();
                    }
                }
            }
        }
    }

    /// Makes the reader's user present.
    fn take_seat(&mut self) {
        let are_present = true;
        self.seat = Some(Audience::new(self.visit.feed.clone(), are_present).join(self.subscriber.user()));
    }

    /// Returns the next line, for a method that may refuse its reader. TailEntries are read into `accepted`, and passed on
    /// only after another call of the method has succeeded. A commit without a line causes such a call, too.
    async fn next_accepted(
        &mut self,
        entries: &mut Entries<T>,
        accepted: &mut VecDeque<FollowedEntry<T>>,
    ) -> Option<FollowedEntry<T>> {
        while accepted.is_empty() {
            let heeds_commits = true;
            match self.read(entries, heeds_commits).await {
                LogEvent::FollowedEntry(Ok(line)) => accepted.push_back(Ok(line)),
                LogEvent::FollowedEntry(error) => return Some(error),
                LogEvent::End => return None,
                LogEvent::Commit => {}
            }
            while (1..LINES_TOGETHER).contains(&accepted.len())
                && let Some(Some(line)) = entries.next().now_or_never()
            {
                let Ok((cursor, _)) = line else {
                    // Put the error back, so that it is handled after the lines before it.
                    *entries = Streaming::from_results(stream::iter([line]));
                    break;
                };
                (self.set_cursor)(&mut self.query, cursor);
                accepted.push_back(line);
            }
            // This call only checks that the method still accepts the reader, and its stream is dropped. The open
            // stream stays, because it may have lines that the log has dropped.
            let mut opened_at = self.opened_at.clone();
            let former = self.visit.feed.clone();
            if let Err(error) = self.reopen().await {
                return Some(Err(error));
            }
            if !Arc::ptr_eq(&self.visit.feed, &former) {
                // The open stream is from no session of the new feed.
                opened_at.session = u64::MAX;
            }
            self.opened_at = opened_at;
        }
        accepted.pop_front()
    }

    /// Returns the next line, for a method that cannot refuse its reader.
    async fn next(&mut self, entries: &mut Entries<T>) -> Option<FollowedEntry<T>> {
        let heeds_commits = false;
        if let LogEvent::FollowedEntry(line) = self.read(entries, heeds_commits).await { Some(line) } else { None }
    }

    /// Waits for the next line, and opens the stream again if it is stale or has failed transiently.
    /// With `heeds_commits`, a commit ends the wait, too.
    async fn read(&mut self, entries: &mut Entries<T>, heeds_commits: bool) -> LogEvent<T> {
        loop {
            let session = self.opened_at.session;
            let progress = self.opened_at.progress;
            let accepted_at = self.accepted_at;
            let is_stale = move |now: &FeedState| now.session != session || now.progress.doubts != progress.doubts;
            let feed = &self.visit.feed;
            let mut changes = if heeds_commits { feed.state.clone() } else { feed.shifts.clone() };
            let is_changed = |now: &FeedState| is_stale(now) || (heeds_commits && now.progress.commits != accepted_at);
            let mut is_commit = false;
            let read = {
                let changed = async { is_commit = changes.wait_for(is_changed).await.is_ok_and(|now| !is_stale(&now)) };
                before(pin!(changed), entries.next()).await
            };
            match read {
                // Reopening would load the entity again. The log cannot grow before another call loads it, so wait.
                Some(Some(Err(error))) if error == UNLOADED => {
                    // `loads` is odd while the entity is loaded. `| 1` is the load that served this stream, `+ 2` the
                    // next.
                    let is_loaded_again = |now: &FeedState| now.progress.loads >= (progress.loads | 1) + 2;
                    drop(feed.shifts.clone().wait_for(|now| is_stale(now) || is_loaded_again(now)).await);
                }
                Some(Some(Err(error))) if is_transient(&error) => sleep(Pauses::OF_CALLS.peek()).await,
                Some(Some(line)) => {
                    if let Ok((cursor, _)) = &line {
                        (self.set_cursor)(&mut self.query, *cursor);
                    }
                    return LogEvent::FollowedEntry(line);
                }
                Some(None) => return LogEvent::End,
                None if is_commit => return LogEvent::Commit,
                None => {}
            }
            *entries = match self.reopen().await {
                Ok(entries) => entries,
                Err(error) => return LogEvent::FollowedEntry(Err(error)),
            };
        }
    }

    /// Calls the method again to resume the stream. An error of the method means that it refuses the reader now.
    async fn reopen(&mut self) -> Result<Entries<T>, SystemError> {
        Box::pin(self.open()).await.map_err(|error| match error {
            CallError::System(error) => error,
            CallError::Actor(_) => {
                let why = format!("`{}` has failed when it was called to resume its stream", M::INFO.name());
                forms::forbidden(&why)
            }
        })
    }
}

type FollowedEntry<T> = Result<(Cursor, T), SystemError>;

/// What has ended the wait for a line.
enum LogEvent<T> {
    FollowedEntry(FollowedEntry<T>),
    End,
    /// The entity has changed, and there is no new line yet.
    Commit,
}
