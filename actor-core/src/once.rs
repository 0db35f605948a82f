//! The ids and the replies of calls that are to take effect once.

use std::{
    collections::BTreeSet,
    fmt,
    sync::{Arc, Mutex, MutexGuard},
};

use bytes::{Buf, Bytes};

use crate::{ChainLink, DecodeContext, MethodTypes, Outcome, SystemError, lock::lock, reply_cell::ReplyReceiver};

/// Identifies a call that is to take effect once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OnceId {
    /// The caller's system, as a random number.
    pub caller: u64,
    /// The call's number. Each caller counts from one.
    pub number: u64,
    /// The caller's oldest call that has no result yet. Results of earlier ones are no longer needed.
    pub oldest: u64,
}

/// The method in the last link of a chain that stands for an id.
const MARK: &str = "exactly once";

impl OnceId {
    /// Returns the id as a link at the end of a call's chain, for systems that send the chain.
    #[must_use]
    pub fn to_link(self) -> ChainLink {
        ChainLink { call: self.caller, actor: format!("{} {}", self.number, self.oldest), method: MARK.into() }
    }

    /// Removes the id from the end of a call's chain.
    pub fn take_from(links: &mut Vec<ChainLink>) -> Option<Self> {
        let link = links.pop_if(|link| link.method == MARK)?;
        let (number, oldest) = link.actor.split_once(' ')?;
        Some(Self { caller: link.call, number: number.parse().ok()?, oldest: oldest.parse().ok()? })
    }
}

/// Numbers the calls of one system that are to take effect once.
#[derive(Debug, Default)]
pub struct OnceNumbers(Mutex<Numbers>);

#[derive(Debug, Default)]
struct Numbers {
    caller: u64,
    last: u64,
    pending: BTreeSet<u64>,
}

impl OnceNumbers {
    /// Numbers a call that begins. Returns the number of its caller, which `mint` returns the first time, and its own.
    pub(crate) fn begin(&self, mint: impl FnOnce() -> u64) -> (u64, u64) {
        let mut numbers = lock(&self.0);
        if numbers.caller == 0 {
            numbers.caller = mint();
        }
        numbers.last += 1;
        let number = numbers.last;
        numbers.pending.insert(number);
        (numbers.caller, number)
    }

    /// Returns the number of the oldest call that has no result yet.
    pub(crate) fn oldest(&self) -> Option<u64> {
        lock(&self.0).pending.first().copied()
    }

    /// Notes that a call is over.
    pub(crate) fn end(&self, number: u64) {
        lock(&self.0).pending.remove(&number);
    }
}

/// The first byte of an encoded result: a value, or the method's own error.
const VALUE: u8 = 0;
const ERROR: u8 = 1;

/// The reply to a call that is to take effect once. The encoded result can be stored before it is sent.
pub struct OnceReply {
    id: OnceId,
    state: Mutex<OnceState>,
}

type Deliver = Box<dyn FnOnce(Result<Bytes, SystemError>) + Send>;

struct OnceState {
    has_begun: bool,
    /// `true` while the result must not be delivered.
    is_held: bool,
    /// A byte that tells a value from an error, and the result.
    result: Option<Bytes>,
    /// The types of the method, once it is known.
    types: Option<MethodTypes>,
    /// `None` once the reply was delivered, or the caller has given up.
    deliver: Option<Deliver>,
}

impl OnceReply {
    /// Creates the reply to the call with this id.
    pub fn new(id: OnceId, deliver: impl FnOnce(Result<Bytes, SystemError>) + Send + 'static) -> Arc<Self> {
        let deliver: Option<Deliver> = Some(Box::new(deliver));
        let state = OnceState { has_begun: false, is_held: false, result: None, types: None, deliver };
        Arc::new(Self { id, state: Mutex::new(state) })
    }

    pub(crate) fn set_types(&self, types: MethodTypes) {
        self.lock().types = Some(types);
    }

