//! Records the states of a run, and the first rule that is broken.

use std::{
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use super::plan::Plan;

pub(super) struct Books {
    pub(super) plan: Plan,
    pages: Mutex<Pages>,
}

#[derive(Default)]
pub(super) struct Pages {
    states: Vec<State>,
    /// The number of roots that have started. Each founds a family with this number.
    pub(super) families: usize,
    pub(super) is_looping: bool,
    /// In a shutdown, only the node waits for children.
    pub(super) is_shutting_down: bool,
    pub(super) broken: Option<String>,
}

struct State {
    /// `None` for an actor that has no parent, and is no root.
    family: Option<usize>,
    is_root: bool,
    is_dropped: bool,
    owes_hook: bool,
    /// `true` if its hook waits for the root, or has waited for its next state. Its ancestors may then end without it.
    is_blocked: bool,
}

impl Books {
    pub(super) fn new(plan: Plan) -> Arc<Self> {
        Arc::new(Self { plan, pages: Mutex::default() })
    }

    pub(super) fn pages(&self) -> MutexGuard<'_, Pages> {
        self.pages.lock().unwrap()
    }

    /// Notes the start of a root.
    pub(super) fn found_family(self: &Arc<Self>) -> Port {
        let mut pages = self.pages();
        let family = pages.families;
        pages.families += 1;
        let living = (0..family)
            .filter(|earlier| pages.any_left(|state| state.family == Some(*earlier) && pages.is_awaited(state)))
            .count();
        if living >= self.plan.roots() {
            pages.note("a root has started beside the children of the last one");
        }
        drop(pages);
        let port = self.open(Some(family));
        self.pages().states[port.number].is_root = true;
        port
    }

    pub(super) fn open(self: &Arc<Self>, family: Option<usize>) -> Port {
        let mut pages = self.pages();
        pages.states.push(State { family, is_root: false, is_dropped: false, owes_hook: false, is_blocked: false });
        Port { books: self.clone(), family, number: pages.states.len() - 1 }
    }

    /// Checks that nothing is left of the first `families` when `event` happens.
    pub(super) fn expect_families_gone(&self, families: usize, event: &str) {
        let mut pages = self.pages();
        let is_left = |state: &State| {
            !state.is_dropped && pages.is_awaited(state) && state.family.is_some_and(|family| family < families)
        };
        if let Some(number) = pages.states.iter().position(is_left) {
            pages.note(&format!("member {number} of the family was left when {event}"));
        }
    }

    /// Checks that nothing at all is left when `event` happens.
    pub(super) fn expect_all_gone(&self, event: &str) {
        let mut pages = self.pages();
        if pages.any_left(|_| true) {
            pages.note(&format!("an actor was left when {event}"));
        }
        if self.plan.is_orderly() && pages.states.iter().any(|state| state.owes_hook) {
            pages.note(&format!("a hook had not finished when {event}"));
        }
    }
}

impl Pages {
    pub(super) fn note(&mut self, rule: &str) {
        self.broken.get_or_insert_with(|| rule.into());
    }

    /// Returns `true` if the end of the root has to wait for this member of its family.
    fn is_awaited(&self, member: &State) -> bool {
        let is_blocked = self.states.iter().any(|state| state.is_blocked && state.family == member.family);
        member.is_root || !(self.is_shutting_down || is_blocked)
    }

    fn any_left(&self, is_meant: impl Fn(&State) -> bool) -> bool {
        self.states.iter().any(|state| !state.is_dropped && is_meant(state))
    }
}

/// What a state holds, and its successor needs.
pub(super) struct Port {
    books: Arc<Books>,
    pub(super) family: Option<usize>,
    number: usize,
}

impl Port {
    pub(super) fn set_blocked(&self, is_blocked: bool) {
        self.books.pages().states[self.number].is_blocked = is_blocked;
    }

    pub(super) fn set_owes_hook(&self, owes_hook: bool) {
        self.books.pages().states[self.number].owes_hook = owes_hook;
    }
}

impl Drop for Port {
    fn drop(&mut self) {
        // A drop that takes time lets other threads overtake it.
        if self.books.plan.has_threads {
            std::thread::sleep(Duration::from_micros(100));
        }
        self.books.pages().states[self.number].is_dropped = true;
    }
}
