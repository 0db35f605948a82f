//! The cases for entries.

use std::{collections::BTreeMap, sync::Arc};

use actor_entity::{Change, Edit, EntityId, EntryPage, EntryStore, Epoch, Record, Saved, StateStore};
use bytes::Bytes;

use super::requests::{B, claim, create, record, release, save, won};
use crate::network::Random;

fn put(key: impl Into<Bytes>, value: impl Into<Bytes>) -> Edit {
    Edit::Put { key: key.into(), value: value.into() }
}

fn change(id: &EntityId, epoch: Epoch, text: &str, edits: Vec<Edit>) -> (Change, Vec<Edit>) {
    (Change { id: id.clone(), epoch, record: record(text, None) }, edits)
}

/// Reads all pages of entries, and checks that each begins behind the one before.
async fn read_all(entries: &dyn EntryStore, id: &EntityId, epoch: Epoch) -> EntryPage {
    let mut all = EntryPage::new();
    loop {
        let after = all.last().map(|(key, _)| key.clone());
        let page = entries.read(id.clone(), epoch, after.clone()).await.unwrap().expect("the epoch is the row's");
        let Some((first, _)) = page.first() else { return all };
        assert!(Some(first) > after.as_ref(), "{first:?} is not behind {after:?}");
        all.extend(page);
    }
}

#[doc(hidden)]
pub async fn entries_are_written_with_their_change_or_not_at_all(store: Arc<dyn StateStore>) {
    let Some(entries) = store.entries() else { return };
    let [fenced, owned, unknown] = ["1", "2", "3"].map(|key| EntityId::new("room", key));
    let former = create(&*store, &fenced, None).await;
    let epoch = create(&*store, &owned, None).await;
    entries.save_with(vec![change(&fenced, former, "old", vec![put("a", "old")])]).await.unwrap();
    let (latest, _) = won(claim(&*store, B, &fenced, Some(former)).await);
    let changes = [(&unknown, epoch), (&owned, epoch), (&fenced, former)]
        .map(|(id, epoch)| change(id, epoch, "new", vec![Edit::Clear, put("b", "new")]));
    assert_eq!(entries.save_with(changes.into()).await.unwrap(), [Saved::Fenced, Saved::Written, Saved::Fenced]);
    assert_eq!(read_all(entries, &fenced, latest).await, [("a".into(), "old".into())]);
    assert_eq!(read_all(entries, &unknown, create(&*store, &unknown, None).await).await, EntryPage::new());

    let edits = vec![Edit::Clear, put(vec![1; Edit::KEY_LENGTH_MAX + 1], "")];
    // A store may refuse a key that is too long. Then neither the change nor its edits may be written.
    let is_refused = entries.save_with(vec![change(&owned, epoch, "refused", edits)]).await.is_err();
    let (epoch, found) = won(claim(&*store, B, &owned, Some(epoch)).await);
    assert_eq!(found, Some(record(if is_refused { "new" } else { "refused" }, None)));
    assert_eq!(save(&*store, &owned, epoch, record("without edits", None)).await, Saved::Written);
    assert_eq!(read_all(entries, &owned, epoch).await == [("b".into(), "new".into())], is_refused);
}

#[doc(hidden)]
pub async fn entries_follow_their_edits_in_order(store: Arc<dyn StateStore>) {
    let Some(entries) = store.entries() else { return };
    let mut random = Random::new(1);
    // It cannot be compressed, and so takes its whole length in an index.
    let mut text = |length| (0..length).map(|_| char::from(b'!' + (random.next() % 90) as u8)).collect::<String>();
    let ids = [("room", "1"), ("room", "10"), ("rooms", "1"), ("room", &text(1024))].map(|(a, b)| EntityId::new(a, b));
    let short: [&[u8]; 8] = [b"", b"\0", b"a", b"a\0", b"a\0\0", b"ab", b"b", b"\xff"];
    let mut keys = short.map(Bytes::from_static).to_vec();
    keys.extend([text(Edit::KEY_LENGTH_MAX).into(), vec![u8::MAX; Edit::KEY_LENGTH_MAX].into()]);
    let mut rows = Vec::new();
    for id in ids {
        rows.push((create(&*store, &id, None).await, id, BTreeMap::<Bytes, Bytes>::new()));
    }
    for round in 0..40 {
        let mut changes = Vec::new();
        for (epoch, id, expected) in &mut rows {
            let mut edits = Vec::new();
            for _ in 0..random.next() % 8 {
                let [key, to] = [(); 2].map(|()| keys[random.next() as usize % keys.len()].clone());
                let edit = match random.next() % 12 {
                    0 => Edit::Clear,
                    1 | 2 => Edit::Remove { from: key, to },
                    3 | 4 => Edit::remove(key),
                    5 => put(key, ""),
                    _ => put(key, random.next().to_string()),
                };
                match edit.clone() {
                    Edit::Put { key, value } => drop(expected.insert(key, value)),
                    Edit::Remove { from, to } => expected.retain(|key, _| *key < from || *key >= to),
                    Edit::Clear => expected.clear(),
                }
                edits.push(edit);
            }
            changes.push(change(id, *epoch, "", edits));
        }
        // A request that has failed is sent again.
        for _ in 0..=round % 2 {
            assert_eq!(entries.save_with(changes.clone()).await.unwrap(), [Saved::Written; 4]);
        }
        for (epoch, id, expected) in &rows {
            assert_eq!(read_all(entries, id, *epoch).await, Vec::from_iter(expected.clone()), "round {round}");
        }
    }
}

#[doc(hidden)]
pub async fn pages_have_each_entry_once_and_end_with_a_takeover(store: Arc<dyn StateStore>) {
    let Some(entries) = store.entries() else { return };
    let id = EntityId::new("room", "1");
    let former = create(&*store, &id, None).await;
    let entry = |n: u32| (n.to_be_bytes().to_vec().into(), vec![n as u8; if n < 6 { 1 << 20 } else { 3 }].into());
    let expected: EntryPage = (0..9000).map(entry).collect();
    let edits = expected.iter().rev().map(|(key, value)| put(key.clone(), value.clone())).collect();
    entries.save_with(vec![change(&id, former, "", edits)]).await.unwrap();
    let (latest, _) = won(claim(&*store, B, &id, Some(former)).await);
    for after in [None, Some(expected[10].0.clone()), Some(expected[8999].0.clone())] {
        assert!(entries.read(id.clone(), former, after).await.unwrap().is_none());
    }
    assert!(read_all(entries, &id, latest).await == expected);
    assert_eq!(entries.read(EntityId::new("room", "unknown"), latest, None).await.unwrap(), None);
}

#[doc(hidden)]
pub async fn entries_go_with_their_row(store: Arc<dyn StateStore>) {
    let Some(entries) = store.entries() else { return };
    for (key, last) in [("kept", record("state", None)), ("deleted", Record::deleted(b"", None))] {
        let id = EntityId::new("room", key);
        let epoch = create(&*store, &id, None).await;
        entries.save_with(vec![change(&id, epoch, "", vec![put("a", "1")])]).await.unwrap();
        save(&*store, &id, epoch, last).await;
        release(&*store, &id, epoch).await;
        let (epoch, found) = won(claim(&*store, B, &id, None).await);
        let entries_left = usize::from(found.is_some());
        assert_eq!(read_all(entries, &id, epoch).await.len(), entries_left, "{key}");
    }
}
