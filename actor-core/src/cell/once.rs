//! The ids and the replies of calls that are to take effect once.
//!
//! The caller gives each attempt of such a call the same number (`OnceNumbers`). The actor encodes its result into a
//! `OnceReply`. An entity stores those bytes with its state, and answers a later attempt with them instead of running the
//! method again. The loop that makes the attempts is in `call/repeat.rs`.

use std::{
    collections::{BTreeMap, HashMap},
    fmt,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash},
    sync::{Arc, Mutex, MutexGuard},
};

use actor_wire::{forms::Refusal, lock};
use bytes::{Buf, Bytes};
use serde::{Deserialize, Serialize};

use super::{peer_answer::PanicPolicy, reply_cell::ReplyReceiver};
#[cfg(feature = "entities")]
use crate::{CallScope, DecodeContext, MethodSchema};
use crate::{CodecError, EncodeBuffer, EntityNames, MethodTypes, OnceId, Outcome, SystemError};

/// Returns the user whose limits a call's result counts for. It is empty for the program's own calls.
#[cfg(feature = "entities")]
pub(crate) fn user_in(scope: Option<&CallScope>) -> Box<str> {
    scope.and_then(|scope| scope.user().or_else(|| scope.metadata_value(OnceId::OWNER))).unwrap_or_default().into()
}

/// The hash of an idempotency key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OnceKey(pub(crate) u64);

/// How a call that is passed on is recognized if it comes again. For gateways to other protocols.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Repeat {
    /// By an idempotency key: see [`ExactlyOnce::key`](crate::ExactlyOnce::key).
    Key(OnceKey),
    /// By a number that its client has given it.
    Id(OnceId),
}

/// A number that never repeats or falls for one entity: an epoch of its row, and a count within that epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PostNumber(pub u64, pub u64);

/// What an entity needs to know of a post, to run it once and in order. For crates that keep actors in a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PostMark {
    /// Identifies the sender.
    pub sender: u128,
    /// The post's number at its sender.
    pub number: PostNumber,
    /// The post that has to run first, unless the sender knows that it has.
    pub previous: Option<PostNumber>,
    /// The receiver's count of confirmations, as the sender has saved it.
    pub stamp: PostNumber,
}

/// Numbers the calls of one system that are to take effect once.
///
/// An actor keeps a caller's results back to its oldest pending call. So that one slow call does not hold up the results
/// of others, a system appears as many callers: one or more lanes for each actor.
#[derive(Debug, Default)]
pub struct OnceNumbers(Mutex<Numbers>);

#[derive(Debug, Default)]
struct Numbers {
    /// Tells this system's lanes from those of others.
    seed: u64,
    /// The number of the latest call, in any lane.
    last: u64,
    /// The lanes of the actors that have pending calls, by the hash of their ids.
    lanes: HashMap<u64, Vec<Lane>>,
}

/// A series of calls to one actor, which that actor sees as one caller.
#[derive(Debug, Default)]
struct Lane {
    /// How many calls have begun in this lane.
    begun: usize,
    /// The numbers of the pending calls, each with the count of calls that began in this lane before it.
    pending: BTreeMap<u64, usize>,
}

/// A call's place among the pending ones.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OnceTicket {
    target: u64,
    lane: usize,
    caller: u64,
    number: u64,
}

/// How many results may wait for a lane's oldest call, beside two for each pending call.
const OVERTAKERS_MAX: usize = 8;

impl OnceNumbers {
    /// Numbers a call that begins. `unique` is a number that no other system has.
    pub(crate) fn begin(&self, target: &impl Hash, unique: u64) -> OnceTicket {
        let target = hash_of(target);
        let Numbers { seed, last, lanes } = &mut *lock(&self.0);
        if *seed == 0 {
            *seed = unique;
        }
        *last += 1;
        let lanes = lanes.entry(target).or_default();
        let lane = lanes.iter().position(Lane::has_room).unwrap_or_else(|| {
            lanes.push(Lane::default());
            lanes.len() - 1
        });
        let Lane { begun, pending } = &mut lanes[lane];
        pending.insert(*last, *begun);
        *begun += 1;
        OnceTicket { target, lane, caller: hash_of(&(*seed, target, lane)), number: *last }
    }

