//! The rows of a `FileStore`: claims and changes become entries of the log, whose outdated ones are cleaned away.

use std::{io, ops::Range, path::Path};

use actor_core::NodeId;
use bytes::Bytes;

use super::{
    disk::Fields,
    entry::{Action, Holder, LogEntry, STATE_LENGTH_MAX},
    index::{Index, Place, Slot},
    log::{Log, Snapshot},
};
use crate::{
    Change, Claim, Claimed, Edit, EntityId, EntryPage, Epoch, Saved,
    store::{edit::page, encoded::key_of, row::Row},
};

/// A frame takes entries until it has this length.
pub(super) const FRAME_LENGTH: usize = 1 << 22;
/// What an edit takes in the log beside its entity's id, its keys and its value.
const EDIT_OVERHEAD: usize = 14;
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
        let removed = self.index.removed();
        self.run(claims, |log, id, slot, replaces| {
            let mut row = holder(slot).row();
            let mut claimed = row.claim(owner, replaces, removed);
            let Claimed::Won { record, .. } = &mut claimed else { return Ok((claimed, None)) };
            let mut action = Action::Replace;
            if let Some(slot) = slot {
                let bytes = read(log, slot.place)?;
                (*record, action) = (LogEntry::decode(&mut Fields(&bytes)).and_then(LogEntry::record), Action::Hand);
            }
            Ok((claimed, Some(LogEntry { action, id, holder: Holder::of(&row), state: &[] }.encode())))
        })
    }

    pub(super) fn save(&mut self, changes: Vec<(Change, Vec<Edit>)>) -> io::Result<Vec<Saved>> {
        for (Change { id, record, .. }, edits) in &changes {
            let overhead = EDIT_OVERHEAD + id.kind().len() + id.key().len();
            let length_of = |edit: &Edit| overhead + edit.removed().map_or(edit.length(), |(a, b)| a.len() + b.len());
            let length = record.bytes.len() + edits.iter().map(length_of).sum::<usize>();
            if length > STATE_LENGTH_MAX {
                return Err(io::Error::other(format!("the state of {id} has {length} bytes, and the limit is 1 GiB")));
            }
        }
        let changes = changes.into_iter().map(|(Change { id, epoch, record }, edits)| (id, (epoch, record, edits)));
        self.run(changes, |_, id, slot, (epoch, record, edits)| {
            let mut row = holder(slot).row();
            let saved = row.save(epoch, record);
            // All of it goes into one frame, which is written whole or not at all.
            let entries = row.record.map(|record| {
                let mut entries = LogEntry::saving(id, holder(slot), &record);
                edits.iter().filter_map(|edit| LogEntry::editing(id, edit)).for_each(|edit| entries.extend(edit));
                entries
            });
            Ok((saved, entries))
        })
    }

    /// Returns a page of a row's entries, if `epoch` is the row's.
    pub(super) fn read(&mut self, id: &EntityId, epoch: Epoch, after: Option<&[u8]>) -> io::Result<Option<EntryPage>> {
        let id = key_of(id);
        if holder(self.index.find([&*id].into_iter()).pop().flatten()).row().epoch != Some(epoch) {
            return Ok(None);
        }
        let places = self.index.entries(&id).into_iter().flat_map(|all| page(all, after, |at| at.length as usize));
        let entries = places.map(|(_, place)| {
            let bytes = Bytes::from(read(&mut self.log, *place)?);
            let parts = LogEntry::decode(&mut Fields(&bytes)).and_then(LogEntry::parts);
            let (key, value) = parts.ok_or_else(|| io::Error::other("an entry of the log cannot be read"))?;
            Ok((bytes.slice_ref(key), bytes.slice_ref(value)))
        });
        entries.collect::<io::Result<_>>().map(Some)
    }

    pub(super) fn release(&mut self, held: Vec<(EntityId, Epoch)>) -> io::Result<()> {
        let results = self.run(held.into_iter(), |_, id, slot, epoch| {
            let mut row = holder(slot).row();
            let removes = row.epoch == Some(epoch) && slot.is_some_and(|slot| slot.content.is_vacant());
            let (is_released, action) = (row.release(epoch), if removes { Action::Remove } else { Action::Hand });
            let entry = LogEntry { action, id, holder: Holder::of(&row), state: &[] };
            Ok(((), (is_released || removes).then(|| entry.encode())))
        });
        results.map(drop)
    }

    pub(super) fn index(&self) -> &Index {
        &self.index
    }

    pub(super) fn snapshot(&self) -> Snapshot {
        self.log.snapshot()
    }

    /// Returns the position behind the last change.
    pub(super) fn end(&self) -> u64 {
        self.log.end()
    }

    /// Cleans the oldest segment away if it begins before `position`. Returns `false` if none does.
    ///
    /// Does nothing while a backup needs the segment.
    pub(super) fn clean_before(&mut self, position: u64) -> io::Result<bool> {
        if self.log.start() >= position {
            return Ok(false);
        }
        self.log.seal_before(position)?;
        self.log.removable().map(|segment| self.clean_segment(segment)).transpose().map(|_| true)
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

    /// Copies what is still needed of the oldest segment to the end of the log, and removes it. Returns the copy's length.
    fn clean_segment(&mut self, segment: Range<u64>) -> io::Result<u64> {
        let (mut live, mut has_removals) = (Vec::new(), false);
        self.log.scan(segment.clone(), |position, frame| {
            let mut rows = Vec::new();
            LogEntry::each(position, frame, |entry, position, bytes| match entry.action {
                Action::Replace => rows.push((entry, position)),
                Action::Put => {
                    let latest =
                        self.index.entries(entry.id).zip(entry.parts()).and_then(|(all, (key, _))| all.get(key));
                    live.extend(latest.filter(|latest| latest.position == position).map(|_| bytes.to_vec()));
                }
                Action::Remove | Action::Floor => has_removals = true,
                Action::Hand | Action::Erase => {}
            })?;
            for (&(entry, position), slot) in rows.iter().zip(self.index.find(rows.iter().map(|(entry, _)| entry.id))) {
                let slot = slot.filter(|slot| slot.place.position == position);
                live.extend(slot.map(|slot| LogEntry { holder: slot.holder, ..entry }.encode()));
            }
            Some(())
        })?;
        if has_removals {
            let holder = Holder::of(&Row { epoch: self.index.removed(), ..Row::default() });
            live.push(LogEntry { action: Action::Floor, id: &[], holder, state: &[] }.encode());
        }
        let copied = self.write(&live)?;
        self.log.remove(segment).map(|()| copied)
    }
}

fn read(log: &mut Log, place: Place) -> io::Result<Vec<u8>> {
    log.read(place.position, place.length, place.checksum)
}

fn holder(slot: Option<Slot>) -> Holder {
    slot.map(|slot| slot.holder).unwrap_or_default()
}
