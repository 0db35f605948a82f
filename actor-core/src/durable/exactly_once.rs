//! The call that users make with `exactly_once`. `call/repeat.rs` makes its attempts.

use std::{
    fmt,
    pin::Pin,
    task::{Context as TaskContext, Poll},
    time::Duration,
};

use crate::{
    Arguments, Call, CallResult, Callable, FailureOf, InvocationDecoder, Method, OnceKey, Repeat, SpawnSystem, Target,
    call::{
        self,
        repeat::{Repeating, repeat},
    },
    system::instance::info_of,
};

impl<'a, M: Method<A>, A: ?Sized + Callable> Call<'a, M, A> {
    /// Repeats the call until it has a result or its deadline passes. It takes effect at most once, even if the node of
    /// its actor crashes in between.
    ///
    /// This is for entities: the call has a number, which an entity stores with its state, together with the result.
    /// For other actors, the call is repeated only if it was not executed.
    ///
    /// If the entity's store fails until the deadline, the call fails with [`SystemError::Storage`](crate::SystemError::Storage). A call that may
    /// have run is repeated for at most an hour, because an entity does not keep results forever. It then fails with the
    /// outcome `Unknown`. That hour includes the time in which the machine sleeps, and any jump of its clock.
    ///
    /// Only the entity's change and its posts take effect once. The method runs again if its change was lost in a move, or to a
    /// failure of the store. If the entity refuses the change, as for a full outbox, a method that is `async` or has sent a
    /// message is not repeated. The call then fails with the outcome `Unknown`.
    ///
    /// If the method returns a [`Delegated`](crate::Delegated) reply that fails, its changes stay, and the call fails
    /// without being repeated.
    ///
    /// A stored result keeps no actor alive. A reference in it works after a repetition if its actor still runs.
    ///
    /// After an upgrade, a stored result is converted to the new types. If it does not fit them, a repeated call fails
    /// with [`SystemError::BadReply`](crate::SystemError::BadReply), and does not run again.
    ///
    /// # Cancel safety
    /// If the future is dropped, the call is not sent again. It may have taken effect. A queued call stays in its mailbox
    /// until its deadline, because a repetition may come for its result.
    ///
    #[doc = include_str!("../examples/exactly_once.md")]
    pub fn exactly_once(self) -> ExactlyOnce<'a, M, A>
    where
        A::System: SpawnSystem,
    {
        ExactlyOnce {
            call: Some(self),
            key: None,
            begin: |call, by| Box::pin(repeat(call, by, copied::<M, A>)),
            running: None,
        }
    }
}

/// A call that takes effect once, however often it has to be sent: see [`Call::exactly_once`].
#[must_use = "a call does nothing until it is awaited"]
pub struct ExactlyOnce<'a, M: Method<A>, A: ?Sized + Callable> {
    /// `None` once the call has begun.
    call: Option<Call<'a, M, A>>,
    key: Option<OnceKey>,
    /// Starts the attempts. It is chosen in `exactly_once`, so that `poll` does not need the bound `SpawnSystem`.
    begin: BeginRepeating<'a, M, A>,
    running: Option<Repeating<'a, M, A>>,
}

type BeginRepeating<'a, M, A> = fn(Call<'a, M, A>, Option<Repeat>) -> Repeating<'a, M, A>;

impl<M: Method<A>, A: ?Sized + Callable> ExactlyOnce<'_, M, A> {
    /// Limits how long the call may take, with all its repetitions: see [`Call::timeout`].
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.call = self.call.map(|call| call.timeout(timeout));
        self
    }

    /// Identifies the call by an idempotency key, such as the id of a request, so that any caller can repeat it.
    ///
    /// All calls of one entity with this key have one effect and return the same result, through any node and across
    /// crashes. An entity keeps each key for 24 hours. If it had no room for the result, a repetition does not run, and
    /// fails with [`SystemError::BadReply`](crate::SystemError::BadReply). A method with `&self` changes nothing, so its key is not kept.
    ///
    /// The call fails with [`SystemError::BadArguments`](crate::SystemError::BadArguments) if the key is empty, if the actor is not an entity, or if the
    /// key was used by another [user](crate::Context::user), for another method or with other arguments. The order of a
    /// map or a `HashSet` does not count there. It fails in the same way if the entity's node neither trusts the caller nor has
    /// named a user for it, because all such callers would share their keys.
    /// It fails with [`SystemError::Overloaded`](crate::SystemError::Overloaded) if the entity has a million keys of its user: see `Entities::keys_max`.
    ///
    /// An entity has room for 32 MiB of results, or 256 KiB in a store without entries. Beyond that, it removes the
    /// oldest results of the user whose results take the most room, but still remembers their keys.
    ///
    /// A key survives an upgrade that adds optional parameters or fields, as long as the repeated call passes `None`
    /// for them. This holds for up to two added parameters, and for the last four fields that are `None`. If you
    /// rename the entity's type or the method, even with the macro's option `name`, the repetition fails with
    /// `BadArguments`, and does not run.
    ///
    /// Needs the feature `entities`.
    #[cfg(feature = "keys")]
    pub fn key(mut self, key: impl fmt::Display) -> Self {
        self.key = Some(OnceKey::scoped("", &key.to_string()));
        self
    }
}

/// Nothing in it is structurally pinned.
impl<M: Method<A>, A: ?Sized + Callable> Unpin for ExactlyOnce<'_, M, A> {}

impl<M: Method<A>, A: ?Sized + Callable> Future for ExactlyOnce<'_, M, A> {
    type Output = CallResult<M, A>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut TaskContext<'_>) -> Poll<Self::Output> {
        if let Some(call) = self.call.take() {
            self.running = Some((self.begin)(call, self.key.map(Repeat::Key)));
        }
        #[allow(clippy::panic, reason = "what every future does that is polled after its end")]
        let Some(running) = &mut self.running else { panic!("a call was polled after it had ended") };
        let polled = running.as_mut().poll(cx);
        if polled.is_ready() {
            self.running = None;
        }
        polled
    }
}

impl<M: Method<A>, A: ?Sized + Callable> fmt::Debug for ExactlyOnce<'_, M, A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ExactlyOnce").field("method", &info_of!(M, A).name()).finish_non_exhaustive()
    }
}

/// Copies the arguments with the system's codec, because they need not be `Clone`.
pub(crate) fn copied<M: Method<A>, A: ?Sized + Callable>(
    target: &Target<A>,
    args: &M::Args,
) -> Result<M::Args, FailureOf<A>>
where
    A::System: SpawnSystem,
{
    let mut decoder = target.system().reread(call::record::<M, A>(target, args)?)?;
    M::Args::take(&mut decoder).map_err(|error| decoder.failure(info_of!(M, A), &error).into())
}
