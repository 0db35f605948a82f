//! Selective receive.

use std::{
    fmt,
    future::Future,
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use actor_core::{BoxFuture, has_budget};
use actor_wire::runtime::{self, Sleep};

use crate::{
    handle::{Handle, Reference},
    inbox::Awaited,
    mailbox::Mailbox,
    queues::Queues,
};

/// Waits for the first message that matches one of its cases, and returns what that case makes of it.
///
/// Messages are tried in the order of their arrival, across all mailboxes. If several cases match a message, the first
/// one is taken. Messages that match no case stay where they are, for later receives. While it waits, a receive looks
/// at each message once.
///
/// # Cancel safety
/// If it is dropped before it completes, no message is lost.
#[must_use = "nothing is received before this is awaited"]
pub struct Receive<'a, R> {
    handle: &'a mut Handle,
    cases: Vec<Box<dyn Case<R> + Send + 'a>>,
    /// The number of the first message that was not looked at.
    from: u64,
    awaited: Awaited,
    otherwise: Option<Otherwise<'a, R>>,
}

/// What happens if no message matches in time.
struct Otherwise<'a, R> {
    after: Duration,
    /// The timer, once it runs.
    expiry: Option<Pin<Box<Sleep>>>,
    /// Set once a receive with a time of zero has found nothing. Ready when the messages sent before that are in the
    /// inbox.
    arrivals: Option<BoxFuture<'static, ()>>,
    then: Box<dyn FnOnce() -> R + Send + 'a>,
}

impl<'a, R> Receive<'a, R> {
    pub(crate) fn new(handle: &'a mut Handle) -> Self {
        Self { handle, cases: Vec::new(), from: 0, awaited: Awaited::Work, otherwise: None }
    }

    /// Adds a case for all messages of a mailbox.
    pub fn on<T: 'static>(self, mailbox: Mailbox<T>, then: impl FnOnce(T) -> R + Send + 'a) -> Self {
        self.when(mailbox, |_| true, then)
    }

    /// Adds a case for the messages of a mailbox that `guard` accepts.
    pub fn when<T: 'static>(
        mut self,
        mailbox: Mailbox<T>,
        guard: impl FnMut(&T) -> bool + Send + 'a,
        then: impl FnOnce(T) -> R + Send + 'a,
    ) -> Self {
        self.cases.push(Box::new(On { mailbox, guard, then }));
        self
    }

    /// Skips all messages that arrived before this reference was [made](Handle::reference), without looking at them.
    ///
    /// The process counts as busy while it waits for such a reply, so a shutdown gives it time. A reference of another process has no
    /// effect.
    pub fn since(mut self, reference: Reference) -> Self {
        if reference.process == *self.handle.id() {
            self.from = reference.number;
            self.awaited = Awaited::PartOfWork;
        }
        self
    }

    /// Gives up if no message matches within `time`, and returns the result of `then`.
    ///
    /// With a time of zero, the receive looks at all messages that the process has accepted, and waits for no others. So a
    /// process that only receives in this way counts as busy, and holds up a shutdown. Once the time is over,
    /// a message that arrives at the same moment waits for the next receive.
    pub fn after(mut self, time: Duration, then: impl FnOnce() -> R + Send + 'a) -> Self {
        if time.is_zero() {
            self.awaited = Awaited::PartOfWork;
        }
        self.otherwise = Some(Otherwise { after: time, expiry: None, arrivals: None, then: Box::new(then) });
        self
    }

    /// Returns the first message that matches, as the position of its case and its number.
    fn poll_found(&mut self, cx: &mut Context<'_>) -> Poll<(usize, u64)> {
        let Self { handle, cases, from, awaited, .. } = self;
        handle.poll(cx, from, *awaited, |queues, from| {
            let mut first = None;
            for (position, case) in cases.iter_mut().enumerate() {
                // A later case wins only with an earlier message.
                let before = first.map_or(u64::MAX, |(_, number)| number);
                if let Some(number) = case.find(queues, from, before) {
                    first = Some((position, number));
                }
            }
            first
        })
    }

    /// Waits for the messages in the actor's own mailbox, which a receive with a time of zero still has to look at.
    ///
    /// Does not wait if the process is full, because they could not arrive.
    fn poll_arrivals(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(Otherwise { arrivals, .. }) = &mut self.otherwise else { return Poll::Ready(()) };
        if arrivals.is_none() {
            *arrivals = self.handle.arrivals();
        }
        match arrivals {
            Some(arrivals) if self.handle.has_room() => arrivals.as_mut().poll(cx),
            _ => Poll::Ready(()),
        }
    }

    /// Returns `true` if the time is over.
    fn poll_expired(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(Otherwise { after, expiry, .. }) = &mut self.otherwise else { return false };
        if after.is_zero() {
            return true;
        }
        let expiry = expiry.get_or_insert_with(|| Box::pin(runtime::sleep(*after)));
        expiry.as_mut().poll(cx).is_ready()
    }
}

