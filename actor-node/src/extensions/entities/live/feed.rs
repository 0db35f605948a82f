//! This node's watch of one entity, which all its subscribers share. It follows the entity from node to node.
//!
//! In a *check*, the entity's node asks the store whether another node has had the entity. A user is *present* while
//! that user has a subscription, unless the live method's latest result is an error.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    pin::pin,
    sync::Arc,
    time::Duration,
};

use actor_core::{ActorId, BoxFuture, MethodInfo, Outcome, Pauses, Place, SystemError};
use actor_entity::Progress;
use futures_util::{
    StreamExt as _,
    future::{Either, select},
    stream,
};
use tokio::{
    sync::watch::{Receiver, Sender, channel},
    time::{sleep, timeout},
};

use super::{
    serve::handler,
    subscriber::Subscriber,
    watch::{Notice, OWN_USER, Opening, Update, open},
};
use crate::{
    Streaming,
    extensions::{
        cluster::state::board,
        entities::{placement::owner_of, search::Whereabouts, table::Entities},
    },
    link::origin::Side,
    node::{Inner, Node, extension::Extension},
    operations::operation::Handler,
    runtime::before,
    server::admission::is_refusal,
    weak_table::WeakTable,
};

/// The maximum number of users in one update, which has to fit into a message.
const USERS_TOGETHER: usize = 64;

/// The feeds of a node, by their entities and the names in which they watch. A feed's task ends with its last receiver.
#[derive(Default)]
pub(crate) struct Feeds(WeakTable<(ActorId, Option<String>), Feed>);

impl Extension for Feeds {
    fn operations(&self) -> Vec<Handler> {
        vec![handler()]
    }
}

/// The channels between the subscribers of one entity and the task that watches it.
pub(super) struct Feed {
    /// `false` if the feed watches in the name of a subscriber.
    pub(super) is_shared: bool,
    wishes: Sender<Wishes>,
    pub(super) state: Receiver<FeedState>,
    /// A copy of `state` for tasks that commits must not wake. `Watching::publish` says when it notifies.
    pub(super) shifts: Receiver<FeedState>,
}

/// What the subscribers want the entity's node to know.
#[derive(Default)]
struct Wishes {
    /// The number of subscriptions of each user.
    users: HashMap<Arc<str>, usize>,
    /// The users who have come or gone since the last update.
    unsent: HashSet<Arc<str>>,
    methods: BTreeSet<u64>,
    /// The number of the latest check that was asked for.
    check: u64,
    /// Counts the attempts to watch. Only the latest one sends updates.
    attempt: u64,
}

/// What a feed knows of its entity.
#[derive(Clone, Default)]
pub(super) struct FeedState {
    /// Rises when a watch ends. All reads of one session go to one node, so none sees an older state than one before.
    pub(super) session: u64,
    /// `None` while the entity is looked for, and until its node has done the first check.
    pub(super) place: Option<Place<Node>>,
    pub(super) progress: Progress,
    /// The number of the latest check that is done.
    pub(super) checked: u64,
    /// The methods that have asked who is present. `None` if any may have.
    readers: Option<Arc<[String]>>,
    /// Why the last attempt to watch has failed.
    pub(super) error: Option<SystemError>,
    /// The methods that this attempt has asked for, if the guards of the entity's node have refused it.
    refused: Option<Arc<BTreeSet<u64>>>,
}

/// One subscriber's use of a feed.
pub(super) struct Visit {
    pub(super) feed: Arc<Feed>,
    /// What is read after this check is at least as new as all that the subscriber can have seen before.
    pub(super) check: u64,
}

impl Visit {
    /// Joins the entity's shared feed. A subscriber whose reference has a credential or interceptors watches in its own name.
    pub(super) fn begin(inner: &Arc<Inner>, subscriber: &Subscriber) -> Result<Self, SystemError> {
        let watcher = if subscriber.has_options() { Some(subscriber) } else { None };
        Self::join(inner, subscriber, watcher)
    }

    /// Joins a feed whose watch has the subscriber's metadata and credential.
    pub(super) fn in_own_name(inner: &Arc<Inner>, subscriber: &Subscriber) -> Result<Self, SystemError> {
        Self::join(inner, subscriber, Some(subscriber))
    }

