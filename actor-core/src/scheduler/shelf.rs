//! The queue of a thread, which other threads can take while a method blocks that thread.

use std::{mem::ManuallyDrop, sync::Arc};

use crossbeam_utils::atomic::AtomicCell;

use super::pool::{Queue, Ready};

/// Where a thread keeps its ready work while it runs a method. Any method may block, however short it has been.
///
/// `AtomicCell::store` exchanges a value that has a destructor. `ManuallyDrop` lets it use a plain store instead.
#[derive(Default)]
#[repr(align(64))]
pub(crate) struct Shelf(AtomicCell<ManuallyDrop<Option<Box<Shelved>>>>);

/// The queue on a shelf. It is boxed there, so that one instruction exchanges it.
#[derive(Default)]
pub(crate) struct Shelved(pub(crate) Queue);

impl Shelf {
    #[inline]
    pub(crate) fn take(&self) -> Option<Box<Shelved>> {
        ManuallyDrop::into_inner(self.0.swap(ManuallyDrop::new(None)))
    }

    /// Only the shelf's thread puts something there, and only after it has taken what was there.
    #[inline]
    fn put(&self, shelved: Box<Shelved>) {
        self.0.store(ManuallyDrop::new(Some(shelved)));
    }
}

impl Drop for Shelf {
    fn drop(&mut self) {
        self.take();
    }
}

/// The work that is ready on one thread.
pub(crate) struct ThreadQueue {
    shelf: Arc<Shelf>,
    /// The queue while it is empty. Taking it from the shelf would cost an atomic exchange.
    empty: Option<Box<Shelved>>,
}

impl ThreadQueue {
    pub(crate) fn new(shelf: Arc<Shelf>) -> Self {
        Self { empty: Some(shelf.take().unwrap_or_default()), shelf }
    }

    /// Appends `ready`. Returns it if another thread has taken the queue, because this one is blocked.
    #[inline]
    pub(crate) fn push(&mut self, ready: Box<dyn Ready>) -> Option<Box<dyn Ready>> {
        let Some(mut shelved) = self.take() else { return Some(ready) };
        shelved.0.push_back(ready);
        self.shelf.put(shelved);
        None
    }

    /// Calls `run` with the queue, or with a new one if another thread has taken it.
    #[inline]
    pub(crate) fn with<R>(&mut self, run: impl FnOnce(&mut Queue) -> R) -> R {
        let mut shelved = self.take().unwrap_or_default();
        let result = run(&mut shelved.0);
        if shelved.0.is_empty() {
            self.empty = Some(shelved);
        } else {
            self.shelf.put(shelved);
        }
        result
    }

    #[inline]
    fn take(&mut self) -> Option<Box<Shelved>> {
        self.empty.take().or_else(|| self.shelf.take())
    }
}

impl Drop for ThreadQueue {
    /// Leaves the box to the shelf's next user.
    fn drop(&mut self) {
        if let Some(empty) = self.empty.take() {
            self.shelf.put(empty);
        }
    }
}
