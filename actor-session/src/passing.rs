//! Short messages that pass large ones which wait for credit (`docs/protocol.md`, section 5).
//!
//! On a long or slow path, credit takes long to return. A short message for another actor need not wait for that: it
//! would overtake the large ones in their lanes anyway.

use crate::hello::Announced;

/// How many messages of a queue are looked at.
const PASSED_MAX: usize = 64;
/// Passing messages may take the peer's inbound bytes divided by this, so that the large one gets its credit in the end.
const PART: u64 = 64;

/// Decides which messages pass a queue.
#[derive(Debug, Default)]
pub(crate) struct Passing {
    /// Bytes that have passed since a large message began.
    bytes: u64,
}

/// A waiting message, reduced to what decides whether it may pass or be passed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Candidate {
    /// The actor whose messages it stays behind.
    pub(crate) instance: u64,
    /// The credit that it costs.
    pub(crate) cost: u64,
    pub(crate) is_large: bool,
}

impl Passing {
    /// Returns the position of a message that goes before the other `waiting` ones, and counts its cost. In `waiting`,
    /// `None` stands for a cancelled message.
    ///
    /// Only the first short message may pass, so the short ones keep their order.
    pub(crate) fn choose(
        &mut self,
        waiting: impl Iterator<Item = Option<Candidate>>,
        agreed: &Announced,
    ) -> Option<usize> {
        let mut passed = Vec::new();
        for (position, candidate) in waiting.take(PASSED_MAX).enumerate() {
            let Some(Candidate { instance, cost, is_large }) = candidate else { continue };
            // A message of the node itself, which has the number 0, may concern any actor.
            if instance == 0 {
                break;
            } else if is_large {
                passed.push(instance);
                continue;
            }
            // Passing needs a large message to pass, none to the same actor, and room in the budget.
            if passed.is_empty() || passed.contains(&instance) || !self.take(cost, agreed) {
                break;
            }
            return Some(position);
        }
        None
    }

    /// Counts a message that passes. Returns `false` if the budget has no room for it.
    pub(crate) fn take(&mut self, cost: u64, agreed: &Announced) -> bool {
        let bytes = self.bytes.saturating_add(cost);
        let has_room = bytes <= agreed.inbound_bytes_max / PART;
        if has_room {
            self.bytes = bytes;
        }
        has_room
    }

    /// Notes that a message of the queue begins to be sent. A large one renews the budget for passing messages.
    #[inline]
    pub(crate) fn begin(&mut self, is_large: bool) {
        if is_large {
            self.bytes = 0;
        }
    }
}
