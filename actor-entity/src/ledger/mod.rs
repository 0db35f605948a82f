//! What a row has beside the state and its notes: posts, marks, an expiry, and the list of its tables.
//!
//! The ledger is written before the encoded state, and only if it has something. It changes without a method running, and
//! is encoded once for each commit.
//!
//! A record with a ledger is `c1 03`, the ledger, and a record of version 1 or 2. Without a state, it is `c1 04 03` and
//! the ledger. The ledger is postcard, so **the order of the fields of its types is a stored format**:
//!
//! | field | content |
//! |---|---|
//! | lanes | by receiver: open posts `(number, call, optional reply)`, results `(number, reply, result)`, the stamp, the last removed number if any |
//! | delayed posts | a list of `(time, receiver, call, optional reply)` |
//! | marks | by sender (16 bytes): the last number, and a list of `(number, result)`; then the count of confirmations, a number |
//! | signatures | the versions of the methods; a call, reply or result is `(structure, bytes)` |
//! | expiry | optional: `At(time)`, or `Since(time)` of the last change |
//! | results | those of `exactly_once`, while there is no state |
//! | tables | the numbers of the collections, their entries if these are inside the record, the number of the last edit |
//! | reminder | optional: the time of the state's next reminder |
//!
//! The number of a post or an edit is `(epoch: u64, count: u64)`. Times are milliseconds since 1970. While a lane has
//! work, the row's `remind_at` is 0.

pub(crate) mod open_ledger;
pub(crate) mod posts;
pub(crate) mod reminder_calls;
pub(crate) mod reminders;
pub(crate) mod results;

use std::collections::BTreeMap;

use actor_core::{PostAddress, PostNumber, Postcard};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    Edit, EntityId, Record,
    ledger::{
        posts::{
            marks::Marks,
            outbox::Outbox,
            signatures::{Signatures, Values},
        },
        results::Results,
    },
    store::edit::remove_range,
};

/// The first bytes of a record with a ledger. Programs that do not know its format refuse it.
const HEAD: [u8; 2] = [0xc1, FORMAT];
const FORMAT: u8 = 3;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Ledger {
    pub(crate) outbox: Outbox,
    pub(crate) marks: Marks,
    pub(crate) signatures: Signatures,
    pub(crate) expiry: Option<Expiry>,
    /// The results of calls, while there is no state to keep them with.
    pub(crate) results: Results,
    pub(crate) tables: Tables,
}

/// When an entity is deleted. Times are milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Expiry {
    At(u64),
    /// The entity was last changed then. The host says for how long it is kept.
    Since(u64),
}

/// The tables and logs of a state.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Tables {
    pub(crate) numbers: Vec<u64>,
    /// The entries, unless the store keeps them.
    pub(crate) inside: Option<BTreeMap<Bytes, Bytes>>,
    /// Random for each edit, so that equal records have equal entries, even after a restore.
    pub(crate) edited: PostNumber,
}

impl Ledger {
    /// Splits a record into its ledger, if it has one, and the record of its state, if it has that.
    pub(crate) fn split(record: Record) -> Result<(Option<Self>, Option<Record>), Box<str>> {
        let (encoded, has_state) = match (record.as_deleted(), record.bytes.strip_prefix(&HEAD)) {
            (Some([]), _) => return Ok((None, None)),
            (Some([FORMAT, encoded @ ..]), _) => (encoded, false),
            (Some([format, ..]), _) => {
                return Err(format!("its record has format {format}, which a newer program has written").into());
            }
            (None, Some(encoded)) => (encoded, true),
            (None, None) => return Ok((None, Some(record))),
        };
        let damaged = || Box::from("its posts or tables cannot be read: the record is damaged");
        let ((mut ledger, remind_at), rest): ((Self, _), _) = Postcard::take_own(encoded).map_err(|_| damaged())?;
        let is_described = |values: &Values| ledger.signatures.find(values.structure).is_some();
        if rest.is_empty() == has_state || !ledger.outbox.values().chain(ledger.marks.values()).all(is_described) {
            return Err(damaged());
        }
        ledger.marks.loaded();
        let state =
            has_state.then(|| Record { bytes: record.bytes.slice_ref(rest), version: record.version, remind_at });
        Ok((Some(ledger), state))
    }

