//! The results of calls that are to take effect once, in case their callers ask again.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use actor_core::OnceId;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// No call lasts longer than this. Then its caller cannot ask again, whatever has become of it.
const CALL_TIME_MAX: Duration = Duration::from_secs(60 * 60);

/// The results that callers may still ask for.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Results(Vec<Kept>);

#[derive(Debug, Clone, Serialize, Deserialize)]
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
        let of_caller = || self.0.iter().filter(|kept| kept.caller == call.caller);
        match of_caller().find(|kept| kept.number == call.number) {
            Some(kept) => Some(kept.result.clone()),
            None => of_caller().any(|kept| call.number < kept.oldest).then(Bytes::new),
        }
    }

    /// Adds a result, and removes those that are no longer needed. With each call, its caller tells which these are.
    pub(crate) fn add(&mut self, call: OnceId, result: Bytes) {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        let is_needed = |kept: &Kept| {
            let is_recent = kept.at.saturating_add(2 * CALL_TIME_MAX.as_secs()) > now;
            is_recent && (kept.caller != call.caller || kept.number >= call.oldest)
        };
        self.0.retain(is_needed);
        self.0.push(Kept { caller: call.caller, number: call.number, oldest: call.oldest, at: now, result });
    }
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