    /// Joins the feed in the name of `watcher`, and asks for a check. Starts the feed if there is none, or if its task has ended.
    fn join(inner: &Arc<Inner>, subscriber: &Subscriber, watcher: Option<&Subscriber>) -> Result<Self, SystemError> {
        let route = Entities::of(inner).known(&subscriber.entity)?;
        let mut task = None;
        let make = || {
            let wishes = Sender::default();
            let (states, state) = channel(FeedState::default());
            let (shifted, shifts) = channel(FeedState::default());
            task = Some(Watching {
                inner: inner.clone(),
                route,
                watcher: watcher.cloned(),
                wishes: Sender::clone(&wishes),
                states,
                shifted,
            });
            Feed { is_shared: watcher.is_none(), wishes, state, shifts }
        };
        // Interceptors may name any user.
        let feed = if subscriber.has_interceptors() {
            Arc::new(make())
        } else {
            let key = (subscriber.entity, watcher.map(Subscriber::name));
            Feeds::of(inner).0.get_usable_or_add(key, Feed::is_running, make)
        };
        feed.wishes.send_if_modified(|wishes| wishes.methods.insert(subscriber.method.hash()));
        let check = feed.ask_check();
        if let Some(task) = task {
            inner
                .clone()
                .run_until_closed(|_| async move { _ = before(pin!(task.states.closed()), task.watch()).await });
        }
        Ok(Self { feed, check })
    }

    /// Joins another feed, if the entity's node has refused this one without having seen the subscriber's name or method.
    pub(super) fn after_refusal(
        &self,
        inner: &Arc<Inner>,
        subscriber: &Subscriber,
    ) -> Result<Option<Self>, SystemError> {
        let FeedState { refused: Some(methods), error: Some(error), .. } = self.feed.state.borrow().clone() else {
            return Ok(None);
        };
        if self.feed.is_shared && subscriber.may_overcome(&error) {
            return Self::in_own_name(inner, subscriber).map(Some);
        }
        if methods.contains(&subscriber.method.hash()) {
            return Ok(None);
        }
        let watcher = if self.feed.is_shared { None } else { Some(subscriber) };
        Self::join(inner, subscriber, watcher).map(Some)
    }

    /// Makes a call where the entity is. Returns its result, and what was known of the entity before it.
    ///
    /// The call is repeated when the feed's session changes, as it does when the entity moves. It is also repeated after a
    /// transient error, which is left in `last_error`.
    pub(super) async fn call<T>(
        &self,
        last_error: &mut Option<Box<SystemError>>,
        mut call: impl FnMut(&Place<Node>) -> BoxFuture<'static, Result<T, SystemError>>,
    ) -> Result<(FeedState, T), SystemError> {
        let mut states = self.feed.state.clone();
        let mut shifts = self.feed.shifts.clone();
        let mut pauses = Pauses::OF_CALLS;
        loop {
            let ready = states.wait_for(|state| state.checked >= self.check).await.map(|state| state.clone());
            let mut state = ready.map_err(|_| states.borrow().end())?;
            let Some(place) = state.place.take() else { continue };
            let session = state.session;
            let mut moved = pin!(async { drop(shifts.wait_for(|now| now.session != session).await) });
            match before(moved.as_mut(), call(&place)).await {
                Some(Err(error)) if is_transient(&error) => {
                    let pause = pauses.take_after(Some(&error));
                    *last_error = Some(Box::new(error));
                    before(moved, sleep(pause)).await;
                }
                Some(result) => return Ok((state, result?)),
                None => {}
            }
            if !self.feed.is_running() {
                return Err(states.borrow().end());
            }
        }
    }
}

impl Feed {
    /// Returns `true` if all subscribers share the reads of this method, which are then made in no name.
    pub(super) fn shares_reads_of(&self, method: &MethodInfo) -> bool {
        self.is_shared && !Subscriber::is_personal(method)
    }

    pub(super) fn is_running(&self) -> bool {
        self.state.has_changed().is_ok()
    }

    /// Asks for a check, and returns its number. When it is done, the entity knows the users who have come before.
    pub(super) fn ask_check(&self) -> u64 {
        let mut check = 0;
        self.wishes.send_modify(|wishes| {
            wishes.check += 1;
            check = wishes.check;
        });
        check
    }

