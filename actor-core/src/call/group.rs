//! Groups of actors that receive the same messages.

use std::{
    collections::BTreeMap,
    fmt,
    future::poll_fn,
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context as TaskContext, Poll},
};

use actor_wire::{lock, now_or_never};

use super::reference::origin;
use crate::{
    ActorRef, Callable, IdOf, NodeId, StartJoins, SystemError, Termination, WeakRef, scheduler::future_set::FutureSet,
    system::abilities,
};

/// The maximum number of members of a group.
const MEMBERS_MAX: usize = 65_536;
/// Ended members are removed when a group reaches this size, and then each time it has doubled since.
const SEARCH_MIN: usize = 64;

/// A group of actors of one type that receive the same messages (multicast).
///
/// The group exists in this process. Clones refer to the same group.
///
/// Members may live on any node. The group does not keep them alive. An actor leaves the group when it has ended, or
/// when its node was lost: if it still lives, it has to join again. For groups that all nodes of a cluster know by
/// name, see the cluster's registry, which uses the same terms.
///
#[doc = include_str!("../examples/group.md")]
pub struct Group<A: ?Sized + Callable>(Arc<Mutex<Members<A>>>);

struct Members<A: ?Sized + Callable> {
    actors: BTreeMap<MemberKey<A>, GroupMember<A>>,
    /// The number of members at which ended ones are removed next.
    search_at: usize,
}

struct GroupMember<A: ?Sized + Callable> {
    actor: WeakRef<A>,
    /// How often the actor has joined.
    count: usize,
    /// The joins made while the actor's `#[on_start]` ran. A restarted actor takes them over instead of adding more.
    start_joins: StartJoins,
    /// The watch of a remote member. Polled only when members are checked: no task waits for it.
    ended: Option<Termination>,
}

impl<A: ?Sized + Callable> Group<A> {
    /// Creates a group without members.
    #[must_use]
    pub fn new() -> Self {
        Self(Arc::new(Mutex::new(Members { actors: BTreeMap::new(), search_at: SEARCH_MIN })))
    }

    /// Adds an actor. Joins are counted: call `leave` once for each `join`.
    ///
    /// Joins outlast a restart. So if an actor of this node joins while its `#[on_start]` runs, that takes the place of a join
    /// from an earlier start.
    ///
    /// # Errors
    /// [`SystemError::UnknownActor`] if the actor has ended; [`SystemError::Overloaded`] beyond 65,536 members.
    pub fn join(&self, actor: &ActorRef<A>) -> Result<(), SystemError> {
        let mut ended = if actor.is_local() { None } else { Some(actor.terminated()) };
        if has_ended(actor, &mut ended) {
            return Err(SystemError::UnknownActor { actor: actor.id().to_string().into() });
        }
        let key = key_of(actor);
        let starting_life = StartJoins::starting_life(actor);
        // Dropped after the lock is released: it may hold the last reference to an actor.
        let _living;
        let mut members = lock(&self.0);
        if members.actors.len() >= members.search_at.min(MEMBERS_MAX) {
            _living = members.forget_ended();
        }
        if members.actors.len() >= MEMBERS_MAX && !members.actors.contains_key(&key) {
            return Err(SystemError::Overloaded { what: format!("the group is full ({MEMBERS_MAX} members)").into() });
        }
        let new =
            || GroupMember { actor: actor.downgrade(), count: 0, start_joins: StartJoins::default(), ended: None };
        let member = members.actors.entry(key).or_insert_with(new);
        // Keep the newer watch and reference: the older ones may have ended with a connection.
        member.actor = actor.downgrade();
        member.ended = ended;
        if let Some(life) = starting_life {
            if member.start_joins.take_over(life) {
                return Ok(());
            }
            member.start_joins.add(life);
        }
        member.count = member.count.saturating_add(1);
        Ok(())
    }

    /// Takes one [`join`](Self::join) back. Returns `false` if there was none.
    pub fn leave(&self, actor: &ActorRef<A>) -> bool {
        // Dropped after the lock is released.
        let _left;
        let key = key_of(actor);
        let mut members = lock(&self.0);
        match members.actors.get_mut(&key) {
            Some(member) if member.count > 1 => {
                member.count -= 1;
                member.start_joins.leave();
                true
            }
            Some(_) => {
                _left = members.actors.remove(&key);
                true
            }
            None => false,
        }
    }

