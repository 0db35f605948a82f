//! Asks the other hosts to look for a beacon, and draws the conclusion.

use std::{
    cmp::Reverse,
    collections::BTreeSet,
    future::pending,
    pin::pin,
    sync::Arc,
    time::{Duration, UNIX_EPOCH},
};

use actor_core::{NodeId, OneLine, Pauses, SystemError};
use actor_entity::{AnyHost, Beacon, Epoch, StoreError};
use futures_util::{StreamExt, future::select, stream::FuturesUnordered};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use super::{
    StoreCheck,
    findings::{Findings, OtherStore},
    standing::{Merit, Stage, Standing, Verdict},
};
use crate::{
    extensions::{
        cluster::{Member, join::GOSSIP, state::board},
        entities::{
            guesses::is_final,
            table::{Entities, HostedType},
        },
    },
    node::{Inner, Node, PeerLink, extension::Extension},
    operations::operation::{Needs, Operation, Responder},
    server::permission::Permission,
};

/// How long another host may take to ask its store.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(10);
/// The pauses between comparisons while one is open. The first lets a failover pass, and hosts that start together find each other.
const PAUSES: Pauses = Pauses::new(Duration::from_millis(200), Duration::from_secs(3));

/// Has a host look for the caller's beacon. The arguments are the kind of entities, and the beacon's number.
pub(crate) static LOOK_FOR_BEACON: Operation<(String, u64), Sighting> =
    Operation::new(Permission::new("distributed_actor::Node::look_for_beacon"), Needs::Other(&GOSSIP.permission));

/// What a host has seen in its store.
#[derive(Serialize, Deserialize)]
pub(crate) struct Sighting(Look);

#[derive(Serialize, Deserialize)]
enum Look {
    Seen { serves: bool, has_saved: bool },
    Unseen(Standing),
    StoreFails,
}

/// Answers a host that has set a beacon.
pub(crate) fn look_for_beacon(link: &Arc<PeerLink>, (kind, number): (String, u64), reply: Responder<Sighting>) {
    let Some(comparison) = Comparison::of(&link.inner, &kind) else {
        return reply.send(Err(SystemError::UnknownName { name: kind.into() }));
    };
    let beacon = Beacon { owner: link.peer(), number };
    reply.later(async move { Ok(Sighting(comparison.look(beacon).await)) });
}

/// A host with the comparison of its store.
pub(crate) struct Comparison {
    pub(super) inner: Arc<Inner>,
    pub(super) host: Arc<dyn AnyHost<Node>>,
    pub(super) check: Arc<StoreCheck>,
}

impl Comparison {
    pub(crate) fn new(inner: &Arc<Inner>, hosted: &HostedType) -> Self {
        Self { inner: inner.clone(), host: hosted.host.clone(), check: hosted.check.clone() }
    }

    pub(super) fn of(inner: &Arc<Inner>, kind: &str) -> Option<Self> {
        let hosts = Entities::of(inner).hosts();
        Some(Self::new(inner, hosts.iter().find(|hosted| hosted.host.kind() == kind)?))
    }

    /// Compares the store whenever a host has joined, and repeats open comparisons.
    pub(crate) async fn run(self) {
        let mut views = board(&self.inner).views();
        let mut pauses = PAUSES;
        let mut beacon = None;
        loop {
            views.mark_unchanged();
            let hosts = self.hosts_to_ask();
            if hosts.is_empty() {
                self.conclude(Vec::new()).await;
            } else {
                // A claim that has failed may have left its row, so the next attempt takes the same one.
                let next =
                    *beacon.get_or_insert_with(|| Beacon { owner: self.inner.id, number: self.inner.mint_call() });
                match self.host.set_beacon(next).await {
                    Ok(epoch) => {
                        beacon = None;
                        self.ask_all(&hosts, next, epoch).await;
                    }
                    Err(error) => self.note_failure(error),
                }
            }
            if self.check.findings.borrow().has_missed() {
                sleep(PAUSES.peek()).await;
                continue;
            }
            let is_open = !self.hosts_to_ask().is_empty();
            let changed = async {
                if views.changed().await.is_err() {
                    pending::<()>().await;
                }
            };
            let changed = pin!(changed);
            let wanted = pin!(self.check.wanted.notified());
            if is_open {
                let _ = timeout(pauses.take(), select(changed, wanted)).await;
            } else {
                pauses = PAUSES;
                select(changed, wanted).await;
            }
        }
    }

    fn hosts_to_ask(&self) -> Vec<NodeId> {
        let view = board(&self.inner).view();
        let hosts: BTreeSet<_> = self.check.other_hosts(&view).map(Member::id).collect();
        let has_saved = self.has_saved();
        let mut to_ask = Vec::new();
        self.check.findings.send_modify(|findings| to_ask = findings.hosts_to_ask(&hosts, has_saved));
        to_ask
    }

