//! A set of futures that one task polls, each when it was woken.
//!
//! A small replacement for `FuturesUnordered`, without unsafe code. The crate that has it would add four more to every
//! user's build.

use std::{sync::Arc, task::Waker};

use super::woken_queue::{KeyWaker, WokenQueue};

/// A set of members that knows which of them were woken.
pub(crate) struct FutureSet<T> {
    slots: Vec<FutureSlot<T>>,
    /// The slots without a member.
    free: Vec<usize>,
    queue: Arc<WokenQueue>,
}

struct FutureSlot<T> {
    member: Option<T>,
    /// A late wake may reach the next member at this place, which is then polled without need.
    waker: Arc<KeyWaker>,
}

impl<T> FutureSet<T> {
    pub(crate) fn new() -> Self {
        Self { slots: Vec::new(), free: Vec::new(), queue: Arc::default() }
    }

    /// Returns the number of members.
    pub(crate) fn len(&self) -> usize {
        self.slots.len() - self.free.len()
    }

    /// Has `waker` woken when a member is. Returns how many members were woken already.
    pub(crate) fn listen(&self, waker: &Waker) -> usize {
        self.queue.listen(Some(waker))
    }

    /// Keeps members from waking the task that polls them now. Returns how many of them were woken already.
    pub(crate) fn stop_listening(&self) -> usize {
        self.queue.listen(None)
    }

    /// Reserves a place for a new member, and returns the waker for it.
    pub(crate) fn reserve(&mut self) -> (SlotIndex, Waker) {
        let place = self.free.pop().unwrap_or_else(|| {
            self.slots.push(FutureSlot { member: None, waker: self.queue.waker(self.slots.len() as u64) });
            self.slots.len() - 1
        });
        (SlotIndex(place), Waker::from(self.slots[place].waker.clone()))
    }

    /// Puts a member in the place that was reserved for it, or frees the place if there is none.
    pub(crate) fn settle(&mut self, SlotIndex(place): SlotIndex, member: Option<T>) {
        match member {
            Some(member) => self.slots[place].member = Some(member),
            None => self.free.push(place),
        }
    }

    /// Adds a member that has to be polled, if one is given. In both cases, returns the waker of the task that polls
    /// the set, which the caller has to wake.
    pub(crate) fn add_woken(&mut self, member: Option<T>) -> Option<Waker> {
        let task = self.queue.take_task();
        let (place, waker) = self.reserve();
        self.settle(place, member);
        waker.wake();
        task
    }

    /// Takes out the next member that was woken. Give it back with `settle`.
    pub(crate) fn next_woken(&mut self) -> Option<(T, SlotIndex, Waker)> {
        loop {
            let place = self.queue.pop()? as usize;
            let Some(FutureSlot { member, waker }) = self.slots.get_mut(place) else { continue };
            let waker = waker.for_poll();
            if let Some(member) = member.take() {
                return Some((member, SlotIndex(place), waker));
            }
        }
    }
}

/// The place of a member that is being polled.
pub(crate) struct SlotIndex(usize);

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_polled_once_for_many_wakes_and_in_the_order_of_the_first() {
        let mut futures = FutureSet::new();
        let mut wakers = Vec::new();
        for member in ["a", "b", "c"] {
            let (place, waker) = futures.reserve();
            futures.settle(place, Some(member));
            wakers.push(waker);
        }
        for woken in [2, 0, 2, 2] {
            wakers[woken].wake_by_ref();
        }
        assert_eq!(futures.listen(Waker::noop()), 2);
        assert_eq!(futures.next_woken().unwrap().0, "c");
        let (member, place, _) = futures.next_woken().unwrap();
        assert_eq!(member, "a");
        assert!(futures.next_woken().is_none());
        // A wake during the poll counts.
        wakers[0].wake_by_ref();
        futures.settle(place, Some(member));
        assert_eq!(futures.next_woken().unwrap().0, "a");
    }

    #[test]
    fn a_place_is_used_again_and_a_late_wake_does_no_harm() {
        let mut futures = FutureSet::new();
        let (place, late) = futures.reserve();
        futures.settle(place, Some(1));
        late.wake_by_ref();
        let (_, place, _) = futures.next_woken().unwrap();
        futures.settle(place, None);
        assert_eq!(futures.len(), 0);
        late.wake_by_ref();
        assert!(futures.next_woken().is_none());
        let (place, _) = futures.reserve();
        futures.settle(place, Some(2));
        assert_eq!((futures.len(), futures.slots.len()), (1, 1));
        late.wake();
        assert_eq!(futures.next_woken().unwrap().0, 2);
    }
}
