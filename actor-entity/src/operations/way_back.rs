//! Moves long ledgers back into their rows when a member of version 0.1.1 joins, which could not load these entities.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use actor_core::{ActorSystem, OneLine, SystemError};
use tokio::time::sleep;

use super::{ClaimedRow, Contents};
use crate::{
    Claim, Claimed, EntityId,
    host::{HostCore, entity_storage::storage_error},
    ledger::Ledger,
};

/// How many keys are read at once.
const PAGE: usize = 1024;
/// Limits the passes over the rows. A pass is repeated after a failure, because the member of version 0.1.1 may have
/// claimed a row in between.
const PASSES_MAX: usize = 10;
const PAUSE: Duration = Duration::from_secs(1);

impl<S: ActorSystem> HostCore<S> {
    /// Begins to move all long ledgers of the type back.
    pub(crate) fn shorten_ledgers(self: &Arc<Self>) {
        let shortening = shorten_all(Arc::downgrade(self));
        drop(self.system().execute(Box::pin(async move { shortening.await.unwrap_or_default() })));
    }
}

/// Shortens the ledgers of all rows with a due time, which a long ledger with posts or results has. Returns `None` if
/// the host is closed before that is done.
async fn shorten_all<S: ActorSystem>(host: Weak<HostCore<S>>) -> Option<()> {
    let open = || host.upgrade().filter(|host| !host.is_closed());
    for pass in 0..PASSES_MAX {
        let mut after = None;
        let mut is_complete = true;
        loop {
            let host = open()?;
            let Ok(page) = host.committer().due(host.kind(), i64::MAX as u64, after, PAGE).await else {
                is_complete = false;
                break;
            };
            for id in page.ids.into_iter().filter(|id| id.kind() == host.kind()) {
                let shortened = shorten(&*open()?, id).await;
                let shortened =
                    shortened.inspect_err(|error| tracing::debug!(error = %OneLine(error), "cannot shorten a ledger"));
                // A running owner shortens its row itself. But a member of version 0.1.1 gives the row up at once
                // instead, so a row that had an owner in the first pass is tried once more.
                if !shortened.is_ok_and(|was_free| was_free || pass > 0) {
                    is_complete = false;
                }
            }
            let Some(next) = page.next else { break };
            after = Some(next);
        }
        if is_complete {
            break;
        }
        sleep(PAUSE).await;
    }
    Some(())
}

/// Claims a row, and writes it again if its ledger is long. Returns `false` if the row has an owner that runs.
async fn shorten<S: ActorSystem>(host: &HostCore<S>, id: EntityId) -> Result<bool, SystemError> {
    let turn = host.gates.find_or_add(id.key()).lock_owned().await;
    let claim = |replaces| host.committer().claim(Claim { id: id.clone(), replaces });
    let mut claimed = claim(None).await;
    if let Ok(Claimed::Held { epoch, owner }) = claimed
        && !host.placement().is_running(owner)
    {
        claimed = claim(Some(epoch)).await;
    }
    let Claimed::Won { epoch, record } = claimed.map_err(|error| storage_error(&id, &error.to_string()))? else {
        return Ok(false);
    };
    let is_long = matches!(record.clone().map(Ledger::split), Some(Ok((Some(ledger), _))) if ledger.is_long());
    let row = ClaimedRow { host, id, epoch, record, is_released: false, _turn: turn };
    if is_long && let Ok(Contents { ledger, state, .. }) = row.read().await? {
        row.replace(ledger, state, Vec::new()).await?;
    }
    Ok(true)
}
