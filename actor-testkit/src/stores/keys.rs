//! The cases for listing and removing rows.

use std::sync::Arc;

use actor_entity::{EntityId, KeyRange, Record, Saved, StateStore};

use super::requests::{A, B, claim, create, record, release, save, won};

/// Returns `false` if the store does not implement the optional `keys`. The cases for listing are then skipped.
async fn lists_keys(store: &dyn StateStore) -> bool {
    let listed = store.keys(KeyRange::new("none", ""), 1).await;
    !listed.is_err_and(|error| error.to_string().contains("it lacks `StateStore::keys`"))
}

/// Lists all keys of a range page by page, and checks each page against the range and the length.
async fn list(store: &dyn StateStore, mut range: KeyRange, page_length: usize) -> Vec<String> {
    let mut keys = Vec::new();
    loop {
        let page = store.keys(range.clone(), page_length).await.unwrap();
        assert!(page.len() <= page_length, "{page:?}");
        assert!(page.iter().all(|id| id.kind() == range.kind && range.contains(id.key())), "{page:?} for {range:?}");
        keys.extend(page.iter().map(|id| id.key().to_owned()));
        if page.len() < page_length {
            return keys;
        }
        range.after = keys.last().cloned();
    }
}

#[doc(hidden)]
pub async fn keys_are_listed_by_prefix_in_the_order_of_their_bytes(store: Arc<dyn StateStore>) {
    if !lists_keys(&*store).await {
        return;
    }
    let long = "k".repeat(23);
    let words = ["", "B", "a", "a b", "a%", "a-c", "a/", "a/1", "a/10", "a/2", "a0", "a\\", "a_", "ab", "ä", "z", "'"];
    let edges = ["\u{d7ff}", "\u{d7ff}x", "\u{e000}", "\u{ffff}", "𝛼", "\u{10ffff}", "\u{10ffff}x", "a\u{10ffff}b"];
    let mut keys: Vec<String> = words.into_iter().chain(edges).map(Into::into).collect();
    keys.extend(["", "a", "b"].map(|end| format!("{long}{end}")));
    for key in &keys {
        create(&*store, &EntityId::new("list", key), Some(record("", None))).await;
    }
    for kind in ["lis", "lists"] {
        create(&*store, &EntityId::new(kind, "a/other"), Some(record("", None))).await;
    }
    keys.sort_unstable();
    for prefix in keys.iter().map(|key| &**key).chain(["%", "_", "none", "a\u{10ffff}", "a\0"]) {
        let expected: Vec<_> = keys.iter().filter(|key| key.starts_with(prefix)).cloned().collect();
        assert_eq!(list(&*store, KeyRange::new("list", prefix), 4).await, expected, "prefix {prefix:?}");
    }
    for (after, expected) in [("a", &["a/", "a/1", "a/10", "a/2"][..]), ("a/11", &["a/2"]), ("b", &[])] {
        let range = KeyRange { after: Some(after.into()), ..KeyRange::new("list", "a/") };
        assert_eq!(list(&*store, range, 100).await, expected, "after {after:?}");
    }
}

#[doc(hidden)]
pub async fn only_entities_with_a_state_are_listed(store: Arc<dyn StateStore>) {
    if !lists_keys(&*store).await {
        return;
    }
    let rows = [
        ("a: only read", None),
        ("b: deleted", Some(Record::deleted(b"", None))),
        ("c: deleted, with a rest", Some(Record::deleted(b"rest", Some(1)))),
        ("d: version 0", Some(Record { version: 0, ..record("state", None) })),
        ("e: empty", Some(Record { version: 0, ..record("", None) })),
        ("f: looks deleted", Some(Record { version: 1, ..Record::deleted(b"", None) })),
    ];
    for (key, record) in &rows {
        create(&*store, &EntityId::new("list", key), record.clone()).await;
    }
    assert_eq!(list(&*store, KeyRange::new("list", ""), 1).await, [rows[3].0, rows[4].0, rows[5].0]);
}

#[doc(hidden)]
pub async fn a_former_owner_cannot_write_after_its_row_was_removed(store: Arc<dyn StateStore>) {
    let id = EntityId::new("room", "1");
    let deleted = Record::deleted(b"", None);
    let mut former = vec![create(&*store, &id, Some(record("first", None))).await];
    for deletes in [true, false, true] {
        let (epoch, _) = won(claim(&*store, B, &id, former.last().copied()).await);
        if deletes {
            assert_eq!(save(&*store, &id, epoch, deleted.clone()).await, Saved::Written);
        }
        release(&*store, &id, epoch).await;
        assert_eq!(save(&*store, &id, former[0], record("late", None)).await, Saved::Fenced);
        former.push(epoch);
        // A claim that names an old epoch gets none of those that followed it.
        let (next, found) = won(claim(&*store, A, &id, Some(former[0])).await);
        assert!(found.as_ref().is_none_or(Record::is_vacant), "{found:?}");
        for &epoch in &former {
            assert!(next > epoch, "epoch {next} has followed {epoch}");
            assert_eq!(save(&*store, &id, epoch, record("late", None)).await, Saved::Fenced);
        }
        former.push(next);
    }
}

#[doc(hidden)]
pub async fn vacant_rows_are_found_until_they_are_released(store: Arc<dyn StateStore>) {
    let find = async || {
        let mut rows = Vec::new();
        let mut after = None;
        loop {
            let page = store.vacant("room".into(), after).await.unwrap();
            rows.extend(page.rows);
            after = page.next;
            if after.is_none() {
                rows.sort_unstable();
                return rows;
            }
        }
    };
    let kept = [record("state", None), Record::deleted(b"rest", None), Record::deleted(b"", Some(1))];
    let mut rows = Vec::new();
    let vacant = [None, Some(Record::deleted(b"", None))];
    for (key, record) in vacant.into_iter().chain(kept.clone().map(Some)).enumerate() {
        let id = EntityId::new("room", &key.to_string());
        rows.push((id.clone(), create(&*store, &id, record).await, Some(A)));
    }
    create(&*store, &EntityId::new("rooms", "0"), None).await;
    // A release with a wrong epoch must not remove a row.
    for (id, epoch, _) in &rows {
        release(&*store, id, epoch.saturating_add(1)).await;
    }
    let found = find().await;
    // Only the first two rows are vacant. A store that removes no rows may report none.
    assert!(found.is_empty() || found == rows[..2], "{found:?}");
    store.release(rows.iter().map(|(id, epoch, _)| (id.clone(), *epoch)).collect()).await.unwrap();
    let left = find().await;
    assert!(left.is_empty(), "{left:?}");
    for ((id, ..), record) in rows[2..].iter().zip(kept) {
        assert_eq!(won(claim(&*store, B, id, None).await).1, Some(record));
    }
    if !found.is_empty() {
        assert_eq!(won(claim(&*store, B, &rows[1].0, None).await).1, None);
    }
}
