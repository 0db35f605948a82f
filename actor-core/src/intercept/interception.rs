//! The node's view of an intercepted call. It polls the interceptors, makes the attempts that they ask for, and reports their ends.

use std::{fmt, mem, sync::Arc, task::Context};

use actor_wire::{store_waker, wake};
use tracing::Span;

use super::{
    ended::End,
    intercepted::Changes,
    interceptor::Interceptors,
    record::Repeats,
    run::Run,
    state::{Shared, Stage, State, Waking, end, wake_others},
};
use crate::{ActorId, Code, Header, MethodInfo, MethodTypes, SystemError};

/// What interceptors cannot change of a call.
pub struct InterceptedCall {
    /// The interceptors that the call has to pass.
    pub interceptors: Arc<Interceptors>,
    /// The called method.
    pub method: &'static MethodInfo,
    /// The types of the method, if they are known.
    pub types: Option<MethodTypes>,
    /// The called actor.
    pub target: ActorId,
    /// Knows the names or the key of `target`.
    pub directory: Arc<dyn Directory>,
    /// The length of the encoded arguments, in bytes.
    pub arguments_length: usize,
    /// How often the call may be attempted.
    pub repeats: Repeats,
}

/// Knows the names and the keys of a node's actors.
pub trait Directory: Send + Sync {
    /// Returns what the program calls the actor with this id.
    fn name_of(&self, actor: &ActorId) -> TargetName;

    /// Returns `true` if a gateway or a cluster has this name for the actor. `key` is that of an entity.
    fn has_further_name(&self, actor: &ActorId, key: Option<&str>, name: &str) -> bool;
}

/// What the program calls an actor.
#[derive(Debug, Default)]
pub struct TargetName {
    /// The name of a service, or all names of a registered actor.
    pub names: Vec<String>,
    /// The key of an entity.
    pub key: Option<String>,
}

/// The interceptors of one call, while they run.
pub struct Interception(Run<Arc<Shared>>);

/// What the node has to do for an intercepted call.
#[derive(Debug)]
pub enum Step {
    /// Make an attempt.
    Begin(Attempt),
    /// The call has failed before its first attempt. That is final on a server, while a client's interceptor may try again.
    Refused(Arc<SystemError>),
    /// Cancel the running attempt of a client, and drop its observer before the next poll.
    Abandoned,
    /// All interceptors have ended, and no attempt is running. The call fails if this has an error.
    Finished(Option<Arc<SystemError>>),
}

/// What an `Interception` waits for.
#[derive(Debug, PartialEq, Eq)]
pub enum Waiting {
    /// The end of an attempt.
    ForAttempt,
    /// An interceptor. The node has to limit this time.
    ForInterceptors {
        /// The position of the innermost interceptor that the call has entered.
        entered: usize,
    },
    /// The call's turn, after all interceptors have let it in. The node has to limit this time, too.
    ForTurn {
        /// The position of the innermost interceptor.
        entered: usize,
    },
}

/// A call that has passed its interceptors.
pub struct Attempt {
    changes: Option<Arc<Changes>>,
    /// The span in which the innermost `run` was awaited.
    pub span: Option<Box<Span>>,
    /// Takes the end of the attempt.
    pub observer: Observer,
}

/// Tells the interceptors how an attempt has ended. If it is dropped before that, the attempt counts as cancelled.
///
/// A client has to poll the interceptors after its report.
pub struct Observer(Arc<Shared>);

impl InterceptedCall {
    /// Returns `true` on a server, and `false` for the call of a reference.
    #[must_use]
    pub fn is_served(&self) -> bool {
        self.repeats == Repeats::Served
    }
}

impl Interception {
    /// Prepares a call for its interceptors. They begin at the first poll.
    #[inline]
    #[must_use]
    pub fn new(call: InterceptedCall, header: Header) -> Self {
        Self(Run::new(Shared::new(call, header), 0))
    }

    /// Returns what interceptors cannot change of the call.
    #[must_use]
    pub fn call(&self) -> &InterceptedCall {
        &self.0.shared.call
    }

    /// Looks the names of the actor up now, so that a guard still sees one that is removed while the call waits.
    pub fn remember_names(&self) {
        self.0.shared.target();
    }

    /// Lets the call enter the interceptors up to this position only. At first it may enter all.
    pub fn set_turn(&mut self, position: usize) {
        let mut state = self.0.shared.state();
        if mem::replace(&mut state.turn, position) < position {
            wake_others(state);
        }
    }

    /// Returns the header before any interceptor has changed it.
    #[must_use]
    pub fn header(&self) -> &Header {
        &self.0.shared.header
    }

    /// Runs the interceptors, and returns what the node has to do next. An attempt begins only if the call `has_turn`.
    ///
    /// While its attempt runs, a client needs no further poll until its task is woken.
    ///
    /// # Errors
    /// Returns what the call waits for, if there is nothing to do. The task is woken when that changes.
    pub fn poll(&mut self, cx: &mut Context<'_>, has_turn: bool) -> Result<Step, Waiting> {
        // The record has the result, and nothing is around the outermost interceptor that could take its changes.
        let _ = self.0.poll(cx, &mut None);
        let mut state = self.0.shared.state();
        let next = self.next_step(&mut state, has_turn);
        if next.is_err() || (matches!(next, Ok(Step::Begin(_))) && !self.0.shared.call.is_served()) {
            store_waker(&mut state.node, cx.waker());
        }
        let unwoken = state.unwoken.take();
        if matches!(next, Ok(Step::Finished(_))) {
            wake_others(state);
        } else {
            drop(state);
        }
        wake(unwoken);
        next
    }