    /// Adds `more` to the number of a user's subscriptions. All count for `OWN_USER`, too: a login overrides their users.
    pub(super) fn count(&self, user: Option<&Arc<str>>, more: isize) {
        self.wishes.send_modify(|wishes| {
            wishes.count(&OWN_USER.into(), more);
            if let Some(user) = user {
                wishes.count(user, more);
            }
        });
    }

    /// Returns `true` if the entity's node may give a user to a subscription that names none, and that can be seen at once.
    pub(super) fn may_name_user(&self, inner: &Inner, method: &MethodInfo) -> bool {
        let state = self.state.borrow().clone();
        let Some(Place::There(actor)) = &state.place else { return false };
        let side = inner.peers.attached(actor.node()).and_then(|link| link.side());
        !self.is_shared || matches!(side, Some(Side::User)) || state.is_reader(method)
    }
}

impl Wishes {
    /// Counts subscriptions of a user. Only the first and the last one cause an update.
    fn count(&mut self, user: &Arc<str>, more: isize) {
        let before = self.users.remove(user).unwrap_or_default();
        let after = before.saturating_add_signed(more);
        if after > 0 {
            self.users.insert(user.clone(), after);
        }
        if before == 0 || after == 0 {
            self.unsent.insert(user.clone());
        }
    }

    /// Takes the next batch of users. A pending check goes with the last batch, so that it covers all earlier users.
    fn take_update(&mut self, sent_check: u64) -> Update {
        let users: Vec<_> = self.unsent.iter().take(USERS_TOGETHER).cloned().collect();
        for user in &users {
            self.unsent.remove(user);
        }
        let users = users.iter().map(|user| ((**user).into(), self.users.contains_key(user))).collect();
        let check = if self.unsent.is_empty() && self.check > sent_check { self.check } else { 0 };
        Update { users, check }
    }
}

impl FeedState {
    /// Returns `true` if the result of a method may depend on who is present.
    pub(super) fn is_reader(&self, method: &MethodInfo) -> bool {
        // An empty name stands for a task outside of any method, which only an async or a delegated result can wait
        // for. The methods of a protocol and of its actor share only the end of their names.
        let is_its = |name: &String| match name.rsplit("::").next() {
            Some("") => method.is_async() || method.result().contains("Delegated"),
            last => name == method.name() || last == Some(method.method_with_types()),
        };
        self.readers.as_ref().map_or(method.uses_context(), |readers| readers.iter().any(is_its))
    }

    /// Returns why a feed has ended: its permanent error, or else `ShuttingDown`.
    pub(super) fn end(&self) -> SystemError {
        self.error
            .clone()
            .filter(|error| self.refused.is_some() || !is_transient(error))
            .unwrap_or(SystemError::ShuttingDown)
    }

    /// Returns the error of a subscriber whose first result has not come in time.
    pub(super) fn late(&self, after: Duration) -> SystemError {
        self.error.clone().unwrap_or(SystemError::Deadline { after, outcome: Outcome::NotExecuted })
    }
}

/// Returns `true` if a read that has failed like this may succeed later.
pub(super) fn is_transient(error: &SystemError) -> bool {
    use SystemError::{Cancelled, Deadline, Overloaded, Storage};
    error.may_have_moved() || matches!(error, Cancelled | Deadline { .. } | Overloaded { .. } | Storage { .. })
}

/// Returns `true` if a watch or a query gives up at this error. One in no name does not wait for a rate limit, because its
/// subscribers may have rates of their own.
pub(super) fn is_final(error: &SystemError, is_in_no_name: bool) -> bool {
    !is_transient(error) || (is_in_no_name && is_refusal(error))
}

/// The task of a feed.
struct Watching {
    inner: Arc<Inner>,
    route: Arc<Whereabouts>,
    /// The subscriber in whose name the entity is watched.
    watcher: Option<Subscriber>,
    wishes: Sender<Wishes>,
    states: Sender<FeedState>,
    shifted: Sender<FeedState>,
}

