//! The table of a node's actors, by instance number.

use std::{
    cell::Cell,
    collections::{BTreeMap, HashMap, HashSet, VecDeque},
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hasher},
    sync::{
        Arc, Mutex, MutexGuard, OnceLock, Weak,
        atomic::{AtomicU64, Ordering},
    },
    thread,
};

use actor_core::{AnyLocal, Ending, WeakAnyLocal};
use actor_wire::{Instant, lock, now};
use tokio::sync::Notify;

use super::kept::KeptActors;
use crate::{node::Node, waiting::wait_for};

/// Number of parts of the table. Each has its own lock, which is enough for threads that spawn and look up at the same
/// time.
const SHARDS: usize = 16;
/// Number of consecutive actors in a part. Each thread numbers so many at a time, and so mostly works in a part of its own.
const BLOCK: u64 = 64;
/// Number of actors in one of the `steps` through the table. That keeps a part locked for some 50 us.
const STEP: usize = 256;
/// Number of actors in each part whose memory waits to be freed.
const ENDED_MAX: usize = 64;

/// Holds a weak reference to every actor that is ready.
#[derive(Default)]
pub(crate) struct Actors {
    shards: [Mutex<TablePart>; SHARDS],
    /// The next instance number of each thread, less one. At the end of a block, the thread needs another one.
    next: [ThreadNumber; SHARDS],
    /// The beginning of the next block.
    next_block: AtomicU64,
    /// Notified when a part becomes empty or an [`Ending`] is over, for tasks that wait until no actors are left.
    emptied: Arc<Notify>,
    /// Knows the numbers that stand for names.
    kept: Arc<KeptActors>,
    /// The actors that were open to peers when the shutdown began.
    at_shutdown: OnceLock<HashSet<u64>>,
}

/// Alone on its cache line, because one thread writes to it.
#[derive(Default)]
#[repr(align(64))]
struct ThreadNumber(AtomicU64);

/// A part of the table. It shares no cache line with its neighbours, in which other threads work.
#[repr(align(64))]
#[derive(Default)]
struct TablePart {
    actors: ActorsByInstance<Node>,
    /// By type, how many actors were added so far. The latest type comes first.
    started: Vec<(&'static str, u64)>,
    /// The memory of actors that have ended. The next thread that starts an actor frees it. That is mostly the thread
    /// that has allocated it: others wait for each other in the allocator.
    ended: VecDeque<WeakAnyLocal<Node>>,
    /// Each actor that has lost its last reference holds a clone until it has ended. `endings` moves it to `seen_ending`, so
    /// that later actors share a new one.
    ending: Option<Arc<Ending>>,
    /// The earlier values of `ending` that actors may still hold, each with the time at which it was moved here.
    seen_ending: Vec<(Weak<Ending>, Instant)>,
}

impl TablePart {
    /// Returns the groups of actors that have lost their last references, and have not ended yet. Later actors join none of
    /// these groups, so a wait for them is not prolonged.
    fn endings(&mut self) -> &[(Weak<Ending>, Instant)] {
        // Each actor that is ending holds a clone. The count of the weak reference falls to 0 when all have ended.
        if let Some(ending) = self.ending.take_if(|ending| Arc::strong_count(ending) > 1) {
            self.seen_ending.push((Arc::downgrade(&ending), now()));
        }
        self.seen_ending.retain(|(ending, _)| ending.strong_count() > 0);
        &self.seen_ending
    }
}

/// Actors by instance number.
pub(crate) type ActorsByInstance<S> = HashMap<u64, WeakAnyLocal<S>, BuildHasherDefault<InstanceHasher>>;

impl Actors {
    pub(crate) fn new(kept: Arc<KeptActors>) -> Self {
        Self { kept, ..Self::default() }
    }

    /// Returns a new instance number. A single thread gets 1, 2, 3 and so on.
    #[inline]
    pub(crate) fn mint(&self) -> u64 {
        #[allow(clippy::indexing_slicing, reason = "the remainder is below the number of threads")]
        let ThreadNumber(next) = &self.next[thread_hash() % SHARDS];
        loop {
            let known = next.load(Ordering::Relaxed);
            let first =
                if known.is_multiple_of(BLOCK) { self.next_block.fetch_add(BLOCK, Ordering::Relaxed) } else { known };
            // Threads may share a number. If another one was faster, a block may be lost.
            if next.compare_exchange(known, first + 1, Ordering::Relaxed, Ordering::Relaxed).is_ok() {
                return first + 1;
            }
        }
    }

