//! Things that are shared by key for as long as they are in use.

use std::{
    collections::HashMap,
    hash::Hash,
    sync::{Arc, Mutex, Weak},
};

use actor_wire::lock;

pub(crate) struct WeakTable<K, V: ?Sized>(Mutex<HashMap<K, Weak<V>>>);

impl<K: Hash + Eq, V> WeakTable<K, V> {
    /// Returns the value for a key, or makes one if there is none that `is_usable`.
    pub(crate) fn get_or_add(&self, key: K, is_usable: fn(&V) -> bool, make: impl FnOnce() -> V) -> Arc<V> {
        let mut table = lock(&self.0);
        table.get(&key).and_then(Weak::upgrade).filter(|value| is_usable(value)).unwrap_or_else(|| {
            if table.len() == table.capacity() {
                table.retain(|_, value| value.strong_count() > 0);
                let count = table.len();
                table.reserve(count);
            }
            let value = Arc::new(make());
            table.insert(key, Arc::downgrade(&value));
            value
        })
    }
}

impl<K, V: ?Sized> Default for WeakTable<K, V> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_are_not_in_use_are_not_remembered() {
        let table = WeakTable::default();
        let retained = table.get_or_add(1, |_| true, || ());
        for key in 2..1000 {
            table.get_or_add(key, |_| true, || ());
        }
        assert!(lock(&table.0).len() < 40, "{}", lock(&table.0).len());
        assert!(Arc::ptr_eq(&table.get_or_add(1, |_| true, || ()), &retained));
    }
}
