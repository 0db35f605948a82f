//! Reports a mailbox that is far beyond its limit.
//!
//! The messages of a method never wait for room: the receiver may be waiting for the sender. So a method that sends faster than its
//! receiver works fills the memory, and only the program can change that.

use std::{
    fmt,
    sync::{Weak, atomic::Ordering::Relaxed},
};

use actor_wire::{StateLog, after, now};

use super::report::{describe, list, overloads_of};
use crate::{
    ActorSystem, MethodInfo,
    cell::{ActorCell, Envelope},
    context::frame::{Sender, current_sender},
};

/// A mailbox is flooded when it holds this many times its limit.
const FLOOD_FACTOR: usize = 8;

/// The message that has found a mailbox flooded.
#[derive(Clone, Copy)]
pub(super) struct Flood {
    sender: Sender,
    receiver: &'static MethodInfo,
}

impl fmt::Display for Flood {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("its mailbox is far beyond its limit, because ")?;
        match self.sender {
            Sender::Method(method) => write!(f, "`{}`", method.name())?,
            Sender::Hook => f.write_str("a hook or a closure of an actor")?,
            Sender::Task => f.write_str("a task with `send`")?,
        }
        let receiver = self.receiver.name();
        write!(
            f,
            " sends messages to `{receiver}` faster than they run; await a call instead, which gives backpressure"
        )
    }
}

impl<S: ActorSystem> ActorCell<S> {
    /// Returns how many messages of methods the mailbox takes beyond its limit, without [noting](Self::note_excess) them.
    #[inline]
    pub(in crate::cell) fn unnoted_excess(&self) -> usize {
        let excess_max = self.system.settings().mailbox_excess_max;
        let is_known = self.listeners.get().is_some_and(|listeners| listeners.is_flooded.load(Relaxed));
        if is_known { excess_max } else { excess_max.min(self.mailbox.room().saturating_mul(FLOOD_FACTOR - 1)) }
    }

    /// Notes that the mailbox takes `job` although it is full.
    #[cold]
    pub(in crate::cell) fn note_excess(&self, job: &Envelope<S>) {
        if self.mailbox.waiting() < self.mailbox.room().saturating_mul(FLOOD_FACTOR) {
            return;
        }
        // A short `fn` is known only in the runs that are measured. A later message then names it.
        let Some((sender, receiver)) = current_sender().zip(job.method()) else { return };
        if self.listeners().is_flooded.swap(true, Relaxed) {
            return;
        }
        let mut overload = self.overload();
        overload.report.flood = Some(Flood { sender, receiver });
        list(self, &mut overload.report);
        drop(overload);
        drop(self.execute(Box::pin(follow(self.me.clone(), self.system.clone()))));
    }

    /// Returns the cause of the flood, while the mailbox is beyond its limit.
    pub(super) fn flood(&self) -> Option<Flood> {
        let flood = self.overload().report.flood?;
        if self.mailbox.waiting() > self.mailbox.room() { Some(flood) } else { None }
    }
}

/// Logs a flood, and its end. A burst that the actor works off before the first look is left out.
async fn follow<S: ActorSystem>(cell: Weak<ActorCell<S>>, system: S) {
    let mut log = StateLog::default();
    loop {
        system.sleep_until(after(StateLog::INTERVAL)).await;
        let Some(cell) = cell.upgrade() else { return };
        let actor = describe(&cell);
        let Some(flood) = cell.flood() else {
            if log.note_good(now()) {
                tracing::info!(target: "distributed_actor", "the mailbox of {actor} is within its limit again");
            }
            cell.overload().report.flood = None;
            return cell.listeners().is_flooded.store(false, Relaxed);
        };
        if let Some(warning) =
            log.note_bad(now(), || overloads_of(&system).admit(actor.type_name, &(&actor.id, "flood")))
        {
            let messages = cell.mailbox.waiting();
            tracing::warn!(target: "distributed_actor", messages, skipped = warning.skipped, "{actor} is overloaded: {flood}");
        }
    }
}
