//! The ways in which an interceptor refuses a call.

use std::{error::Error, fmt, sync::Arc, time::Duration};

use actor_wire::forms;

use crate::SystemError;

/// An interceptor's refusal of a call. The caller gets a [`SystemError`] with the outcome `NotExecuted`.
///
/// A rejected one-way message is a dead letter. A rejection has no effect once the method may have run.
#[derive(Debug, Clone)]
pub struct Rejection(pub(super) Arc<SystemError>);

impl Rejection {
    /// Refuses a caller whose credential is missing or not valid. The caller reads `why`.
    ///
    /// The call fails with [`SystemError::Unauthorized`], whose [code](SystemError::code) is `Unauthenticated`. A gateway answers
    /// with 401, so that its client renews its token.
    #[doc(alias = "unauthenticated")]
    #[must_use]
    pub fn unauthorized(why: impl fmt::Display) -> Self {
        Self(Arc::new(forms::unauthenticated(&why.to_string())))
    }

    /// Refuses a caller that is known, but has no right to make the call. The caller reads `why`.
    ///
    /// The call fails with [`SystemError::Unauthorized`], whose [code](SystemError::code) is `PermissionDenied`. A gateway answers
    /// with 403.
    #[doc(alias = "permission_denied")]
    #[must_use]
    pub fn forbidden(why: impl fmt::Display) -> Self {
        Self(Arc::new(forms::forbidden(&why.to_string())))
    }

    /// Refuses a caller that has exceeded its rate, and may call again after `pause`.
    ///
    /// The call fails with [`SystemError::Overloaded`], whose [`retry_after`](SystemError::retry_after) returns the pause.
    /// Replicas do not send it to another server. A gateway answers with 429 and `Retry-After`, or `RESOURCE_EXHAUSTED`.
    #[must_use]
    pub fn too_many(pause: Duration) -> Self {
        Self(Arc::new(forms::too_many(pause)))
    }

    /// Refuses a call that this server cannot take now, for example because its store of tokens is down. The caller reads `why`.
    ///
    /// The call fails with [`SystemError::Overloaded`], and replicas try another server. A gateway answers with 503, or
    /// `UNAVAILABLE`.
    #[must_use]
    pub fn overloaded(why: impl fmt::Display) -> Self {
        Self(Arc::new(SystemError::Overloaded { what: why.to_string().into() }))
    }
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Error for Rejection {}
