//! The calls of a peer that are queued or running, so that they can be cancelled.

use actor_core::CancelToken;

use crate::protocol::InboundKey;

/// The calls by slot. There are never more slots than calls in flight.
#[derive(Default)]
pub(crate) struct CancellableCalls {
    slots: Vec<Option<(InboundKey, CancelToken)>>,
    count: usize,
}

impl CancellableCalls {
    /// Adds a call. If it was already answered on another thread, its entry stays until the slot is used again.
    pub(crate) fn insert(&mut self, key: InboundKey, token: CancelToken) {
        let position = key.slot();
        if self.slots.len() <= position {
            self.slots.resize_with(position + 1, || None);
        }
        if let Some(slot) = self.slots.get_mut(position)
            && slot.replace((key, token)).is_none()
        {
            self.count += 1;
        }
    }

    pub(crate) fn remove(&mut self, key: InboundKey) {
        if let Some(slot) = self.slots.get_mut(key.slot())
            && slot.take_if(|(known, _)| *known == key).is_some()
        {
            self.count -= 1;
        }
    }

    pub(crate) fn get(&self, key: InboundKey) -> Option<&CancelToken> {
        let (known, token) = self.slots.get(key.slot())?.as_ref()?;
        if *known == key { Some(token) } else { None }
    }

    pub(crate) fn count(&self) -> usize {
        self.count
    }

    pub(crate) fn into_tokens(self) -> impl Iterator<Item = CancelToken> {
        self.slots.into_iter().flatten().map(|(_, token)| token)
    }
}
