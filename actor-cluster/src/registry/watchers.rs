//! The tasks that wait for a change of one name or group.

use std::{collections::BTreeMap, sync::Mutex};

use actor_wire::lock;
use tokio::sync::watch;

/// A channel for each key that is watched, so that a change wakes only the watchers of its key.
#[derive(Default)]
pub(super) struct Watchers(Mutex<Channels>);

#[derive(Default)]
struct Channels {
    by_key: BTreeMap<String, watch::Sender<u64>>,
    /// The number of channels at which those without watchers are removed.
    tidy_at: usize,
}

impl Watchers {
    pub(super) fn subscribe(&self, key: &str) -> watch::Receiver<u64> {
        let mut channels = lock(&self.0);
        if channels.by_key.len() >= channels.tidy_at {
            channels.by_key.retain(|_, channel| !channel.is_closed());
            channels.tidy_at = channels.by_key.len() * 2 + 1;
        }
        channels.by_key.entry(key.to_owned()).or_default().subscribe()
    }

    pub(super) fn wake(&self, key: &str) {
        let channel = lock(&self.0).by_key.get(key).cloned();
        if let Some(channel) = channel {
            channel.send_modify(|count| *count += 1);
        }
    }

    pub(super) fn wake_all(&self) {
        let channels: Vec<_> = lock(&self.0).by_key.values().cloned().collect();
        for channel in channels {
            channel.send_modify(|count| *count += 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_that_are_no_longer_watched_are_forgotten_and_the_others_are_kept() {
        let watchers = Watchers::default();
        let kept = watchers.subscribe("kept");
        for number in 0..1000 {
            drop(watchers.subscribe(&number.to_string()));
        }
        assert!(lock(&watchers.0).by_key.len() <= 3);
        assert!(!kept.has_changed().unwrap());
        watchers.wake("kept");
        assert!(kept.has_changed().unwrap());
    }
}
