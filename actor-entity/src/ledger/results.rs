//! The results of calls that are to take effect once, in case their callers ask again.

use std::time::{Duration, UNIX_EPOCH};

use actor_core::{OnceId, calendar_time};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// No call lasts longer than this. Then its caller cannot ask again, whatever has become of it.
const CALL_TIME_MAX: Duration = Duration::from_secs(60 * 60);
/// How long the result of a call with a key is kept, and how many such results, with how many bytes.
const KEY_TIME: Duration = Duration::from_secs(24 * 60 * 60);
const KEYS_MAX: usize = 1000;
const KEYED_BYTES_MAX: usize = 256 * 1024;
/// The length of a stored `()`: the hash of its type, and the byte that tells it from an error.
const UNIT_LENGTH: usize = 9;

/// The results that callers may still ask for.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Results(Vec<Kept>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Kept {
    caller: u64,
    number: u64,
    /// The caller's calls with lower numbers are over.
    #[serde(default)]
    oldest: u64,
    /// When the call took effect, in seconds since 1970.
    at: u64,
    result: Bytes,
}

impl Results {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the result of a call. It is empty for a late attempt of a call that is over.
    pub(crate) fn get(&self, call: OnceId) -> Option<Bytes> {
        let of_caller =
            || self.0.iter().filter(|kept| kept.caller == call.caller && !(call.has_key() && kept.ends_at() <= now()));
        match of_caller().find(|kept| kept.number == call.number) {
            Some(kept) => Some(kept.result.clone()),
            None if call.has_key() => of_caller().next().map(|_| OnceId::reused_key()),
            None => of_caller().any(|kept| call.number < kept.oldest).then(Bytes::new),
        }
    }

    /// Adds a result, and removes those that are no longer needed. With each call, its caller tells which these are.
    pub(crate) fn add(&mut self, call: OnceId, result: Bytes) {
        let now = now();
        self.0.retain(|kept| kept.ends_at() > now && (kept.caller != call.caller || kept.number >= call.oldest));
        if call.has_key() {
            self.make_room(result.len());
        }
        self.0.push(Kept { caller: call.caller, number: call.number, oldest: call.oldest, at: now, result });
    }

    /// Removes the results that no caller can ask for any more.
    pub(crate) fn remove_old(&mut self) {
        let now = now();
        self.0.retain(|kept| kept.ends_at() > now);
    }

    /// Removes the users' data, but not the ids: a call that is repeated must not run again.
    pub(crate) fn remove_data(&mut self) {
        self.0.iter_mut().filter(|kept| kept.result.len() > UNIT_LENGTH).for_each(|kept| kept.result = Bytes::new());
    }

    /// Returns when the last result is no longer needed, in milliseconds since 1970.
    pub(crate) fn ends_at(&self) -> Option<u64> {
        self.0.iter().map(|kept| kept.ends_at().saturating_mul(1000).min(i64::MAX as u64)).max()
    }

    /// Removes the oldest results of calls with keys, so that another one fits.
    fn make_room(&mut self, length: usize) {
        let keyed = || self.0.iter().filter(|kept| kept.has_key());
        let (mut count, mut bytes) =
            (keyed().count() + 1, keyed().map(|kept| kept.result.len()).sum::<usize>() + length);
        self.0.retain(|kept| {
            let is_removed = kept.has_key() && (count > KEYS_MAX || bytes > KEYED_BYTES_MAX);
            if is_removed {
                (count, bytes) = (count - 1, bytes - kept.result.len());
            }
            !is_removed
        });
    }
}

impl Kept {
    fn has_key(&self) -> bool {
        OnceId { caller: self.caller, number: self.number, oldest: self.oldest }.has_key()
    }

    fn ends_at(&self) -> u64 {
        self.at.saturating_add(if self.has_key() { KEY_TIME } else { 2 * CALL_TIME_MAX }.as_secs())
    }
}

fn now() -> u64 {
    calendar_time().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_result_is_kept_until_its_caller_has_it() {
        let mut results = Results::default();
        let call = |caller, number, oldest| OnceId { caller, number, oldest };
        results.add(call(1, 1, 1), "a".into());
        results.add(call(1, 2, 1), "b".into());
        results.add(call(2, 1, 1), "c".into());
        assert_eq!(results.get(call(1, 1, 1)), Some("a".into()));
        results.add(call(1, 3, 2), "d".into());
        assert_eq!(results.get(call(1, 1, 1)), Some(Bytes::new()), "a late attempt must not run");
        assert_eq!(results.get(call(1, 4, 2)), None);
        assert_eq!(results.get(call(3, 1, 1)), None);
        assert_eq!(results.get(call(1, 2, 2)), Some("b".into()));
        assert_eq!(results.get(call(2, 1, 1)), Some("c".into()));
    }
}
