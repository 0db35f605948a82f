//! What is known of one endpoint, or of one server behind it.

use std::{sync::Arc, time::Duration};

use actor_core::{ActorId, NodeId, Pauses, SystemError};

use super::{
    behind::{Absence, Drawn, Draws},
    outage::Outage,
    probes::Probe,
    schedule::Schedule,
};
use crate::{
    connect::known_addresses::Endpoint,
    extensions::services::{
        look_up::{Answer, Pace},
        role::Role,
    },
    node::PeerLink,
};

/// How often the upkeep asks at an endpoint that has failed.
const FAILURE_INTERVALS: Pauses = Pauses::new(Duration::from_millis(250), Duration::from_secs(1));

pub(super) struct Entry {
    pub(super) endpoint: Endpoint,
    pub(super) kind: EntryKind,
    pub(super) state: EntryState,
    /// The actor of the latest answer. Messages may still be on their way to it when the answer is gone.
    pub(super) actor: Option<ActorId>,
    pub(super) schedule: Schedule,
    pub(super) outage: Outage,
    intervals: Pauses,
}

pub(super) enum EntryKind {
    /// The endpoint is that of one server.
    Direct,
    /// The endpoint has several servers behind it. This entry never has an answer: each server gets an entry of its own.
    Front(Draws),
    /// A server behind the endpoint. It cannot be dialed, so its entry ends with its connection.
    Behind(Drawn, Absence),
}

pub(super) enum EntryState {
    /// Its server was not asked yet, or its answer no longer holds.
    Unknown,
    Found(Answer),
    Failed(SystemError),
}

impl Entry {
    pub(super) fn new(endpoint: Endpoint, kind: EntryKind) -> Self {
        Self {
            endpoint,
            kind,
            state: EntryState::Unknown,
            actor: None,
            schedule: Schedule::new(),
            outage: Outage::default(),
            intervals: FAILURE_INTERVALS,
        }
    }

    pub(super) fn answer(&self) -> Option<&Answer> {
        if let EntryState::Found(answer) = &self.state { Some(answer) } else { None }
    }

    pub(super) fn error(&self) -> Option<&SystemError> {
        if let EntryState::Failed(error) = &self.state { Some(error) } else { None }
    }

    pub(super) fn server(&self) -> Option<NodeId> {
        Some(self.answer()?.to.actor.node())
    }

    pub(super) fn drawn(&self) -> Option<&Drawn> {
        if let EntryKind::Behind(drawn, _) = &self.kind { Some(drawn) } else { None }
    }

    /// Returns the connection to the entry's server, if it has one.
    pub(super) fn link(&self) -> Option<&Arc<PeerLink>> {
        match self.drawn() {
            Some(drawn) => drawn.link.as_ref(),
            None => self.answer()?.link.as_ref(),
        }
    }

    pub(super) fn draws(&mut self) -> Option<&mut Draws> {
        if let EntryKind::Front(draws) = &mut self.kind { Some(draws) } else { None }
    }

    /// Returns `true` if the latest dial was refused for its login.
    pub(super) fn is_denied(&self, role: &Role) -> bool {
        self.drawn().is_none() && role.inner.connector.known_at.is_denied(&self.endpoint.address)
    }

    /// Begins a probe, unless one is running.
    pub(super) fn probe(&mut self, pace: Pace, begun: &mut Vec<Probe>) {
        if self.schedule.is_running() {
            return;
        }
        self.schedule.begin();
        let endpoint = self.endpoint.clone();
        begun.push(match &self.kind {
            EntryKind::Front(_) => Probe::Draw(endpoint),
            _ => Probe::Ask { endpoint, drawn: self.drawn().cloned(), former: self.answer().cloned(), pace },
        });
    }

    /// Records the answer to the probe with this number.
    pub(super) fn succeed(&mut self, number: u64, answer: Answer) {
        self.schedule.end(number, Duration::ZERO);
        self.shorten_intervals();
        self.actor = Some(answer.to.actor);
        self.state = EntryState::Found(answer);
    }

    /// Records the failure of the probe with this number.
    pub(super) fn fail(&mut self, number: u64, error: SystemError, interval_min: Duration) {
        let interval = self.intervals.take().max(interval_min);
        if matches!(error, SystemError::Connect { .. }) {
            self.schedule.fail(number, interval);
        } else {
            self.schedule.end(number, interval);
        }
        self.state = EntryState::Failed(error);
    }

    pub(super) fn shorten_intervals(&mut self) {
        self.intervals = FAILURE_INTERVALS;
    }
}
