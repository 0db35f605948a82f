//! Logs the start of a node, the changes of its cluster, and what keeps it from joining.

use std::{collections::HashMap, sync::Arc, time::Duration};

use actor_core::{LogLimit, NodeId, OneLine};
use actor_wire::{Instant, now, runtime::timeout};

use super::{
    ClusterEvent, ClusterEvents, Member, MemberState,
    state::{ClusterState, board},
};
use crate::{
    health::ProblemKind,
    node::{Inner, NodeStage, extension::Extension},
};

const TARGET: &str = "distributed_actor::members";
/// The longest pause between two checks for lines that are due.
const PERIOD: Duration = Duration::from_millis(500);
/// The news that a member has left may come this long after the news that it is gone.
const LATE_NEWS_TIME: Duration = Duration::from_millis(500);
/// How long a member has to be unreachable for a warning. A crashed member is declared dead sooner than that.
const UNREACHABLE_TIME: Duration = Duration::from_secs(10);

/// Logs that the node has started. Called before its membership starts, so that no member is missed.
pub(crate) fn start_log(inner: &Arc<Inner>, is_member: bool) {
    let cluster = inner.connector.cluster_name.as_ref().map(|name| tracing::field::display(OneLine(name)));
    tracing::info!(target: TARGET, cluster, "node {} has started", board(inner).own().title_at(&inner.addresses));
    if is_member {
        let events = ClusterEvents::new(board(inner).views());
        inner.clone().run_until_closed(|inner| {
            let log = MemberLog {
                inner,
                doubtful: HashMap::new(),
                join_lines: LogLimit::default(),
                unreachable_lines: LogLimit::default(),
            };
            log.run(events)
        });
    }
}

/// The task that logs the changes of a cluster.
struct MemberLog {
    inner: Arc<Inner>,
    /// Members that seem to have died or cannot be reached, and when that is logged.
    doubtful: HashMap<NodeId, (Member, Instant)>,
    join_lines: LogLimit,
    unreachable_lines: LogLimit,
}

impl MemberLog {
    async fn run(mut self, mut events: ClusterEvents) {
        while self.inner.stage() == NodeStage::Running {
            self.log_what_is_due();
            match timeout(PERIOD, events.next()).await {
                Ok(Some(event)) => self.note(event),
                Ok(None) => return,
                Err(_) => {}
            }
        }
    }

    /// Logs a join or an orderly leave at once. Bad news is delayed, because later news may correct it.
    fn note(&mut self, event: ClusterEvent) {
        match event {
            ClusterEvent::Snapshot(_) => {}
            ClusterEvent::Joined(member) => {
                if let Some((dead, _)) = self.doubtful.remove(&member.id()) {
                    self.log(&dead);
                }
                self.log(&member.with_state(MemberState::Alive));
            }
            ClusterEvent::Changed { member, .. } if member.is_alive() => {
                self.doubtful.remove(&member.id());
            }
            ClusterEvent::Changed { member, .. } => {
                self.doubtful.entry(member.id()).or_insert_with(|| (member, now() + UNREACHABLE_TIME));
            }
            ClusterEvent::Departed(member) if member.state() == MemberState::Left => {
                self.doubtful.remove(&member.id());
                self.log(&member);
            }
            ClusterEvent::Departed(member) => {
                self.doubtful.insert(member.id(), (member, now() + LATE_NEWS_TIME));
            }
        }
    }

    /// Logs the delayed news whose time has come, and what keeps this node from joining.
    fn log_what_is_due(&mut self) {
        let now = now();
        let view = board(&self.inner).view();
        let due: Vec<_> = self.doubtful.extract_if(|_, (_, at)| *at <= now).collect();
        for (id, (member, _)) in due {
            let is_gone = matches!(member.state(), MemberState::Dead | MemberState::Replaced);
            let departure = if is_gone { view.departure_of(id) } else { None };
            self.log(departure.unwrap_or(&member));
        }
        for (problem, is_due) in ClusterState::of(&self.inner).join_findings(&self.inner) {
            if !is_due {
                continue;
            }
            let subject = if problem.kind == ProblemKind::Refused { Some(&problem.message) } else { None };
            if self.join_lines.admit(subject).is_some() {
                tracing::warn!(node = %board(&self.inner).own().short_name(), ready = !problem.blocks_readiness, "{problem}");
            }
        }
    }

    fn log(&self, member: &Member) {
        let node = board(&self.inner).own().short_name();
        let members = board(&self.inner).view().members().len();
        let title = member.title();
        let (news, skipped) = match member.state() {
            MemberState::Alive => ("has joined", None),
            MemberState::Left => ("has left", None),
            MemberState::Dead => ("is dead", None),
            MemberState::Replaced => ("is dead, and a new node has its address", None),
            MemberState::Unreachable | MemberState::Suspect => {
                let Some(line) = self.unreachable_lines.admit(member.id()) else { return };
                ("cannot be reached", line.skipped)
            }
        };
        if matches!(member.state(), MemberState::Alive | MemberState::Left) {
            tracing::info!(target: TARGET, %node, members, "member {title} {news}");
        } else {
            tracing::warn!(target: TARGET, %node, members, skipped, "member {title} {news}");
        }
    }
}
