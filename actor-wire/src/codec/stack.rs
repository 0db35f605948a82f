//! Measures the stack that a deeply nested value takes.

use std::{
    hint::black_box,
    sync::atomic::{AtomicU32, Ordering},
};

use crate::IN_PAGE;

/// The default of `DecodeLimits::depth_max`. A program that allows more has to provide the stack for it.
pub(super) const DEPTH_DEFAULT: u32 = 2048;
/// The levels of nesting that any stack has room for. A level may take several KiB in a debug build.
pub(super) const SHALLOW: u32 = if IN_PAGE { 32 } else { 128 };

/// The stack that the levels beyond [`SHALLOW`] may take, in bytes: half of the smallest one that threads usually have.
/// A web page has 1 MiB in all.
const STACK_MAX: usize = if cfg!(windows) || IN_PAGE { 512 * 1024 } else { 1024 * 1024 };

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
