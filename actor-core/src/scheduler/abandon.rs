//! Gives up work for which there is no runtime.

use std::{cell::RefCell, mem::ManuallyDrop};

use super::pool::{Queue, Ready, RunOnce};
use crate::catch_panic;

thread_local! {
    /// Set while this thread gives up work. Without a destructor, it can be used while the thread ends.
    static LATER: RefCell<ManuallyDrop<Option<Queue>>> = const { RefCell::new(ManuallyDrop::new(None)) };
}

/// Gives up `ready`. That may end more actors, in a chain of any length, so they are handled in a loop.
pub(crate) fn abandon(ready: Box<dyn Ready>) {
    // A nested call only queues its work. The outermost call runs the loop.
    let mut next = LATER.with_borrow_mut(|later| match &mut **later {
        Some(later) => {
            later.push_back(ready);
            None
        }
        first => {
            *first = Some(Queue::new());
            Some(ready)
        }
    });
    while let Some(ready) = next {
        // Panics of user code are caught already. This protects the remaining work from bugs in this crate.
        let _ = catch_panic(|| ready.abandon());
        next = LATER.with_borrow_mut(|later| {
            let next = later.as_mut()?.pop_front();
            if next.is_none() {
                **later = None;
            }
            next
        });
    }
}

/// A value that a task holds, and that is dropped in the loop of [`abandon`]. Without a runtime, the task is dropped where
/// it is spawned, which may be in such a chain.
pub(crate) struct DropInLoop<T: Send + 'static>(pub(crate) Option<T>);

impl<T: Send + 'static> Drop for DropInLoop<T> {
    fn drop(&mut self) {
        let value = self.0.take();
        abandon(Box::new(RunOnce(move || drop(value))));
    }
}
