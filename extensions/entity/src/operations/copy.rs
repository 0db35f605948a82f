//! Copies all rows and entries of a store to another one, without the types of their states.

use actor_core::NodeId;
use bytes::Bytes;

use crate::{
    Change, Claim, Claimed, Edit, EntityId, Epoch, Record, Saved, StateStore, StoreError,
    collections::scope::random,
    commit::{batches::LENGTH_MAX, kinds::OWN_KINDS},
    host::programs::Programs,
    ledger::Ledger,
    operations::parts_of,
};

/// How many rows are claimed at once. Their records are in memory together.
pub(super) const ROWS_MAX: usize = 256;

/// Copies all entities of a store to another one, and returns how many rows of entities the copy has.
///
/// The copy has all types, with their tables and logs, reminders, open posts, idempotency keys and times of expiry.
/// It also has the names of each type's fields, with which a node compares its own when it starts.
/// Cursors stay valid. **Stop all nodes that use either store first**: the copy lacks what they change meanwhile.
///
/// ```no_run
/// use actor_entity::{FileStore, PostgresStore, copy_store};
///
/// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
/// let files = FileStore::open("accounts")?;
/// let database = PostgresStore::connect("postgres://bank:secret@db.example.com/bank").await?;
/// println!("{} rows", copy_store(&files, &database).await?);
/// # Ok(())
/// # }
/// ```
///
/// # Errors
/// If a store fails, if `from` has no [inventory](StateStore::inventory), or if `to` has another state of one of the
/// entities. No state is replaced in either store.
///
/// # Cancel safety
/// After an error or a cancellation, `to` has only some of the entities. Call this again to copy the others.
pub async fn copy_store(from: &dyn StateStore, to: &dyn StateStore) -> Result<u64, StoreError> {
    let no_inventory = || StoreError::new("the store cannot be copied: it lacks `StateStore::inventory`");
    let inventory = from.inventory().ok_or_else(no_inventory)?;
    let owner = any_node();
    let mut count = 0;
    let mut after = None;
    loop {
        let mut ids = inventory.rows(after).await?;
        after = ids.last().cloned();
        if after.is_none() {
            return Ok(count);
        }
        for id in ids.iter().filter(|id| Programs::are_in(id)) {
            copy_programs(from, to, owner, id).await?;
        }
        // The library's other rows, such as the one with which nodes test their store, are no entities.
        ids.retain(|id| id.kind() != OWN_KINDS);
        for ids in ids.chunks(ROWS_MAX) {
            let originals = take_over(from, owner, ids).await?;
            let copies = take_over(to, owner, ids).await?;
            let copied = copy_rows((from, &originals), (to, &copies)).await;
            let held = |rows: Vec<Row>| rows.into_iter().map(|row| (row.id, row.epoch)).collect();
            let released = from.release(held(originals)).await.and(to.release(held(copies)).await);
            count += copied?;
            released?;
        }
    }
}

/// Copies the row of the programs that have hosted a type. It replaces that of the target, where a program may have started
/// that could not read the copied states.
async fn copy_programs(
    from: &dyn StateStore,
    to: &dyn StateStore,
    owner: NodeId,
    id: &EntityId,
) -> Result<(), StoreError> {
    let ids = std::slice::from_ref(id);
    let original = take_over(from, owner, ids).await?.remove(0);
    from.release(vec![(original.id, original.epoch)]).await?;
    let Some(record) = original.record else { return Ok(()) };
    let copy = take_over(to, owner, ids).await?.remove(0);
    save(to, vec![Change { id: id.clone(), epoch: copy.epoch, record }]).await?;
    to.release(vec![(copy.id, copy.epoch)]).await
}

/// Returns a random node id, under which a tool claims rows as if it were a node.
pub(super) fn any_node() -> NodeId {
    NodeId::from_bits(u128::from(random()) << 64 | u128::from(random()))
}

/// A row that a tool has claimed.
pub(super) struct Row {
    pub(super) id: EntityId,
    pub(super) epoch: Epoch,
    /// `None` if the row has nothing to keep.
    pub(super) record: Option<Record>,
}

/// Claims rows, even if they have an owner, such as a node that has crashed. Returns them sorted by id, so that the
/// rows of two stores line up.
pub(super) async fn take_over(store: &dyn StateStore, owner: NodeId, ids: &[EntityId]) -> Result<Vec<Row>, StoreError> {
    let mut claims: Vec<_> = ids.iter().map(|id| Claim { id: id.clone(), replaces: None }).collect();
    let mut rows = Vec::with_capacity(ids.len());
    // The first claim of a row with an owner only learns the epoch that the second one has to replace.
    for _ in 0..2 {
        let results = store.claim(owner, claims.clone()).await?;
        for (Claim { id, .. }, claimed) in std::mem::take(&mut claims).into_iter().zip(results) {
            match claimed {
                Claimed::Won { epoch, record } => {
                    rows.push(Row { id, epoch, record: record.filter(|record| !record.is_vacant()) });
                }
                Claimed::Held { epoch, .. } => claims.push(Claim { id, replaces: Some(epoch) }),
            }
        }
        if rows.len() == ids.len() {
            rows.sort_unstable_by(|left, right| left.id.cmp(&right.id));
            return Ok(rows);
        }
    }
    Err(in_use())
}

