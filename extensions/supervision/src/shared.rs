//! The state that all handles of one supervisor or actor group share.

use std::sync::{Arc, Mutex, MutexGuard};

use actor_core::{
    ActorRef, BoxFuture, Callable, DescribeSupervisor, SpawnSystem, StopTime, SupervisorReport, Tie, await_request,
};
use tokio::sync::{mpsc, oneshot};

use crate::{
    child::Child,
    child_driver::NestedSupervisor,
    error::ChildError,
    factory::{Arguments, NewChild},
    lifecycle::{Lifecycle, Urgency},
    named::{Named, Names},
    report::{ChildCount, ChildInfo},
    shown::Shown,
};

/// How many commands can be queued for one supervisor. Beyond that, callers wait.
const COMMANDS_MAX: usize = 64;

/// A request to a supervisor.
pub(crate) enum Command<S> {
    List(oneshot::Sender<Listed>),
    Count(oneshot::Sender<ChildCount>),
    StartNew(Vec<Arguments>, oneshot::Sender<Vec<Result<NewChild, ChildError>>>),
    Add(Child<S>, oneshot::Sender<Result<(), ChildError>>),
    Start(String, oneshot::Sender<Result<(), ChildError>>),
    Stop(String, oneshot::Sender<Result<(), ChildError>>),
    Restart(String, oneshot::Sender<Result<(), ChildError>>),
    Remove(String, oneshot::Sender<Result<(), ChildError>>),
    /// Only wakes the supervisor. The request to stop is in its `Lifecycle`.
    End,
}

/// The reply to `Command::List`. A child that is a supervisor comes with an interface to its own children.
pub(crate) type Listed = Vec<(ChildInfo, Option<Arc<dyn NestedSupervisor>>)>;

pub(crate) struct Shared<S> {
    commands: mpsc::Sender<Command<S>>,
    /// The references of the children by name.
    actors: Mutex<Names>,
    /// What tools see of this supervisor. It can be read while the supervisor starts or stops a child.
    pub(crate) shown: Shown,
    /// A request to stop is set here, so that it does not queue behind pending commands.
    pub(crate) lifecycle: Lifecycle,
}

impl<S> Shared<S> {
    pub(crate) fn new() -> (Self, mpsc::Receiver<Command<S>>) {
        let (commands, receiver) = mpsc::channel(COMMANDS_MAX);
        let shared =
            Self { commands, actors: Mutex::default(), shown: Shown::default(), lifecycle: Lifecycle::default() };
        (shared, receiver)
    }

    /// Sends a command and waits for the reply. Returns `None` if the supervisor has ended.
    pub(crate) async fn ask<T>(&self, command: impl FnOnce(oneshot::Sender<T>) -> Command<S>) -> Option<T> {
        let (sender, receiver) = oneshot::channel();
        let reply = async {
            self.commands.send(command(sender)).await.ok()?;
            receiver.await.ok()
        };
        // The supervisor may be waiting for the end of the caller's parent.
        await_request(self.lifecycle.waits.clone(), reply).await
    }

    /// Sends a command that can fail, and waits for the reply.
    pub(crate) async fn request<T>(
        &self,
        command: impl FnOnce(oneshot::Sender<Result<T, ChildError>>) -> Command<S>,
    ) -> Result<T, ChildError> {
        self.ask(command).await.unwrap_or(Err(ChildError::Ended))
    }

    /// Returns all children, including the children of child supervisors.
    pub(crate) async fn list(&self) -> Vec<ChildInfo> {
        let mut list = Vec::new();
        for (mut info, below) in self.ask(Command::List).await.unwrap_or_default() {
            if let Some(below) = below {
                info.children = below.list().await;
            }
            list.push(info);
        }
        list
    }

    pub(crate) fn ask_to_stop(&self, urgency: Urgency) {
        self.lifecycle.ask_to_stop(urgency);
        // Wakes the supervisor. If the queue is full, it is awake already.
        let _ = self.commands.try_send(Command::End);
    }

    /// Asks the engine to stop when the actor of this tie ends, and to stop at once when it is killed. Never completes, because that
    /// actor's end waits for the tie.
    pub(crate) async fn follow(&self, mut tie: Option<Tie>) {
        if let Some(tie) = &mut tie {
            self.ask_to_stop(match tie.ended().await {
                Some(StopTime::AfterQueue) => Urgency::AfterQueue,
                Some(StopTime::AfterMethod) => Urgency::AfterMethod,
                None => Urgency::AtOnce,
            });
            tie.killed().await;
            self.ask_to_stop(Urgency::AtOnce);
        }
        std::future::pending().await
    }

    /// Stops all children from a stop hook, and waits for that.
    ///
    /// They share the time of this one hook. So their queues get only a quarter of it, and the rest is left for their own hooks.
    pub(crate) async fn stop_within_hook(&self, system: &impl SpawnSystem) {
        self.ask_to_stop(Urgency::AfterQueue);
        let limit = system.settings().hook_time_max / 4;
        if !self.lifecycle.ends_in_time(system, Some(limit), Urgency::AfterMethod, self.lifecycle.stopped()).await {
            self.ask_to_stop(Urgency::AfterMethod);
            self.lifecycle.stopped().await;
        }
    }

    /// Reports that no child is left.
    pub(crate) fn has_stopped(&self) {
        self.actors().clear();
        self.lifecycle.has_stopped();
    }

    /// Reports that the supervisor's task is gone.
    pub(crate) fn is_gone(&self) {
        self.actors().clear();
        self.lifecycle.is_gone();
    }

    /// Returns `true` once the engine has begun to stop its children.
    pub(crate) fn is_ending(&self) -> bool {
        self.commands.is_closed()
    }

    /// Returns the reference of the child with this name, which is an `A` or implements the protocol `A`.
    pub(crate) fn reference<A: ?Sized + Callable + 'static>(&self, name: &str) -> Result<ActorRef<A>, ChildError> {
        self.find(name, Named::reference)
    }

    /// Returns the handle of the supervisor or actor group with this name.
    pub(crate) fn handle<T: Clone + 'static>(&self, name: &str) -> Result<T, ChildError> {
        self.find(name, Named::get)
    }

    fn find<T>(&self, name: &str, with_type: fn(&Named) -> Option<T>) -> Result<T, ChildError> {
        let actors = self.actors();
        let named = actors.get(name).ok_or_else(|| ChildError::Unknown { name: name.into() })?;
        with_type(named).ok_or_else(|| ChildError::WrongType { name: name.into() })
    }

    pub(crate) fn actors(&self) -> MutexGuard<'_, Names> {
        actor_wire::lock(&self.actors)
    }
}

impl<S: Send + Sync + 'static> DescribeSupervisor for Shared<S> {
    fn describe(&self) -> SupervisorReport {
        self.shown.describe()
    }
}

impl<S: Send + Sync + 'static> NestedSupervisor for Shared<S> {
    fn list(&self) -> BoxFuture<'_, Vec<ChildInfo>> {
        Box::pin(Self::list(self))
    }
}
