//! The settings of the local runtime.

use std::{
    any::Any,
    fmt,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use actor_wire::FOR_EVER;
use tracing::level_filters::LevelFilter;

use crate::{TracePropagator, scheduler::pool::ReadyPool};

/// Limits and timeouts of the local runtime.
///
/// A system returns them from [`ActorSystem::settings`](crate::ActorSystem::settings).
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// The timeout of a call that sets none. Default: 10 s.
    pub call_timeout: Duration,
    /// The longest timeout of a call. Longer ones are cut to it. Default: 1 h.
    pub call_timeout_max: Duration,
    /// Limits how many calls can be nested in one another. Default: 32.
    pub chain_length_max: u32,
    /// Limits the messages that wait for one actor, and the interleaved methods of a reentrant actor. Default: 1,024.
    pub mailbox_length_max: u32,
    /// Limits the one-way messages that a full mailbox accepts from running methods, beyond its length. Default:
    /// 16,777,216.
    ///
    /// Such a message never waits for room, because its receiver may be waiting for its sender. Beyond this limit it
    /// fails with `Overloaded`.
    pub mailbox_excess_max: usize,
    /// Limits how long a call may wait for its turn. It then fails with `Overloaded`. Default: unlimited.
    pub queue_time_max: Duration,
    /// `true` if the text of a panic is sent to callers on other nodes. Default: `false`.
    pub send_panic_text: bool,
    /// Limits how long a method may take to be run on its caller's task. Default: 10 us.
    ///
    /// This is about twice the cost of waking another thread.
    pub inline_time_max: Duration,
    /// `false` if no method ever runs on its caller's task. Default: `true`.
    pub run_on_callers: bool,
    /// What happens to a method whose caller gives up, unless the method or its actor chooses: `Some(true)` for
    /// `complete`, and `Some(false)` for `cancellable`. Default: `None`, with which it runs on, unless it hangs.
    pub completes: Option<bool>,
    /// Limits how long a method under `#[on_start]` or `#[on_stop]` may take. Default: 10 s.
    ///
    /// The end of an actor waits as long for its tasks and inputs to reach an await.
    pub hook_time_max: Duration,
    /// Limits the links of one actor, including those made by other actors. Default: 65,536.
    pub links_max: u32,
    /// Limits the messages that an actor handles before other actors of its thread run. Default: 32.
    ///
    /// For methods that have proved short, the limit is eight times as high. An actor also pauses after about 100 us.
    pub activity_length_max: u32,
    /// Set if spans are exported: see [`propagate_traces`](Self::propagate_traces).
    propagator: Option<Provided<dyn TracePropagator>>,
    /// Set if all actors of the system run on one runtime: see [`on_one_runtime`](Self::on_one_runtime).
    pub(crate) pool: Option<Arc<ReadyPool>>,
    provided: Vec<Provided<dyn Any + Send + Sync>>,
    /// See [`standalone`](Self::standalone).
    pub(crate) is_standalone: bool,
}

impl Settings {
    /// Returns for how long a method may go on after its caller's time, to finish or undo its work.
    pub(crate) fn time_to_finish(&self) -> Duration {
        self.call_timeout.saturating_mul(3)
    }

