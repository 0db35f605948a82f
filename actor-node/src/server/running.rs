//! The calls of a peer that are queued or running, so that they can be cancelled.

use std::collections::BTreeMap;

use actor_core::CancelToken;

use crate::{Limits, protocol::InboundKey};

/// The calls by slot.
#[derive(Default)]
pub(crate) struct CancellableCalls {
    slots: Vec<Option<(InboundKey, CancelToken)>>,
    /// Number of calls in `slots`.
    count: usize,
    /// The calls beyond [`Limits::SLOTS_KEPT`], whose slots take no memory afterwards.
    extra: BTreeMap<usize, (InboundKey, CancelToken)>,
}

impl CancellableCalls {
    /// Adds a call. If it was already answered on another thread, its entry stays until the slot is used again.
    pub(crate) fn insert(&mut self, key: InboundKey, token: CancelToken) {
        let position = key.slot();
        if self.slots.len() <= position {
            if position >= Limits::SLOTS_KEPT {
                return self.insert_extra(key, token);
            }
            self.slots.resize_with(position + 1, || None);
        }
        if let Some(slot) = self.slots.get_mut(position)
            && slot.replace((key, token)).is_none()
        {
            self.count += 1;
        }
    }

    pub(crate) fn remove(&mut self, key: InboundKey) {
        let Some(slot) = self.slots.get_mut(key.slot()) else { return self.remove_extra(key) };
        if slot.take_if(|(known, _)| *known == key).is_some() {
            self.count -= 1;
        }
    }

    pub(crate) fn get(&self, key: InboundKey) -> Option<&CancelToken> {
        let (known, token) = match self.slots.get(key.slot()) {
            Some(slot) => slot.as_ref()?,
            None => self.extra.get(&key.slot())?,
        };
        if *known == key { Some(token) } else { None }
    }

    pub(crate) fn count(&self) -> usize {
        self.count + self.extra.len()
    }

    pub(crate) fn into_tokens(self) -> impl Iterator<Item = CancelToken> {
        self.slots.into_iter().flatten().chain(self.extra.into_values()).map(|(_, token)| token)
    }

    #[cold]
    fn insert_extra(&mut self, key: InboundKey, token: CancelToken) {
        self.extra.insert(key.slot(), (key, token));
    }

    #[cold]
    fn remove_extra(&mut self, key: InboundKey) {
        if self.get(key).is_some() {
            self.extra.remove(&key.slot());
        }
    }
}
