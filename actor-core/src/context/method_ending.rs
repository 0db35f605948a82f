//! Whether a method ends when its caller gives up, and how it learns of that.

use std::task::{Context, Poll, Waker};

use super::header::Header;
use crate::{CancelToken, MethodInfo};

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

/// The caller that can give a method up.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Caller {
    Local,
    Remote,
    /// The method runs for a message, an input, a post, or an `exactly_once` call, whose caller may come back for the result.
    Absent,
}

/// A call whose method has returned a reply that is still pending.
pub(crate) struct DelegatedReply {
    pub(crate) method: &'static MethodInfo,
    pub(crate) ending: MethodEnding,
    pub(crate) caller: Caller,
    pub(crate) cancel: Option<CancelToken>,
    pub(crate) times: Header,
}

/// Recognizes a delegated reply that hangs.
pub(crate) trait ReplyLimit: Send {
    /// Waits until the reply has to be dropped.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()>;

    /// Returns the waker with which `task` has to poll the reply, if that is not its own.
    fn reply_waker(&self, task: &Waker) -> Option<Waker>;
}
