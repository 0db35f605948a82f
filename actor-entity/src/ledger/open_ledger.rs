//! The ledger of a loaded entity, and how much of it is saved.

use std::time::Duration;

use actor_core::{Effects, PostAddress, PostNumber, StoredValues, SystemError};
use tokio::{sync::oneshot, time::Instant};

use crate::{
    Edit, EntityId, Record,
    collections::{
        entry::Marker,
        scope::{TableChanges, random},
    },
    ledger::{
        Expiry, Ledger,
        posts::{
            delivery::{Delivery, Receipt},
            outbox::{Numbering, Unsent},
        },
        reminders::milliseconds,
        results::Results,
    },
};

/// For so long after the store has confirmed the owner, a row that is due only for its posts needs no further check.
const CONFIRMED_TIME: Duration = Duration::from_secs(2);

pub(crate) struct OpenLedger {
    pub(crate) ledger: Ledger,
    /// The latest state, without the ledger. `None` if the entity has none.
    state: Option<Record>,
    rules: Rules,
    /// The edits of entries that belong to the next commit.
    edits: Vec<Edit>,
    /// About how many entries these remove.
    removed: usize,
    /// Rises with each change.
    revision: u64,
    /// The latest revisions that a commit has taken, and that is durable.
    taken: u64,
    saved: u64,
    /// Each is sent to when its revision is durable.
    waiters: Vec<(u64, oneshot::Sender<()>)>,
    confirmed_at: Instant,
}

/// What a host says about all its ledgers.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Rules {
    /// For how many milliseconds an entity is kept that does not change.
    pub(crate) lifetime: Option<u64>,
    /// `false` if entries have to be kept inside the record.
    pub(crate) has_entry_store: bool,
    /// By how many milliseconds the host's clock is ahead of the calendar.
    pub(crate) clock_ahead: u64,
}

/// All that a method has changed.
pub(crate) struct Update {
    /// The state, or else the results that have to be kept without one.
    pub(crate) state: Result<Record, Results>,
    pub(crate) effects: Option<Box<Effects>>,
    pub(crate) tables: Option<TableChanges>,
    /// `true` if the method starts the entity's lifetime again.
    pub(crate) renews: bool,
}

/// What a commit writes.
pub(crate) struct Write {
    pub(crate) record: Record,
    pub(crate) edits: Vec<Edit>,
    /// About how many entries the edits remove.
    pub(crate) removed: usize,
    pub(crate) revision: u64,
    /// When the entity has something to do. Posts that are being sent do not count.
    pub(crate) next_time: Option<u64>,
}

impl Rules {
    pub(crate) fn now(self) -> u64 {
        milliseconds(actor_core::calendar_time()) + self.clock_ahead
    }
}

impl Update {
    pub(crate) fn deletes(&self) -> bool {
        self.effects.as_ref().is_some_and(|effects| effects.deletes)
    }

    /// Returns `true` if more has to be saved than a state.
    pub(crate) fn needs_ledger(&self, rules: Rules) -> bool {
        let of_state = self.state.as_ref().map_or_else(|results| !results.is_empty(), |_| rules.lifetime.is_some());
        of_state || self.effects.is_some() || self.tables.is_some()
    }
}

impl OpenLedger {
    /// Opens a ledger as it is stored.
    pub(crate) fn new(mut ledger: Ledger, state: Option<Record>, rules: Rules) -> Box<Self> {
        // The store may keep entries since the record was written.
        let inside = ledger.tables.inside.take_if(|_| rules.has_entry_store);
        let edits = inside.into_iter().flatten().map(|(key, value)| Edit::Put { key, value }).collect();
        let (waiters, confirmed_at) = (Vec::new(), Instant::now());
        Box::new(Self {
            ledger,
            state,
            rules,
            edits,
            removed: 0,
            revision: 0,
            taken: 0,
            saved: 0,
            waiters,
            confirmed_at,
        })
    }

    /// Adds what a method has changed. `is_other` says whether its state differs from the one before.
    ///
    /// # Errors
    /// If there is no room for its posts. Then nothing has changed.
    pub(crate) fn update(
        &mut self,
        id: &EntityId,
        Update { state, effects, tables, renews }: Update,
        is_other: bool,
        (epoch, stamp_of): (u64, &dyn Fn(&PostAddress) -> PostNumber),
    ) -> Result<(), SystemError> {
        let (revision, expiry, deletes) =
            (self.revision + 1, self.ledger.expiry, effects.as_ref().is_some_and(|it| it.deletes));
        let has_changed =
            is_other || effects.is_some() || tables.as_ref().is_some_and(|tables| !tables.edits.is_empty());
        if let Some(effects) = effects {
            self.add_effects(*effects, &Numbering { epoch, revision, stamp_of })?;
        }
        let has_changed = match state {
            Ok(state) => {
                self.set_state(state, tables, renews, PostNumber(random(), revision));
                has_changed
            }
            Err(results) if deletes => {
                self.delete(id, results);
                true
            }
            Err(results) => {
                self.ledger.expiry = None;
                std::mem::replace(&mut self.ledger.results, results) != self.ledger.results || has_changed
            }
        };
        if has_changed || self.ledger.expiry != expiry {
            self.revision = revision;
        }
        Ok(())
    }

