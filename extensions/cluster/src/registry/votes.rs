//! Votes: how members agree on which of them runs a singleton.
//!
//! A candidate needs the votes of more than half of the members. Each member has one vote for each singleton, and keeps
//! to it for [`PROMISE`] after it was asked. The candidate relies on a vote for [`RELIANCE`] only, and counts that from
//! the moment before it asked. So two candidates never rely on the same member at the same time, whatever the network
//! does, as long as their clocks run at about the same speed.
//!
//! A member that was restarted has forgotten its votes. It therefore abstains for [`PROMISE`]. It may vote earlier if
//! the holder itself reports that it has stopped. That report counts only if it was sent [`CANDIDACY`] or more after
//! the restart: by then every candidate that had the forgotten vote has either won, and would contradict the report, or
//! has given up.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use actor_core::NodeId;

use super::{
    instance::STOP_TIME,
    packet::{Ballot, Outgoing, Packet},
};

/// How long a member keeps to a vote.
const PROMISE: Duration = RELIANCE.saturating_add(STOP_TIME);
/// How long a candidate relies on a vote.
const RELIANCE: Duration = Duration::from_millis(4500);
/// How long a candidate has to win, and how often a holder asks again.
const CANDIDACY: Duration = Duration::from_secs(1);
/// How many singletons a member votes on.
const VOTES_MAX: usize = 4096;

/// One member's part in all elections: its votes, and its own candidacies.
pub(crate) struct Elections {
    own: NodeId,
    /// The times in this member's questions count from here.
    started: Instant,
    voter: Voter,
    /// The singletons that this member runs, or wants to run.
    candidates: BTreeMap<String, Candidate>,
    outgoing: Vec<Outgoing>,
}

impl Elections {
    pub(crate) fn new(own: NodeId, started: Instant) -> Self {
        let voter = Voter { started, votes: BTreeMap::new() };
        Self { own, started, voter, candidates: BTreeMap::new(), outgoing: Vec::new() }
    }

    /// Becomes a candidate, and asks all members. Returns `false` if this member already is one, or has promised its
    /// own vote to another member.
    pub(crate) fn stand(&mut self, now: Instant, name: &str, size: usize) -> bool {
        let may_stand = !self.candidates.contains_key(name) && self.voter.is_free(now, name);
        if may_stand {
            self.candidates.insert(name.into(), Candidate::new(now, size));
            self.ask(now, name);
        }
        may_stand
    }

    /// Asks all members again, if it is time to.
    pub(crate) fn ask(&mut self, now: Instant, name: &str) {
        let Some(candidate) = self.candidates.get_mut(name) else { return };
        if !candidate.asks(now) {
            return;
        }
        let at = since(self.started, now);
        let own_answer = self.voter.asked(now, name, self.own, at);
        candidate.answered(now, self.own, now, own_answer);
        self.outgoing.push(Outgoing::ToAll(Packet::Ask { name: name.into(), at }));
    }

    /// Returns `true` if this member may run the singleton now.
    pub(crate) fn is_holder(&self, now: Instant, name: &str) -> bool {
        self.candidates.get(name).is_some_and(|candidate| candidate.is_holder(now))
    }

    /// Returns when the votes that this member has got cease, or have ceased, to be a majority.
    pub(crate) fn held_until(&self, name: &str) -> Option<Instant> {
        self.candidates.get(name)?.majority_until()
    }

    /// Returns `true` if this member was not elected in time, or is no longer the holder.
    pub(crate) fn has_lost(&self, now: Instant, name: &str) -> bool {
        self.candidates.get(name).is_none_or(|candidate| candidate.has_lost(now))
    }

    /// Gives all votes back. The singleton must not run here any more.
    pub(crate) fn withdraw(&mut self, now: Instant, name: &str) {
        let Some(candidate) = self.candidates.remove(name) else { return };
        let at = since(self.started, now);
        let is_vacant = false;
        self.voter.returned(now, name, self.own, at, is_vacant);
        self.outgoing.push(Outgoing::ToAll(Packet::Return { name: name.into(), at, is_vacant }));
        if candidate.is_holder(now) {
            // These members have just started. The holder's report lets them vote before `PROMISE` has passed.
            for node in &candidate.abstained {
                self.outgoing.push(Outgoing::To(*node, Packet::Return { name: name.into(), at, is_vacant: true }));
            }
        }
    }

    /// Returns `true` if this member runs a singleton, or wants to.
    pub(crate) fn is_candidate(&self) -> bool {
        !self.candidates.is_empty()
    }

    pub(crate) fn take_outgoing(&mut self) -> Vec<Outgoing> {
        std::mem::take(&mut self.outgoing)
    }

    /// Handles a packet from another member. Returns the answer, if there is one.
    pub(crate) fn receive(&mut self, now: Instant, from: NodeId, packet: Packet) -> Option<Packet> {
        match packet {
            Packet::Ask { name, at } => {
                let answer = self.voter.asked(now, &name, from, at);
                Some(Packet::Vote { name, at, answer })
            }
            Packet::Vote { name, at, answer } => {
                let asked = self.started.checked_add(Duration::from_nanos(at))?;
                self.candidates.get_mut(&name)?.answered(now, from, asked, answer);
                None
            }
            Packet::Return { name, at, is_vacant } => {
                self.voter.returned(now, &name, from, at, is_vacant);
                None
            }
            _ => None,
        }
    }
}

/// The votes that a member has given.
struct Voter {
    started: Instant,
    votes: BTreeMap<String, Vote>,
}

#[derive(Clone, Copy)]
struct Vote {
    candidate: NodeId,
    /// When the candidate asked, by its own clock. Needed because messages may overtake one another.
    at: u64,
    until: Instant,
}

