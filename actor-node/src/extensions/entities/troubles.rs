//! Reports the problems of stores.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use actor_core::{NodeId, OneLine};
use actor_entity::EntityId;
use actor_wire::{lock, now};

use super::{listing::describe_post, names::label, placement::conflict, table::Entities};
use crate::{
    extensions::cluster::{member::short_id, state::board},
    health::{Problem, ProblemKind},
    node::{Inner, NodeStage, extension::Extension},
};

/// How long `was_taken` waits before it reports an unknown owner, which may be a member that has just joined.
const NEWS_TIME: Duration = Duration::from_secs(1);
/// How long another cluster is reported after it last took an entity.
const STRANGER_TIME: Duration = Duration::from_mins(10);
/// By this time after its start, a node knows the members of its cluster and the kinds in its stores.
const SETTLING_TIME: Duration = Duration::from_secs(10);

/// Names for the `blocks_readiness` of `Problem::new`.
const BLOCKS_READINESS: bool = true;
const STAYS_READY: bool = false;

/// Returns the problems of this node's stores and entities, for its health.
pub(crate) fn store_problems(inner: &Inner) -> Vec<Problem> {
    let mut problems = unclaimed_states(inner);
    for hosted in &*Entities::of(inner).hosts() {
        let kind = hosted.host.kind();
        let report = hosted.host.store_report();
        if let Some(why) = report.refusal {
            let message = format!("this program must not load the entities of {kind}: {why}");
            problems.push(Problem::new(ProblemKind::UnreadableState, BLOCKS_READINESS, message));
        } else if let Some(why) = hosted.check.refusal() {
            let message = format!("this node loads no entities of {kind}: {why}");
            problems.push(Problem::new(ProblemKind::StoreDown, BLOCKS_READINESS, message));
        } else if let Some(error) = report.outage {
            let message = format!("the store of {kind} does not work: {error}");
            problems.push(Problem::new(ProblemKind::StoreDown, BLOCKS_READINESS, message));
        }
        if let Some(why) = conflict(&board(inner).view(), kind) {
            problems.push(Problem::new(ProblemKind::Other, STAYS_READY, format!("the entities of {kind} fail: {why}")));
        }
        if let Some(damage) = report.damage {
            let message = format!("the store of {kind}: {damage}");
            problems.push(Problem::new(ProblemKind::StoreDamaged, STAYS_READY, message));
        }
        if let [first, others @ ..] = &*report.failing_posts {
            let more = if others.is_empty() { String::new() } else { format!(" (and at least {} more)", others.len()) };
            let message = format!("{}{more}", describe_post(first));
            problems.push(Problem::new(ProblemKind::FailingPost, STAYS_READY, message));
        }
        if let Some((count, id, name)) = report.unhandled_reminders {
            let message = format!(
                "{kind} has no method under `#[on_reminder]`, so the reminders of {count} entities wait, such as `{name}` of {id}"
            );
            problems.push(Problem::new(ProblemKind::UnhandledReminder, STAYS_READY, message));
        }
        for (id, why) in report.unreadable {
            problems.push(Problem::new(ProblemKind::UnreadableState, STAYS_READY, format!("entity {id}: {why}")));
        }
    }
    for (kind, (owner, at)) in &*lock(&Entities::of(inner).strangers) {
        if now().saturating_duration_since(*at) < STRANGER_TIME && is_stranger(inner, *owner) {
            problems.push(shared_store(kind, *owner));
        }
    }
    problems
}

/// Logs the states that no type claims, for programs that do not look at their health.
pub(crate) async fn log_unclaimed_states(inner: Arc<Inner>) {
    tokio::time::sleep(SETTLING_TIME).await;
    for problem in unclaimed_states(&inner) {
        tracing::warn!("{problem}");
    }
}

/// Returns a problem for each kind in this node's stores that neither it nor another member hosts.
fn unclaimed_states(inner: &Inner) -> Vec<Problem> {
    let hosts = Entities::of(inner).hosts();
    let view = board(inner).view();
    let mut kinds: BTreeSet<_> = hosts.iter().flat_map(|hosted| hosted.host.store_report().kinds).collect();
    kinds.retain(|kind| {
        let is_hosted = hosts.iter().any(|hosted| hosted.host.reads_kind(kind));
        let label = label(kind);
        !is_hosted && !view.members().iter().any(|member| member.labels().contains_key(&label))
    });
    let problem = |kind: &String| {
        let is_path = |name: &&str| name.rsplit_once("::").is_some_and(|(_, last)| last == kind);
        let advice = match hosts.iter().map(|hosted| hosted.host.kind()).find(is_path) {
            Some(path) => format!("a type that has moved to another module finds them without `name = \"{path}\"`"),
            None => format!("a type that was renamed finds them with `#[distributed_actor(name = \"{kind}\")]`"),
        };
        let message = format!("the store has states of `{kind}`, but no member hosts a type of that name; {advice}");
        Problem::new(ProblemKind::UnclaimedStates, STAYS_READY, message)
    };
    kinds.iter().map(problem).collect()
}

/// Reports a node that has taken a loaded entity, if it is not of this cluster.
///
/// An unknown owner of an entity that this node is about to load proves nothing: it may have crashed long ago.
pub(crate) fn was_taken(inner: &Arc<Inner>, id: &EntityId, owner: NodeId) {
    if !is_stranger(inner, owner) {
        return;
    }
    let id = id.clone();
    inner.clone().run_until_closed(|inner| async move {
        tokio::time::sleep(NEWS_TIME).await;
        if inner.stage() != NodeStage::Running || !is_stranger(&inner, owner) {
            return;
        }
        lock(&Entities::of(&inner).strangers).insert(id.kind().into(), (owner, now()));
        if let Some(line) = Entities::of(&inner).stranger_lines.admit(id.kind()) {
            tracing::warn!(key = %OneLine(id.key()), skipped = line.skipped, "{}", shared_store(id.kind(), owner));
        }
    });
}

/// Returns `true` if a node is known to be neither a member nor a former one.
fn is_stranger(inner: &Inner, node: NodeId) -> bool {
    let view = board(inner).view();
    // A node that has left does not know who has joined since.
    !view.has_left() && view.get(node).is_none() && view.departure_of(node).is_none()
}

/// Returns the problem that a node of another cluster takes entities of this kind.
fn shared_store(kind: &str, owner: NodeId) -> Problem {
    let message = format!(
        "another cluster uses the same store: node {}, which is no member, takes entities of {kind} from this node, so \
         reads may be stale; give each cluster a store of its own",
        short_id(owner)
    );
    Problem::new(ProblemKind::SharedStore, STAYS_READY, message)
}
