//! Counts what the actors of a run own, take and finish.

use std::{
    sync::{Arc, Mutex, MutexGuard, OnceLock},
    time::Duration,
};

use distributed_actor::{ActorId, Node};

use super::plan::Plan;

pub(super) struct Books {
    pub(super) plan: Plan,
    counts: Mutex<Counts>,
    /// The node of a standalone actor, which only counts its dead letters.
    pub(super) standalone: OnceLock<Node>,
}

#[derive(Default)]
pub(super) struct Counts {
    /// One for each state that has started.
    pub(super) lives: Vec<Life>,
    /// The messages that were accepted, and the items that were taken.
    pub(super) accepted: usize,
    /// The calls of the work that have begun on the actor itself.
    pub(super) begun: usize,
    pub(super) finished: usize,
    pub(super) reported: usize,
    pub(super) children: usize,
    /// The condition of the methods that have one.
    pub(super) is_open: bool,
    pub(super) broken: Option<String>,
}

pub(super) struct Life {
    actor: ActorId,
    /// The values that the state owns, and that have not been dropped.
    pub(super) owned: usize,
    /// `Some` once the state has begun to end, with the number of items that it has taken since.
    pub(super) taken_late: Option<usize>,
}

impl Books {
    pub(super) fn new(plan: Plan) -> Arc<Self> {
        Arc::new(Self { plan, counts: Mutex::default(), standalone: OnceLock::new() })
    }

    pub(super) fn counts(&self) -> MutexGuard<'_, Counts> {
        self.counts.lock().unwrap()
    }

    /// Notes the start of a state, and returns the first value that it owns.
    pub(super) fn start(self: &Arc<Self>, actor: ActorId) -> Owned {
        let mut counts = self.counts();
        let others = Vec::from_iter(counts.lives.iter().filter(|life| life.owned > 0).map(|life| life.actor));
        if others.contains(&actor) || others.len() >= self.plan.states() {
            counts.broken = Some("a state has started beside what the last one owned".into());
        }
        counts.lives.push(Life { actor, owned: 1, taken_late: None });
        Owned { books: self.clone(), life: counts.lives.len() - 1 }
    }

    /// Checks that the first `lives` states own nothing when `event` happens.
    pub(super) fn expect_dropped(&self, lives: usize, event: &str) {
        let mut counts = self.counts();
        if counts.lives.iter().take(lives).any(|life| life.owned > 0) {
            counts.broken = Some(format!("something was not dropped when {event}"));
        }
    }
}

/// A value that a state owns.
pub(super) struct Owned {
    pub(super) books: Arc<Books>,
    pub(super) life: usize,
}

impl Owned {
    /// Notes that an input has taken an item, and returns that.
    pub(super) fn take(&self) -> Self {
        self.books.counts().lives[self.life].taken_late.iter_mut().for_each(|late| *late += 1);
        self.accept()
    }

    /// Returns an item that the state may still take when it has begun to end.
    pub(super) fn accept(&self) -> Self {
        self.books.counts().accepted += 1;
        self.clone()
    }

    pub(super) fn begins_to_end(&self) {
        self.books.counts().lives[self.life].taken_late.get_or_insert(0);
    }
}

impl Clone for Owned {
    fn clone(&self) -> Self {
        self.books.counts().lives[self.life].owned += 1;
        Self { books: self.books.clone(), life: self.life }
    }
}

impl Drop for Owned {
    fn drop(&mut self) {
        // A drop that takes time, as that of a socket does, lets other threads overtake it.
        let began = std::time::Instant::now();
        while self.books.plan.has_threads && began.elapsed() < Duration::from_micros(20) {}
        self.books.counts().lives[self.life].owned -= 1;
    }
}