    /// Adds an entity under the number by which peers call it. Unlike `insert_new`, this counts no start.
    pub(crate) fn insert(&self, instance: u64, actor: WeakAnyLocal<Node>) {
        self.part(instance).actors.insert(instance, actor);
    }

    /// Adds an actor that has just started.
    #[inline]
    pub(crate) fn insert_new(&self, instance: u64, actor: WeakAnyLocal<Node>, type_name: &'static str) {
        let mut part = self.part(instance);
        let _ended = part.ended.pop_front();
        part.actors.insert(instance, actor);
        let started = &mut part.started;
        // The type moves to the front, where the next actor of the same type finds it at once.
        match started.iter().position(|(known, _)| std::ptr::eq(*known, type_name)) {
            Some(place) => started.swap(0, place),
            None => started.insert(0, (type_name, 0)),
        }
        if let Some((_, count)) = started.first_mut() {
            *count += 1;
        }
        // `_ended` is dropped after the lock is released.
        drop(part);
    }

    /// Returns how many actors of each type have started so far.
    pub(crate) fn started(&self) -> BTreeMap<&'static str, u64> {
        let mut all = BTreeMap::new();
        for part in &self.shards {
            let part = lock(part);
            for (name, count) in &part.started {
                *all.entry(*name).or_default() += count;
            }
        }
        all
    }

    /// Removes an actor that has ended. If there is room in `TablePart::ended`, its memory is freed later.
    pub(crate) fn remove(&self, instance: u64) {
        let mut part = self.part(instance);
        let Some(removed) = part.actors.remove(&instance) else { return };
        let is_empty = part.actors.is_empty();
        if part.ended.len() < ENDED_MAX {
            part.ended.push_back(removed);
        }
        drop(part);
        if is_empty {
            self.emptied.notify_waiters();
        }
    }

    /// Returns the actor with this instance number, or the one that has the name for which the number stands.
    pub(crate) fn get(&self, instance: u64) -> Option<AnyLocal<Node>> {
        let weak = self.part(instance).actors.get(&instance).cloned();
        match weak {
            Some(weak) => weak.upgrade(),
            None => self.kept.by_name_number(instance),
        }
    }

    pub(crate) fn contains(&self, instance: u64) -> bool {
        self.part(instance).actors.contains_key(&instance)
    }

    /// Returns the actor, unless it is closed to other nodes.
    pub(crate) fn open_to_peers(&self, instance: u64) -> Option<AnyLocal<Node>> {
        self.get(instance).filter(|actor| !actor.is_local_only())
    }

    /// Remembers the actors that the shutdown will end, so that a watch that arrives after their end reports `Stopped`.
    pub(crate) fn note_shutdown(&self) {
        let is_open = |actor: &WeakAnyLocal<Node>| actor.upgrade().is_some_and(|actor| !actor.is_local_only());
        let open = self.steps().flatten().filter(|(_, actor)| is_open(actor)).map(|(instance, _)| instance).collect();
        let _ = self.at_shutdown.set(open);
    }

    /// Returns `true` if the actor was running and open to peers when the shutdown began.
    pub(crate) fn was_open_at_shutdown(&self, instance: u64) -> bool {
        self.at_shutdown.get().is_some_and(|open| open.contains(&instance))
    }

    pub(crate) fn len(&self) -> usize {
        self.shards.iter().map(|part| lock(part).actors.len()).sum()
    }

    pub(crate) fn all(&self) -> Vec<AnyLocal<Node>> {
        let mut all = Vec::new();
        for part in &self.shards {
            let part = lock(part);
            all.extend(part.actors.values().filter_map(WeakAnyLocal::upgrade));
        }
        all
    }

    /// Goes through all actors in small steps, so that their calls do not wait for it.
    pub(crate) fn steps(&self) -> impl Iterator<Item = Vec<(u64, WeakAnyLocal<Node>)>> + Send {
        self.shards.iter().flat_map(|part| {
            let instances: Vec<_> = lock(part).actors.keys().copied().collect();
            let steps: Vec<_> = instances.rchunks(STEP).map(<[u64]>::to_vec).collect();
            steps.into_iter().map(|step| {
                let part = lock(part);
                step.into_iter().filter_map(|instance| Some((instance, part.actors.get(&instance)?.clone()))).collect()
            })
        })
    }

