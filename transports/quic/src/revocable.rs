//! Values that a port takes away from quinn when it closes.

use std::sync::{Arc, Mutex, Weak};

use actor_wire::lock;

/// A value that its holder uses until the port takes it away.
pub(crate) type Revocable<T> = Arc<Mutex<Option<T>>>;

/// The values that a port can take away. The references are weak, so each value is dropped with its holder.
pub(crate) struct Revocables<T>(Mutex<Vec<Weak<Mutex<Option<T>>>>>);

impl<T> Default for Revocables<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T> Revocables<T> {
    pub(crate) fn add(&self, value: T) -> Revocable<T> {
        let revocable = Arc::new(Mutex::new(Some(value)));
        let mut entries = lock(&self.0);
        // Remove dead entries only when the list is full, so that adding takes constant time on average.
        if entries.len() == entries.capacity() {
            entries.retain(|revocable| revocable.strong_count() > 0);
            let used = entries.len();
            entries.reserve(used);
        }
        entries.push(Arc::downgrade(&revocable));
        revocable
    }

    pub(crate) fn all(&self) -> Vec<Revocable<T>> {
        lock(&self.0).iter().filter_map(Weak::upgrade).collect()
    }

    /// Returns the value that was added last, or an empty one if that is gone.
    pub(crate) fn latest(&self) -> Revocable<T> {
        lock(&self.0).last().and_then(Weak::upgrade).unwrap_or_default()
    }
}
