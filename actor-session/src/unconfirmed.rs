//! The casts that were sent, and are not known to have arrived (`docs/protocol.md`, section 7).
//!
//! A *cast* is a one-way message. No frame acknowledges it. But a byte stream keeps its order, so the answer to
//! anything that was sent later does. A *generation* is a call's serial number, which shows what was sent later.
//!
//! The session remembers where these casts went, so that the node can report them if no receipt comes.

use std::collections::{BTreeMap, VecDeque};

use super::methods::MethodKey;

/// Remembers the actor and the method of each such cast. Credit limits their number.
#[derive(Debug, Default)]
pub(crate) struct Unconfirmed {
    /// The casts on the first stream, oldest first.
    runs: VecDeque<Run>,
    /// Number of casts that were sent on the first stream. `confirmed` counts those that have arrived.
    sent: u64,
    confirmed: u64,
    /// The casts on streams for large messages, each with its stream and the position of its end.
    on_bulk: Vec<(Addressee, usize, u64)>,
    sent_on_bulk: u64,
    /// Number of casts whose credit has come back.
    credited: u64,
    /// The names of the methods, by id. A program has a fixed number of methods.
    names: BTreeMap<u64, Box<str>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Addressee {
    instance: u64,
    method: u64,
}

/// Casts that were sent one after the other to the same method of one actor.
#[derive(Debug)]
struct Run {
    to: Addressee,
    /// The generation of the latest call that was made before them.
    generation: u32,
    count: u32,
}

impl Unconfirmed {
    /// Adds a cast that was written to the first stream, after the call of this generation was made.
    #[inline]
    pub(crate) fn push(&mut self, instance: u64, method: &MethodKey<'_>, generation: u32) {
        self.sent = self.sent.wrapping_add(1);
        match self.runs.back_mut() {
            Some(run) if run.to == (Addressee { instance, method: method.id() }) && run.generation == generation => {
                run.count = run.count.saturating_add(1);
            }
            _ => {
                let to = self.addressee(instance, method);
                self.runs.push_back(Run { to, generation, count: 1 });
            }
        }
    }

    /// Adds a cast that ends at this position of a stream for large messages.
    pub(crate) fn push_on_bulk(&mut self, instance: u64, method: &MethodKey<'_>, stream: usize, end: u64) {
        let to = self.addressee(instance, method);
        self.sent_on_bulk = self.sent_on_bulk.saturating_add(1);
        self.on_bulk.push((to, stream, end));
    }

    /// Returns the position behind all casts on the first stream, for [`confirm`](Self::confirm).
    pub(crate) fn position(&self) -> u64 {
        self.sent
    }

    /// Forgets the casts before this position.
    pub(crate) fn confirm(&mut self, position: u64) {
        while self.confirmed < position
            && let Some(run) = self.runs.front_mut()
        {
            let missing = u32::try_from(position.saturating_sub(self.confirmed)).unwrap_or(u32::MAX);
            let count = run.count.min(missing);
            self.confirmed = self.confirmed.saturating_add(count.into());
            run.count = run.count.saturating_sub(count);
            if run.count == 0 {
                self.runs.pop_front();
            }
        }
    }

    /// Forgets the casts that were sent before the call of this generation was made, because its reply has arrived.
    #[inline]
    pub(crate) fn call_answered(&mut self, generation: u32) {
        // Generations wrap around. A difference in the upper half means that the run's generation is the older one.
        while let Some(run) = self.runs.front()
            && run.generation.wrapping_sub(generation) > u32::MAX / 2
        {
            self.confirmed = self.confirmed.saturating_add(run.count.into());
            self.runs.pop_front();
        }
    }

    /// Forgets as many casts as must have arrived, because the credit of `casts` more has come back.
    pub(crate) fn credited(&mut self, casts: u32) {
        self.credited = self.credited.saturating_add(casts.into());
        // The credit does not say which casts it is for. Assume that it covers all those on other streams first.
        self.confirm(self.credited.saturating_sub(self.sent_on_bulk));
    }

    /// Forgets the casts up to this position of a stream for large messages.
    pub(crate) fn arrived_on_bulk(&mut self, stream: usize, until: u64) {
        self.on_bulk.retain(|(_, on, end)| *on != stream || *end > until);
    }

    pub(crate) fn has_casts_on_first_stream(&self) -> bool {
        !self.runs.is_empty()
    }

    /// Returns the actor and the method of each cast on the first stream.
    pub(crate) fn on_first_stream(&self) -> impl Iterator<Item = (u64, &str)> {
        self.runs.iter().flat_map(|run| std::iter::repeat_n(self.named(run.to), run.count as usize))
    }

    /// Returns the actor and the method of each cast on the streams for large messages.
    pub(crate) fn on_bulk(&self) -> impl Iterator<Item = (u64, &str)> {
        self.on_bulk.iter().map(|(to, ..)| self.named(*to))
    }

    /// Returns the addressee of a cast, and remembers its method's name for a dead letter.
    fn addressee(&mut self, instance: u64, method: &MethodKey<'_>) -> Addressee {
        self.names.entry(method.id()).or_insert_with(|| method.name.into());
        Addressee { instance, method: method.id() }
    }

    fn named(&self, to: Addressee) -> (u64, &str) {
        (to.instance, self.names.get(&to.method).map_or("", |name| name))
    }
}
