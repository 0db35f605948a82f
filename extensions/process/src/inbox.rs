//! The messages that have arrived at a process, which the process has not sorted yet.

use std::{
    convert::Infallible,
    mem,
    sync::{
        Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
    task::{Poll, Waker},
};

use actor_core::{BoxFuture, KEPT_LENGTH_MAX, MainBacklog};
use actor_wire::{lock, wake};
use tokio::sync::oneshot;

use crate::letter::Letter;

/// How many bytes of messages from other nodes a process holds.
const LENGTH_MAX: usize = 64 * 1024 * 1024;

/// Connects the actor, which receives messages, with its function, which takes them.
pub(crate) struct Inbox {
    arrived: Mutex<Arrived>,
    /// The number of messages that the process holds, sorted or not.
    held: AtomicUsize,
    /// The encoded bytes of the held messages. Only messages from other nodes are encoded.
    length: AtomicUsize,
    held_max: usize,
    /// `true` from the taking of a message until the process finds nothing more to do.
    is_working: AtomicBool,
    /// `true` if the process has to stop instead of taking further work.
    pub(crate) has_to_stop: AtomicBool,
    /// `true` if `Arrived::drains` may have entries.
    has_drains: AtomicBool,
    /// `true` once the function is being dropped before its end.
    pub(crate) is_cut: AtomicBool,
}

#[derive(Default)]
struct Arrived {
    letters: Vec<Letter>,
    /// Woken when a message arrives.
    receiver: Option<Waker>,
    /// Woken when the process has room again, or has ended.
    sender: Option<Waker>,
    is_closed: bool,
    /// `true` if a message has arrived since the process last found nothing to do.
    has_news: bool,
    drains: Vec<Drain>,
}

/// A wait for the messages that the process has held at one moment. It ends when this is dropped.
struct Drain {
    /// How many of them have not been taken yet.
    left: usize,
    _done: oneshot::Sender<Infallible>,
}

/// What a process that finds no message waits for.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Awaited {
    /// New work. The process has finished its last message.
    Work,
    /// A reply, or nothing at all. The process is still working on its last message.
    PartOfWork,
}

/// The result of delivering a message.
#[cfg_attr(test, derive(Debug))]
pub(crate) enum Delivered {
    HasRoom,
    /// The process has no room for another message.
    Full,
    /// The process has ended.
    Refused(Letter),
}

impl Inbox {
    pub(crate) fn new(held_max: usize) -> Self {
        Self {
            arrived: Mutex::default(),
            held: AtomicUsize::new(0),
            length: AtomicUsize::new(0),
            held_max,
            is_working: AtomicBool::new(false),
            has_to_stop: AtomicBool::new(false),
            has_drains: AtomicBool::new(false),
            is_cut: AtomicBool::new(false),
        }
    }

    /// Adds a message, even if the process is full. The caller has to hold further ones back after [`Delivered::Full`].
    pub(crate) fn deliver(&self, letter: Letter) -> Delivered {
        let mut arrived = lock(&self.arrived);
        if arrived.is_closed {
            return Delivered::Refused(letter);
        }
        self.held.fetch_add(1, Relaxed);
        if letter.length > 0 {
            self.length.fetch_add(letter.length, Relaxed);
        }
        arrived.has_news = true;
        arrived.letters.push(letter);
        let receiver = arrived.receiver.take();
        drop(arrived);
        wake(receiver);
        if self.has_room() { Delivered::HasRoom } else { Delivered::Full }
    }

    /// Moves everything that has arrived into the empty `letters`. If that is nothing, returns `false`, and wakes
    /// `receiver` when there is something.
    pub(crate) fn collect(&self, letters: &mut Vec<Letter>, receiver: Option<&Waker>, awaited: Awaited) -> bool {
        // Declared before the guard, so that they are dropped outside the lock.
        let _replaced;
        let _drains;
        let mut arrived = lock(&self.arrived);
        if arrived.letters.is_empty() {
            arrived.letters.shrink_to(KEPT_LENGTH_MAX);
            letters.shrink_to(KEPT_LENGTH_MAX);
            if let Some(receiver) = receiver
                && !arrived.receiver.as_ref().is_some_and(|known| known.will_wake(receiver))
            {
                _replaced = arrived.receiver.replace(receiver.clone());
            }
            if awaited == Awaited::Work {
                arrived.has_news = false;
                self.is_working.store(false, Relaxed);
                _drains = mem::take(&mut arrived.drains);
            }
            return false;
        }
        mem::swap(&mut arrived.letters, letters);
        true
    }

