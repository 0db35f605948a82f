//! Collects the references and streams in a message while it is encoded or decoded.
//!
//! serde gives a value no access to the message around it. So references and streams *note* themselves in a thread-local
//! list. The node wraps the encoding or decoding in `noting`, which returns that list.

use std::{
    cell::{Cell, RefCell},
    mem::{self, ManuallyDrop},
    ops::Range,
    sync::{Arc, Mutex, OnceLock, atomic::AtomicBool},
    task::{Context, Poll},
    time::Duration,
};

use actor_core::{ActorId, DecodeContext, EncodeBuffer, EntityNames, NodeId, SystemError, catch_panic};
use actor_wire::{Instant, compression, now};

use super::encoded::EncodedItems;
use crate::{
    actors::lent::KeepAlive,
    connect::logouts::UserStream,
    node::{Node, PeerLink},
    protocol::{ItemsPermit, OutgoingItems},
};

/// How long items wait for further ones that are sent together with them.
pub(crate) const BATCH_TIME_MAX: Duration = Duration::from_micros(200);

/// How many of the latest notes are searched for an earlier attempt to decode the same stream.
const RETRIED_MAX: usize = 64;

/// If items are shorter than this on average, in bytes, a batch reserves room for many at once.
const SHORT: usize = 64;

thread_local! {
    static NOTING: Cell<Noting> = const { Cell::new(Noting::Off) };
    static AUDIENCE: Cell<Audience> = const { Cell::new(Audience::Trusted) };
    /// A list for each message that this thread works on and that refers to something, the innermost last. It has
    /// no destructor, because those of other thread-locals may send messages.
    static LISTS: RefCell<ManuallyDrop<Vec<Vec<Passed>>>> = const { RefCell::new(ManuallyDrop::new(Vec::new())) };
}

/// What was noted for the innermost message. Most messages refer to nothing, and touch only this flag.
#[derive(Clone, Copy, PartialEq)]
enum Noting {
    /// There is no message. Users may also serialize references for their own purposes.
    Off,
    /// The message refers to nothing so far, and has no list.
    Nothing,
    /// The message's list is the last one in `LISTS`.
    Some,
}

/// The receiver of a message, as far as that changes how references and errors are encoded.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) enum Audience {
    #[default]
    Trusted,
    /// This node itself. References to services keep the logins and queries of their addresses.
    ThisNode,
    /// An untrusted server, or a client of a gateway. Errors leave out addresses.
    Stranger,
    /// The guest with this alias. It is a stranger, and is sent the actors of guests under other ids than nodes are.
    Guest(NodeId),
}

/// What a message refers to.
pub(crate) enum Passed {
    Actor {
        id: ActorId,
        /// Keeps the actor alive. `None` if nothing on this node does.
        keep: Option<KeepAlive<Node>>,
    },
    /// A stream that this node sends.
    Departing(Box<Departing>),
    /// A stream that this node has received.
    Arriving(Arc<Arriving>),
}

/// The items of a stream to another node.
pub(crate) trait ItemSource: Send {
    /// Adds the items that are ready, until the batch is full. Returns `Pending` if the next item is not ready.
    fn poll_encode(&mut self, cx: &mut Context<'_>, batch: &mut ItemBatch) -> Poll<()>;

    /// Returns the type of the stream, for messages about errors.
    fn name(&self) -> &'static str;
}

/// The next items of a stream, while they are encoded.
///
/// It handles millions of items a second. So it owns the message instead of borrowing it, and most items cost only two
/// comparisons: with `next_look`, and with `unchecked`.
pub(crate) struct ItemBatch {
    items: OutgoingItems,
    room: ItemsPermit,
    /// The length of the complete items, in bytes.
    length: usize,
    /// An offset in the message. An item that ends before it is not too long, and leaves room for another one.
    unchecked: usize,
    /// When the batch was begun.
    began: Instant,
    /// The number of items at which `has_room` next checks the clock and the room. 0 forces that check.
    next_look: u32,
    /// The places of the items that are long enough to be compressed, if that is wanted.
    long_items: Option<Vec<Range<usize>>>,
}

impl ItemBatch {
    /// Adds the items that `source` has ready. Fails if the source has panicked, with the text of the panic.
    pub(crate) fn fill(
        items: &mut OutgoingItems,
        source: &mut dyn ItemSource,
        cx: &mut Context<'_>,
        room: ItemsPermit,
        began: Instant,
        long_items: &mut Option<Vec<Range<usize>>>,
    ) -> Result<Poll<()>, Option<Box<str>>> {
        let length = items.body.len();
        let mut batch = Self {
            items: mem::take(items),
            room,
            length,
            unchecked: 0,
            began,
            next_look: 0,
            long_items: long_items.take(),
        };
        let filled = catch_panic(|| source.poll_encode(cx, &mut batch));
        // An item that has failed or panicked may be there in part.
        batch.items.body.truncate(batch.length);
        *items = batch.items;
        *long_items = batch.long_items;
        filled
    }

    /// Returns `true` if another item may be added.
    #[inline]
    pub(crate) fn has_room(&mut self) -> bool {
        self.items.count < self.next_look || self.look()
    }

