//! What the frames of the log contain.

use actor_core::NodeId;

use super::disk::Fields;
use crate::{
    Epoch, Record,
    encoded::{read_record, remind_at_of, write_record},
    row::Row,
};

/// Maximum length of a state.
pub(super) const STATE_LENGTH_MAX: usize = 1 << 30;
/// The action, and the lengths of the id and the state.
const HEAD_LENGTH: usize = 9;

/// A change of one entity.
#[derive(Clone, Copy)]
pub(super) struct LogEntry<'a> {
    pub(super) action: Action,
    /// Kind and key, with a zero byte in between.
    pub(super) id: &'a [u8],
    pub(super) holder: Holder,
    /// The encoded record. Empty for none.
    pub(super) state: &'a [u8],
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    /// Replaces the whole row.
    Replace = 1,
    /// Changes the holder of a row, whose state stays where it is.
    Hand = 2,
}

/// The epoch and the owner of a row, each zero for none.
#[derive(Clone, Copy, Default)]
pub(super) struct Holder(pub(super) [u8; 24]);

impl<'a> LogEntry<'a> {
    /// Reads the entry at the start of `fields`.
    pub(super) fn decode(fields: &mut Fields<'a>) -> Option<Self> {
        let action = match fields.u8()? {
            1 => Action::Replace,
            2 => Action::Hand,
            _ => return None,
        };
        let (id_length, state_length) = (fields.u32()?, fields.u32()?);
        let (id, holder) = (fields.bytes(id_length)?, Holder(fields.array()?));
        Some(Self { action, id, holder, state: fields.bytes(state_length)? })
    }

    /// Passes each entry of a frame to `visit`, with its position and its bytes.
    pub(super) fn each(position: u64, frame: &'a [u8], mut visit: impl FnMut(Self, u64, &[u8])) -> Option<()> {
        let mut fields = Fields(frame);
        while !fields.0.is_empty() {
            let start = frame.len() - fields.0.len();
            let entry = Self::decode(&mut fields)?;
            visit(entry, position + start as u64, &frame[start..frame.len() - fields.0.len()]);
        }
        Some(())
    }

    pub(super) fn encode(self) -> Vec<u8> {
        let mut out = Vec::with_capacity(HEAD_LENGTH + self.id.len() + size_of::<Holder>() + self.state.len());
        out.push(self.action as u8);
        out.extend((self.id.len() as u32).to_be_bytes());
        out.extend((self.state.len() as u32).to_be_bytes());
        for part in [self.id, &self.holder.0, self.state] {
            out.extend_from_slice(part);
        }
        out
    }

    /// Encodes the entry that saves a state.
    pub(super) fn saving(id: &[u8], holder: Holder, record: &Record) -> Vec<u8> {
        let mut state = Vec::new();
        write_record(record, &mut state);
        LogEntry { action: Action::Replace, id, holder, state: &state }.encode()
    }

    pub(super) fn record(self) -> Option<Record> {
        read_record(self.state)
    }

    pub(super) fn remind_at(self) -> Option<u64> {
        remind_at_of(self.state)
    }
}

impl Holder {
    pub(super) fn of(row: &Row) -> Self {
        let mut bytes = [0; 24];
        bytes[..8].copy_from_slice(&row.epoch.map_or(0, Epoch::get).to_be_bytes());
        bytes[8..].copy_from_slice(&row.owner.map_or(0, NodeId::to_bits).to_be_bytes());
        Self(bytes)
    }

    /// Returns the row, without its state.
    pub(super) fn row(self) -> Row {
        let mut fields = Fields(&self.0);
        let epoch = fields.u64().and_then(Epoch::new);
        let owner = fields.array().map(u128::from_be_bytes).filter(|owner| *owner != 0).map(NodeId::from_bits);
        Row { epoch, owner, record: None }
    }
}