    /// Makes room after a message of this length has been taken.
    pub(crate) fn taken(&self, length: usize) {
        // Use the values that the subtractions return. After a separate load, the inbox could fill up, and the sender
        // would never be woken.
        let was_full = self.held.fetch_sub(1, Relaxed) >= self.held_max;
        let was_too_long = length > 0 && self.length.fetch_sub(length, Relaxed) >= LENGTH_MAX;
        if was_full || was_too_long {
            let sender = lock(&self.arrived).sender.take();
            wake(sender);
        }
        self.is_working.store(true, Relaxed);
        if self.has_drains.load(Relaxed) {
            self.advance_drains();
        }
    }

    /// Counts a message that was taken. If it is beyond those of a drain, the process has finished them.
    #[cold]
    fn advance_drains(&self) {
        let mut arrived = lock(&self.arrived);
        let finished: Vec<_> = arrived.drains.extract_if(.., |drain| drain.left == 0).collect();
        for drain in &mut arrived.drains {
            drain.left -= 1;
        }
        self.has_drains.store(!arrived.drains.is_empty(), Relaxed);
        drop(arrived);
        drop(finished);
    }

    /// Waits until there is room, or the process has ended.
    pub(crate) fn poll_room(&self, sender: &Waker) -> Poll<()> {
        // Declared before the guard, so that a replaced waker is dropped outside the lock.
        let _replaced;
        let mut arrived = lock(&self.arrived);
        // Checked under the lock, so a later call of `taken` finds the waker that is stored below.
        if arrived.is_closed || self.has_room() {
            return Poll::Ready(());
        }
        _replaced = arrived.sender.replace(sender.clone());
        Poll::Pending
    }

    /// Refuses further messages, and returns those that were not collected.
    pub(crate) fn close(&self) -> Vec<Letter> {
        let mut arrived = lock(&self.arrived);
        arrived.is_closed = true;
        let letters = mem::take(&mut arrived.letters);
        let sender = arrived.sender.take();
        let drains = mem::take(&mut arrived.drains);
        drop(arrived);
        drop(drains);
        wake(sender);
        letters
    }

    pub(crate) fn has_room(&self) -> bool {
        self.held.load(Relaxed) < self.held_max && self.length.load(Relaxed) < LENGTH_MAX
    }
}

impl MainBacklog for Inbox {
    fn accepted(&self) -> Option<BoxFuture<'static, ()>> {
        let mut arrived = lock(&self.arrived);
        if arrived.is_closed || !(arrived.has_news || self.is_working.load(Relaxed)) {
            return None;
        }
        let (done, drained) = oneshot::channel();
        let left = self.held.load(Relaxed);
        self.has_drains.store(true, Relaxed);
        arrived.drains.push(Drain { left, _done: done });
        Some(Box::pin(async { drop(drained.await) }))
    }

    fn stop_after_message(&self) -> bool {
        // Under this lock, a process that finds nothing to do either is seen as idle, or sees the request.
        let arrived = lock(&self.arrived);
        self.has_to_stop.store(true, Relaxed);
        !arrived.is_closed && self.is_working.load(Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::{mailbox::Mailbox, queues::Queues};

    #[test]
    fn bytes_from_other_nodes_fill_a_process_too() {
        let inbox = Inbox::new(1000);
        let mailbox = Mailbox::<u8>::local();
        let deliver = || inbox.deliver(Letter { length: LENGTH_MAX / 4, ..Letter::new(mailbox.key, 7_u8) });
        for _ in 0..3 {
            assert_matches!(deliver(), Delivered::HasRoom);
        }
        assert_matches!(deliver(), Delivered::Full);
        assert!(inbox.poll_room(Waker::noop()).is_pending());
        let mut arrived = Vec::new();
        let mut queues = Queues::default();
        assert!(inbox.collect(&mut arrived, None, Awaited::Work));
        arrived.drain(..).for_each(|letter| queues.add(letter));
        let (message, length) = queues.take(mailbox, 0).expect("it has arrived");
        assert_eq!((message, length), (7, LENGTH_MAX / 4));
        inbox.taken(length);
        assert!(inbox.poll_room(Waker::noop()).is_ready());
    }
}