    /// Returns `true` if there is room for another item, and the batch is not due to be sent. Also sets the next check.
    ///
    /// Reading the clock for each item would cost too much. So the count of items may multiply until the next check, by
    /// a factor that makes the batch late by [`BATCH_TIME_MAX`] at most, if the next items take as long as these.
    fn look(&mut self) -> bool {
        let OutgoingItems { count, body, end } = &mut self.items;
        let bytes_max = usize::try_from(self.room.bytes).unwrap_or(usize::MAX);
        if end.is_some() || self.length >= bytes_max {
            return false;
        }
        let took = now().saturating_duration_since(self.began);
        let times = if took < BATCH_TIME_MAX / 16 { 16 } else { 2 };
        self.next_look = self.room.count.min(count.saturating_mul(times).max(1));
        if *count >= self.next_look || took > BATCH_TIME_MAX {
            return false;
        }
        let item_max = usize::try_from(self.room.item_bytes_max).unwrap_or(usize::MAX);
        self.unchecked = bytes_max.min(self.length.saturating_add(item_max));
        if self.long_items.is_some() {
            // Each long item then goes through `check`, and `add` has no more to do for the short ones.
            self.unchecked = self.unchecked.min(self.length + compression::LENGTH_MIN);
        }
        if let Some(average_length) = self.length.checked_div(*count as usize)
            && average_length < SHORT
        {
            let items_left = (self.next_look - *count) as usize;
            body.reserve(average_length * items_left);
        }
        true
    }

    /// Adds the item that `encode` writes.
    #[inline]
    pub(crate) fn add(&mut self, encode: impl FnOnce(&mut EncodeBuffer) -> Result<(), SystemError>) {
        let encoded = encode(&mut self.items.body);
        let end = self.items.body.len();
        if encoded.is_err() || end >= self.unchecked {
            return self.check(encoded, end);
        }
        self.items.count += 1;
        self.length = end;
    }

    /// Handles an item that has failed, or that ends at `unchecked` or later. An item that is too long is first brought into
    /// a shorter form, if it has one. If it still does not fit, the stream ends with an error.
    #[cold]
    fn check(&mut self, encoded: Result<(), SystemError>, mut end: usize) {
        let limit = self.room.item_bytes_max;
        if encoded.is_ok() && (end - self.length) as u64 > limit {
            self.items.body.shorten_from(self.length);
            end = self.items.body.len();
        }
        let length = (end - self.length) as u64;
        if encoded.is_ok() && length <= limit {
            if let Some(long_items) = &mut self.long_items
                && end - self.length >= compression::LENGTH_MIN
            {
                long_items.push(self.length..end);
            }
            self.items.count += 1;
            self.length = end;
            self.next_look = 0;
        } else {
            let error = match encoded {
                Ok(()) => SystemError::MessageTooLarge { length, limit },
                Err(error) => error,
            };
            self.finish(Err(error));
        }
    }

    /// Returns `true` if the stream has ended with an error.
    pub(crate) fn has_failed(&self) -> bool {
        matches!(self.items.end, Some(Err(_)))
    }

    /// Adds the end of the stream.
    pub(crate) fn finish(&mut self, end: Result<(), SystemError>) {
        self.items.end = Some(end);
        self.next_look = 0;
    }
}

/// A stream in a message that is about to be sent.
pub(crate) struct Departing {
    pub(crate) source: Box<dyn ItemSource>,
    pub(crate) sent: Arc<SentStream>,
}

/// What the sender keeps of a stream, so that it can end the stream with its call if the peer does not read it.
#[derive(Default)]
pub(crate) struct SentStream {
    /// The link and the stream's number on it.
    pub(crate) on: OnceLock<(Arc<PeerLink>, u64)>,
    /// `true` if the stream is an argument of a call that is still waiting for its reply.
    pub(crate) ends_with_call: AtomicBool,
}

/// A stream in a message that is being decoded.
pub(crate) struct Arriving {
    /// The position among the message's streams.
    pub(crate) position: usize,
    /// Where the items come from, once the message is decoded.
    pub(crate) from: OnceLock<Result<StreamInput, SystemError>>,
}

/// Where the items of a stream come from.
pub(crate) enum StreamInput {
    /// The link, the stream's number on it, and its user.
    Peer(Arc<PeerLink>, u64, Option<UserStream>),
    /// The items of a local call with encoded arguments.
    Here(Mutex<EncodedItems>, DecodeContext),
}

/// Runs `run`, and returns the references and streams that it encodes or decodes, if there are any.
#[inline]
pub(crate) fn noting<R>(run: impl FnOnce() -> R) -> (R, Option<Vec<Passed>>) {
    let mut noted = None;
    (noting_into(&mut noted, run), noted)
}

/// Runs `run`, and adds the references and streams that it encodes or decodes to those of the message's earlier parts.
#[inline]
pub(crate) fn noting_into<R>(noted: &mut Option<Vec<Passed>>, run: impl FnOnce() -> R) -> R {
    noting_for(Audience::Trusted, noted, run)
}

/// Does what `noting_into` does, while `run` encodes a message for this audience.
#[inline]
pub(crate) fn noting_for<R>(audience: Audience, noted: &mut Option<Vec<Passed>>, run: impl FnOnce() -> R) -> R {
    /// Ends the message, even if `run` panics.
    struct Restore<'a> {
        noted: &'a mut Option<Vec<Passed>>,
        outer: Noting,
        outer_audience: Audience,
    }
    impl Drop for Restore<'_> {
        #[inline]
        fn drop(&mut self) {
            AUDIENCE.set(self.outer_audience);
            if NOTING.replace(self.outer) == Noting::Some {
                end_list(self.noted);
            }
        }
    }
    let outer = NOTING.replace(Noting::Nothing);
    if let Some(earlier) = noted {
        continue_list(earlier);
    }
    let _restore = Restore { noted, outer, outer_audience: AUDIENCE.replace(audience) };
    run()
}