impl Handle {
    /// Begins to wait for the first message that matches one of several cases.
    ///
    /// ```
    /// use std::time::Duration;
    ///
    /// use distributed_actor::{
    ///     Node,
    ///     process::{self, Mailbox},
    /// };
    ///
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let node = Node::builder().start().await?;
    /// let numbers = Mailbox::<u32>::local();
    /// let stop = Mailbox::<()>::local();
    /// let pid = process::spawn(&node, move |mut me| async move {
    ///     let large = me
    ///         .receive()
    ///         .when(numbers, |n| *n > 100, Some)
    ///         .on(stop, |()| None)
    ///         .after(Duration::from_secs(1), || None);
    ///     assert_eq!(large.await, Some(101));
    ///     // Messages that did not match stay in their order.
    ///     assert_eq!(me.next(numbers).await, 1);
    /// });
    /// for n in [1, 2, 101] {
    ///     numbers.cast(&pid, n).await?;
    /// }
    /// pid.terminated().await;
    /// # Ok(())
    /// # }
    /// ```
    pub fn receive<R>(&mut self) -> Receive<'_, R> {
        Receive::new(self)
    }
}

/// Nothing in it is structurally pinned.
impl<R> Unpin for Receive<'_, R> {}

impl<R> Future for Receive<'_, R> {
    type Output = R;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<R> {
        let this = &mut *self;
        // A process that always finds something lets others run now and then.
        if !has_budget(cx) {
            return Poll::Pending;
        }
        // Once the timer runs, it is checked before the messages. So one that arrives at the deadline waits for the
        // next receive.
        let has_waited = this.otherwise.as_ref().is_some_and(|otherwise| otherwise.expiry.is_some());
        // With a time of zero, the receive gives up only after one more look, when all accepted messages are in the
        // inbox.
        let mut has_all = this.otherwise.as_ref().is_none_or(|otherwise| !otherwise.after.is_zero());
        loop {
            let has_timed_out = has_waited && this.poll_expired(cx);
            if !has_timed_out {
                if let Poll::Ready((position, number)) = this.poll_found(cx) {
                    let case = this.cases.remove(position);
                    let Some(value) = case.take(this.handle, number) else { continue };
                    return Poll::Ready(value);
                }
                if !this.poll_expired(cx) {
                    return Poll::Pending;
                }
                if !has_all {
                    ready!(this.poll_arrivals(cx));
                    has_all = true;
                    continue;
                }
            }
            if let Some(Otherwise { then, .. }) = this.otherwise.take() {
                return Poll::Ready(then());
            }
        }
    }
}

impl<R> fmt::Debug for Receive<'_, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Receive").field("cases", &self.cases.len()).finish_non_exhaustive()
    }
}

/// One case of a receive.
trait Case<R> {
    /// Returns the number of the first message with `from <= number < before` that matches.
    fn find(&mut self, queues: &Queues, from: u64, before: u64) -> Option<u64>;
    /// Takes the message that was found, and returns what the case makes of it.
    fn take(self: Box<Self>, handle: &mut Handle, number: u64) -> Option<R>;
}

/// The case for the messages of `mailbox` that `guard` accepts. `then` makes the result of one.
struct On<T, G, F> {
    mailbox: Mailbox<T>,
    guard: G,
    then: F,
}

impl<T: 'static, R, G: FnMut(&T) -> bool, F: FnOnce(T) -> R> Case<R> for On<T, G, F> {
    fn find(&mut self, queues: &Queues, from: u64, before: u64) -> Option<u64> {
        queues.find(self.mailbox, from, before, &mut self.guard)
    }

    fn take(self: Box<Self>, handle: &mut Handle, number: u64) -> Option<R> {
        handle.take(self.mailbox, number).map(self.then)
    }
}
