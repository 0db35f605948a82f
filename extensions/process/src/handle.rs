//! The handle with which a process's function receives its messages.
//!
//! A message passes three stations: the mailbox of the actor, the [`Inbox`] to which the actor delivers it, and the
//! [`Queues`] into which the handle sorts it by its typed mailbox.

use std::{
    fmt,
    future::{Future, poll_fn},
    ops::Deref,
    sync::{Arc, atomic::Ordering::Relaxed},
    task::{Context as TaskContext, Poll, ready},
};

use actor_core::{ActorId, BoxFuture, Context, Outcome, has_budget};
use serde::{Deserialize, Serialize};

use crate::{
    inbox::{Awaited, Inbox},
    letter::Letter,
    mailbox::{Key, Mailbox},
    process::{Pid, Process, refuse},
    queues::Queues,
};

/// The handle of a running process, with which its function receives messages.
///
/// It dereferences to the [`Context`] of the actor that the process is. So a process links and monitors other actors,
/// starts tasks and spawns children as actors do: `me.link(&other)`, `me.monitor(&other)`.
pub struct Handle {
    context: Arc<Context<Process>>,
    inbox: Arc<Inbox>,
    queues: Queues,
    /// Empty between calls. It is swapped with the inbox's vector of messages, so both keep their allocations.
    arrived: Vec<Letter>,
    /// The mailbox of the message that the process is working on.
    current: Option<Key>,
}

impl Handle {
    pub(crate) fn new(context: Arc<Context<Process>>, inbox: Arc<Inbox>) -> Self {
        Self { context, inbox, queues: Queues::default(), arrived: Vec::new(), current: None }
    }

    /// Returns the pid of this process.
    #[must_use]
    pub fn pid(&self) -> Pid {
        self.context.actor_ref()
    }

    /// Waits for the next message of a mailbox. Messages of other mailboxes stay where they are.
    ///
    /// # Cancel safety
    /// If the future is dropped before it completes, no message is lost.
    pub fn next<T: 'static>(&mut self, mailbox: Mailbox<T>) -> impl Future<Output = T> + Send + use<'_, T> {
        let mut has_looked = false;
        poll_fn(move |cx| {
            // A process that always finds something lets others run now and then.
            if !has_budget(cx) || self.stops_instead() {
                return Poll::Pending;
            }
            // The queues need only one look. After it, `poll_arrived` returns this mailbox's next message instead of
            // sorting it.
            let sorted = if has_looked { None } else { self.queues.take_first(mailbox) };
            has_looked = true;
            let (message, length) = match sorted {
                Some(first) => first,
                None => ready!(self.poll_arrived(cx, mailbox)),
            };
            self.inbox.taken(length);
            self.current = Some(mailbox.key);
            Poll::Ready(message)
        })
    }

    /// Returns a new reference, which differs from all others. Send it with a request, and have the reply contain it.
    ///
    /// A [`receive`](Self::receive) that waits for such a reply does not look at messages that arrived before the
    /// reference was made, if it is given the reference with [`since`](crate::Receive::since).
    pub fn reference(&mut self) -> Reference {
        self.collect(None, Awaited::PartOfWork);
        Reference { process: *self.context.id(), number: self.queues.mark() }
    }