    /// Counts an actor without references as ending, until the result is dropped.
    pub(crate) fn count_ending(&self, instance: u64) -> Arc<Ending> {
        self.part(instance).ending.get_or_insert_with(|| Arc::new(Ending(self.emptied.clone()))).clone()
    }

    /// Returns the groups of actors that have lost their last references, and are still ending. Each has a time by
    /// which all its actors had begun to end.
    pub(crate) fn endings(&self) -> Vec<(Weak<Ending>, Instant)> {
        let mut all = Vec::new();
        for part in &self.shards {
            all.extend_from_slice(lock(part).endings());
        }
        all
    }

    /// Returns `true` if an actor has just lost its last reference, and is not counted as ending yet.
    pub(crate) fn has_uncounted(&self) -> bool {
        self.shards.iter().any(|part| lock(part).actors.values().any(WeakAnyLocal::is_gone))
    }

    /// Waits until all actors of this group, which `endings` has returned, have ended.
    pub(crate) async fn ended(&self, ending: &Weak<Ending>) {
        wait_for(&self.emptied, || (ending.strong_count() == 0).then_some(())).await;
    }

    pub(crate) async fn all_ended(&self) {
        wait_for(&self.emptied, || self.is_empty().then_some(())).await;
    }

    /// Returns `true` if no actor is running or still ending.
    pub(crate) fn is_empty(&self) -> bool {
        // All parts are locked together, because an actor that ends in one may spawn an actor in another.
        let mut parts = self.shards.each_ref().map(lock);
        parts.iter().all(|part| part.actors.is_empty()) && parts.iter_mut().all(|part| part.endings().is_empty())
    }

    #[inline(always)]
    fn part(&self, instance: u64) -> MutexGuard<'_, TablePart> {
        #[allow(clippy::indexing_slicing, reason = "the remainder is below the number of shards")]
        let part = &self.shards[(block_of(instance) % SHARDS as u64) as usize];
        lock(part)
    }
}

/// Returns the number of the block that an actor is in. A forged number may be 0.
fn block_of(instance: u64) -> u64 {
    instance.wrapping_sub(1) / BLOCK
}

/// Returns a hash of this thread's id, so that most threads use different counters.
fn thread_hash() -> usize {
    thread_local! {
        static HASH: Cell<Option<usize>> = const { Cell::new(None) };
    }
    HASH.get().unwrap_or_else(|| {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(thread::current().id()) as usize;
        HASH.set(Some(hash));
        hash
    })
}

/// Hashes instance numbers, which count up from one.
///
/// Consecutive numbers stay neighbours in the table, so that actors that start and end together touch little memory.
/// Only the upper bits, by which the table tells entries apart, are mixed.
#[derive(Default)]
pub(crate) struct InstanceHasher(u64);

impl Hasher for InstanceHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.write_u64(u64::from(*byte));
        }
    }

    fn write_u64(&mut self, instance: u64) {
        const MIXED: u64 = 0xfe << 56;
        let mixed = instance.wrapping_mul(0x9e37_79b9_7f4a_7c15) & MIXED;
        // A part has only every `SHARDS`th block. This closes the gaps between its blocks.
        let place = block_of(instance) / SHARDS as u64 * BLOCK + instance % BLOCK;
        self.0 ^= (place & !MIXED) | mixed;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn one_thread_numbers_actors_without_a_gap() {
        let actors = Actors::default();
        assert!((1..=1000).all(|number| actors.mint() == number));
    }

    #[test]
    fn threads_never_get_the_same_number() {
        let actors = Actors::default();
        let numbers = Mutex::new(BTreeSet::new());
        thread::scope(|scope| {
            for _ in 0..2 * SHARDS {
                scope.spawn(|| {
                    let own: Vec<_> = (0..1000).map(|_| actors.mint()).collect();
                    lock(&numbers).extend(own);
                });
            }
        });
        assert_eq!(lock(&numbers).len(), 2 * SHARDS * 1000);
    }
}
