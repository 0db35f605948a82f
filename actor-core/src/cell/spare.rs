//! Memory of ended actors and methods, for the next ones of the same type.
//!
//! Many actors are started by one thread and end on another. If that thread freed their memory, both would wait for each
//! other in the allocator, which took a third of the time of such actors. So memory is kept, and passed on in batches.

use std::{
    any::Any,
    cell::{Cell, RefCell},
    mem::{self, ManuallyDrop},
    pin::Pin,
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, Waker},
};

use actor_wire::lock;

use crate::{BoxFuture, DistributedActor};

type Spare = Vec<Box<dyn Any + Send>>;
type Ended = ManuallyDrop<Option<Box<dyn Any>>>;

/// Pieces of memory that a thread keeps, and passes on together.
const BATCH: usize = 64;
/// Batches that wait for a thread that starts actors.
const BATCHES_MAX: usize = 32;
/// Length of the longest piece that is kept, in bytes.
const LENGTH_MAX: usize = 512;
/// Futures of methods that a thread keeps.
const FUTURES: usize = 64;
/// Length of the longest future that is kept, in bytes.
const FUTURE_LENGTH_MAX: usize = 1024;

thread_local! {
    static OWN: RefCell<Spare> = const { RefCell::new(Vec::new()) };
    /// Futures that have ended, and so hold nothing. Each is a `Pin<Box<_>>`. Access is faster without a destructor, so
    /// `FREES_ENDED` frees them.
    static ENDED: [Cell<Ended>; FUTURES] = const { [const { Cell::new(ManuallyDrop::new(None)) }; FUTURES] };
    static FREES_ENDED: FreesEnded = const { FreesEnded };
}
static BATCHES: Mutex<Vec<Spare>> = Mutex::new(Vec::new());
/// A hint that saves looking there.
static HAS_BATCHES: AtomicBool = AtomicBool::new(false);

/// Keeps a piece of memory that holds nothing any more.
pub(crate) fn keep(memory: Box<dyn Any + Send>) {
    if size_of_val(&*memory) > LENGTH_MAX {
        return;
    }
    // A thread that is ending may have lost its own.
    let _ = OWN.try_with(|own| {
        let mut own = own.borrow_mut();
        if own.len() == BATCH {
            let full = mem::replace(&mut *own, Vec::with_capacity(BATCH));
            let mut batches = lock(&BATCHES);
            if batches.len() < BATCHES_MAX {
                batches.push(full);
                HAS_BATCHES.store(true, Ordering::Relaxed);
            }
        }
        own.push(memory);
    });
}

/// Returns a piece of memory that held a `T`, if there is one.
pub(crate) fn take<T: Any>() -> Option<Box<T>> {
    // Memory of another type is freed here, so that it is not kept forever.
    take_any()?.downcast().ok()
}

fn take_any() -> Option<Box<dyn Any + Send>> {
    OWN.try_with(|own| {
        let mut own = own.borrow_mut();
        if own.is_empty() && HAS_BATCHES.load(Ordering::Relaxed) {
            let mut batches = lock(&BATCHES);
            *own = batches.pop()?;
            HAS_BATCHES.store(!batches.is_empty(), Ordering::Relaxed);
        }
        own.pop()
    })
    .ok()?
}

/// A future in the box of an earlier one of its type.
///
/// A future that may be pending has to be boxed before its first poll. One that ends at once leaves its box to the next
/// future with the same key.
pub(super) struct Reused<F> {
    key: u64,
    future: Box<Pin<Box<F>>>,
}

impl<F: Future + Send + 'static> Reused<F> {
    #[inline(always)]
    pub(super) fn new(key: u64, make: impl FnOnce() -> F) -> Self {
        if let Some(ended) = exchange(key, None)
            && let Ok(mut future) = ended.downcast::<Pin<Box<F>>>()
        {
            future.set(make());
            return Self { key, future };
        }
        free_at_thread_end();
        let future = Box::new(Box::pin(make()));
        Self { key, future }
    }

    /// Polls the future without a waker.
    #[inline(always)]
    pub(super) fn poll(&mut self) -> Poll<F::Output> {
        Pin::as_mut(&mut *self.future).poll(&mut Context::from_waker(Waker::noop()))
    }

    #[inline(always)]
    pub(super) fn as_dyn(&mut self) -> Pin<&mut dyn Future<Output = F::Output>> {
        Pin::as_mut(&mut *self.future)
    }

    /// Keeps the box of a future that has ended.
    #[inline(always)]
    pub(super) fn keep(self) {
        if size_of::<F>() <= FUTURE_LENGTH_MAX {
            exchange(self.key, Some(self.future));
        }
    }

    /// Returns a future that is pending, and the key under which its box may be [kept](keep_future) later.
    pub(super) fn into_parts(self) -> (Box<Pin<Box<F>>>, Option<u64>) {
        (self.future, if size_of::<F>() <= FUTURE_LENGTH_MAX { Some(self.key) } else { None })
    }

    pub(super) fn into_pending(self) -> BoxFuture<'static, F::Output> {
        *self.future
    }
}

/// Keeps the box of a future that has ended, perhaps on another thread than it began.
pub(crate) fn keep_future(key: u64, future: Box<dyn Any>) {
    // A thread that is ending could not free it.
    if FREES_ENDED.try_with(|_| ()).is_ok() {
        exchange(key, Some(future));
    }
}

#[cold]
fn free_at_thread_end() {
    // A thread that is ending may have lost it.
    let _ = FREES_ENDED.try_with(|_| ());
}

#[inline]
fn exchange(key: u64, future: Option<Box<dyn Any>>) -> Option<Box<dyn Any>> {
    ManuallyDrop::into_inner(ENDED.with(|ended| ended[key as usize % FUTURES].replace(ManuallyDrop::new(future))))
}

struct FreesEnded;

impl Drop for FreesEnded {
    fn drop(&mut self) {
        (0..FUTURES as u64).for_each(|key| drop(exchange(key, None)));
    }
}

/// Polls the future that `make` returns, and leaves it in `pending` if it has not ended.
#[inline(always)]
pub(super) fn poll_once<F: Future + Send + 'static>(
    key: u64,
    make: impl FnOnce() -> F,
    pending: &mut Option<BoxFuture<'static, F::Output>>,
) -> Poll<F::Output> {
    let mut future = Reused::new(key, make);
    let polled = future.poll();
    if polled.is_ready() {
        future.keep()
    } else {
        *pending = Some(future.into_pending())
    }
    polled
}

/// Returns a key for futures whose type depends on the actor alone.
pub(super) const fn key_of<A: DistributedActor>(kind: u64) -> u64 {
    if let [first, ..] = A::METHODS { !first.info.hash() ^ kind } else { kind }
}
