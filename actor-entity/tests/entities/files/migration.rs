//! Folders of format 1, which fjall has written.

use std::{collections::BTreeMap, fs, path::Path};

use distributed_actor::{
    FileStore, NodeId,
    entities::{Claim, Claimed, Epoch, Record, StateStore},
};
use fjall::{CompressionType, Config, Keyspace, PartitionCreateOptions, PartitionHandle, PersistMode};

use super::rows::{OWNER, assert_reported, copy, files, flipped, get, id, set, state};

/// Writes rows as a `FileStore` of format 1 does.
pub(super) struct Format1 {
    keyspace: Keyspace,
    rows: PartitionHandle,
    due: PartitionHandle,
}

/// The epoch and the state of each key. Odd keys have an owner.
pub(super) type Expected = BTreeMap<usize, (u64, Option<Record>)>;

impl Format1 {
    fn open(folder: &Path, compression: CompressionType) -> Result<Self, fjall::Error> {
        // Without its threads, which take a quarter of a second to stop.
        let keyspace = Keyspace::create_or_recover(Config::new(folder.join("data")))?;
        let open = |name| keyspace.open_partition(name, PartitionCreateOptions::default().compression(compression));
        Ok(Self { rows: open("entities")?, due: open("due")?, keyspace })
    }

    /// Creates a folder with rows in `flushes` segments, and in the journal.
    pub(super) fn fill(folder: &Path, flushes: usize, compression: CompressionType, reminds: bool) -> Expected {
        let (store, mut expected) = (Self::open(folder, compression).unwrap(), Expected::new());
        for round in 0..=flushes {
            for first in [0, 4, 8] {
                store.write(round * 6 + first..round * 6 + first + 4, reminds, &mut expected);
            }
            if round < flushes {
                store.rows.rotate_memtable().unwrap();
                store.keyspace.force_flush().unwrap();
            }
        }
        expected
    }

    fn write(&self, keys: std::ops::Range<usize>, reminds: bool, expected: &mut Expected) {
        let mut batch = self.keyspace.batch().durability(Some(PersistMode::Buffer));
        for key in keys {
            let epoch = expected.get(&key).map_or(1, |(epoch, _)| epoch + 1);
            let remind_at = (reminds && key % 3 == 0).then_some(key as u64);
            let record = (key % 5 != 4).then(|| Record { remind_at, ..state(key * 100 + epoch as usize, 500) });
            let mut row = [&epoch.to_be_bytes()[..], &(key as u128 % 2 * 9).to_be_bytes()].concat();
            if let Some(Record { bytes, version, remind_at }) = &record {
                row.extend([&version.to_be_bytes()[..], &remind_at.unwrap_or(u64::MAX).to_be_bytes(), bytes].concat());
                if let Some(at) = remind_at {
                    batch.insert(&self.due, [&at.to_be_bytes(), format!("row\0{key}").as_bytes()].concat(), []);
                }
            }
            batch.insert(&self.rows, format!("row\0{key}"), row);
            expected.insert(key, (epoch, record));
        }
        batch.commit().unwrap();
    }
}

/// Opens the folder, and checks its reminders, owners, epochs and states.
pub(super) async fn assert_whole(folder: &Path, expected: &Expected) {
    let store = FileStore::open(folder).unwrap();
    let reminded = expected.iter().filter(|(_, (_, record))| record.as_ref().is_some_and(|r| r.remind_at.is_some()));
    assert_eq!(store.due(1000, 1000).await.unwrap(), reminded.map(|(key, _)| id(key)).collect::<Vec<_>>());
    let claims = |replaces: bool| {
        let claim = |(key, (epoch, _)): (&usize, &(u64, _))| Claim {
            id: id(key),
            replaces: Epoch::new(*epoch).filter(|_| replaces),
        };
        store.claim(OWNER, expected.iter().filter(|(key, _)| replaces || *key % 2 == 1).map(claim).collect())
    };
    for claimed in claims(false).await.unwrap() {
        assert!(matches!(claimed, Claimed::Held { owner, .. } if owner == NodeId::from_bits(9)), "{claimed:?}");
    }
    for (claimed, (epoch, record)) in claims(true).await.unwrap().into_iter().zip(expected.values()) {
        assert_eq!(claimed, Claimed::Won { epoch: Epoch::new(epoch + 1).unwrap(), record: record.clone() });
    }
}

/// Lets fjall open the folder once, which cuts the 32 MiB of zeros from its journals.
pub(super) fn trim(folder: &Path) {
    Format1::open(folder, CompressionType::None).unwrap();
}

#[tokio::test]
async fn a_folder_of_format_1_is_migrated_whole() {
    // A reminder keeps the journals, since its partition is not flushed.
    for (flushes, compression, reminds) in
        [(0, CompressionType::None, true), (2, CompressionType::None, true), (2, CompressionType::Lz4, false)]
    {
        let folder = tempfile::tempdir().unwrap();
        let mut expected = Format1::fill(folder.path(), flushes, compression, reminds);
        if flushes > 0 {
            let restarted = Format1::open(folder.path(), compression).unwrap();
            restarted.write(2..7, reminds, &mut expected);
            if !reminds {
                restarted.rows.major_compact().unwrap();
            }
        }
        drop(FileStore::open(folder.path()).unwrap());
        assert_eq!(files(&folder.path().join("data")).len(), 1, "only the version stays");
        assert_whole(folder.path(), &expected).await;
    }
}

