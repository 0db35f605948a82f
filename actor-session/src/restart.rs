//! Notices that the peer has restarted on a line that outlasts its nodes, such as a serial line.
//!
//! The new node knows nothing of the session, and answers its frames with greetings (`docs/protocol.md`, section 7).

use std::time::Duration;

use actor_wire::{Instant, later};

use crate::{
    close::CloseReason,
    handshake::greeting_length,
    hello::{HELLO_LENGTH_MAX, MAGIC},
};

/// The least time between two looks at an incomplete frame.
const LOOK_PAUSE: Duration = Duration::from_millis(500);
/// How many looks in a row have to find nothing but answers.
const LOOKS_NEEDED: u32 = 2;

/// Returns `PeerRestarted` in place of `reason` if a greeting explains the invalid frame. `input` begins with that frame,
/// or with an earlier one.
#[cold]
pub(crate) fn explain(reason: CloseReason, input: &[u8]) -> CloseReason {
    let is_restart = match reason {
        CloseReason::FrameLength { .. } | CloseReason::ChecksumMismatch => {
            input.windows(MAGIC.len()).any(|bytes| bytes == MAGIC)
        }
        _ => false,
    };
    if is_restart { CloseReason::PeerRestarted } else { reason }
}

/// A frame whose rest has not arrived. If its sender has crashed, the greetings of the next node would pass for that rest.
///
/// A payload may contain greetings, too. So they count only if nothing else arrives for a second, and if this node has sent
/// something that they can answer.
#[derive(Debug)]
pub(crate) struct IncompleteFrame {
    looked_at: Instant,
    /// The length that the frame had then, in bytes.
    length: usize,
    /// The bytes that this node had sent by then.
    sent: u64,
    /// Number of looks in a row that have found nothing but answers.
    looks: u32,
}

impl IncompleteFrame {
    pub(crate) fn new(now: Instant) -> Self {
        Self { looked_at: now, length: 0, sent: 0, looks: 0 }
    }

    /// Returns `true` if a new node continues the frame. `sent` counts all bytes that this node has sent.
    pub(crate) fn shows_restart(&mut self, now: Instant, frame: &[u8], sent: u64) -> bool {
        if now < later(self.looked_at, LOOK_PAUSE) || !ends_with_greeting(frame) {
            return false;
        }
        let greetings = count_greetings(frame.get(self.length..).unwrap_or_default());
        // On a slow line, each byte may get an answer of its own.
        let are_answers = greetings.is_some_and(|count| count > 0 && count <= sent.saturating_sub(self.sent));
        let looks = if are_answers { self.looks.saturating_add(1) } else { 0 };
        *self = Self { looked_at: now, length: frame.len(), sent, looks };
        looks >= LOOKS_NEEDED
    }
}

fn ends_with_greeting(bytes: &[u8]) -> bool {
    let earliest = bytes.len().saturating_sub(HELLO_LENGTH_MAX);
    let mut ends = (earliest..bytes.len()).rev().filter_map(|start| bytes.get(start..));
    ends.any(|end| greeting_length(end) == Some(end.len()))
}

/// Returns the number of greetings, if the bytes are nothing else.
fn count_greetings(mut bytes: &[u8]) -> Option<u64> {
    let mut count = 0_u64;
    while !bytes.is_empty() {
        bytes = bytes.get(greeting_length(bytes)?..)?;
        count = count.saturating_add(1);
    }
    Some(count)
}
