//! Holds up the start of a host, and its loads, until it knows that it may use its store.

use std::{mem::DropGuard, pin::pin, sync::Arc, time::Duration};

use actor_core::{BoxFuture, SystemError};
use actor_entity::StoreError;
use actor_wire::now;
use futures_util::future::{Either, join_all, select};
use tokio::time::{sleep, timeout};

use super::{comparison::Comparison, standing::Stage};
use crate::{
    extensions::{
        cluster::{
            Member,
            state::{ClusterState, board},
        },
        entities::{
            names::refused,
            placement::{JOIN_TIME_MAX, conflict},
            table::Entities,
        },
    },
    health::{Problem, ProblemKind},
    node::{Inner, Node, extension::Extension},
};

/// How long a start looks for other members.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(1);
/// How often a node that is alone checks whether it still is. The answers of its contacts change no view.
const ALONE_POLL: Duration = Duration::from_millis(10);

/// Checks at the start that the other hosts have the same stores, as far as the node finds them at once. Ends the node otherwise.
pub(crate) async fn check_stores(inner: &Arc<Inner>) -> Result<(), SystemError> {
    if Entities::of(inner).hosts().is_empty() {
        return Ok(());
    }
    // The hosts keep the node open, also if the start is cancelled.
    let closing = DropGuard::new(inner, |inner| inner.close());
    let checked = compare_all(inner).await;
    if checked.is_err() {
        // The node is a member by now, and may have been sent calls and messages.
        inner.shutdown(&Node::without_guard(inner.clone())).await;
    }
    DropGuard::dismiss(closing);
    checked
}

async fn compare_all(inner: &Arc<Inner>) -> Result<(), SystemError> {
    let hosts = Entities::of(inner).hosts();
    let found = async {
        while loneliness(inner).is_some() && board(inner).attempts.latest_failure().is_none() {
            sleep(ALONE_POLL).await;
        }
    };
    let _ = timeout(SEARCH_TIME_MAX, found).await;
    let comparisons: Vec<_> = hosts.iter().map(|hosted| Comparison::new(inner, hosted)).collect();
    let checked: Result<(), _> = join_all(comparisons.iter().map(Comparison::start)).await.into_iter().collect();
    for Comparison { check, .. } in &comparisons {
        check.findings.send_modify(|findings| {
            findings.has_started = true;
            // A node that fails to start serves none of its types.
            if let Err(error) = &checked {
                findings.stage = Stage::Yielded;
                findings.refusal.get_or_insert_with(|| error.to_string());
            } else if findings.stage == Stage::Starting {
                findings.stage = Stage::Idle;
            }
        });
    }
    checked
}

/// Returns what a load has to wait for, unless the host knows that it may use its store.
pub(crate) fn clearance(inner: &Arc<Inner>, kind: &str) -> Option<BoxFuture<'static, Result<(), StoreError>>> {
    let comparison = Comparison::of(inner, kind)?;
    let serves = comparison.check.findings.borrow().serves();
    if serves && !comparison.is_waiting() && loneliness(inner).is_none() {
        return None;
    }
    Some(Box::pin(comparison.clear()))
}

impl Comparison {
    async fn start(&self) -> Result<(), SystemError> {
        let kind = self.check.kind;
        if let Some(why) = conflict(&board(&self.inner).view(), kind) {
            return Err(refused(kind, &why));
        }
        // A store that is down fails no start. Its first load waits for the comparison instead.
        drop(self.compared().await);
        self.check.refusal().map_or(Ok(()), |why| Err(refused(kind, &why)))
    }

    /// Waits until a load may go on, or has to fail.
    async fn clear(self) -> Result<(), StoreError> {
        let mut findings = self.check.findings.subscribe();
        drop(findings.wait_for(|findings| findings.has_started || findings.refusal.is_some()).await);
        if self.is_alone_and_empty().await {
            self.joined().await?;
        }
        self.compared().await?;
        if let Some(why) = self.check.refusal() {
            // The load has to see its entity's new place when it fails, and the refusal may have come only just now.
            self.check.report_store(&self.inner);
            return Err(StoreError::new(why));
        }
        self.begin_to_serve();
        Ok(())
    }

    /// Returns `true` if the node has not found its cluster, and its store may be a wrong one in which all entities are new.
    async fn is_alone_and_empty(&self) -> bool {
        loneliness(&self.inner).is_some() && self.host.is_store_empty().await
    }

    /// Waits for a while until the node is no longer alone.
    async fn joined(&self) -> Result<(), StoreError> {
        let end = now() + JOIN_TIME_MAX;
        let mut views = board(&self.inner).views();
        while let Some(problem) = loneliness(&self.inner) {
            if now() >= end {
                return Err(StoreError::new(format_args!(
                    "its store is empty, so this host loads nothing until it has joined its cluster; {problem}; for the first \
                     host of a new cluster, pass its own address to `join`"
                )));
            }
            if let Ok(Err(_)) = timeout(ALONE_POLL * 10, views.changed()).await {
                return Err(StoreError::new("the node is shutting down"));
            }
        }
        Ok(())
    }

    /// Waits until the other hosts have answered, or this one refuses.
    ///
    /// # Errors
    /// If this host's own store fails.
    async fn compared(&self) -> Result<(), StoreError> {
        let mut findings = self.check.findings.subscribe();
        let mut views = board(&self.inner).views();
        let earlier = findings.borrow().failures.as_ref().map(|(count, _)| *count);
        if earlier.is_some() && self.is_waiting() {
            self.check.wanted.notify_one();
        }
        loop {
            findings.mark_unchanged();
            views.mark_unchanged();
            if !self.is_waiting() {
                return Ok(());
            }
            if let Some((count, error)) = &findings.borrow().failures
                && Some(*count) != earlier
            {
                return Err(error.clone());
            }
            if let Either::Right((Err(_), _)) = select(pin!(findings.changed()), pin!(views.changed())).await {
                return Err(StoreError::new("the node is shutting down"));
            }
        }
    }

    fn is_waiting(&self) -> bool {
        let view = board(&self.inner).view();
        let findings = self.check.findings.borrow();
        findings.refusal.is_none() && findings.waits_for(self.check.other_hosts(&view).map(Member::id))
    }

    fn begin_to_serve(&self) {
        self.check.findings.send_if_modified(|findings| {
            let is_first = findings.stage == Stage::Idle;
            if is_first {
                findings.stage = Stage::Serving;
            }
            is_first
        });
    }
}

/// Returns the problem of a node that is not ready because it has not found its cluster.
fn loneliness(inner: &Inner) -> Option<Problem> {
    let cluster = ClusterState::of(inner);
    if !cluster.has_contacts() || cluster.board.view().others().next().is_some() {
        return None;
    }
    let is_alone = |problem: &Problem| matches!(problem.kind, ProblemKind::Alone | ProblemKind::Refused);
    cluster.problems(inner).into_iter().find(|problem| problem.blocks_readiness && is_alone(problem))
}