    fn add_effects(&mut self, effects: Effects, numbering: &Numbering<'_>) -> Result<(), SystemError> {
        let (Ledger { outbox, marks, signatures, expiry, .. }, rules) = (&mut self.ledger, self.rules);
        if !effects.posts.is_empty() {
            let values = effects.posts.iter().flat_map(|post| post.reply.iter().chain([&post.call]));
            let is_posted = effects.arrived.is_some() || effects.replied.is_some();
            outbox.check_room(effects.posts.len(), values.map(|values| values.bytes.len()).sum(), is_posted)?;
        }
        if let Some(number) = effects.replied {
            outbox.replied(number);
        }
        if let Some((mark, result)) = effects.arrived {
            marks.add(mark.sender, mark.number, result.map(|result| signatures.add(result)), numbering.revision);
        }
        let on_own_clock = |at| milliseconds(at).saturating_add(rules.clock_ahead).min(i64::MAX as u64);
        for post in effects.posts {
            let unsent = Unsent { call: signatures.add(post.call), reply: post.reply.map(|it| signatures.add(it)) };
            match post.at.map(on_own_clock).filter(|at| *at > rules.now()) {
                Some(at) => outbox.delay(at, post.to, unsent),
                None => outbox.add(post.to, unsent, numbering),
            }
        }
        *expiry = effects.expires_at.map(on_own_clock).map(Expiry::At).or(*expiry);
        Ok(())
    }

    fn set_state(&mut self, state: Record, tables: Option<TableChanges>, renews: bool, edited: PostNumber) {
        if tables.as_ref().is_some_and(|tables| tables.edits.iter().any(|edit| edit.removed().is_some())) {
            self.removed += self.entry_count().saturating_sub(Marker::entries_in(&state.bytes));
        }
        let Ledger { expiry, results, tables: stored, .. } = &mut self.ledger;
        (self.state, *results) = (Some(state), Results::default());
        *expiry = match *expiry {
            Some(Expiry::At(_)) => *expiry,
            _ if self.rules.lifetime.is_none() => None,
            Some(Expiry::Since(_)) if !renews => *expiry,
            _ => Some(Expiry::Since(self.rules.now())),
        };
        let Some(TableChanges { numbers, edits }) = tables else { return };
        stored.numbers = numbers;
        if !edits.is_empty() {
            stored.edited = edited;
        }
        if self.rules.has_entry_store { self.edits.extend(edits) } else { stored.edit_inside(edits) }
    }

    /// Deletes the state. `results` are those that were kept with it.
    pub(crate) fn delete(&mut self, id: &EntityId, results: Results) {
        self.revision += 1;
        self.removed += self.entry_count();
        let clear = self.ledger.delete(id, results, self.revision);
        let clear = clear.or((!self.edits.is_empty()).then_some(Edit::Clear));
        (self.state, self.edits) = (None, clear.into_iter().collect());
    }

    /// Returns about how many entries the store keeps for the state.
    fn entry_count(&self) -> usize {
        self.state.as_ref().filter(|_| self.ledger.tables.are_outside()).map_or(0, |it| Marker::entries_in(&it.bytes))
    }

    /// Does what is due by the clock, except for reminders and the expiry.
    pub(crate) fn tend(&mut self, epoch: u64, stamp_of: &dyn Fn(&PostAddress) -> PostNumber) {
        let numbering = Numbering { epoch, revision: self.revision + 1, stamp_of };
        if self.ledger.outbox.release_due(self.rules.now(), &numbering) {
            self.revision += 1;
        }
        self.confirmed_at = Instant::now();
    }

    /// Has the ledger written again if the row is due at another time than it should be, as after a new lifetime.
    pub(crate) fn check_time(&mut self, stored: Option<u64>) {
        self.revision += u64::from(self.ledger.remind_at(self.state.as_ref(), self.rules.lifetime) != stored);
    }

    pub(crate) fn has_expired(&self) -> bool {
        self.ledger.expires_at(self.rules.lifetime).is_some_and(|at| at <= self.rules.now())
    }

    pub(crate) fn is_confirmed(&self) -> bool {
        self.confirmed_at.elapsed() < CONFIRMED_TIME
    }

    /// Returns `true` if the row can be due only for posts that are being sent.
    pub(crate) fn is_only_posting(&self) -> bool {
        let next_time = self.ledger.next_time(self.state.as_ref(), self.rules.lifetime);
        self.is_confirmed() && next_time.is_none_or(|at| at > self.rules.now())
    }