impl Voter {
    /// Answers a candidate, which may be the one that this member has voted for before.
    fn asked(&mut self, now: Instant, name: &str, candidate: NodeId, at: u64) -> Ballot {
        let age = now.saturating_duration_since(self.started);
        let given = self.votes.get(name).copied();
        // If a later question has overtaken this one, the later time counts.
        let at = match given {
            Some(given) if given.candidate == candidate => given.at.max(at),
            _ => at,
        };
        match given {
            Some(given) if given.candidate != candidate && given.until > now => Ballot::No,
            // A member that has just started may have forgotten a vote. See the top of this file.
            None if age < CANDIDACY => Ballot::No,
            None if age < PROMISE => Ballot::Abstained,
            _ if self.give(now, name, Vote { candidate, at, until: now + PROMISE }) => Ballot::Yes,
            _ => Ballot::No,
        }
    }

    /// Takes back a vote: the candidate no longer relies on votes that it asked for before its time `at`.
    ///
    /// With `is_vacant`, the candidate also reports that it was the holder until then, and that this member had
    /// abstained.
    fn returned(&mut self, now: Instant, name: &str, candidate: NodeId, at: u64, is_vacant: bool) {
        let frees_vote = match self.votes.get(name) {
            Some(given) => given.candidate == candidate && given.at < at,
            None => is_vacant,
        };
        if frees_vote {
            self.give(now, name, Vote { candidate, at, until: now });
        }
    }

    /// Returns `true` if this member could vote for another candidate now.
    fn is_free(&self, now: Instant, name: &str) -> bool {
        match self.votes.get(name) {
            Some(given) => given.until <= now,
            None => now.saturating_duration_since(self.started) >= PROMISE,
        }
    }

    /// Records a vote. Returns `false` if this member votes on too many singletons already.
    fn give(&mut self, now: Instant, name: &str, vote: Vote) -> bool {
        // A member that has just started has to remember which singletons were reported vacant.
        if self.votes.len() >= VOTES_MAX && now.saturating_duration_since(self.started) >= PROMISE {
            self.votes.retain(|_, given| given.until > now);
        }
        let has_room = self.votes.len() < VOTES_MAX || self.votes.contains_key(name);
        if has_room {
            self.votes.insert(name.into(), vote);
        }
        has_room
    }
}

/// A member that wants to run a singleton, or runs it.
struct Candidate {
    /// The number of members of the cluster. More than half of them have to vote for this one.
    size: usize,
    /// Answers to questions from before this time do not count.
    since: Instant,
    asked: Option<Instant>,
    /// Until when each vote can be relied on, by voter.
    votes: BTreeMap<NodeId, Instant>,
    /// How many of these votes end at each time. All answers to one question end together, so few times are still ahead.
    ending: BTreeMap<Instant, usize>,
    /// The members that have abstained, and have not voted since.
    abstained: BTreeSet<NodeId>,
    has_won: bool,
}

impl Candidate {
    fn new(now: Instant, size: usize) -> Self {
        Self {
            size,
            since: now,
            asked: None,
            votes: BTreeMap::new(),
            ending: BTreeMap::new(),
            abstained: BTreeSet::new(),
            has_won: false,
        }
    }

    /// Returns `true` if it is time to ask all members, for the first time or again. They then count as asked.
    fn asks(&mut self, now: Instant) -> bool {
        let is_due = self.asked.is_none_or(|asked| now.saturating_duration_since(asked) >= CANDIDACY);
        if is_due {
            self.asked = Some(now);
        }
        is_due
    }

    /// Handles the answer to a question that was asked at the time `asked`.
    fn answered(&mut self, now: Instant, voter: NodeId, asked: Instant, answer: Ballot) {
        if asked < self.since || asked > now || self.has_lost(now) {
            return;
        }
        match answer {
            Ballot::Yes => {
                self.rely_on(voter, asked + RELIANCE);
                self.abstained.remove(&voter);
                if self.has_majority(now) {
                    self.has_won = true;
                }
            }
            Ballot::Abstained => {
                self.abstained.insert(voter);
            }
            Ballot::No => {}
        }
    }

    /// Counts a member's vote until this time, unless it already counts for longer.
    fn rely_on(&mut self, voter: NodeId, until: Instant) {
        if self.votes.get(&voter).is_some_and(|former| *former >= until) {
            return;
        }
        *self.ending.entry(until).or_default() += 1;
        if let Some(former) = self.votes.insert(voter, until)
            && let Some(count) = self.ending.get_mut(&former)
        {
            *count -= 1;
            if *count == 0 {
                self.ending.remove(&former);
            }
        }
    }

    /// Returns `true` if this member may run the singleton now.
    fn is_holder(&self, now: Instant) -> bool {
        self.has_won && self.has_majority(now)
    }

    /// Returns `true` if it has not won in time, or has not kept its majority. That is final: later answers do not
    /// count.
    fn has_lost(&self, now: Instant) -> bool {
        let is_late = now.saturating_duration_since(self.since) >= CANDIDACY;
        if self.has_won { !self.has_majority(now) } else { is_late }
    }

    fn has_majority(&self, now: Instant) -> bool {
        self.majority_until().is_some_and(|until| until > now)
    }

    fn majority_until(&self) -> Option<Instant> {
        let mut votes = 0;
        for (until, count) in self.ending.iter().rev() {
            votes += count;
            if votes * 2 > self.size {
                return Some(*until);
            }
        }
        None
    }
}

/// Returns the time since a member has started, as its messages contain it.
fn since(started: Instant, now: Instant) -> u64 {
    u64::try_from(now.saturating_duration_since(started).as_nanos()).unwrap_or(u64::MAX)
}
