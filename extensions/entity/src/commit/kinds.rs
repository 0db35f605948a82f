//! Finds out which kinds have states in a store, so that the node can report those that no type claims.

use std::{sync::Weak, time::Duration};

use actor_core::{ActorSystem, OneLine};
use tokio::time::sleep;

use crate::{KeyRange, StoreError, commit::committer::Committer};

const PERIOD: Duration = Duration::from_hours(1);
const PAUSE_AFTER_ERROR: Duration = Duration::from_mins(1);
/// What the kinds of the library's own rows begin with. No type has such a name by default.
pub const OWN_KINDS: &str = "distributed-actor";

/// Lists the kinds for the host of `kind`, at once and then regularly. Ends with the committer.
pub(crate) async fn list_kinds_regularly<S: ActorSystem>(committer: Weak<Committer<S>>, kind: &str) {
    while let Some(committer) = committer.upgrade().filter(|committer| committer.is_open()) {
        let pause = match list_kinds(&committer, kind).await {
            Ok(kinds) => {
                committer.meter.set_kinds(kinds);
                PERIOD
            }
            Err(error) => {
                tracing::debug!(error = %OneLine(error), "cannot list the kinds in the store of {kind}");
                PAUSE_AFTER_ERROR
            }
        };
        drop(committer);
        sleep(pause).await;
    }
}

/// Returns `true` if the store is known to have no state of any type.
pub(crate) async fn is_empty<S: ActorSystem>(committer: &Committer<S>) -> bool {
    if committer.meter.knows_of_states() {
        return false;
    }
    let Ok(Some(kinds)) = from_inventory(committer).await else { return false };
    let is_empty = kinds.is_empty();
    committer.meter.set_kinds(kinds);
    is_empty
}

/// Returns the kinds that have states in the store, as far as the store can list them.
async fn list_kinds<S: ActorSystem>(committer: &Committer<S>, kind: &str) -> Result<Vec<String>, StoreError> {
    let Some(_running) = committer.unless_ending().await else { return Ok(Vec::new()) };
    if let Some(kinds) = from_inventory(committer).await? {
        return Ok(kinds);
    }
    // Without an inventory, only one other kind can be guessed: the last segment of `kind`, without its modules.
    let Some((_, name)) = kind.rsplit_once("::") else { return Ok(Vec::new()) };
    // Such a store may have no listings either.
    let first = committer.request(|store| store.keys(KeyRange::new(name, ""), 1)).await.unwrap_or_default();
    Ok(first.iter().map(|id| id.kind().into()).collect())
}

/// Returns the kinds of entities in the store's inventory, or `None` if it has no inventory.
async fn from_inventory<S: ActorSystem>(committer: &Committer<S>) -> Result<Option<Vec<String>>, StoreError> {
    let listed = committer.request(|store| match store.inventory() {
        Some(inventory) => Box::pin(async { inventory.kinds().await.map(Some) }),
        None => Box::pin(std::future::ready(Ok(None))),
    });
    let Some(mut kinds) = listed.await? else { return Ok(None) };
    kinds.retain(|kind| !kind.starts_with(OWN_KINDS));
    Ok(Some(kinds))
}
