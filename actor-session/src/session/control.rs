//! Control messages: introductions, watches, system messages and goodbyes.

use actor_wire::{Instant, NodeId, SystemError, later};
use bytes::Bytes;

use super::Session;
use crate::{
    close::{CloseReason, Goodbye},
    frame::{Frame, clip_addresses},
    watches::Verdict,
};

/// Largest number of bytes of system messages that may wait for the transport.
const SYSTEM_BYTES_MAX: usize = 1024 * 1024;

impl Session {
    /// Tells the peer the addresses of a node that a later call or reply refers to.
    ///
    /// Each node is introduced once. Only the first sixteen addresses of at most 256 bytes are sent.
    pub fn introduce(&mut self, node: NodeId, addresses: &[String]) {
        let is_known = self.peer.as_ref().is_some_and(|peer| peer.node == node);
        if !is_known && self.control.introduce(node, self.is_attached()) {
            self.send_control(&Frame::Introduce { node, addresses: clip_addresses(addresses) });
        }
    }

    /// Watches an actor of the peer. Its end is reported by [`Event::Terminated`](super::super::Event::Terminated).
    ///
    /// # Errors
    /// `Overloaded` if too many actors are watched, or the error with which the session was closed.
    pub fn watch(&mut self, instance: u64) -> Result<(), SystemError> {
        self.check_open()?;
        match self.control.watch(instance, self.limits.watches_max) {
            Verdict::Tell => self.send_control(&Frame::Watch { instance }),
            Verdict::TooMany => {
                return Err(SystemError::Overloaded {
                    what: "too many actors of the node are watched (see `Limits::watches_max`)".into(),
                });
            }
            Verdict::Ignore | Verdict::Anomaly => {}
        }
        Ok(())
    }

    /// Stops watching an actor of the peer.
    pub fn unwatch(&mut self, instance: u64) {
        // The watch is removed even if the connection is ending, so that its end is not reported for this actor.
        if self.control.unwatch(instance) {
            self.send_control(&Frame::Unwatch { instance });
        }
    }

    /// Sends a system message, for services that are built on nodes, such as membership and the registry.
    ///
    /// # Errors
    /// `MessageTooLarge` if the message is longer than a chunk, `Overloaded` if too many bytes of such messages wait
    /// for the transport, or the error with which the session was closed.
    pub fn system(&mut self, payload: Bytes) -> Result<(), SystemError> {
        self.check_open()?;
        let length = payload.len() as u64;
        let limit = u64::from(self.agreed.chunk_length_max);
        if length > limit {
            return Err(SystemError::MessageTooLarge { length, limit });
        }
        let mut waiting = self.wire.main.output.unbounded_len();
        for body in &self.early {
            if let Ok(Frame::System(bytes)) = Frame::parse(body) {
                waiting = waiting.saturating_add(bytes.len());
            }
        }
        if waiting.saturating_add(payload.len()) > SYSTEM_BYTES_MAX || self.early.len() > self.limits.watches_max {
            return Err(SystemError::Overloaded { what: "too many system messages wait for the connection".into() });
        }
        self.send_control(&Frame::System(&payload));
        Ok(())
    }

    /// Sends the schema of a method whose types the peer has in another version. `structure` is the hash of the caller's.
    ///
    /// The callee asks first. It waits for one answer at a time, which the caller owes it in
    /// [`Limits::message_stall_max`](crate::limits::Limits::message_stall_max). See [`Event::Schema`](super::super::Event::Schema).
    pub fn schema(&mut self, now: Instant, structure: u64, is_answer: bool, schema: &[u8]) {
        if self.failed.is_some() || self.is_closed() {
            return;
        }
        if !is_answer {
            self.schemas_due = self.schemas_due.saturating_add(1);
            self.schema_asked = Some(now);
            self.note_expiry(later(now, self.limits.message_stall_max));
        }
        self.wire.main.output.unbounded_frame(&Frame::Schema { structure, is_answer, schema });
    }

    /// Sends the last frame. Nothing is sent after it, and what arrives is refused with [`CloseReason::OwnGoodbye`].
    ///
    /// Calls in flight are not answered. To end the session gracefully, wait for them first.
    pub fn goodbye(&mut self, goodbye: Goodbye) {
        if self.failed.is_none() {
            let _ = self.fail::<()>(CloseReason::OwnGoodbye(goodbye));
        }
    }

    /// Sends the control frames that have waited for the connection.
    pub(super) fn flush_early(&mut self) {
        for frame in std::mem::take(&mut self.early).iter().flat_map(|body| Frame::parse(body)) {
            self.send_control(&frame);
        }
    }

    /// Sends a control frame, or keeps it in `early` until there is a connection.
    fn send_control(&mut self, frame: &Frame<'_>) {
        if self.failed.is_some() || self.is_closed() {
            return;
        }
        if self.is_attached() {
            return self.wire.main.output.unbounded_frame(frame);
        }
        // This queue is bounded: `control` limits introductions and watches, and `system` limits system messages. A
        // watch that is taken back is removed, so that repeated watches do not add up.
        if let &Frame::Unwatch { instance } = frame {
            self.early.retain(|body| Frame::parse(body) != Ok(Frame::Watch { instance }));
        } else {
            let mut body = Vec::new();
            frame.encode(&mut body);
            self.early.push(body);
        }
    }
}