    /// Has these hosts look for a beacon, acts on their answers, and removes it.
    async fn ask_all(&self, hosts: &[NodeId], beacon: Beacon, epoch: Epoch) {
        let mut answers: FuturesUnordered<_> = hosts.iter().map(|host| self.ask(*host, beacon)).collect();
        let mut unseen = Vec::new();
        while let Some((host, found)) = answers.next().await {
            match found {
                OtherStore::Different(other) => {
                    unseen.push((host, found));
                    // That decides a start, which a silent host must not hold up while calls wait here.
                    if other.stage == Stage::Serving && self.check.findings.borrow().stage == Stage::Starting {
                        break;
                    }
                }
                found => {
                    let was_withheld = self.check.withholds_from(&self.inner, host);
                    self.check.findings.send_modify(|findings| _ = findings.add(host, found));
                    if was_withheld {
                        self.host.rebalance();
                    }
                }
            }
        }
        drop(answers);
        // A failover may have taken the beacon from this host's own store, too. Then the looks prove nothing.
        let is_still_set = if unseen.is_empty() { Ok(true) } else { self.host.sees_beacon(beacon).await };
        self.host.remove_beacon(beacon, epoch).await;
        match is_still_set {
            Ok(true) => self.conclude(unseen).await,
            Ok(false) => self.note_failure(StoreError::new("the store has lost a claim, as in a failover")),
            Err(error) => self.note_failure(error),
        }
    }

    async fn ask(&self, host: NodeId, beacon: Beacon) -> (NodeId, OtherStore) {
        let question = (self.check.kind.to_owned(), beacon.number);
        let answer = match self.inner.link_by_id(host) {
            Ok(link) => LOOK_FOR_BEACON.ask_within(&link, &question, ANSWER_TIME_MAX).await,
            Err(error) => Err(error),
        };
        let found = match answer {
            Ok(Sighting(Look::Seen { serves, has_saved })) => OtherStore::Same { serves, has_saved },
            Ok(Sighting(Look::Unseen(standing))) => OtherStore::Different(standing),
            Ok(Sighting(Look::StoreFails)) | Err(SystemError::Overloaded { .. }) => OtherStore::Unanswered,
            Err(error) if is_final(&error) => OtherStore::Assumed,
            Err(_) => OtherStore::Unanswered,
        };
        (host, found)
    }

    async fn look(&self, beacon: Beacon) -> Look {
        match self.host.sees_beacon(beacon).await {
            Ok(true) => {
                let has_saved = self.has_saved();
                let findings = self.check.findings.borrow();
                let may_serve = findings.refusal.is_none();
                Look::Seen { serves: findings.stage == Stage::Serving && may_serve, has_saved: has_saved && may_serve }
            }
            Ok(false) => {
                let own = self.standing(!self.host.is_store_empty().await);
                Look::Unseen(self.check.findings.borrow().towards(beacon.owner, own))
            }
            Err(_) => Look::StoreFails,
        }
    }

    /// Records the hosts that have not seen the beacon, and decides whether this host serves.
    async fn conclude(&self, unseen: Vec<(NodeId, OtherStore)>) {
        let is_contested = !unseen.is_empty() || self.check.findings.borrow().rivals().next().is_some();
        let own = self.standing(is_contested && !self.host.is_store_empty().await);
        let refused_before = self.check.refusal();
        let mut different = Vec::new();
        // One change, so that no load goes on between the finding and the refusal.
        self.check.findings.send_modify(|findings| {
            for (host, found) in unseen {
                if findings.add(host, found) {
                    different.push(host);
                }
            }
            match findings.verdict(own) {
                Some((verdict, host)) => self.refuse(findings, verdict, host),
                None if findings.refusal.is_some() && !findings.stays_yielded() => findings.resume(),
                None => {}
            }
        });
        self.check.report_store(&self.inner);
        let kind = self.check.kind;
        match (refused_before, self.check.refusal()) {
            (None, None) => {
                for host in different {
                    tracing::warn!("the entities of {kind} stay here, but {}", OneLine(self.difference(host)));
                }
            }
            (None, Some(why)) => {
                self.host.unload_entities();
                tracing::error!("this node loads no entities of {kind}: {}", OneLine(why));
            }
            (Some(_), None) => tracing::info!("this node loads the entities of {kind} again"),
            (Some(_), Some(_)) => {}
        }
    }

    fn refuse(&self, findings: &mut Findings, verdict: Verdict, other: NodeId) {
        let cure = if verdict == Verdict::Yields {
            findings.stage = Stage::Yielded;
            "; give all hosts the same store, and restart this one"
        } else {
            ", and both have saved entities; stop the host whose store is the wrong one"
        };
        findings.refusal = Some(format!("{}{cure}", self.difference(other)));
    }

    fn note_failure(&self, error: StoreError) {
        self.check.findings.send_modify(|findings| {
            let count = findings.failures.as_ref().map_or(0, |(count, _)| *count);
            findings.failures = Some((count + 1, error));
        });
    }

    fn standing(&self, has_states: bool) -> Standing {
        let has_saved = self.has_saved();
        let findings = self.check.findings.borrow();
        let started_at = self.check.started_at.duration_since(UNIX_EPOCH).unwrap_or_default();
        let has_saved = has_saved || findings.has_companion_that_saved();
        let merit = Merit {
            had_saved: has_saved,
            has_saved,
            has_states,
            has_companion: findings.has_companion(),
            seniority: Reverse((started_at.as_millis(), self.inner.id.to_bits())),
        };
        Standing { stage: findings.stage, merit }
    }

    /// Returns `true` if the node has saved an entity of any type, so that all its types come to the same conclusion.
    fn has_saved(&self) -> bool {
        Entities::of(&self.inner).hosts().iter().any(|hosted| hosted.host.store_report().has_saved)
    }

    /// Says that another host has another store, and names both.
    fn difference(&self, other: NodeId) -> String {
        let board = board(&self.inner);
        let other = board.view().get(other).map_or_else(|| other.to_string(), Member::title);
        format!("this host ({}) and host {other} have different stores", board.own().title())
    }
}
