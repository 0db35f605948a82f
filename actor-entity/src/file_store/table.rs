//! The rows of a `FileStore`: claims and changes become entries of the log, whose outdated ones are cleaned away.

use std::{io, ops::Range, path::Path};

use actor_core::NodeId;

use super::{
    disk::Fields,
    entry::{Action, Holder, LogEntry, STATE_LENGTH_MAX},
    index::{Index, Slot},
    log::{Log, Snapshot},
};
use crate::{Change, Claim, Claimed, EntityId, Epoch, Saved, encoded::key_of};

/// A frame takes entries until it has this length.
pub(super) const FRAME_LENGTH: usize = 1 << 22;
/// For each byte that is written, cleaning may go through this many.
const CLEANING_PACE: u64 = 4;
/// After cleaning has failed, it pauses until this many bytes were written.
const CLEANING_PAUSE: u64 = 1 << 20;

pub(super) struct Table {
    log: Log,
    index: Index,
    /// The bytes that cleaning has copied ahead of its pace.
    cleaning_debt: u64,
}

impl Table {
    pub(super) fn open(folder: &Path) -> io::Result<Self> {
        let mut index = Index::default();
        let log = Log::open(folder, |position, frame| index.apply(position, frame))?;
        Ok(Self { log, index, cleaning_debt: 0 })
    }

    pub(super) fn claim(&mut self, owner: NodeId, claims: Vec<Claim>) -> io::Result<Vec<Claimed>> {
        let claims = claims.into_iter().map(|Claim { id, replaces }| (id, replaces));
        self.run(claims, |log, id, slot, replaces| {
            let mut row = holder(slot).row();
            let mut claimed = row.claim(owner, replaces);
            let Claimed::Won { record, .. } = &mut claimed else { return Ok((claimed, None)) };
            let mut action = Action::Replace;
            if let Some(slot) = slot {
                let bytes = log.read(slot.position, slot.length, slot.checksum)?;
                (*record, action) = (LogEntry::decode(&mut Fields(&bytes)).and_then(LogEntry::record), Action::Hand);
            }
            Ok((claimed, Some(LogEntry { action, id, holder: Holder::of(&row), state: &[] }.encode())))
        })
    }

    pub(super) fn save(&mut self, changes: Vec<Change>) -> io::Result<Vec<Saved>> {
        if let Some(Change { id, record, .. }) = changes.iter().find(|c| c.record.bytes.len() > STATE_LENGTH_MAX) {
            let length = record.bytes.len();
            return Err(io::Error::other(format!("the state of {id} has {length} bytes, and the limit is 1 GiB")));
        }
        let changes = changes.into_iter().map(|Change { id, epoch, record }| (id, (epoch, record)));
        self.run(changes, |_, id, slot, (epoch, record)| {
            let mut row = holder(slot).row();
            let saved = row.save(epoch, record);
            Ok((saved, row.record.map(|record| LogEntry::saving(id, holder(slot), &record))))
        })
    }

    pub(super) fn release(&mut self, held: Vec<(EntityId, Epoch)>) -> io::Result<()> {
        let results = self.run(held.into_iter(), |_, id, slot, epoch| {
            let mut row = holder(slot).row();
            let is_released = row.release(epoch);
            let entry = LogEntry { action: Action::Hand, id, holder: Holder::of(&row), state: &[] };
            Ok(((), is_released.then(|| entry.encode())))
        });
        results.map(drop)
    }

    pub(super) fn index(&self) -> &Index {
        &self.index
    }

    pub(super) fn snapshot(&self) -> Snapshot {
        self.log.snapshot()
    }

    /// Lets `decide` turn each request into its result and an entry. Returns the results once the entries are durable.
    fn run<R, T>(
        &mut self,
        requests: impl Iterator<Item = (EntityId, R)>,
        mut decide: impl FnMut(&mut Log, &[u8], Option<Slot>, R) -> io::Result<(T, Option<Vec<u8>>)>,
    ) -> io::Result<Vec<T>> {
        let requests: Vec<_> = requests.map(|(id, request)| (key_of(&id), request)).collect();
        let slots = self.index.find(requests.iter().map(|(id, _)| &**id));
        let (mut results, mut entries) = (Vec::with_capacity(requests.len()), Vec::with_capacity(requests.len()));
        for ((id, request), slot) in requests.into_iter().zip(slots) {
            let (result, entry) = decide(&mut self.log, &id, slot, request)?;
            results.push(result);
            entries.extend(entry);
        }
        let written = self.write(&entries)?;
        self.clean(written);
        Ok(results)
    }

    /// Appends entries to the log, in as many frames as they need, and to the index. Returns their length.
    fn write(&mut self, mut entries: &[Vec<u8>]) -> io::Result<u64> {
        let mut written = 0;
        while !entries.is_empty() {
            let (mut count, mut length) = (0, 0);
            while count < entries.len() && length < FRAME_LENGTH {
                (length, count) = (length + entries[count].len(), count + 1);
            }
            self.log.append(&entries[..count], |position, frame| {
                self.index.apply(position, frame);
            })?;
            (entries, written) = (&entries[count..], written + length as u64);
        }
        Ok(written)
    }

    /// Removes the oldest segments while more than half of the log is outdated. Keeps pace with the bytes that were
    /// `written`, so that no change waits for more than a few segments.
    fn clean(&mut self, written: u64) {
        let mut allowance = (written * CLEANING_PACE).saturating_sub(self.cleaning_debt);
        self.cleaning_debt = self.cleaning_debt.saturating_sub(written * CLEANING_PACE);
        while allowance > 0 && self.log.length() > 2 * self.index.live_length() {
            let Some(segment) = self.log.removable() else { return };
            let length = segment.end - segment.start;
            match self.clean_segment(segment) {
                Ok(copied) => self.cleaning_debt = copied.saturating_sub(allowance),
                Err(error) => {
                    tracing::error!(%error, "a `FileStore` cannot remove its outdated states");
                    self.cleaning_debt = length.max(CLEANING_PAUSE) * CLEANING_PACE;
                    return;
                }
            }
            allowance = allowance.saturating_sub(length);
        }
    }

    /// Copies the rows that are still in the oldest segment to the end of the log, and removes it. Returns their length.
    fn clean_segment(&mut self, segment: Range<u64>) -> io::Result<u64> {
        let mut live = Vec::new();
        self.log.scan(segment.clone(), |position, frame| {
            let mut rows = Vec::new();
            LogEntry::each(position, frame, |entry, position, _| {
                rows.extend((entry.action == Action::Replace).then_some((entry, position)));
            })?;
            for (&(entry, position), slot) in rows.iter().zip(self.index.find(rows.iter().map(|(entry, _)| entry.id))) {
                let slot = slot.filter(|slot| slot.position == position);
                live.extend(slot.map(|slot| LogEntry { holder: slot.holder, ..entry }.encode()));
            }
            Some(())
        })?;
        let copied = self.write(&live)?;
        self.log.remove(segment).map(|()| copied)
    }
}

fn holder(slot: Option<Slot>) -> Holder {
    slot.map(|slot| slot.holder).unwrap_or_default()
}