    /// Returns the id for the next attempt of a call.
    pub(crate) fn id(&self, OnceTicket { target, lane, caller, number }: OnceTicket) -> OnceId {
        let numbers = lock(&self.0);
        let oldest = numbers.lanes.get(&target).and_then(|lanes| lanes.get(lane)?.pending.keys().next());
        OnceId { caller, number, oldest: oldest.copied().unwrap_or(number) }
    }

    /// Notes that a call is over.
    pub(crate) fn end(&self, OnceTicket { target, lane, number, .. }: OnceTicket) {
        let mut numbers = lock(&self.0);
        let Some(lanes) = numbers.lanes.get_mut(&target) else { return };
        if let Some(lane) = lanes.get_mut(lane) {
            lane.pending.remove(&number);
        }
        // Tickets refer to lanes by their index, so only empty lanes at the end can go.
        while lanes.pop_if(|lane| lane.pending.is_empty()).is_some() {}
        if lanes.is_empty() {
            numbers.lanes.remove(&target);
        }
    }
}

impl Lane {
    /// Returns `false` if many calls have overtaken the oldest one.
    fn has_room(&self) -> bool {
        let Some(before_oldest) = self.pending.values().next() else { return true };
        // The calls that began after the oldest one and are over. The actor still has to keep their results.
        let overtakers = self.begun - before_oldest - self.pending.len();
        overtakers < OVERTAKERS_MAX + 2 * self.pending.len()
    }
}