    /// Records the method's value, or its own error.
    pub fn record(&self, is_value: bool, encoded: &[u8]) {
        let mut result = Vec::with_capacity(encoded.len() + 1);
        result.push(if is_value { VALUE } else { ERROR });
        result.extend_from_slice(encoded);
        self.set_result(result.into());
    }

    /// Splits a result that was recorded. Returns `true` for a value, and `false` for the method's own error.
    #[must_use]
    pub fn split(mut result: Bytes) -> (bool, Bytes) {
        let is_value = result.has_remaining() && result.get_u8() == VALUE;
        (is_value, result)
    }

    /// Reports that the method did not run, or has no result. Does nothing if there is a result.
    pub fn fail(&self, error: SystemError) {
        if self.result().is_none() {
            ReplyReceiver::fail(self, error);
        }
    }

    pub(crate) fn id(&self) -> OnceId {
        self.id
    }

    fn result(&self) -> Option<Bytes> {
        self.lock().result.clone()
    }

    /// Returns the result as it is stored: behind a hash of the structure in which it is written.
    pub(crate) fn to_stored(&self, context: &DecodeContext) -> Option<Bytes> {
        Some([&self.structure(context)[..], &self.result()?].concat().into())
    }

    /// Repeats a stored result. Fails if another version of the program has stored it, and wrote it in another way: the
    /// caller would take it for something else.
    pub(crate) fn repeat(&self, mut stored: Bytes, method: &str, context: &DecodeContext) {
        let structure = self.structure(context);
        if stored.starts_with(&structure) {
            self.set_result(stored.split_off(structure.len()));
        } else if stored.is_empty() {
            let why = "the call is over, and its result is no longer stored";
            self.fail(SystemError::BadReply { method: method.into(), why: why.into() });
        } else {
            let why =
                "the call took effect, but its result was stored by another version of the program, with other types";
            self.fail(SystemError::BadReply { method: method.into(), why: why.into() });
        }
    }

    fn structure(&self, context: &DecodeContext) -> [u8; 8] {
        let types = self.lock().types;
        types.map_or(0, |types| types.structure_of_results(context)).to_le_bytes()
    }

    fn set_result(&self, result: Bytes) {
        let mut state = self.lock();
        state.result = Some(result);
        if !state.is_held {
            self.deliver(state);
        }
    }

    /// Gives up waiting. A method that has not begun does not run.
    pub(crate) fn abandon(&self) -> Outcome {
        let mut state = self.lock();
        drop(state.deliver.take());
        if state.has_begun { Outcome::Unknown } else { Outcome::NotExecuted }
    }

    fn deliver(&self, mut state: MutexGuard<'_, OnceState>) {
        let (result, deliver) = (state.result.clone(), state.deliver.take());
        drop(state);
        if let (Some(result), Some(deliver)) = (result, deliver) {
            deliver(Ok(result));
        }
    }

    fn lock(&self) -> MutexGuard<'_, OnceState> {
        lock(&self.state)
    }
}

impl ReplyReceiver for OnceReply {
    fn begin(&self) -> bool {
        let mut state = self.lock();
        state.has_begun = true;
        state.deliver.is_some()
    }

    fn fail(&self, error: SystemError) {
        let deliver = self.lock().deliver.take();
        if let Some(deliver) = deliver {
            deliver(Err(error));
        }
    }

    fn hold(&self) {
        self.lock().is_held = true;
    }

    fn release(&self) {
        self.deliver(self.lock());
    }
}

impl fmt::Debug for OnceReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("OnceReply").field(&self.id).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_travels_at_the_end_of_a_chain() {
        let caller = ChainLink { call: 7, actor: "a".into(), method: "m".into() };
        let id = OnceId { caller: 1, number: 2, oldest: 1 };
        let mut links = vec![caller.clone(), id.to_link()];
        assert_eq!(OnceId::take_from(&mut links), Some(id));
        assert_eq!(OnceId::take_from(&mut links), None);
        assert_eq!(links, [caller]);
    }
}