    /// Returns the members, ordered by id. Each is listed as often as it has joined.
    #[must_use]
    pub fn members(&self) -> Vec<ActorRef<A>> {
        let each = self.each();
        each.into_iter().flat_map(|(actor, count)| std::iter::repeat_n(actor, count)).collect()
    }

    /// Sends a message to all members concurrently, once to each. Returns how many accepted it.
    ///
    /// `say` sends the message to one member. Each member receives the messages of one task in the order in which they
    /// were sent.
    ///
    /// # Cancel safety
    /// If the future is dropped before it completes, some members may not get the message.
    pub async fn broadcast<F, E>(&self, say: impl FnMut(ActorRef<A>) -> F) -> usize
    where
        F: Future<Output = Result<(), E>>,
    {
        broadcast(self.each().into_iter().map(|(actor, _)| actor), say).await
    }

    /// Returns each living member once, with the number of its joins.
    fn each(&self) -> Vec<(ActorRef<A>, usize)> {
        lock(&self.0).forget_ended()
    }
}

impl<A: ?Sized + Callable> Members<A> {
    /// Removes the members that have ended, and returns the others with their join counts.
    fn forget_ended(&mut self) -> Vec<(ActorRef<A>, usize)> {
        let mut alive = Vec::new();
        self.actors.retain(|_, GroupMember { actor, count, ended, .. }| {
            let actor = actor.upgrade();
            let lives = actor.as_ref().is_some_and(|actor| !has_ended(actor, ended));
            if let Some(actor) = actor {
                alive.push((lives, actor, *count));
            }
            lives
        });
        self.search_at = SEARCH_MIN.max(2 * self.actors.len());
        alive.into_iter().filter(|(lives, ..)| *lives).map(|(_, actor, count)| (actor, count)).collect()
    }
}

/// Returns `true` if the actor is known to have ended. Polls the watch of a remote actor.
fn has_ended<A: ?Sized + Callable>(actor: &ActorRef<A>, ended: &mut Option<Termination>) -> bool {
    if let Some(local) = ActorRef::local(actor) {
        return local.0.has_ended();
    }
    match ended.as_mut().and_then(now_or_never) {
        // The system cannot tell, so the member stays until it leaves.
        Some(how) if abilities::is_unwatched(&how) => {
            *ended = None;
            false
        }
        how => how.is_some(),
    }
}

/// Equal references have equal keys.
type MemberKey<A> = (IdOf<A>, Option<NodeId>);

fn key_of<A: ?Sized + Callable>(actor: &ActorRef<A>) -> MemberKey<A> {
    (actor.id().clone(), origin(actor))
}

impl<A: ?Sized + Callable> Default for Group<A> {
    fn default() -> Self {
        Self::new()
    }
}

impl<A: ?Sized + Callable> Clone for Group<A> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<A: ?Sized + Callable> fmt::Debug for Group<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(lock(&self.0).actors.keys().map(|(id, _)| id)).finish()
    }
}

/// Sends a message to all of these actors concurrently. Returns how many accepted it.
///
/// # Cancel safety
/// If the future is dropped before it completes, some actors may not get the message.
pub async fn broadcast<A, F, E>(
    actors: impl IntoIterator<Item = ActorRef<A>>,
    mut say: impl FnMut(ActorRef<A>) -> F,
) -> usize
where
    A: ?Sized + Callable,
    F: Future<Output = Result<(), E>>,
{
    let mut told = 0;
    let mut saying = FutureSet::<Pin<Box<F>>>::new();
    // Poll each future once, with a waker of its own. The set keeps only those that are pending.
    for actor in actors {
        let mut next = Box::pin(say(actor));
        let (place, waker) = saying.reserve();
        let polled = next.as_mut().poll(&mut TaskContext::from_waker(&waker));
        if matches!(polled, Poll::Ready(Ok(()))) {
            told += 1;
        }
        saying.settle(place, polled.is_pending().then_some(next));
    }
    poll_fn(|cx| {
        // Futures that are woken from now on wait for the next poll.
        for _ in 0..saying.listen(cx.waker()) {
            let Some((mut next, place, waker)) = saying.next_woken() else { break };
            let polled = next.as_mut().poll(&mut TaskContext::from_waker(&waker));
            if matches!(polled, Poll::Ready(Ok(()))) {
                told += 1;
            }
            saying.settle(place, polled.is_pending().then_some(next));
        }
        if saying.len() == 0 {
            return Poll::Ready(told);
        }
        if saying.listen(cx.waker()) > 0 {
            cx.waker().wake_by_ref();
        }
        Poll::Pending
    })
    .await
}
