//! What it costs to take deleted data off the disk.

use std::{path::Path, time::Duration};

use distributed_actor::{
    FileStore,
    entities::{Edit, Record, StateStore},
};
use tokio::time::{sleep, timeout};

use super::{
    entries::{contains, edit, entries, put},
    rows::{files, get, id, save, segments, set, state, take},
};

async fn until_erased(folder: &Path, texts: &[&str]) {
    let gone = async {
        while texts.iter().any(|text| contains(folder, text)) {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(Duration::from_secs(60), gone).await.unwrap();
}

#[tokio::test]
async fn erasing_one_line_rewrites_only_the_files_that_have_it() {
    let folder = tempfile::tempdir().unwrap();
    let store = FileStore::open(folder.path()).unwrap();
    let (epoch, _) = take(&store, "log").await.unwrap();
    for line in 0..10 {
        // The removed line also has an earlier version, in another file.
        let secret = [2, 6].contains(&line).then(|| put("secret", &state(100 + line, 10)));
        let edits = secret.into_iter().chain([put(&line.to_string(), &state(line, 350_000))]).collect();
        edit(&store, "log", epoch, edits).await.unwrap();
    }
    edit(&store, "log", epoch, vec![Edit::remove("secret".into())]).await.unwrap();
    let (before, store) = (files(folder.path()), store.compact_every(Duration::from_millis(1)));
    until_erased(folder.path(), &["<102>", "<106>"]).await;
    drop(store);
    let after = files(folder.path());
    assert!(after.keys().eq(before.keys()));
    let rewritten = after.iter().filter(|(path, content)| before[*path] != **content).count();
    assert_eq!((rewritten, segments(folder.path()).len()), (2, 4));
    let expected: Vec<_> = (0..10).map(|line| (line.to_string().into(), state(line, 350_000).bytes)).collect();
    assert!(entries(&FileStore::open(folder.path()).unwrap(), "log").await == expected);
}

#[tokio::test]
async fn an_erased_entity_leaves_its_epoch_and_its_successor_stays() {
    let folder = tempfile::tempdir().unwrap();
    let store = FileStore::open(folder.path()).unwrap();
    set(&store, "ballast", state(0, 100_000)).await;
    let mut last = None;
    for key in ["again", "<7>"] {
        take(&store, key).await.unwrap();
        let (epoch, _) = take(&store, key).await.unwrap();
        edit(&store, key, epoch, vec![put("line", &state(8, 10))]).await.unwrap();
        save(&store, key, epoch, state(9, 10)).await.unwrap();
        save(&store, key, epoch, Record::deleted(b"", None)).await.unwrap();
        store.release(vec![(id(key), epoch)]).await.unwrap();
        last = Some(epoch);
    }
    let (epoch, _) = take(&store, "again").await.unwrap();
    edit(&store, "again", epoch, vec![put("line", &state(3, 10))]).await.unwrap();
    let store = store.compact_every(Duration::from_millis(1));
    until_erased(folder.path(), &["<7>", "<8>", "<9>"]).await;
    // The file that takes the changes was replaced.
    set(&store, "later", state(4, 10)).await;
    drop(store);
    let store = FileStore::open(folder.path()).unwrap();
    let (epoch, record) = take(&store, "<7>").await.unwrap();
    assert!(Some(epoch) > last && record.is_none(), "{epoch}, {record:?}");
    assert_eq!(entries(&store, "again").await, [("line".into(), state(3, 10).bytes)]);
    assert_eq!(get(&store, "later").await, Some(state(4, 10)));
    assert!(segments(folder.path())[0].ends_with("00000000000000000000.log"), "the whole log was cleaned");
}