#[tokio::test]
async fn a_program_of_format_1_refuses_a_migrated_folder_a_new_one_and_a_backup() {
    let folder = tempfile::tempdir().unwrap();
    let [migrated, new, backup] = ["migrated", "new", "backup"].map(|name| folder.path().join(name));
    // Without any row.
    trim(&migrated);
    FileStore::open(&new).unwrap();
    FileStore::open(&migrated).unwrap().backup(&backup).await.unwrap();
    for folder in [migrated, new, backup] {
        let before = files(&folder);
        assert!(matches!(Config::new(folder.join("data")).open(), Err(fjall::Error::InvalidVersion(_))));
        assert_eq!(files(&folder), before);
    }
}

#[tokio::test]
async fn a_migration_goes_on_from_each_of_its_steps() {
    let folder = tempfile::tempdir().unwrap();
    let [old, new] = ["old", "new"].map(|name| folder.path().join(name));
    let mut expected = Format1::fill(&old, 1, CompressionType::None, false);
    trim(&old);
    copy(&old, &new);
    drop(FileStore::open(&new).unwrap());
    for (step, (log, has_switched)) in
        [("entity-log.new", false), ("entity-log.new", true), ("entity-log", true)].into_iter().enumerate()
    {
        let crashed = folder.path().join(step.to_string());
        copy(&old, &crashed);
        copy(&new.join("entity-log"), &crashed.join(log));
        let version = if has_switched { "data/version" } else { "data/version.new" };
        fs::copy(new.join("data/version"), crashed.join(version)).unwrap();
        if log == "entity-log" {
            fs::remove_dir_all(crashed.join("data/journals")).unwrap();
        }
        assert_whole(&crashed, &expected).await;
        assert!(!crashed.join("data/partitions").exists() && !crashed.join("entity-log.new").exists());
    }
    // Until the switch, the former program may go on.
    copy(&new.join("entity-log"), &old.join("entity-log.new"));
    Format1::open(&old, CompressionType::None).unwrap().write(0..3, false, &mut expected);
    assert_whole(&old, &expected).await;
}

#[tokio::test]
async fn a_folder_with_both_formats_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let [old, new] = ["old", "new"].map(|name| folder.path().join(name));
    trim(&old);
    trim(&old);
    set(&FileStore::open(&new).unwrap(), "a", state(1, 10)).await;
    copy(&old, &new);
    let before = files(&new);
    assert!(FileStore::open(&new).unwrap_err().to_string().contains("two stores"));
    assert_eq!(files(&new), before);
}

#[tokio::test]
async fn damage_in_format_1_is_reported_and_left_as_it_is() {
    let folder = tempfile::tempdir().unwrap();
    let (path, data) = (folder.path(), folder.path().join("data"));
    let expected = Format1::fill(path, 2, CompressionType::None, false);
    trim(path);
    let (journal, levels) = (data.join("journals/2"), data.join("partitions/entities/levels"));
    let segments: Vec<_> = files(&data.join("partitions/entities/segments")).into_keys().collect();
    assert_eq!(segments.len(), 2);
    for file in [&journal, &levels, &data.join("version")].into_iter().chain(&segments) {
        let content = fs::read(file).unwrap();
        assert_reported(path, file, None, "the loss");
        // The first block of a segment has its rows from byte 30 on. A journal's first 13 bytes have no checksum.
        let offsets: Vec<_> = match file {
            _ if segments.contains(file) => (30..4000).step_by(97).collect(),
            _ if *file == journal => (0..13).chain((15..content.len()).step_by(53)).collect(),
            _ => (0..content.len()).collect(),
        };
        for offset in offsets {
            assert_reported(path, file, Some(&flipped(&content, offset)), &format!("a flip at {offset}"));
        }
        if content.len() > 4096 {
            let zeroed = [&[0; 4096], &content[4096..]].concat();
            assert_reported(path, file, Some(&zeroed), "a zeroed block");
        }
        if *file != journal {
            assert_reported(path, file, Some(&content[..content.len() / 2]), "a cut");
            assert_reported(path, file, Some(&[]), "emptying");
        }
    }
    // What a full disk has left: the start of a batch, and confirmed batches behind it.
    let content = fs::read(&journal).unwrap();
    assert_reported(path, &journal, Some(&[&content[..100], &content].concat()), "a torn batch in the middle");
    fs::rename(data.join("partitions"), path.join("away")).unwrap();
    assert!(FileStore::open(path).unwrap_err().to_string().contains("damaged"));
    fs::rename(path.join("away"), data.join("partitions")).unwrap();
    assert_whole(path, &expected).await;
}

#[tokio::test]
async fn a_torn_last_write_in_format_1_is_no_damage() {
    let folder = tempfile::tempdir().unwrap();
    let old = folder.path().join("old");
    let expected = Format1::fill(&old, 0, CompressionType::None, false);
    trim(&old);
    let confirmed = fs::read(old.join("data/journals/0")).unwrap().len();
    Format1::open(&old, CompressionType::None).unwrap().write(0..1, false, &mut expected.clone());
    let whole = fs::read(old.join("data/journals/0")).unwrap();
    for end in [confirmed + 1, confirmed + 14, confirmed + 300, whole.len() - 8] {
        let torn = folder.path().join(end.to_string());
        copy(&old, &torn);
        fs::write(torn.join("data/journals/0"), [&whole[..end], &[0; 5000]].concat()).unwrap();
        assert_eq!(get(&FileStore::open(&torn).unwrap(), 0).await, expected[&0].1);
    }
}
