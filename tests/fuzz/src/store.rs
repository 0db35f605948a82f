//! The files of a `FileStore`: whatever opens has the same entities after a salvage and a compaction, and whatever does not
//! can be salvaged.
//!
//! The input is a list of frames, each a byte of flags, a byte with a length, and its content. They get their checksums
//! here, because a fuzzer would never find one.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering},
};

use actor_core::NodeId;
use actor_entity::{Claim, Claimed, EntryPage, EntryStore, FileStore, KeyRange, Record, StateStore};

/// The flags of a frame.
const BEGINS_FILE: u8 = 1;
const LACKS_HEAD: u8 = 2;
const IS_FLIPPED: u8 = 4;
const IS_UNCONFIRMED: u8 = 8;

/// Opens, salvages and compacts a folder that is made of the input.
pub fn store(data: &[u8]) {
    let folder = new_folder();
    let own = folder.join("store");
    let copy = folder.join("copy");
    write_store(&own, data);
    let salvaged = FileStore::salvage(&own, &copy).expect("every store can be salvaged");
    let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
    runtime.block_on(async {
        let copied = read_all(&FileStore::open(&copy).expect("a salvaged store opens")).await;
        let Ok(store) = FileStore::open(&own) else { return };
        assert!(salvaged.damage.is_empty(), "{salvaged:?}");
        assert_eq!(read_all(&store).await, copied);
        store.compact().await.expect("a store that opens can be compacted");
        drop(store);
        assert_eq!(read_all(&FileStore::open(&own).expect("a compacted store opens")).await, copied);
    });
    fs::remove_dir_all(folder).expect("the folder can be removed");
}

/// Returns inputs with an entry of each action, and with damage.
pub fn store_seeds() -> Vec<(&'static str, Vec<u8>)> {
    let frame = |flags: u8, action: u8, key: u8, state: &[u8]| {
        let holder = if action < 5 { [&1_u64.to_be_bytes()[..], &[0; 16]].concat() } else { Vec::new() };
        let entry = [&[action, 0, 0, 0, 3, 0, 0, 0, state.len() as u8, b'k', 0, key][..], &holder, state].concat();
        [vec![flags, entry.len() as u8], entry].concat()
    };
    let state = b"\0\0\0\x01\0\0\0\0\0\0\0\x09x";
    let edits = [frame(0, 5, b'a', b"\0\0\0\x01ev"), frame(BEGINS_FILE, 6, b'a', b"\0\0\0\x01fg")].concat();
    vec![
        ("whole", [frame(0, 1, b'a', state), edits, frame(0, 2, b'a', b""), frame(0, 3, b'b', b"")].concat()),
        ("damaged", [frame(IS_FLIPPED, 1, b'a', state), frame(LACKS_HEAD, 6, b'a', b"")].concat()),
    ]
}

/// Returns a new path, in memory if the system has such a folder: a store waits for the disk many times.
fn new_folder() -> PathBuf {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    let parent = Some(PathBuf::from("/dev/shm")).filter(|path| path.is_dir()).unwrap_or_else(std::env::temp_dir);
    let folder = parent.join(format!("fuzz-store-{}-{}", std::process::id(), COUNT.fetch_add(1, Ordering::Relaxed)));
    let _ = fs::remove_dir_all(&folder);
    folder
}

fn write_store(folder: &Path, mut data: &[u8]) {
    let mut segments = vec![(0, Vec::new())];
    let mut position = 0_u64;
    let mut confirmed = 0_u64;
    while let [flags, length, rest @ ..] = data {
        let content;
        (content, data) = rest.split_at(rest.len().min(usize::from(*length)));
        let checksum = crc32fast::hash(&[&position.to_be_bytes(), content].concat());
        let mut frame = [&(content.len() as u32).to_be_bytes(), &checksum.to_be_bytes(), content].concat();
        if flags & IS_FLIPPED != 0 {
            let offset = usize::from(flags >> 4) * frame.len() / 16;
            frame[offset] ^= 1;
        }
        let frame = if flags & LACKS_HEAD == 0 { &frame } else { content };
        if flags & BEGINS_FILE != 0 {
            segments.push((position, Vec::new()));
        }
        segments.last_mut().expect("there is a first one").1.extend(frame);
        position += frame.len() as u64;
        confirmed = if flags & IS_UNCONFIRMED == 0 { position } else { confirmed };
    }
    let mut head = [0_u64.to_be_bytes(), confirmed.to_be_bytes()].concat();
    head.extend(crc32fast::hash(&head).to_be_bytes());
    let segments = segments.into_iter().map(|(start, bytes)| (format!("entity-log/{start:020}.log"), bytes));
    let version = b"distributed-actor FileStore, format 2\n".to_vec();
    for (name, bytes) in segments.chain([("entity-log/head".into(), head), ("data/version".into(), version)]) {
        let path = folder.join(name);
        fs::create_dir_all(path.parent().expect("it is in a folder")).expect("the folder can be created");
        fs::write(path, bytes).expect("the file can be written");
    }
}

/// Returns the key, the state and the entries of each entity of the kind `k`.
async fn read_all(store: &FileStore) -> Vec<(String, Record, Option<EntryPage>)> {
    let mut all = Vec::new();
    store.due(u64::MAX, 100).await.expect("the index is in memory");
    for id in store.keys(KeyRange::new("k", ""), 100).await.expect("the index is in memory") {
        let mut replaces = None;
        let (epoch, record) = loop {
            let claimed = store.claim(NodeId::from_bits(1), vec![Claim { id: id.clone(), replaces }]).await;
            match claimed.expect("a store that opens can be read").remove(0) {
                Claimed::Won { epoch, record } => break (epoch, record),
                Claimed::Held { epoch, .. } => replaces = Some(epoch),
            }
        };
        let entries = store.read(id.clone(), epoch, None).await.expect("a store that opens can be read");
        all.extend(record.map(|record| (id.key().into(), record, entries)));
    }
    all
}
