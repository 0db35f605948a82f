//! Takes calls through the node's interceptors that enter it in another way than as a peer's call: those of its gateways, and
//! subscriptions to live values. They keep no order among each other.

use std::{future::poll_fn, sync::Arc, task::Poll};

use actor_core::{
    __intercept::{Attempt, InterceptedCall, Observer, Step},
    AnyLocal, CallScope, Header, SystemError,
};
use tracing::{Instrument as _, Span};

use crate::{
    connect::login::check_name,
    intercept::passage::Passage,
    node::{Inner, Node},
    server::failures::Served,
};

/// A call that the interceptors have let in.
#[derive(Debug)]
pub struct LetIn {
    /// The header, without the credential.
    pub header: Header,
    /// The user that an interceptor has named.
    pub user: Option<String>,
    /// `true` if an interceptor has attached a value.
    pub has_values: bool,
    /// The span in which the call has to run.
    pub span: Span,
    /// Takes the end of the call.
    pub observer: Observer,
}

/// Waits until the node's interceptors let a call in. Their rest runs in a task.
///
/// `actor` is set for a call that goes to this actor next, which may refuse it first.
///
/// # Errors
/// If they reject it, or still wait at its deadline.
pub(crate) async fn let_in(
    inner: &Arc<Inner>,
    call: InterceptedCall,
    header: Header,
    actor: Option<&AnyLocal<Node>>,
) -> Result<LetIn, SystemError> {
    let method = call.method;
    let arrived = header.clone();
    let served = Served::of_own(inner, call.target, &arrived);
    let passed = pass_interceptors(inner, call, header, actor).await;
    passed.inspect_err(|error| served.refuse(method, &arrived, error))
}

/// Does what [`let_in`] does, but does not report a refusal.
pub(crate) async fn pass_interceptors(
    inner: &Arc<Inner>,
    call: InterceptedCall,
    header: Header,
    actor: Option<&AnyLocal<Node>>,
) -> Result<LetIn, SystemError> {
    let method = call.method;
    let mut approach = match actor {
        Some(actor) if actor.is_overloaded() => actor.check_entrance(method, &header)?,
        _ => None,
    };
    let times = header.times();
    let mut has_waited = false;
    let mut passage = Passage::new(inner, call, header, None);
    passage.count();
    passage.remember_names();
    let mut rest = Rest { passage: Some(passage), is_waiting: true };
    let step = poll_fn(|cx| {
        let polled = rest.passage.as_mut().map_or(Poll::Pending, |passage| passage.poll(cx));
        if polled.is_pending() && !has_waited {
            has_waited = true;
            approach = actor.and_then(|actor| actor.approach_after_wait(method, &times));
        }
        polled
    })
    .await;
    rest.is_waiting = false;
    let attempt = match step {
        Step::Begin(attempt) => attempt,
        Step::Refused(error) => return Err(Arc::unwrap_or_clone(error)),
        Step::Abandoned | Step::Finished(_) => return Err(SystemError::Cancelled),
    };
    let has_values = attempt.has_values();
    let (mut header, user) = match header_and_user(&attempt) {
        Ok(passed) => passed,
        Err(error) => {
            attempt.observer.failed(&error);
            return Err(error);
        }
    };
    if user.is_some() {
        inner.guests.note_user();
    }
    header.with_rare(|rare| {
        rare.credential = None;
        rare.approach = approach;
    });
    let span = attempt.span.map_or_else(Span::none, |span| *span);
    Ok(LetIn { header, user, has_values, span, observer: attempt.observer })
}

/// Returns the header that the interceptors of a server have made, and the user that they have named.
///
/// # Errors
/// If they have set something that does not fit.
#[inline]
pub(super) fn header_and_user(attempt: &Attempt) -> Result<(Header, Option<String>), SystemError> {
    let header = attempt.header()?;
    if !attempt.has_named_user() {
        return Ok((header, None));
    }
    let user = header.parent.as_ref().and_then(CallScope::user).unwrap_or_default().to_owned();
    check_name(&user).map_err(|why| SystemError::Unauthorized { why: why.into() })?;
    Ok((header, Some(user)))
}

/// Leaves the interceptors to a task when it is dropped, so that they see the end of their call even if its client has gone.
struct Rest {
    passage: Option<Passage>,
    /// `true` until the call has been let in or refused.
    is_waiting: bool,
}

impl Drop for Rest {
    fn drop(&mut self) {
        let Some(mut passage) = self.passage.take().filter(|passage| !passage.is_finished()) else { return };
        if self.is_waiting {
            passage.interrupt(SystemError::Cancelled);
        }
        let inner = passage.inner.clone();
        inner.runtimes.run(Box::pin(passage.finish().in_current_span()));
    }
}