fn hash_of(value: &impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

/// Returns `true` if a caller repeats a call that has failed like this.
pub(crate) fn is_transient(error: &SystemError) -> bool {
    match error {
        SystemError::Overloaded { .. } => Refusal::of(error).is_none(),
        error => matches!(error, SystemError::Storage { .. }) || error.may_have_moved(),
    }
}

/// Stands in place of the hash of a structure, before the text of a stored failure.
#[cfg(feature = "entities")]
const FAILURE: &[u8; 8] = b"\xfffailure";

#[cfg(feature = "entities")]
const UNDESCRIBED: &str = "it has other types, and no description of them is stored";

/// The first byte of an encoded result: a value, or the method's own error.
const VALUE: u8 = 0;
const ERROR: u8 = 1;
/// The first byte of the result of a post that has run without one. The reason follows.
const LOST: u8 = 2;

/// The reply to a call that is to take effect once. The encoded result can be stored before it is sent.
pub struct OnceReply {
    id: OnceId,
    pub(crate) is_post: bool,
    /// Set for a post to an entity, whose `id` means nothing.
    #[cfg_attr(not(feature = "entities"), expect(dead_code))]
    pub(crate) mark: Option<PostMark>,
    wants_result: bool,
    state: Mutex<OnceState>,
}

/// Sends the encoded result, or the failure, to the caller.
type Deliver = Box<dyn FnOnce(Result<Bytes, SystemError>) + Send>;

/// Writes a result.
type Encode<'a> = &'a dyn Fn(&mut EncodeBuffer) -> Result<(), CodecError>;

/// Hands the references in a stored result over to the caller, or says why it cannot.
type OnRepeat = Box<dyn FnOnce(Encode<'_>) -> Result<(), Box<str>> + Send>;

/// Records a value, or else an error, that another version of the method has written.
#[cfg(feature = "entities")]
pub(crate) type Convert = fn(Arc<OnceReply>, bool, &mut Bytes, &DecodeContext) -> Result<(), CodecError>;

/// What a stored result needs to know of its method.
#[derive(Clone, Copy)]
pub(crate) struct ResultTypes {
    #[cfg_attr(not(feature = "entities"), expect(dead_code))]
    pub(crate) types: MethodTypes,
    #[cfg(feature = "entities")]
    pub(crate) convert: Convert,
}

struct OnceState {
    has_begun: bool,
    /// `true` while the result must not be delivered.
    is_held: bool,
    /// A byte that tells a value from an error, and the result. Or why the method has run without a result.
    result: Option<Result<Bytes, SystemError>>,
    /// `None` until the method is known.
    method: Option<ResultTypes>,
    /// `None` once the reply was delivered, or the caller has given up.
    deliver: Option<Deliver>,
    /// Whether `deliver` gets the text of a panic.
    panics: PanicPolicy,
    on_repeat: Option<OnRepeat>,
}

impl OnceState {
    fn new(deliver: Deliver) -> Mutex<Self> {
        Mutex::new(Self {
            has_begun: false,
            is_held: false,
            result: None,
            method: None,
            deliver: Some(deliver),
            panics: PanicPolicy::WithText,
            on_repeat: None,
        })
    }
}

impl OnceReply {
    /// Creates the reply to the call with this id.
    pub fn new(id: OnceId, deliver: impl FnOnce(Result<Bytes, SystemError>) + Send + 'static) -> Arc<Self> {
        Arc::new(Self { id, is_post: false, mark: None, wants_result: true, state: OnceState::new(Box::new(deliver)) })
    }

    /// Creates the reply to a post. One to an entity has a `mark`.
    pub fn of_post(
        mark: Option<PostMark>,
        wants_result: bool,
        deliver: impl FnOnce(Result<Bytes, SystemError>) + Send + 'static,
    ) -> Arc<Self> {
        let id = OnceId { caller: 0, number: 0, oldest: 0 };
        Arc::new(Self { id, is_post: true, mark, wants_result, state: OnceState::new(Box::new(deliver)) })
    }

    /// Returns `false` if an empty result may be recorded in place of the real one.
    #[must_use]
    pub fn wants_result(&self) -> bool {
        self.wants_result
    }

    /// Returns the result as the sender of a post keeps it, and the types of its method.
    #[cfg(feature = "entities")]
    pub(crate) fn to_posted(&self) -> Option<(Bytes, MethodTypes)> {
        let result = self.result()?;
        if !self.wants_result {
            return None;
        }
        let result = result.unwrap_or_else(|error| Self::lost(&failure_in_words(&error)));
        Some((result, self.types()?))
    }

    /// Returns what the sender keeps of a post that has run without a result.
    #[doc(hidden)]
    #[must_use]
    pub fn lost(why: &str) -> Bytes {
        [&[LOST], why.as_bytes()].concat().into()
    }

    /// Splits the result of a post like [`split`](Self::split), or says why there is none.
    #[doc(hidden)]
    pub fn split_posted(result: Bytes) -> Result<(bool, Bytes), String> {
        match &result[..] {
            [LOST, why @ ..] => Err(String::from_utf8_lossy(why).into()),
            _ => Ok(Self::split(result)),
        }
    }

    /// Sets what is called with a stored result before that is repeated. The system has not seen its references leave.
    #[doc(hidden)]
    pub fn on_repeat(&self, hand_over: OnRepeat) {
        lock(&self.state).on_repeat = Some(hand_over);
    }

    pub(crate) fn set_method(&self, method: ResultTypes) {
        lock(&self.state).method = Some(method);
    }

    /// Keeps the text of a panic from the system that has made this reply.
    pub(crate) fn hide_panic_text(&self) {
        lock(&self.state).panics = PanicPolicy::WithoutText;
    }

    #[cfg(feature = "entities")]
    pub(crate) fn types(&self) -> Option<MethodTypes> {
        lock(&self.state).method.map(|method| method.types)
    }

    /// Records the method's value, or its own error.
    pub fn record(&self, is_value: bool, encoded: &[u8]) {
        let mut result = Vec::with_capacity(encoded.len() + 1);
        result.push(if is_value { VALUE } else { ERROR });
        result.extend_from_slice(encoded);
        self.set_result(Ok(result.into()));
    }

    /// Records the value or the own error of `method`, which `encode` writes.
    #[doc(hidden)]
    pub fn encode(&self, method: &str, is_value: bool, encode: &dyn Fn(&mut EncodeBuffer) -> Result<(), CodecError>) {
        let on_repeat = lock(&self.state).on_repeat.take();
        if let Some(hand_over) = on_repeat
            && let Err(why) = hand_over(encode)
        {
            return self.fail(SystemError::BadReply { method: method.into(), why });
        }
        if !self.wants_result {
            return self.record(is_value, &[]);
        }
        let mut buffer = EncodeBuffer::new();
        // The result is dropped before it is decoded, and with it what knows the names of its entities.
        let (encoded, names) = EntityNames::collect_for_peers(|| encode(&mut buffer));
        if let Some(table) = names.to_table() {
            buffer.put_slice(table.bytes());
        }
        match encoded {
            Ok(()) => self.record(is_value, &buffer.into_bytes()),
            Err(error) => {
                let why = format!("it could not be encoded: {error}").into();
                self.fail(SystemError::BadReply { method: method.into(), why });
            }
        }
    }

    /// Splits a result that was recorded. Returns `true` for a value, and `false` for the method's own error.
    #[must_use]
    pub fn split(mut result: Bytes) -> (bool, Bytes) {
        let is_value = result.has_remaining() && result.get_u8() == VALUE;
        (is_value, result)
    }

    /// Reports that the method did not run, or has no result. Does nothing if there is a result.
    pub fn fail(&self, error: SystemError) {
        if self.result().is_some() {
            return;
        }
        match error {
            SystemError::BadReply { .. } => self.record_failure(error),
            _ => ReplyReceiver::fail(self, error),
        }
    }

    /// Records that the method has returned, but its result is lost. Its changes are saved, so it must not run again.
    pub(crate) fn record_failure(&self, error: SystemError) {
        let is_stored = lock(&self.state).is_held;
        // The caller would repeat the call after a transient error, although the stored failure cannot change.
        let recorded = if is_stored && is_transient(&error) {
            SystemError::Opaque { text: failure_in_words(&error).into() }
        } else {
            error
        };
        self.set_result(Err(recorded));
    }

    #[cfg(feature = "entities")]
    pub(crate) fn id(&self) -> OnceId {
        self.id
    }

    /// Returns what was recorded or repeated, if anything was.
    #[doc(hidden)]
    pub fn result(&self) -> Option<Result<Bytes, SystemError>> {
        lock(&self.state).result.clone()
    }

    /// Returns the result as it is stored: behind a hash of the structure in which it is written.
    #[cfg(feature = "entities")]
    pub(crate) fn to_stored(&self, context: &DecodeContext) -> Option<Bytes> {
        let stored = match self.result()? {
            Ok(result) => [&self.structure(context)[..], &result].concat(),
            Err(error) => [&FAILURE[..], failure_in_words(&error).as_bytes()].concat(),
        };
        Some(stored.into())
    }

    /// Repeats a stored result. `schema_of` returns the version of the method whose results have a structure.
    #[cfg(feature = "entities")]
    pub(crate) fn repeat(
        self: &Arc<Self>,
        mut stored: Bytes,
        method: &str,
        context: &DecodeContext,
        schema_of: &dyn Fn(u64) -> Option<MethodSchema>,
    ) {
        let structure = self.structure(context);
        // The stored bytes are one of these, in this order: a result in this program's types, the text of a failure, the
        // mark of a key that another call has used, nothing, or a result in the types of another version.
        if stored.starts_with(&structure) {
            let result = stored.split_off(structure.len());
            self.set_result(self.hand_over(&result, context).map(|()| result));
        } else if let Some(text) = stored.strip_prefix(FAILURE) {
            self.set_result(Err(SystemError::Opaque { text: String::from_utf8_lossy(text).into() }));
        } else if stored == OnceId::reused_key() {
            // The call that has used the key may not be saved yet.
            self.set_result(Err(Refusal::ReusedKey.error(method)));
        } else if stored.is_empty() {
            let why = "the call is over, and its result is no longer stored";
            self.fail(SystemError::BadReply { method: method.into(), why: why.into() });
        } else if let Err(why) = self.convert(stored, context, schema_of) {
            let why =
                format!("the call took effect, but its result was stored by another version of the program: {why}");
            self.fail(SystemError::BadReply { method: method.into(), why: why.into() });
        }
    }

    /// Decodes a stored result for [`on_repeat`](Self::on_repeat). The caller is still sent the stored bytes.
    #[cfg(feature = "entities")]
    fn hand_over(&self, result: &Bytes, context: &DecodeContext) -> Result<(), SystemError> {
        let method = lock(&self.state).method;
        let on_repeat = lock(&self.state).on_repeat.take();
        let (Some(method), Some(on_repeat)) = (method, on_repeat) else { return Ok(()) };
        // `encode` is what calls `on_repeat`. A throwaway reply goes through it, so that this reply keeps the stored bytes.
        let wants_result = false;
        let copy = Self::of_post(None, wants_result, drop);
        copy.on_repeat(on_repeat);
        // A result that this node cannot read may still be of use to the caller.
        drop(copy.record_again(method, result.clone(), context));
        copy.result().transpose().map(drop)
    }

    /// Decodes a result that another version of the method has stored, and records it in this version's types.
    #[cfg(feature = "entities")]
    fn convert(
        self: &Arc<Self>,
        mut stored: Bytes,
        context: &DecodeContext,
        schema_of: &dyn Fn(u64) -> Option<MethodSchema>,
    ) -> Result<(), String> {
        let method = lock(&self.state).method;
        let theirs = stored.try_get_u64_le().ok().and_then(schema_of);
        let (method, theirs) = method.zip(theirs).ok_or(UNDESCRIBED)?;
        let (is_value, _) = Self::split(stored.clone());
        let written = method.types.schema(context).result_of(&theirs, is_value).map_err(|why| why.to_string())?;
        self.record_again(method, stored, &context.clone().with_written(written))
    }

    /// Decodes a recorded result, and passes it to [`encode`](Self::encode).
    #[cfg(feature = "entities")]
    fn record_again(
        self: &Arc<Self>,
        method: ResultTypes,
        recorded: Bytes,
        context: &DecodeContext,
    ) -> Result<(), String> {
        let (is_value, mut result) = Self::split(recorded);
        let names = crate::NameTable::at_end_of(&result);
        let convert = || (method.convert)(self.clone(), is_value, &mut result, context);
        match crate::catch_panic(|| crate::NameTable::scope(names.as_ref(), convert)) {
            Ok(converted) => converted.map_err(|why| why.to_string()),
            Err(_) => Err("a `Deserialize` impl panicked".into()),
        }
    }

    /// Returns the hash of the structure of the method's results, with which a stored result begins.
    #[cfg(feature = "entities")]
    fn structure(&self, context: &DecodeContext) -> [u8; 8] {
        self.types().map_or(0, |types| types.structure_of_results(context)).to_le_bytes()
    }

    /// Records the result, and delivers it unless it is held until the state is saved.
    fn set_result(&self, result: Result<Bytes, SystemError>) {
        let mut state = lock(&self.state);
        state.result = Some(result);
        if !state.is_held {
            self.deliver(state);
        }
    }

    /// Gives up waiting. A method that has not begun does not run.
    pub(crate) fn abandon(&self) -> Outcome {
        let mut state = lock(&self.state);
        drop(state.deliver.take());
        if state.has_begun { Outcome::Unknown } else { Outcome::NotExecuted }
    }

    /// Sends the recorded result, at most once. The callback runs without the lock.
    fn deliver(&self, mut state: MutexGuard<'_, OnceState>) {
        let result = state.result.clone();
        let deliver = state.deliver.take();
        let panics = state.panics;
        drop(state);
        if let (Some(result), Some(deliver)) = (result, deliver) {
            deliver(result.map_err(|error| panics.apply(error)));
        }
    }
}

/// Returns the text that is stored in place of a result that was lost after the method had run.
fn failure_in_words(error: &SystemError) -> String {
    match error {
        // A panic's text is not for every peer.
        SystemError::Panicked { .. } => "the call took effect, but its reply has panicked".into(),
        error => format!("the call took effect, but its reply has failed: {error}"),
    }
}

impl ReplyReceiver for OnceReply {
    fn begin(&self) -> bool {
        let mut state = lock(&self.state);
        state.has_begun = true;
        state.deliver.is_some()
    }

    fn fail(&self, error: SystemError) {
        let mut state = lock(&self.state);
        let deliver = state.deliver.take();
        let panics = state.panics;
        drop(state);
        if let Some(deliver) = deliver {
            deliver(Err(panics.apply(error)));
        }
    }

    fn refuse(&self, error: SystemError) -> bool {
        let mut state = lock(&self.state);
        let deliver = if state.has_begun { None } else { state.deliver.take() };
        drop(state);
        let Some(deliver) = deliver else { return false };
        deliver(Err(error));
        true
    }

    #[cfg(feature = "entities")]
    fn hold(&self) {
        lock(&self.state).is_held = true;
    }

    #[cfg(feature = "entities")]
    fn release(&self) {
        self.deliver(lock(&self.state));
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
    fn no_id_reports_a_pending_call_as_over_and_nothing_stays_behind() {
        let numbers = OnceNumbers::default();
        let mut pending = Vec::new();
        let mut random = 1_u64;
        for _ in 0..3000 {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            let luck = (random >> 33) as usize;
            let ticket = numbers.begin(&(luck % 2), 7);
            pending.push(ticket);
            let id = numbers.id(ticket);
            assert!(pending.iter().all(|other| other.caller != id.caller || other.number >= id.oldest));
            // Most end at once, and some much later.
            match luck / 2 % 40 {
                0 => {}
                1 => numbers.end(pending.remove(luck / 80 % pending.len())),
                _ => numbers.end(pending.pop().unwrap()),
            }
        }
        pending.into_iter().for_each(|ticket| numbers.end(ticket));
        assert!(lock(&numbers.0).lanes.is_empty());
    }
}