    #[inline]
    fn next_step(&self, state: &mut State, has_turn: bool) -> Result<Step, Waiting> {
        state.interruption = None;
        if let Some(error) = state.refusal.take() {
            return Ok(Step::Refused(error));
        }
        if mem::take(&mut state.has_abandoned) {
            return Ok(Step::Abandoned);
        }
        match &mut state.stage {
            Stage::Running => Err(Waiting::ForAttempt),
            _ if self.0.is_over() => {
                state.record.give_up();
                let error = if let End::Failed(error) = state.record.result() { Some(error) } else { None };
                Ok(Step::Finished(error))
            }
            Stage::Wanted(changes, span) if has_turn => {
                let observer = Observer(self.0.shared.clone());
                let attempt = Attempt { changes: changes.take(), span: span.take(), observer };
                state.stage = Stage::Running;
                state.record.begin_attempt();
                Ok(Step::Begin(attempt))
            }
            Stage::Wanted(..) => Err(Waiting::ForTurn { entered: state.entered }),
            Stage::Idle => Err(Waiting::ForInterceptors { entered: state.entered }),
        }
    }

    /// Ends the innermost wait with this error, and allows no further attempt. Takes effect at the next poll.
    ///
    /// That is the wait for the call's turn, or else that of an interceptor, which is dropped. A running attempt goes on.
    pub fn interrupt(&mut self, error: SystemError) {
        let mut state = self.0.shared.state();
        state.record.give_up();
        match state.stage {
            Stage::Wanted(..) => self.0.shared.fail(state, Arc::new(error)),
            Stage::Idle => {
                state.interruption = Some(Arc::new(error));
                wake_others(state);
            }
            Stage::Running => {}
        }
    }

    /// Returns `true` if all interceptors have ended.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.0.is_over()
    }
}

/// Ends the wait of an `Intercepted` that has moved to another task.
impl Drop for Interception {
    #[inline]
    fn drop(&mut self) {
        if !self.0.is_over() {
            self.0.cancel();
            self.interrupt(SystemError::Cancelled);
        }
    }
}

impl Attempt {
    /// Returns `true` if the header's user comes from an interceptor.
    #[inline]
    #[must_use]
    pub fn has_named_user(&self) -> bool {
        self.changes.as_ref().is_some_and(|changes| changes.has_named_user)
    }

    /// Returns `true` if an interceptor has attached a value.
    #[must_use]
    pub fn has_values(&self) -> bool {
        self.changes.as_ref().is_some_and(|changes| !changes.values.is_empty())
    }

    /// Returns the header, with the credential, the metadata and, on a server, the attached values.
    ///
    /// # Errors
    /// If an interceptor has set something that does not fit.
    #[inline]
    pub fn header(&self) -> Result<Header, SystemError> {
        let shared = &self.observer.0;
        let Some(changes) = &self.changes else { return Ok(shared.header.clone()) };
        if let Some(fault) = &changes.fault {
            return Err(fault.clone());
        }
        let mut header = changes.header.clone();
        if shared.call.is_served() && self.has_values() {
            header.parent = header.parent.map(|caller| caller.with_peer_values(changes.values.clone()));
        }
        Ok(header)
    }
}

impl Observer {
    /// Returns what interceptors cannot change of the call.
    #[must_use]
    pub fn call(&self) -> &InterceptedCall {
        &self.0.call
    }

    /// Reports that the method has returned: a value, or its own error with the code `thrown`.
    pub fn replied(self, thrown: Option<Code>) {
        let call = &self.0.call;
        let state = self.0.state();
        // An attempt that was abandoned has had its end.
        if !matches!(state.stage, Stage::Running) {
            return;
        }
        let error_name = || call.types.map_or("_OTHER", MethodTypes::error_name);
        let reported = thrown.map_or(End::Returned, |code| End::Threw(error_name(), code));
        end(state, reported, if call.is_served() { Waking::All } else { Waking::AfterPoll });
    }

    /// Reports that the attempt has failed.
    pub fn failed(self, error: &SystemError) {
        self.fail(|| error.clone());
    }

    fn fail(&self, error: impl FnOnce() -> SystemError) {
        let state = self.0.state();
        if matches!(state.stage, Stage::Running) {
            self.0.fail(state, Arc::new(error()));
        }
    }
}

impl Drop for Observer {
    fn drop(&mut self) {
        self.fail(|| SystemError::Cancelled);
    }
}

impl fmt::Debug for InterceptedCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("InterceptedCall").field(&self.method.name()).finish()
    }
}

impl fmt::Debug for Interception {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Interception").field(&self.0.shared.call).finish()
    }
}

impl fmt::Debug for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Attempt")
    }
}

impl fmt::Debug for Observer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Observer")
    }
}