/// Copies claimed rows to their claimed counterparts. Returns how many of them have a record.
async fn copy_rows(
    (from, originals): (&dyn StateStore, &[Row]),
    (to, copies): (&dyn StateStore, &[Row]),
) -> Result<u64, StoreError> {
    let mut count = 0;
    let mut plain = Vec::new();
    let mut length = 0;
    for (original, copy) in originals.iter().zip(copies) {
        let Some(mut record) = original.record.clone() else { continue };
        let mut edits = entries_of(from, original).await?;
        if !edits.is_empty() && to.entries().is_none() {
            record = with_entries(record, std::mem::take(&mut edits))
                .map_err(|why| StoreError::new(format_args!("{} cannot be copied: {why}", copy.id)))?;
        }
        count += 1;
        match &copy.record {
            // An earlier attempt has copied it.
            Some(found) if *found == record => {}
            Some(_) => {
                return Err(StoreError::new(format_args!("the target has another state of {} already", copy.id)));
            }
            None if edits.is_empty() => {
                length += record.bytes.len();
                if length > LENGTH_MAX {
                    save(to, std::mem::take(&mut plain)).await?;
                    length = record.bytes.len();
                }
                plain.push(Change { id: copy.id.clone(), epoch: copy.epoch, record });
            }
            None => save_in_parts(to, copy, record, edits).await?,
        }
    }
    save(to, plain).await.map(|()| count)
}

/// Returns the edits that write the entries of a row.
pub(super) async fn entries_of(store: &dyn StateStore, row: &Row) -> Result<Vec<Edit>, StoreError> {
    let mut edits = Vec::new();
    let mut after = None::<Bytes>;
    let has_ledger = row.record.clone().is_some_and(|record| !matches!(Ledger::split(record), Ok((None, _))));
    if !has_ledger {
        return Ok(edits);
    }
    let Some(entries) = store.entries() else { return Ok(edits) };
    loop {
        let page = entries.read(row.id.clone(), row.epoch, after).await?.ok_or_else(in_use)?;
        after = page.last().map(|(key, _)| key.clone());
        if after.is_none() {
            return Ok(edits);
        }
        edits.extend(page.into_iter().map(|(key, value)| Edit::Put { key, value }));
    }
}

/// Returns a record that contains its entries, for a store that has none.
fn with_entries(record: Record, edits: Vec<Edit>) -> Result<Record, Box<str>> {
    let remind_at = record.remind_at;
    let (ledger, state) = Ledger::split(record)?;
    let mut ledger = ledger.unwrap_or_default();
    let mut entries = edits.into_iter().filter_map(Edit::into_entry).collect();
    ledger.read_entries(&mut entries)?;
    ledger.tables.inside.get_or_insert_default().extend(entries);
    let joined = ledger.join(state.as_ref(), None);
    // Only a host knows when an entity expires.
    Ok(if ledger.expiry.is_some() { Record { remind_at, ..joined } } else { joined })
}

async fn save(store: &dyn StateStore, changes: Vec<Change>) -> Result<(), StoreError> {
    let count = changes.len();
    if count == 0 { Ok(()) } else { check(&store.save(changes).await?, count) }
}

/// Writes a row with its entries. The record comes with the last part, so a row that has it is complete.
async fn save_in_parts(
    store: &dyn StateStore,
    row: &Row,
    record: Record,
    mut edits: Vec<Edit>,
) -> Result<(), StoreError> {
    let entries = store.entries().ok_or_else(|| StoreError::new("the target has lost its entries"))?;
    edits.insert(0, Edit::Clear);
    let parts = parts_of(&edits);
    for (number, part) in (1..).zip(&parts) {
        let record = if number == parts.len() { record.clone() } else { Record::deleted(&[], None) };
        let change = Change { id: row.id.clone(), epoch: row.epoch, record };
        check(&entries.save_with(vec![(change, part.to_vec())]).await?, 1)?;
    }
    Ok(())
}

/// Fails unless the store has written all `count` changes.
pub(super) fn check(results: &[Saved], count: usize) -> Result<(), StoreError> {
    if results.len() == count && !results.contains(&Saved::Fenced) { Ok(()) } else { Err(in_use()) }
}

fn in_use() -> StoreError {
    StoreError::new("a node uses one of the stores: stop all nodes first")
}
