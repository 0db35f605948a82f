//! The folder of a `FileStore`: its lock, its format, and the steps by which it is created, migrated and copied.
//!
//! `data/version` names the format. Format 1 is a database of fjall in `data`, which refuses any other content of that
//! file. So replacing the file switches a folder to format 2 in one step, for programs of both formats.
//!
//! | file of format 2 | content |
//! |---|---|
//! | `lock` | empty; locked while the store is open |
//! | `data/version` | the line `distributed-actor FileStore, format 2`; format 1 starts with `FJL` |
//! | `entity-log/<position>.log` | frames (`log.rs`) of entries (`entry.rs`); the name is the position of its first byte |
//! | `entity-log/head` | the positions at which the log starts and up to which it is confirmed (8 bytes each), and their CRC-32 |
//!
//! While more than half of the log is outdated, each write also moves the current rows out of the oldest file, which is
//! then removed.

use std::{
    fs::{self, File},
    io::{self, ErrorKind, Write},
    path::{Path, PathBuf},
};

use fs4::fs_std::FileExt;

use super::{
    disk::{at, damaged, optional, sync_folder},
    format_1,
    log::{Log, Snapshot},
    table::{FRAME_LENGTH, Table},
};

const VERSION_PREFIX: &str = "distributed-actor FileStore, format ";
const VERSION: &[u8] = b"distributed-actor FileStore, format 2\n";

/// A folder that this process has locked.
pub(super) struct Folder {
    path: PathBuf,
    lock: File,
}

impl Folder {
    /// Creates the folder if it does not exist, and locks it.
    pub(super) fn lock(path: &Path) -> io::Result<Self> {
        // Files are opened by name later on, when the process may have another working directory.
        let path = std::path::absolute(path)?;
        let missing = path.ancestors().take_while(|folder| !folder.exists()).count();
        fs::create_dir_all(&path)?;
        for parent in path.ancestors().skip(1).take(missing) {
            // A process may be allowed to write to a folder that it cannot read, and so cannot sync.
            sync_folder(parent).or_else(|e| if e.kind() == ErrorKind::PermissionDenied { Ok(()) } else { Err(e) })?;
        }
        let lock = File::create(path.join("lock"))?;
        if !FileExt::try_lock_exclusive(&lock)? {
            let why = "it is already open; clone the `FileStore` instead of opening the folder again";
            return Err(io::Error::other(why));
        }
        Ok(Self { path, lock })
    }

    /// Reads the store, after creating or migrating it if necessary.
    pub(super) fn open(&self) -> io::Result<Table> {
        let (data, log, new_log) = (self.data(), self.log(), self.path.join("entity-log.new"));
        let exists = |path: &Path| path.try_exists().map_err(at(path));
        let version = data.join("version");
        match optional(fs::read(&version), &version)?.as_deref() {
            Some(VERSION) => {}
            None if exists(&log)? => return Err(damaged(&version, "is missing")),
            Some(format_1::VERSION) if exists(&log)? => {
                let (data, log) = (data.display(), log.display());
                return Err(io::Error::other(format!(
                    "it has two stores, of format 1 in {data} and of format 2 in {log}; restore one backup into an empty folder"
                )));
            }
            Some(format_1::VERSION) => {
                let rows = format_1::Rows::check(&data)?;
                self.create(&new_log, Some(rows))?;
            }
            // fjall writes its version before any row.
            None | Some([]) if !exists(&log)? && format_1::is_unused(&data)? => self.create(&new_log, None)?,
            None => return Err(damaged(&version, "is missing")),
            Some(other) if other.starts_with(VERSION_PREFIX.as_bytes()) => {
                return Err(damaged(&version, "names an unknown format, unless a later release has written it"));
            }
            Some(_) => return Err(damaged(&version, "names no format")),
        }
        if !exists(&log)? && exists(&new_log)? {
            // A log that has its final name implies the version, also after a power failure.
            sync_folder(&data)?;
            fs::rename(&new_log, &log).map_err(at(&new_log))?;
        }
        sync_folder(&self.path)?;
        let table = Table::open(&log)?;
        if let Err(error) = format_1::remove(&data) {
            tracing::warn!(%error, "the files that a `FileStore` was migrated from cannot be removed");
        }
        Ok(table)
    }

    /// Copies a snapshot to a folder that is missing or empty. A copy that is interrupted is reported as damaged.
    pub(super) fn back_up(snapshot: &Snapshot, path: &Path) -> io::Result<()> {
        let is_empty = optional(fs::read_dir(path), path)?.map(|mut files| files.next().is_none());
        if is_empty == Some(false) {
            return Err(io::Error::other("the folder is not empty"));
        }
        let folder = Self::lock(path)?;
        // Fails if another backup was faster, whose files must stay.
        fs::create_dir(folder.data())?;
        let result = folder.write_version().and_then(|()| snapshot.copy(&folder.log()));
        let result = result.and_then(|()| sync_folder(&folder.path));
        if result.is_err() {
            // Gives the room back, and leaves nothing that looks like a backup.
            let _ = fs::remove_dir_all(folder.log()).and(fs::remove_dir_all(folder.data()));
            drop(folder);
            let _ = fs::remove_file(path.join("lock"));
            if is_empty.is_none() {
                let _ = fs::remove_dir(path);
            }
        }
        result
    }

    /// Writes a log with these rows, reads it back, and switches the folder to it. Until then, format 1 is untouched.
    fn create(&self, new_log: &Path, rows: Option<format_1::Rows>) -> io::Result<()> {
        optional(fs::remove_dir_all(new_log), new_log)?;
        let write = || {
            let (mut log, mut frame) = (Log::create(new_log)?, Vec::new());
            let mut flush = |frame: &mut Vec<u8>| match std::mem::take(frame) {
                frame if frame.is_empty() => Ok(()),
                frame => log.append(&[frame], |_, _| {}),
            };
            if let Some(rows) = rows {
                rows.read(|entry| {
                    frame.extend(entry.encode());
                    if frame.len() < FRAME_LENGTH { Ok(()) } else { flush(&mut frame) }
                })?;
            }
            flush(&mut frame)?;
            drop(log);
            Log::open(new_log, |_, _| Some(())).map(drop)
        };
        if let Err(error) = write() {
            let _ = fs::remove_dir_all(new_log);
            return Err(error);
        }
        self.write_version()
    }

    fn write_version(&self) -> io::Result<()> {
        let (data, new) = (self.data(), self.data().join("version.new"));
        fs::create_dir_all(&data).map_err(at(&data))?;
        sync_folder(&self.path)?;
        let write = |mut file: File| file.write_all(VERSION).and_then(|()| file.sync_all());
        File::create(&new).and_then(write).and_then(|()| fs::rename(&new, data.join("version"))).map_err(at(&new))?;
        sync_folder(&data)
    }

    fn data(&self) -> PathBuf {
        self.path.join("data")
    }

    fn log(&self) -> PathBuf {
        self.path.join("entity-log")
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        // Closing is not enough: a child process that is just starting has a copy of the file, and so of the lock.
        let _ = FileExt::unlock(&self.lock);
    }
}
