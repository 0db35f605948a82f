//! The end of a session.

use std::collections::VecDeque;

use actor_wire::{NetworkError, NodeId, SystemError, Terminated};

use super::{Leaving, Session};
use crate::{
    close::{ALL_ANSWERED, CloseReason},
    event::Event,
    frame::Frame,
    request::CallState,
};

impl Session {
    /// Closes the session permanently. `peer` is the node that the errors name.
    ///
    /// Calls that have begun fail with `Network`, unless the peer has said that it answered all that it has read. Calls
    /// that have not begun, and all later ones, fail with `Connect`.
    ///
    /// Pending events are dropped. They are replaced by one [`Event::Cancel`] for each call of the peer that is still
    /// running, and one [`Event::Terminated`] for each watched actor of the peer. Replies to those calls are ignored.
    pub fn close(&mut self, why: &CloseReason, peer: NodeId) {
        let network = NetworkError::new(peer, why.to_string());
        let (sent, unsent) = errors_of(network.clone(), peer);
        self.end(&sent, unsent, &Terminated::NodeLost(network));
    }

    /// Closes a session that could not be attached. All calls fail with this error, now and later.
    pub fn refuse_all(&mut self, error: SystemError, peer: NodeId) {
        let lost = Terminated::NodeLost(NetworkError::new(peer, error.to_string()));
        self.end(&error.clone(), error, &lost);
    }

    /// Drops the bytes that were not handed to the transport, because the connection is gone.
    #[doc(hidden)]
    pub fn discard_output(&mut self) {
        for stream in self.wire.iter_mut() {
            stream.output.take(&mut VecDeque::new());
        }
    }

    /// Ends all calls and watches. `sent` is the error for calls that the peer may have executed, and `unsent` for all
    /// others. `lost` is reported for each watched actor.
    fn end(&mut self, sent: &SystemError, unsent: SystemError, lost: &Terminated) {
        if self.is_closed() {
            return;
        }
        let mut answered = 0_u64;
        for key in self.calls.keys() {
            let error = match self.calls.get_mut(key).map(|entry| &entry.state) {
                Some(CallState::Begun { .. }) if !self.has_peer_answered => sent.clone(),
                Some(CallState::Begun { .. } | CallState::Waiting(_)) => unsent.clone(),
                Some(CallState::Answered { cost, .. }) => {
                    answered = answered.saturating_add(*cost);
                    continue;
                }
                Some(CallState::Free { .. }) | None => continue,
            };
            self.finish(key, Err(error), 0);
        }
        self.closed = Some(Box::new(unsent));
        self.end_streams(sent);
        self.events.clear();
        let running = self.inbound.running().into_iter().map(Event::Cancel);
        self.events.extend(running);
        for instance in self.control.take_watching() {
            self.events.push_back(Event::Terminated { instance, how: lost.clone() });
        }
        self.let_go();
        // Of everything that has arrived, only these replies remain until their callers take them. Anything else would
        // count against the node's memory forever.
        self.replies_in.end(answered);
    }

    /// Ends the protocol, and always returns `Err(reason)`. The peer gets a goodbye, and nothing is sent after that.
    pub(super) fn fail<T>(&mut self, reason: CloseReason) -> Result<T, CloseReason> {
        if self.is_attached() {
            let goodbye = reason.goodbye();
            let (code, text) = goodbye.to_wire();
            // With `ALL_ANSWERED`, the peer knows that its calls without a reply were not executed.
            let is_idle = matches!(reason, CloseReason::OwnGoodbye(_)) && self.inbound.busy() == 0;
            let code = if is_idle { code | ALL_ANSWERED } else { code };
            for stream in self.wire.iter_mut() {
                stream.output.seal(&Frame::Goodbye { code, text });
            }
        }
        self.failed = Some(reason.clone());
        // A session that was still listening after its own goodbye stops doing so.
        self.leaving = self.leaving.min(Leaving::Finishing);
        Err(reason)
    }

    /// Frees the memory that is no longer needed to send or receive.
    fn let_go(&mut self) {
        self.leaving = Leaving::No;
        self.unconfirmed = Default::default();
        self.lanes.clear();
        self.answers.clear(&mut self.wakers);
        self.waiting.clear();
        self.waiting_stale = 0;
        self.paused = Default::default();
        self.waiting_bytes = 0;
        for stream in self.wire.iter_mut() {
            stream.let_go();
        }
        self.requests_in.end(0);
        self.casts_in.end(0);
        self.backlogs = None;
        self.inbound = Default::default();
        self.flights = Default::default();
        self.early = Vec::new();
        self.deadline_next = None;
        self.expiry_next = None;
        self.schema_asked = None;
        self.keepalive = None;
    }
}

/// Returns the errors of the requests that were sent when a session ends, and of those that were not.
pub(super) fn errors_of(network: NetworkError, peer: NodeId) -> (SystemError, SystemError) {
    let unsent = SystemError::Connect { address: peer.to_string().into(), why: network.to_string().into() };
    (SystemError::Network(network), unsent)
}