    /// Returns the default settings as a static reference.
    #[must_use]
    pub fn default_ref() -> &'static Self {
        static DEFAULT: Settings = Settings::new();
        &DEFAULT
    }

    /// Creates the default settings.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            call_timeout: Duration::from_secs(10),
            call_timeout_max: Duration::from_hours(1),
            chain_length_max: 32,
            mailbox_length_max: 1024,
            mailbox_excess_max: 16_777_216,
            queue_time_max: FOR_EVER,
            send_panic_text: false,
            inline_time_max: Duration::from_micros(10),
            run_on_callers: true,
            completes: None,
            hook_time_max: Duration::from_secs(10),
            links_max: 65_536,
            activity_length_max: 32,
            propagator: None,
            pool: None,
            provided: Vec::new(),
            is_standalone: false,
        }
    }

    /// Connects the spans of calls with a library that exports them. The spans then have the level `INFO`.
    #[must_use]
    pub fn propagate_traces(mut self, propagator: impl TracePropagator) -> Self {
        self.propagator = Some(Provided(Arc::new(propagator)));
        self
    }

    /// Offers a value to all actors, which get it with [`Context::get`](crate::Context::get). It replaces an earlier one
    /// of the same type.
    #[must_use]
    pub fn provide<T: Send + Sync + 'static>(mut self, value: T) -> Self {
        self.provided.retain(|Provided(earlier)| !earlier.is::<T>());
        self.provided.push(Provided(Arc::new(value)));
        self
    }

    /// Returns `queue_time_max`, unless it is unlimited.
    #[inline]
    pub(crate) fn queue_time_limit(&self) -> Option<Duration> {
        if self.queue_time_max.as_secs() < FOR_EVER.as_secs() { Some(self.queue_time_max) } else { None }
    }

    /// Cuts a call's timeout to `call_timeout_max`, and to `FOR_EVER`.
    #[inline]
    pub(crate) fn shorten(&self, timeout: Duration) -> Duration {
        // Whole seconds are cheaper to compare, and settle it for nearly all calls.
        let is_short = timeout.as_secs() < self.call_timeout_max.as_secs() && timeout.as_secs() < FOR_EVER.as_secs();
        if is_short { timeout } else { self.shorten_exactly(timeout) }
    }

    /// Does the work of `shorten`, and warns the first time that a timeout exceeds `call_timeout_max`.
    #[cold]
    fn shorten_exactly(&self, timeout: Duration) -> Duration {
        let timeout = timeout.min(FOR_EVER);
        let limit = self.call_timeout_max;
        if timeout <= limit {
            return timeout;
        }
        static WITHOUT_POOL: AtomicBool = AtomicBool::new(false);
        let has_warned = self.pool.as_ref().map_or(&WITHOUT_POOL, |pool| &pool.has_shortened);
        if !has_warned.swap(true, Relaxed) {
            tracing::warn!(
                target: "distributed_actor",
                "a timeout of {timeout:?} was shortened to {limit:?}; to allow more, raise \
                 `Limits::call_deadline_max` on the nodes of the caller and of the actor"
            );
        }
        limit
    }

    /// Returns `true` once the node with these settings has begun to shut down.
    pub(crate) fn is_leaving(&self) -> bool {
        self.pool.as_ref().is_some_and(|pool| pool.is_leaving.load(Relaxed))
    }

    /// Returns `true` once the node waits for its actors, in order to shut down.
    pub(crate) fn is_draining(&self) -> bool {
        self.pool.as_ref().is_some_and(|pool| pool.is_draining.load(Relaxed))
    }

    pub(crate) fn has_missed_drain(&self) -> bool {
        self.pool.as_ref().is_some_and(|pool| pool.has_missed_drain.load(Relaxed))
    }

    pub(crate) fn provided<T: 'static>(&self) -> Option<&T> {
        self.provided.iter().find_map(|Provided(value)| value.downcast_ref())
    }

    /// Returns `true` if a subscriber may want the spans of calls.
    #[doc(hidden)]
    #[inline]
    #[must_use]
    pub fn wants_spans(&self) -> bool {
        let level = LevelFilter::current();
        level >= LevelFilter::INFO && (self.propagator.is_some() || level >= LevelFilter::DEBUG)
    }

    /// Returns the propagator, if a subscriber may want the spans of calls.
    #[inline]
    pub(crate) fn propagator(&self) -> Option<&dyn TracePropagator> {
        if self.wants_spans() { self.propagator.as_ref().map(|Provided(propagator)| &**propagator) } else { None }
    }

    /// Marks the system of actors that were spawned without a node. No other node can reach them.
    #[doc(hidden)]
    #[must_use]
    pub fn standalone(mut self) -> Self {
        self.is_standalone = true;
        self
    }

    /// Lets threads share the work of all actors that have these settings.
    ///
    /// Use it only for a system whose [`execute`](crate::ActorSystem::execute) always uses the same runtime.
    #[must_use]
    pub fn on_one_runtime(mut self) -> Self {
        self.pool = Some(Arc::default());
        self
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self::new()
    }
}

/// A value from the application. Settings are equal only if they share it.
struct Provided<T: ?Sized>(Arc<T>);

impl<T: ?Sized> Clone for Provided<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T: ?Sized> PartialEq for Provided<T> {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl<T: ?Sized> Eq for Provided<T> {}

impl<T: ?Sized> fmt::Debug for Provided<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Provided")
    }
}