impl Watching {
    /// Watches the entity, and again whenever a watch ends, until an attempt fails permanently.
    async fn watch(&self) {
        let wishes = self.wishes.clone();
        let heartbeat = self.inner.limits.stream_idle_max / 3;
        let opening: Opening = Arc::new(move || begin_attempt(&wishes, heartbeat));
        let mut pauses = Pauses::OF_CALLS;
        loop {
            let methods = self.wishes.borrow().methods.clone();
            let error = match open(&self.inner, &self.route, opening.clone(), self.watcher.as_ref()).await {
                Ok((place, notices)) => self.read(place, notices).await.err(),
                Err(error) => Some(error),
            };
            let session = self.states.borrow().session + 1;
            let has_worked = self.states.borrow().place.is_some();
            // A stream that was open ends with many kinds of errors. Except after a logout, the next attempt shows whether they last.
            let is_logout = matches!(error, Some(SystemError::Unauthorized { .. }));
            let error = if has_worked && !is_logout { None } else { error };
            let is_over = error.as_ref().is_some_and(|error| is_final(error, self.watcher.is_none()));
            let is_refused = is_over && !has_worked && error.as_ref().is_some_and(is_refusal);
            let refused = if is_refused { Some(Arc::new(methods)) } else { None };
            let pause = pauses.take_after(error.as_ref());
            self.publish(FeedState { session, error, refused, ..FeedState::default() });
            if is_over {
                return;
            }
            if has_worked {
                pauses = Pauses::OF_CALLS;
            } else {
                sleep(pause).await;
            }
        }
    }

    /// Publishes the notices of one watch, until it ends or another node should have the entity.
    async fn read(&self, place: Place<Node>, mut notices: Streaming<Notice>) -> Result<(), SystemError> {
        let host = if let Place::There(id) = &place { id.node() } else { self.inner.id };
        let mut views = board(&self.inner).views();
        let session = self.states.borrow().session;
        loop {
            match select(pin!(notices.next()), pin!(views.changed())).await {
                Either::Left((notice, _)) => {
                    let Some(Notice { progress, checked, readers }) = notice.transpose()? else { return Ok(()) };
                    if checked > 0 {
                        let place = Some(place.clone());
                        let readers = readers.map(Into::into);
                        self.publish(FeedState { session, place, progress, checked, readers, ..FeedState::default() });
                    }
                }
                Either::Right((changed, _)) => {
                    changed.map_err(|_| SystemError::ShuttingDown)?;
                    if owner_of(&self.inner, &self.route.id).is_some_and(|owner| owner != host) {
                        return Ok(());
                    }
                    // The members have changed. One that was cut off may have had the entity, so ask for a check.
                    self.wishes.send_modify(|wishes| wishes.check += 1);
                }
            }
        }
    }

    /// Stores the state in both channels. `shifted` notifies only if a watch has begun or ended, or if the entity was
    /// loaded, was unloaded, or may have changed on another node.
    fn publish(&self, state: FeedState) {
        let outline =
            |state: &FeedState| (state.session, state.place.is_some(), state.progress.doubts, state.progress.loads);
        self.shifted.send_if_modified(|known| {
            let former = std::mem::replace(known, state.clone());
            outline(&former) != outline(&state)
        });
        self.states.send_replace(state);
    }
}

/// Returns the methods and the updates for a new watch, which knows no user yet.
fn begin_attempt(wishes: &Sender<Wishes>, heartbeat: Duration) -> (Vec<u64>, Streaming<Update>) {
    let mut methods = Vec::new();
    let mut attempt = 0;
    wishes.send_modify(|wishes| {
        wishes.attempt += 1;
        wishes.unsent = wishes.users.keys().cloned().collect();
        methods = wishes.methods.iter().copied().collect();
        attempt = wishes.attempt;
    });
    let updates = stream::unfold((wishes.clone(), 0), move |(wishes, sent_check)| async move {
        let has_news = |now: &Wishes| now.attempt != attempt || now.check > sent_check || !now.unsent.is_empty();
        // Without news, an empty update is sent as a heartbeat: the peer would end an idle stream.
        drop(timeout(heartbeat, wishes.subscribe().wait_for(has_news)).await);
        let mut update = None;
        // Taking an update is no news, so the closure returns `false`. The stream ends once a later attempt has begun.
        wishes.send_if_modified(|now| {
            if now.attempt == attempt {
                update = Some(now.take_update(sent_check));
            }
            false
        });
        let update = update?;
        let sent_check = sent_check.max(update.check);
        Some((update, (wishes, sent_check)))
    });
    (methods, Streaming::endless(updates.map(Ok)))
}