    /// Returns the first message of `mailbox` that has not been sorted yet, and its length. Sorts the others.
    fn poll_arrived<T: 'static>(&mut self, cx: &mut TaskContext<'_>, mailbox: Mailbox<T>) -> Poll<(T, usize)> {
        let mut first = None;
        while first.is_none() {
            if !self.inbox.collect(&mut self.arrived, Some(cx.waker()), Awaited::Work) {
                self.rest();
                return Poll::Pending;
            }
            for letter in self.arrived.drain(..) {
                if first.is_none() && letter.mailbox == mailbox.key {
                    // The message skips the queues, but uses up its number like any other.
                    self.queues.mark();
                    first = letter.open();
                } else {
                    self.queues.add(letter);
                }
            }
        }
        first.map_or(Poll::Pending, Poll::Ready)
    }

    /// Calls `find` with the messages that have arrived from number `from` on, until it finds something.
    ///
    /// Advances `from` past the messages that `find` has rejected, so that each is examined once.
    pub(crate) fn poll<F>(
        &mut self,
        cx: &mut TaskContext<'_>,
        from: &mut u64,
        awaited: Awaited,
        mut find: impl FnMut(&Queues, u64) -> Option<F>,
    ) -> Poll<F> {
        if awaited == Awaited::Work && self.stops_instead() {
            return Poll::Pending;
        }
        loop {
            if *from < self.queues.next() {
                if let Some(found) = find(&self.queues, *from) {
                    return Poll::Ready(found);
                }
                *from = self.queues.next();
            }
            if !self.collect(Some(cx), awaited) {
                return Poll::Pending;
            }
        }
    }

    /// Returns `true` if more messages can arrive before the process takes any.
    pub(crate) fn has_room(&self) -> bool {
        self.inbox.has_room()
    }

    /// Returns a future that waits until all messages sent so far are in the inbox, or `None` if they already are.
    ///
    /// Most messages reach the inbox during the call that sends them. Others wait in the actor's own mailbox until the
    /// actor runs.
    pub(crate) fn arrivals(&self) -> Option<BoxFuture<'static, ()>> {
        let pid = self.pid();
        let process = Pid::local(&pid)?;
        if process.is_idle() {
            return None;
        }
        let process = process.clone();
        Some(Box::pin(async move { process.idle().await }))
    }

    /// Removes a message that was found.
    pub(crate) fn take<T: 'static>(&mut self, mailbox: Mailbox<T>, number: u64) -> Option<T> {
        let (message, length) = self.queues.take(mailbox, number)?;
        self.inbox.taken(length);
        self.current = Some(mailbox.key);
        Some(message)
    }

    /// Notes that the process has found nothing to do.
    fn rest(&mut self) {
        self.current = None;
        self.stops_instead();
    }

    /// Stops the process, and returns `true`, if it may take no further work.
    fn stops_instead(&mut self) -> bool {
        let has_to_stop = self.inbox.has_to_stop.load(Relaxed);
        if has_to_stop {
            self.current = None;
            self.context.stop();
        }
        has_to_stop
    }

    /// Sorts the messages that have arrived. If there are none, returns `false`, and wakes the task when there are.
    fn collect(&mut self, cx: Option<&mut TaskContext<'_>>, awaited: Awaited) -> bool {
        let has_arrived = self.inbox.collect(&mut self.arrived, cx.map(|cx| cx.waker()), awaited);
        if !has_arrived && awaited == Awaited::Work {
            self.rest();
        }
        for letter in self.arrived.drain(..) {
            self.queues.add(letter);
        }
        has_arrived
    }
}

impl Deref for Handle {
    type Target = Context<Process>;

    fn deref(&self) -> &Context<Process> {
        &self.context
    }
}

/// Messages that the process has not received become dead letters. So does the one that it was working on, if it is cut short.
impl Drop for Handle {
    fn drop(&mut self) {
        let arrived = self.inbox.close();
        let pid = self.pid();
        if let Some(mailbox) = self.current
            && self.inbox.is_cut.load(Relaxed)
        {
            refuse(&pid, mailbox, Outcome::Unknown);
        }
        let left = self.queues.clear().into_iter().chain(arrived.iter().map(|letter| letter.mailbox));
        for mailbox in left {
            refuse(&pid, mailbox, Outcome::NotExecuted);
        }
    }
}

impl fmt::Debug for Handle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Handle({})", self.context.id())
    }
}

/// A value that differs from all others, made by [`Handle::reference`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Reference {
    pub(crate) process: ActorId,
    pub(crate) number: u64,
}