/// Calls `change` with the list of the innermost message.
#[cold]
fn with_list<R>(change: impl FnOnce(&mut Vec<Passed>) -> R) -> R {
    LISTS.with_borrow_mut(|lists| {
        let has_list = NOTING.replace(Noting::Some) == Noting::Some;
        let mut list = if has_list { lists.pop().unwrap_or_default() } else { Vec::new() };
        let result = change(&mut list);
        lists.push(list);
        result
    })
}

/// Makes the notes of a message's earlier parts the list of the innermost message.
#[cold]
fn continue_list(earlier: &mut Vec<Passed>) {
    with_list(|list| mem::swap(list, earlier));
}

/// Moves the list of the innermost message into `into`. `LISTS` has no destructor, so its memory is freed here.
#[cold]
fn end_list(into: &mut Option<Vec<Passed>>) {
    LISTS.with_borrow_mut(|lists| {
        *into = lists.pop();
        lists.shrink_to_fit();
    });
}

/// Returns `true` while this thread encodes or decodes a message.
pub(crate) fn is_noting() -> bool {
    NOTING.get() != Noting::Off
}

/// Returns `true` while a message for an untrusted receiver is encoded.
pub(crate) fn is_for_stranger() -> bool {
    !matches!(AUDIENCE.get(), Audience::Trusted | Audience::ThisNode)
}

/// Returns the alias of the guest for which a message is being encoded.
pub(crate) fn receiving_guest() -> Option<NodeId> {
    if let Audience::Guest(alias) = AUDIENCE.get() { Some(alias) } else { None }
}

/// Returns `true` while a value is encoded that may leave this node: a message, or a result that is recorded.
pub(crate) fn may_leave_node() -> bool {
    EntityNames::are_for_peers() || (is_noting() && AUDIENCE.get() != Audience::ThisNode)
}

/// Adds a reference or a stream to the list of the message that is being encoded or decoded, if there is one.
pub(crate) fn note(passed: Passed) {
    if is_noting() {
        with_list(|noted| {
            // An untagged enum tries its variants in turn, and drops the streams of those that fail. The note of such a
            // stream is removed, or it would claim and close the stream before the new note gets it.
            if let Passed::Arriving(new) = &passed {
                let is_dropped = |old: &Arc<Arriving>| old.position == new.position && Arc::strong_count(old) == 1;
                let recent = noted.len().saturating_sub(RETRIED_MAX);
                let is_retried = |old: &Passed| matches!(old, Passed::Arriving(old) if is_dropped(old));
                if let Some(old) = noted[recent..].iter().position(is_retried) {
                    noted.remove(recent + old);
                }
            }
            noted.push(passed);
        });
    }
}

/// Adds a stream to the message that is being encoded. Returns its position among the message's streams, or `None`
/// if there is no message.
pub(crate) fn note_departing(stream: Departing) -> Option<usize> {
    let note = |noted: &mut Vec<Passed>| {
        let position = noted.iter().filter(|passed| matches!(passed, Passed::Departing(_))).count();
        noted.push(Passed::Departing(Box::new(stream)));
        position
    };
    if is_noting() { Some(with_list(note)) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refer_to(position: usize) {
        note(Passed::Arriving(Arc::new(Arriving { position, from: OnceLock::new() })));
    }

    fn positions(noted: &[Passed]) -> Vec<usize> {
        let position = |passed: &_| if let Passed::Arriving(stream) = passed { Some(stream.position) } else { None };
        noted.iter().filter_map(position).collect()
    }

    #[test]
    fn a_message_keeps_its_references_apart_from_those_of_nested_messages() {
        refer_to(0);
        let ((), mut outer) = noting(|| {
            assert_eq!(positions(&noting(|| refer_to(1)).1.unwrap()), [1]);
            refer_to(2);
            assert!(noting(|| ()).1.is_none());
            let panics = || {
                refer_to(3);
                panic!("on purpose")
            };
            assert!(catch_panic(|| noting::<()>(panics)).is_err());
            refer_to(4);
        });
        noting_into(&mut outer, || refer_to(5));
        assert_eq!(positions(&outer.unwrap()), [2, 4, 5]);
        assert!(!is_noting());
    }
}
