//! Whether a method ends when its caller gives up, and how it learns of that.

use actor_wire::Instant;

use crate::CancelToken;

/// What a method does when its caller gives up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MethodEnding {
    /// It runs on, unless it hangs, or its node shuts down.
    Default,
    /// It always runs to its end.
    Complete,
    /// It ends at its next await.
    Cancellable,
}

/// The caller of a method on another node.
pub(crate) struct RemoteCaller {
    pub(crate) cancel: CancelToken,
    /// When it stops waiting, even if the token does not say so.
    pub(crate) waits_until: Option<Instant>,
}
