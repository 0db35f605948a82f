//! Lets another task take over the reading of a connection while a method blocks the reader's thread.
//!
//! A method that has proved short runs on the reader's task, and may block all the same. So while it runs, the reader's
//! state lies in a slot of the thread. The watchdog takes a state that it finds there twice, and gives it to a new task.
//!
//! The state gets into the slot only when the method has its actor. Before that, later calls could overtake it.

use std::{
    cell::Cell,
    mem::ManuallyDrop,
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use actor_wire::lock;
use crossbeam_utils::atomic::AtomicCell;

use super::reader_state::ReaderState;

/// A reader's state. It has no destructor, so storing it needs no code to drop the old value. That leaks nothing,
/// because each place is `None` again when [`offer`] returns.
type Offered = ManuallyDrop<Option<Box<ReaderState>>>;
const NOTHING: Offered = ManuallyDrop::new(None);

thread_local! {
    /// The state of the reader whose call has not begun yet.
    static OFFERED: Cell<Offered> = const { Cell::new(NOTHING) };
    static SLOT: Arc<ReaderSlot> = ReaderSlot::of_this_thread();
}

/// The slots of all threads that have run a method for a reader.
static SLOTS: Mutex<Vec<Weak<ReaderSlot>>> = Mutex::new(Vec::new());

/// Aligned, so that the slots of two threads share no cache line.
#[derive(Default)]
#[repr(align(64))]
struct ReaderSlot {
    reader: AtomicCell<Offered>,
    /// Counts the beginnings and ends of methods, so it is odd while one runs. Only the slot's thread writes it.
    steps: AtomicU64,
    /// The value of `steps` when the watchdog last looked.
    seen: AtomicU64,
}

/// Runs `call`. If its method blocks after [`allow`], another task takes over, and `reader` is `None` afterwards.
#[inline(always)]
pub(crate) fn offer<R>(reader: &mut Option<Box<ReaderState>>, call: impl FnOnce() -> R) -> R {
    /// Takes the state back, after a panic too.
    struct TakeBack<'a>(&'a mut Option<Box<ReaderState>>);
    impl Drop for TakeBack<'_> {
        #[inline]
        fn drop(&mut self) {
            // Unless `allow` was called, the state is still offered. Otherwise it is in the slot, or was taken over.
            *self.0 = ManuallyDrop::into_inner(OFFERED.replace(NOTHING)).or_else(|| {
                SLOT.with(|slot| {
                    slot.step();
                    slot.take()
                })
            });
        }
    }

    OFFERED.set(ManuallyDrop::new(reader.take()));
    let _take_back = TakeBack(reader);
    call()
}

/// Allows the takeover of the reader that runs on this thread, if there is one.
#[inline]
pub(crate) fn allow() {
    let offered = OFFERED.replace(NOTHING);
    if offered.is_some() {
        SLOT.with(|slot| {
            slot.step();
            slot.reader.store(offered);
        });
    }
}

/// Takes the states of the readers whose method has been running since the last call.
pub(crate) fn take_blocked() -> impl Iterator<Item = Box<ReaderState>> {
    let mut blocked = Vec::new();
    lock(&SLOTS).retain(|slot| {
        let Some(slot) = slot.upgrade() else { return false };
        let steps = slot.steps.load(Relaxed);
        if slot.seen.swap(steps, Relaxed) == steps && steps % 2 == 1 {
            // This may be the state of a later method by now. A needless takeover does no harm.
            blocked.extend(slot.take());
        }
        true
    });
    blocked.into_iter()
}

impl ReaderSlot {
    fn of_this_thread() -> Arc<Self> {
        let slot = Arc::<Self>::default();
        lock(&SLOTS).push(Arc::downgrade(&slot));
        slot
    }

    #[inline]
    fn step(&self) {
        self.steps.store(self.steps.load(Relaxed).wrapping_add(1), Relaxed);
    }

    #[inline]
    fn take(&self) -> Option<Box<ReaderState>> {
        ManuallyDrop::into_inner(self.reader.swap(NOTHING))
    }
}
