//! Brings all rows of a store into a form that release 0.1.1 reads.

use super::{
    copy::{ROWS_MAX, Row, any_node, check, entries_of, take_over},
    rows::Rows,
};
use crate::{Change, Edit, EntityId, Record, StateStore, StoreError, commit::kinds::OWN_KINDS, ledger::Ledger};

/// What [`downgrade_store`] has done.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Downgraded {
    /// The number of entities that were rewritten.
    pub rewritten: u64,
    /// The entities that release 0.1.1 may still refuse, each with the reason.
    pub left: Vec<(EntityId, String)>,
}

/// Rewrites the entities of all types that release 0.1.1 cannot load, so that you can go back to it.
///
/// These are the entities whose open posts and stored results have become entries. Nothing is lost, and later releases
/// read the result, too. **Stop the nodes of later releases first**, or they may write entries again. Nodes of 0.1.1 may run,
/// but this takes their entities from them, so that one call of each can fail with the outcome `NotExecuted`.
///
/// ```no_run
/// use actor_entity::{FileStore, downgrade_store};
///
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// for (entity, why) in downgrade_store(&FileStore::open("accounts")?).await?.left {
///     println!("{entity} is left: {why}");
/// }
/// # Ok(())
/// # }
/// ```
///
/// In a store without an [inventory](StateStore::inventory), this misses an entity whose entries only record the posts that
/// it has received. Those end when their senders have no open posts to it.
///
/// # Errors
/// If the store cannot list, claim or release rows.
///
/// # Cancel safety
/// Each entity is rewritten with one write. After an error or a cancellation, call this again for the others.
pub async fn downgrade_store(store: &dyn StateStore) -> Result<Downgraded, StoreError> {
    let owner = any_node();
    let mut rows = Rows::default();
    let mut done = Downgraded::default();
    loop {
        let (mut ids, rest) = rows.next(store).await?;
        if ids.is_empty() {
            return Ok(done);
        }
        rows = rest;
        ids.retain(|id| id.kind() != OWN_KINDS);
        for ids in ids.chunks(ROWS_MAX) {
            let taken = take_over(store, owner, ids).await?;
            for row in &taken {
                match downgrade(store, row).await {
                    Ok(true) => done.rewritten += 1,
                    Ok(false) => {}
                    Err(why) => done.left.push((row.id.clone(), why.to_string())),
                }
            }
            store.release(taken.into_iter().map(|row| (row.id, row.epoch)).collect()).await?;
        }
    }
}

/// Moves a long ledger back into its row. Returns `false` if the row has no long ledger.
async fn downgrade(store: &dyn StateStore, row: &Row) -> Result<bool, StoreError> {
    let Some(stored) = row.record.clone() else { return Ok(false) };
    let remind_at = stored.remind_at;
    let (ledger, state) = Ledger::split(stored).map_err(StoreError::new)?;
    let Some(mut ledger) = ledger.filter(Ledger::is_long) else { return Ok(false) };
    let entry_store = store.entries().ok_or_else(|| StoreError::new("the store lacks `StateStore::entries`"))?;
    let mut entries = entries_of(store, row).await?.into_iter().filter_map(Edit::into_entry).collect();
    ledger.read_entries(&mut entries).map_err(StoreError::new)?;
    let mut edits = Vec::new();
    let may_be_long = false;
    let record = Record { remind_at, ..ledger.write(state.as_ref(), None, may_be_long, &mut edits) };
    let change = Change { id: row.id.clone(), epoch: row.epoch, record };
    check(&entry_store.save_with(vec![(change, edits)]).await?, 1).map(|()| true)
}
