//! A table of things that references keep alive.

use std::{
    collections::HashMap,
    hash::Hash,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, Ordering},
    },
};

use actor_wire::lock;

/// Up to this capacity, comparing all keys takes less time than hashing one.
const SCANNED_CAPACITY_MAX: usize = 7;

/// Finds values by their keys, and does not keep them alive.
///
/// The entries of dropped values are removed before the table grows, or at once by [`forget`](Self::forget).
pub(crate) struct WeakTable<K, V> {
    values: Mutex<HashMap<K, Weak<V>>>,
    /// Most tables are empty, and need not take the lock to find that out.
    has_any: AtomicBool,
}

impl<K, V> Default for WeakTable<K, V> {
    fn default() -> Self {
        Self { values: Mutex::default(), has_any: AtomicBool::new(false) }
    }
}

impl<K: Eq + Hash, V> WeakTable<K, V> {
    pub(crate) fn is_empty(&self) -> bool {
        !self.has_any.load(Ordering::Acquire)
    }

    pub(crate) fn get(&self, key: &K) -> Option<Arc<V>> {
        if self.is_empty() {
            return None;
        }
        let values = lock(&self.values);
        if values.capacity() > SCANNED_CAPACITY_MAX {
            return values.get(key)?.upgrade();
        }
        let (_, value) = values.iter().find(|(known, _)| *known == key)?;
        value.upgrade()
    }

    pub(crate) fn get_or_add(&self, key: K, make: impl FnOnce() -> V) -> Arc<V> {
        self.get_usable_or_add(key, |_| true, make)
    }

    /// Returns the value for a key, or makes one if there is none that `is_usable`.
    pub(crate) fn get_usable_or_add(&self, key: K, is_usable: impl Fn(&V) -> bool, make: impl FnOnce() -> V) -> Arc<V> {
        let mut values = lock(&self.values);
        if let Some(value) = values.get(&key).and_then(Weak::upgrade)
            && is_usable(&value)
        {
            return value;
        }
        let value = Arc::new(make());
        self.add(&mut values, key, &value);
        value
    }

    /// Adds a value, in place of any other with this key.
    pub(crate) fn insert(&self, key: K, value: &Arc<V>) {
        self.add(&mut lock(&self.values), key, value);
    }

    /// Inserts a value. If the table would have to grow, the entries of dropped values are removed first.
    fn add(&self, values: &mut HashMap<K, Weak<V>>, key: K, value: &Arc<V>) {
        if values.len() == values.capacity() {
            values.retain(|_, value| value.strong_count() > 0);
            // Room for as many again, so that a table that is nearly full is not swept at each insertion.
            values.reserve(values.len());
        }
        values.insert(key, Arc::downgrade(value));
        self.has_any.store(true, Ordering::Release);
    }

    pub(crate) fn values(&self) -> Vec<Arc<V>> {
        lock(&self.values).values().filter_map(Weak::upgrade).collect()
    }

    /// Removes the entry of a value that is being dropped. One that was added in the meantime stays.
    pub(crate) fn forget(&self, key: &K) {
        let mut values = lock(&self.values);
        if values.get(key).is_some_and(|value| value.strong_count() == 0) {
            values.remove(key);
        }
        self.has_any.store(!values.is_empty(), Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_are_not_in_use_are_not_remembered() {
        let table = WeakTable::default();
        let retained = table.get_or_add(1, || ());
        for key in 2..1000 {
            table.get_or_add(key, || ());
        }
        assert!(lock(&table.values).len() < 40, "{}", lock(&table.values).len());
        assert!(Arc::ptr_eq(&table.get_or_add(1, || ()), &retained));
    }
}
