//! The time that a method gives to its own calls, so that it can finish or undo its work.
//!
//! A nested call inherits the method's deadline, which only limits when it may begin. The rest of its own timeout is its
//! *overtime*, in which the method waits for a call that has begun. After its deadline, a method can make further calls
//! only if it has something to finish. Its calls say so, and their methods then have something to finish, too.

use std::time::Duration;

use actor_wire::{Instant, later, now};

use crate::{CallScope, Header, Outcome, Settings, SystemError, context::nested_calls::has_work_to_finish};

/// Makes the header of a call of `caller`, whose own timeout is `own`. Fails if no time is left, or if the chain of calls is too long.
#[inline(never)]
pub(super) fn open(
    caller: CallScope,
    own: Duration,
    ends_at_deadline: &dyn Fn() -> bool,
    settings: &Settings,
) -> Result<Header, SystemError> {
    let now = now();
    let timeout = time_to_begin(&caller, own, now, settings);
    if timeout.is_zero() {
        return Err(SystemError::Deadline { after: timeout, outcome: Outcome::NotExecuted });
    }
    let limit = settings.chain_length_max;
    if caller.depth() >= limit {
        return Err(SystemError::ChainTooLong { limit });
    }
    let finishes_work = has_work_to_finish(&caller);
    let is_cancellable = caller.is_cancellable();
    let mut header =
        Header { timeout, deadline: Some(now + timeout), parent: Some(caller), finishes_work, ..Header::default() };
    if timeout < own {
        header.set_overtime(own - timeout);
        if is_cancellable || ends_at_deadline() {
            header.has_overtime = false;
        }
    }
    Ok(header)
}

/// Returns the time within which a call of `caller` has to begin. Zero refuses the call.
fn time_to_begin(caller: &CallScope, own: Duration, now: Instant, settings: &Settings) -> Duration {
    match caller.deadline() {
        None => own,
        Some(deadline) if now < deadline => own.min(deadline - now),
        Some(deadline) if has_work_to_finish(caller) && now < later(deadline, settings.time_to_finish()) => own,
        Some(_) => Duration::ZERO,
    }
}
