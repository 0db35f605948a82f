//! Helpers shared by the cases.

use std::{
    fmt::Debug,
    future::{Future, poll_fn},
    pin::Pin,
    task::Poll,
};

use actor_core::{ActorRef, ActorSystem, CallError, SpawnOptions, SystemError, SystemFailure, spawn, spawn_with};

use super::{ProbeActor, ProbeControl, SystemUnderTest};

pub(super) type ProbeOf<T> = ProbeActor<<T as SystemUnderTest>::System>;
pub(super) type ProbeRef<T> = ActorRef<ProbeOf<T>>;
pub(super) type ErrorOf<T> = <<T as SystemUnderTest>::System as ActorSystem>::Error;

/// Starts a new probe on `system`.
pub(super) fn probe<T: SystemUnderTest>(system: &T::System) -> (ProbeRef<T>, ProbeControl) {
    let (probe, control) = ProbeActor::new();
    (spawn(system, probe), control)
}

/// Starts a probe whose mailbox has this length, and has it wait at its gate.
pub(super) async fn stuck_probe<T: SystemUnderTest>(system: &T::System, mailbox: u32) -> (ProbeRef<T>, ProbeControl) {
    let (probe, control) = ProbeActor::new();
    let actor = spawn_with(system, SpawnOptions::new().mailbox(mailbox), |_| probe);
    actor.wait().cast().await.unwrap();
    control.entered().await;
    (actor, control)
}

/// Returns another system's reference to the same actor.
pub(super) fn seen_from<T: SystemUnderTest>(system: &T::System, actor: &ProbeRef<T>) -> ProbeRef<T> {
    let proxy = ProbeRef::<T>::resolve(system, actor.id().clone()).expect("the id can be resolved");
    assert!(!proxy.is_local(), "the other system has taken the actor for its own");
    proxy
}

/// Returns the system error of a failed call, as an error of the model.
#[track_caller]
pub(super) fn failure<T: SystemUnderTest, V: Debug, E: Debug>(
    result: Result<V, CallError<E, ErrorOf<T>>>,
) -> SystemError {
    match result {
        Err(CallError::System(error)) => cause::<T>(&error),
        other => panic!("expected a failure of the system, and got {other:?}"),
    }
}

/// Returns the method's own error of a failed call.
#[track_caller]
pub(super) fn thrown<T: SystemUnderTest, V: Debug, E: Debug>(result: Result<V, CallError<E, ErrorOf<T>>>) -> E {
    match result {
        Err(CallError::Actor(error)) => error,
        other => panic!("expected the method's own error, and got {other:?}"),
    }
}

/// Returns the error of the model for an error of the system. Both must agree on whether the method ran.
#[track_caller]
pub(super) fn cause<T: SystemUnderTest>(error: &ErrorOf<T>) -> SystemError {
    let Some(cause) = T::cause(error) else { panic!("`{error:?}` does not say what went wrong in the model's words") };
    assert_eq!(error.outcome(), cause.outcome());
    cause
}

/// Polls a future once. Returns its output if it is ready.
pub(super) async fn poll_once<F: Future + Unpin>(future: &mut F) -> Option<F::Output> {
    poll_fn(|cx| match Pin::new(&mut *future).poll(cx) {
        Poll::Ready(output) => Poll::Ready(Some(output)),
        Poll::Pending => Poll::Ready(None),
    })
    .await
}
