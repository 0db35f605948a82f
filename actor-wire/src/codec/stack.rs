//! Measures the stack that a deeply nested value takes.

use std::{
    hint::black_box,
    sync::atomic::{AtomicU32, Ordering},
};

use crate::IN_PAGE;

/// The default of `DecodeLimits::depth_max`. A program that allows more has to provide the stack for it.
pub(super) const DEPTH_DEFAULT: u32 = 2048;
/// The levels of nesting that any stack has room for. Without optimization, a level of a large type may take tens of KiB.
pub(super) const UNMEASURED: u32 = 16;
/// The levels of nesting that a sender writes without reading the value back.
pub(super) const SHALLOW: u32 = if IN_PAGE { 32 } else { 128 };

/// The stack that a value may take, in bytes: half of the smallest one that threads usually have. A web page has 1 MiB in all.
const STACK_MAX: usize = if cfg!(windows) || IN_PAGE { 512 * 1024 } else { 1024 * 1024 };
/// The stack that the levels up to [`SHALLOW`] may take without leaving less for the deeper ones, in bytes.
const CREDIT_MAX: usize = STACK_MAX / 2;

static DEPTH_ALLOWED: AtomicU32 = AtomicU32::new(DEPTH_DEFAULT);

/// Notes that a decoder of this process accepts this depth. Encoders have no settings, and go by the largest one.
pub(super) fn allow_depth(depth: u32) {
    if depth > depth_allowed() {
        DEPTH_ALLOWED.fetch_max(depth, Ordering::Relaxed);
    }
}

/// Returns the deepest nesting that is sent.
pub(super) fn depth_allowed() -> u32 {
    DEPTH_ALLOWED.load(Ordering::Relaxed)
}

/// A position in the stack of this thread. It is never 0.
#[inline(never)]
pub(super) fn position() -> usize {
    let local = 0_u8;
    std::ptr::from_ref(black_box(&local)).addr()
}

/// Returns `true` if the stack has grown by more than `STACK_MAX` since `start`, which is an earlier `position`.
/// Always `false` if `depth_max` is above the default, because the program then has to provide the stack.
pub(super) fn is_used_up(start: usize, depth_max: u32) -> bool {
    depth_max <= DEPTH_DEFAULT && position().abs_diff(start) > STACK_MAX
}

/// Returns a later `start` for [`is_used_up`], so that the stack that was taken so far counts only beyond `CREDIT_MAX`.
pub(super) fn with_credit(start: usize) -> usize {
    position().clamp(start.saturating_sub(CREDIT_MAX), start.saturating_add(CREDIT_MAX))
}

/// Measures the stack of a decoder.
#[derive(Default)]
pub(super) struct StackGauge {
    /// The position at the first level that is measured.
    start: usize,
    /// The bytes that the shallow levels take, as far as they do not count for the deeper ones.
    credit: usize,
}

impl StackGauge {
    /// Returns `true` if there is room for another level, while `depth` levels are open. Call this from [`UNMEASURED`] on.
    pub(super) fn has_room(&mut self, depth: u32, depth_max: u32) -> bool {
        let here = position();
        if depth == UNMEASURED {
            self.start = here;
        }
        let used = here.abs_diff(self.start);
        if depth == SHALLOW {
            self.credit = used.min(CREDIT_MAX);
        }
        let credit = if depth >= SHALLOW { self.credit } else { 0 };
        depth_max > DEPTH_DEFAULT || used.saturating_sub(credit) <= STACK_MAX
    }
}
