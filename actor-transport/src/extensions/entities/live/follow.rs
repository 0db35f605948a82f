//! Follows a log through unloads, moves and crashes: calls its method again, with the cursor that the reader has reached.

use std::{pin::pin, sync::Arc};

use actor_core::{
    BoxFuture, CallError, CallResult, Callable, Followed, Method, Pauses, Postcard, Query, Reply, SystemError, ThrownOf,
};
use actor_entity::{Cursor, Follower, UNLOADED};
use futures_util::stream;
use serde::{Serialize, de::DeserializeOwned};
use tokio::{
    sync::watch::Receiver,
    time::{sleep, timeout},
};

use super::feed::{State, USER, Visit, is_transient};
use crate::{
    Streaming,
    node::{Node, runtimes::before},
};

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
            let user = query.metadata().find_map(|(key, value)| (key == USER).then(|| Arc::from(value)));
            let visit = Visit::begin(&query.system().inner, *query.actor(), M::INFO, user)?;
            let (time, shifts) = (query.timeout(), visit.feed.shifts.clone());
            let mut reader = Reader { query, visit, shifts, opened_at: State::default(), error: None };
            let Ok(first) = timeout(time, Box::pin(reader.open())).await else {
                return Err(reader.error.take().unwrap_or_else(|| reader.shifts.borrow().late(time)).into());
            };
            Ok(Streaming::from_results(stream::unfold((reader, first?), |(mut reader, mut entries)| async move {
                let next = reader.next(&mut entries).await?;
                if let (Ok((cursor, _)), Some(argument)) =
                    (&next, reader.query.cursor().and_then(|any| any.downcast_mut::<C>()))
                {
                    *argument = (*cursor).into();
                }
                Some((next, (reader, entries)))
            })))
        })
    }
}

struct Reader<M: Method<A>, A: Callable + ?Sized> {
    query: Query<M, A>,
    visit: Visit,
    shifts: Receiver<State>,
    /// What was known of the entity before the latest call.
    opened_at: State,
    /// Why that has failed.
    error: Option<SystemError>,
}

impl<T, M, A> Reader<M, A>
where
    M: Method<A, Reply: Reply<Postcard, Value = Entries<T>>>,
    A: Callable<System = Node> + ?Sized + 'static,
{
    /// Calls the method until it has a result.
    async fn open(&mut self) -> Result<Entries<T>, CallError<ThrownOf<M, A>>> {
        let (mut states, check, mut pauses) = (self.visit.feed.state.clone(), self.visit.check, Pauses::OF_CALLS);
        loop {
            let ready = states.wait_for(|state| state.checked >= check).await.map(|state| state.clone());
            self.opened_at = ready.map_err(|_| states.borrow().end())?;
            let (Some(place), session) = (self.opened_at.place.take(), self.opened_at.session) else { continue };
            let mut moved = pin!(async { drop(self.shifts.wait_for(|now| now.session != session).await) });
            match before(moved.as_mut(), self.query.call_at(&place)).await {
                Some(Err(CallError::System(error))) if is_transient(&error) => {
                    self.error = Some(error);
                    before(moved, sleep(pauses.take())).await;
                }
                Some(result) => return result,
                None if states.has_changed().is_err() => return Err(states.borrow().end().into()),
                None => {}
            }
        }
    }

    async fn next(&mut self, entries: &mut Entries<T>) -> Option<Result<(Cursor, T), SystemError>> {
        loop {
            let State { session, progress, .. } = self.opened_at;
            let is_stale = move |now: &State| now.session != session || now.progress.doubts != progress.doubts;
            let stale = async { drop(self.shifts.wait_for(is_stale).await) };
            let read = before(pin!(stale), entries.next()).await;
            match read {
                // A call would load the entity. Nothing is added before another call has done so.
                Some(Some(Err(error))) if error == UNLOADED => {
                    let is_loaded_again = |now: &State| now.progress.loads >= (progress.loads | 1) + 2;
                    drop(self.shifts.wait_for(|now| is_stale(now) || is_loaded_again(now)).await);
                }
                Some(Some(Err(error))) if is_transient(&error) => sleep(Pauses::OF_CALLS.peek()).await,
                Some(next) => return next,
                None => {}
            }
            *entries = match Box::pin(self.open()).await {
                Ok(entries) => entries,
                Err(CallError::System(error)) => return Some(Err(error)),
                Err(CallError::Actor(_)) => {
                    let text = format!("`{}` has failed when it was called to resume its stream", M::INFO.name());
                    return Some(Err(SystemError::Opaque { text: text.into() }));
                }
            };
        }
    }
}