    /// Returns the record of a whole row. `lifetime` is how long the host keeps an entity that does not change.
    pub(crate) fn join(&mut self, state: Option<&Record>, lifetime: Option<u64>) -> Record {
        if self.is_empty() {
            return state.cloned().unwrap_or_else(|| Record::deleted(&[], None));
        }
        let Self { outbox, marks, signatures, .. } = self;
        signatures.retain(|structure| outbox.values().chain(marks.values()).any(|it| it.structure == structure));
        let remind_at = self.remind_at(state, lifetime);
        let mut bytes = Vec::with_capacity(512 + state.map_or(0, |state| state.bytes.len()));
        bytes.extend(HEAD);
        // It consists of numbers, texts and collections of a known length, so encoding it cannot fail.
        let mut bytes =
            postcard::to_extend(&(&*self, state.and_then(|state| state.remind_at)), bytes).unwrap_or_default();
        let Some(state) = state else { return Record::deleted(&bytes[1..], remind_at) };
        bytes.extend_from_slice(&state.bytes);
        Record { bytes: bytes.into(), version: state.version, remind_at }
    }

    /// Returns when the store has to report the row as due. With open posts that is always, whatever the clocks say.
    pub(crate) fn remind_at(&self, state: Option<&Record>, lifetime: Option<u64>) -> Option<u64> {
        if self.outbox.has_work() { Some(0) } else { self.next_time(state, lifetime) }
    }

    /// Returns the next time at which something has to be done.
    pub(crate) fn next_time(&self, state: Option<&Record>, lifetime: Option<u64>) -> Option<u64> {
        let reminder = state.and_then(|state| state.remind_at);
        [reminder, self.outbox.next_time(), self.expires_at(lifetime), self.results.ends_at()]
            .into_iter()
            .flatten()
            .min()
    }

    pub(crate) fn expires_at(&self, lifetime: Option<u64>) -> Option<u64> {
        match self.expiry? {
            Expiry::At(at) => Some(at),
            Expiry::Since(since) => Some(since.saturating_add(lifetime?).min(i64::MAX as u64)),
        }
    }

    /// Removes all that ends with the state. Returns the edit that removes the entries, if the store has some.
    pub(crate) fn delete(&mut self, id: &EntityId, mut results: Results, revision: u64) -> Option<Edit> {
        // Its posts to itself may be on their way, so they have to count as run.
        if let Some(last) = self.outbox.forget_self(&PostAddress::entity(id.kind(), id.key()), revision) {
            self.marks.add(id.actor_id().node().to_bits(), last, None, revision);
        }
        results.remove_data();
        (self.results, self.expiry) = (results, None);
        std::mem::take(&mut self.tables).are_outside().then_some(Edit::Clear)
    }

    fn is_empty(&self) -> bool {
        let Self { outbox, marks, signatures: _, expiry, results, tables } = self;
        outbox.is_empty() && marks.is_empty() && expiry.is_none() && results.is_empty() && tables.numbers.is_empty()
    }
}

impl Tables {
    /// Returns `true` if the store keeps entries for this record.
    pub(crate) fn are_outside(&self) -> bool {
        !self.numbers.is_empty() && self.inside.is_none()
    }

    /// Makes edits to the entries inside the record.
    pub(crate) fn edit_inside(&mut self, edits: Vec<Edit>) {
        let entries = self.inside.get_or_insert_default();
        for edit in edits {
            if let Some((from, to)) = edit.removed() {
                remove_range(entries, from, to);
            } else if let Edit::Put { key, value } = edit {
                entries.insert(key, value);
            }
        }
    }
}
