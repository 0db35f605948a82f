//! Backups of a store that is in use.

use std::{
    fs,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use distributed_actor::FileStore;

use super::rows::{flipped, get, save, segments, set, state, take};

#[tokio::test]
async fn a_backup_has_all_entities_as_they_were_at_one_moment() {
    const KEYS: usize = 4;
    let folder = tempfile::tempdir().unwrap();
    let store = FileStore::open(folder.path().join("store")).unwrap();
    let (confirmed, mut epochs) = (Arc::new(AtomicUsize::new(0)), Vec::new());
    for key in 0..KEYS {
        epochs.push(take(&store, key).await.unwrap().0);
    }
    let (progress, mut has_progressed) = tokio::sync::watch::channel(());
    // Change `n` goes to key `n % KEYS`. The states are large, so that segments come and go.
    let writing = tokio::spawn({
        let (store, confirmed) = (store.clone(), confirmed.clone());
        async move {
            for number in 0.. {
                let mut record = state(number, 300_000);
                record.version = number as u32;
                save(&store, number % KEYS, epochs[number % KEYS], record).await.unwrap();
                confirmed.store(number, Ordering::Relaxed);
                if progress.send(()).is_err() {
                    break;
                }
            }
        }
    });
    for round in 1..=5 {
        has_progressed.wait_for(|()| confirmed.load(Ordering::Relaxed) >= round * 2 * KEYS).await.unwrap();
        let (before, target) = (confirmed.load(Ordering::Relaxed), folder.path().join(format!("backups/{round}")));
        store.backup(&target).await.unwrap();
        let (backup, mut numbers) = (FileStore::open(&target).unwrap(), Vec::new());
        for key in 0..KEYS {
            let record = get(&backup, key).await.unwrap();
            assert!(record.bytes == state(record.version as usize, 300_000).bytes);
            numbers.push(record.version as usize);
        }
        numbers.sort_unstable();
        assert!(numbers[KEYS - 1] >= before && numbers[KEYS - 1] - numbers[0] == KEYS - 1, "{numbers:?}, {before}");
    }
    drop(has_progressed);
    writing.await.unwrap();
}

#[tokio::test]
async fn a_backup_overwrites_nothing_and_copies_no_damage() {
    let folder = tempfile::tempdir().unwrap();
    let (own, target) = (folder.path().join("store"), folder.path().join("backup"));
    let store = FileStore::open(&own).unwrap();
    set(&store, "a", state(1, 1000)).await;
    for used in [&*own, folder.path()] {
        let error = store.backup(used).await.unwrap_err().to_string();
        assert!(error.contains("not empty"), "{error}");
    }
    let segment = segments(&own).remove(0);
    fs::write(&segment, flipped(&fs::read(&segment).unwrap(), 500)).unwrap();
    let error = store.backup(&target).await.unwrap_err().to_string();
    assert!(error.contains("damaged"), "{error}");
    assert!(!target.exists());
}