    /// Returns what a lane has to send, and the revision that has to be durable before.
    pub(crate) fn delivery(&mut self, to: &PostAddress, sender: u128, count: usize) -> Option<(Delivery, u64)> {
        let lane = self.ledger.outbox.lane(to)?;
        Some((lane.delivery(sender, count, &self.ledger.signatures), lane.revision))
    }

    /// Returns the name of the method that a lane calls next.
    pub(crate) fn next_method(&mut self, to: &PostAddress, ran: Option<PostNumber>) -> Option<String> {
        let call = self.ledger.outbox.lane(to)?.first_after(ran)?.structure;
        Some(self.ledger.signatures.find(call)?.name().into())
    }

    /// Removes the posts that have run. Returns `true` if the lane has changed.
    pub(crate) fn take_receipt(&mut self, to: &PostAddress, receipt: &Receipt) -> bool {
        let Ledger { outbox, signatures, .. } = &mut self.ledger;
        outbox.lane(to).is_some_and(|lane| lane.take_receipt(receipt, to.kind().is_some(), signatures))
            && self.touch(to)
    }

    /// Notes that a receiver has taken a confirmation. Returns `true` if the lane has changed.
    pub(crate) fn confirmed(&mut self, to: &PostAddress, done: PostNumber) -> bool {
        self.ledger.outbox.lane(to).is_some_and(|lane| lane.confirmed(done)) && self.touch(to)
    }

    /// Has a lane saved before it is sent again. Returns `false` if there is no such lane.
    pub(crate) fn touch(&mut self, to: &PostAddress) -> bool {
        self.revision += 1;
        self.ledger.outbox.lane(to).map(|lane| lane.revision = self.revision).is_some()
    }

    /// Returns the results that wait for their reply methods. If there are none, the task that runs these has to end.
    pub(crate) fn take_up_replies(&mut self, to: &PostAddress) -> Vec<(PostNumber, StoredValues, StoredValues)> {
        let Some(lane) = self.ledger.outbox.lane(to) else { return Vec::new() };
        let replies = lane.replies(&self.ledger.signatures);
        lane.is_replying = !replies.is_empty();
        self.ledger.outbox.tidy(to);
        replies
    }

    pub(crate) fn is_next_reply(&mut self, to: &PostAddress, number: PostNumber) -> bool {
        self.ledger.outbox.lane(to).is_some_and(|lane| lane.is_next_reply(number))
    }

    /// Takes a sender's confirmation. Returns the revision without its mark, if there was one.
    pub(crate) fn confirm(&mut self, sender: u128, done: PostNumber, epoch: u64) -> Option<u64> {
        self.ledger.marks.confirm(sender, done, epoch).then(|| {
            self.revision += 1;
            self.revision
        })
    }

    /// Returns what a sender's posts have done, and the revision that has to be durable before the sender learns it.
    pub(crate) fn receipt(&self, sender: u128, epoch: u64) -> (Receipt, u64) {
        let Ledger { marks, signatures, .. } = &self.ledger;
        let results = marks.open(sender).iter().flat_map(|mark| &mark.results).cloned().collect::<Vec<_>>();
        let results = results.iter().filter_map(|(number, result)| Some((*number, signatures.get(result)?))).collect();
        let receipt = Receipt { ran: marks.last(sender), results, stamp: marks.stamp(epoch), refusal: None };
        (receipt, marks.open(sender).map_or(0, |mark| mark.revision))
    }

    /// Returns `true` if there are changes up to this revision that no commit has taken.
    pub(crate) fn has_unwritten(&self, revision: u64) -> bool {
        self.revision.min(revision) > self.taken
    }

    /// Returns what has to be written, if anything has changed since the last commit took it.
    pub(crate) fn take_write(&mut self) -> Option<Write> {
        let (state, lifetime) = (self.state.as_ref(), self.rules.lifetime);
        (std::mem::replace(&mut self.taken, self.revision) < self.revision).then(|| Write {
            record: self.ledger.join(state, lifetime),
            edits: std::mem::take(&mut self.edits),
            removed: std::mem::take(&mut self.removed),
            revision: self.revision,
            next_time: self.ledger.next_time(state, lifetime),
        })
    }

    /// Returns `None` if a revision is durable. Otherwise returns what learns of it.
    pub(crate) fn wait_for(&mut self, revision: u64) -> Option<oneshot::Receiver<()>> {
        (revision > self.saved).then(|| {
            let (waiter, saved) = oneshot::channel();
            self.waiters.push((revision, waiter));
            saved
        })
    }

    pub(crate) fn was_saved(&mut self, revision: u64) {
        (self.saved, self.confirmed_at) = (self.saved.max(revision), Instant::now());
        for (_, waiter) in self.waiters.extract_if(.., |(awaited, _)| *awaited <= revision) {
            let _ = waiter.send(());
        }
    }

    /// Notes that no further revision will be durable.
    pub(crate) fn was_lost(&mut self) {
        self.waiters.clear();
    }
}
