//! The handle of a supervisor on its own node.

use std::{any::Any, fmt, sync::Arc};

use actor_core::{ActorRef, CallError, Callable, ExitReason};

use crate::{
    child::Child,
    error::ChildError,
    factory::{Arguments, NewChild},
    lifecycle::Urgency,
    picture,
    report::{ChildCount, ChildInfo},
    shared::{Command, Shared},
    supervisor::{SupervisionSystem, Supervisor},
};

/// A handle to a running supervisor and its children.
///
/// All clones refer to the same supervisor. Dropping them does not stop it. A tree ends when it is
/// [stopped](Self::stop), when its children fail too often, or with the node or the actor [that it was started with](crate::TreeOwner).
pub struct Tree<S: SupervisionSystem> {
    pub(crate) shared: Arc<Shared<S>>,
    pub(crate) actor: ActorRef<Supervisor<S>>,
}

impl<S: SupervisionSystem> Tree<S> {
    /// Returns a reference to the supervisor's actor. Other nodes can call it if the supervisor was built with
    /// `open_to_peers`.
    #[must_use]
    pub fn actor(&self) -> &ActorRef<Supervisor<S>> {
        &self.actor
    }

    /// Returns the child with that name. If the child lives on this node, its reference survives restarts.
    ///
    /// `A` is the child's type, or a protocol that it implements.
    ///
    /// The children of a [dynamic](Supervisor::dynamic) supervisor cannot be found here. Use the reference that their
    /// start returned.
    ///
    /// # Errors
    /// [`ChildError::Unknown`] if there is no such child, or it has no actor at the moment; [`ChildError::WrongType`]
    /// if it is not an `A`.
    pub fn child<A: ?Sized + Callable<System = S> + 'static>(&self, name: &str) -> Result<ActorRef<A>, ChildError> {
        self.shared.reference(name)
    }

    /// Returns the tree of a child that is a supervisor. After a restart of the child, this is a new tree.
    ///
    /// A child that was made by a factory is found by its number.
    ///
    /// # Errors
    /// As [`child`](Self::child).
    pub fn supervisor(&self, name: &str) -> Result<Self, ChildError> {
        self.shared.handle(name)
    }

    /// Returns all children, including the children of child supervisors.
    pub async fn children(&self) -> Vec<ChildInfo> {
        self.shared.list().await
    }

    /// Counts the children.
    pub async fn count(&self) -> ChildCount {
        self.shared.ask(Command::Count).await.unwrap_or_default()
    }

    /// Adds a child after the others, and starts it.
    ///
    /// **The child does not come back if this supervisor is itself restarted.** The supervisor then has only the children of its
    /// builder, and logs a warning. To give one of those the reference of a sibling, use [`Child::wired`].
    ///
    /// # Errors
    /// [`ChildError::NameTaken`]; [`ChildError::NotStarted`], in which case the child is not added;
    /// [`ChildError::Ended`].
    ///
    /// # Examples
    /// ```
    /// # use distributed_actor::{Node, distributed_actor, supervision::{Child, Restart, Strategy, Supervisor}};
    /// # struct Parser;
    /// # #[distributed_actor]
    /// # impl Parser {
    /// #     #[distributed]
    /// #     fn parse(&mut self, text: String) -> usize { text.parse().unwrap() }
    /// # }
    /// # #[tokio::main]
    /// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// # let node = Node::builder().start().await?;
    /// let tree = Supervisor::builder(Strategy::OneForOne).start(&node).await?;
    /// tree.add(Child::new("parser", || Parser).restart(Restart::Transient)).await?;
    /// assert_eq!(tree.count().await.running, 1);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn add(&self, child: Child<S>) -> Result<(), ChildError> {
        self.shared.request(|to| Command::Add(child, to)).await
    }

    /// Starts one more child of a [dynamic](Supervisor::dynamic) supervisor, made by its factory from `arguments`.
    ///
    /// If the factory makes supervisors, `A` is [`Supervisor<S>`](Supervisor).
    ///
    /// # Errors
    /// [`ChildError::NoFactory`]; [`ChildError::BadArguments`] if the factory takes another type;
    /// [`ChildError::FactoryPanicked`]; [`ChildError::TooMany`]; [`ChildError::NotStarted`]; [`ChildError::WrongType`]
    /// if the child is not an `A`, in which case it keeps running; [`ChildError::Ended`].
    pub async fn start_new<A, T>(&self, arguments: T) -> Result<ActorRef<A>, ChildError>
    where
        A: Callable<System = S> + 'static,
        T: Send + 'static,
    {
        self.start_many([arguments]).await.pop().unwrap_or(Err(ChildError::Ended))
    }

    /// Starts many children of a dynamic supervisor, and returns the results in order.
    ///
    /// This is faster than a call of [`start_new`](Self::start_new) for each. If the supervisor ends before it has
    /// reached some of the arguments, their results are [`ChildError::Ended`].
    pub async fn start_many<A, T>(&self, arguments: impl IntoIterator<Item = T>) -> Vec<Result<ActorRef<A>, ChildError>>
    where
        A: Callable<System = S> + 'static,
        T: Send + 'static,
    {
        let mut arguments = arguments.into_iter().map(|one| Arguments::Here(Box::new(one))).peekable();
        let mut started = Vec::new();
        while arguments.peek().is_some() {
            let some: Vec<_> = arguments.by_ref().take(STARTS_AT_ONCE).collect();
            let many = some.len();
            match self.shared.ask(|to| Command::StartNew(some, to)).await {
                Some(new) => started.extend(new.into_iter().map(|new| reference::<S, A>(new?))),
                None => started.extend((0..many).map(|_| Err(ChildError::Ended))),
            }
        }
        started
    }

    /// Starts a child that is not running.
    ///
    /// # Errors
    /// [`ChildError::Unknown`]; [`ChildError::Runs`]; [`ChildError::NotStarted`]; [`ChildError::Ended`].
    pub async fn start_child(&self, name: &str) -> Result<(), ChildError> {
        self.shared.request(|to| Command::Start(name.into(), to)).await
    }

    /// Stops a child without removing it. Only a temporary child is removed. It first runs its queue, as in [`stop`](Self::stop).
    ///
    /// The child stays stopped until it is [started](Self::start_child) or [restarted](Self::restart_child). Under
    /// [`OneForAll`](crate::Strategy::OneForAll) and [`RestForOne`](crate::Strategy::RestForOne), it also starts again
    /// if a sibling fails and the two are restarted together. To prevent that, [remove](Self::remove_child) the child.
    ///
    /// # Errors
    /// [`ChildError::Unknown`]; [`ChildError::Ended`].
    pub async fn stop_child(&self, name: &str) -> Result<(), ChildError> {
        self.shared.request(|to| Command::Stop(name.into(), to)).await
    }

    /// Restarts a child, or starts it if it is not running. This does not count as a crash.
    ///
    /// # Errors
    /// [`ChildError::Unknown`]; [`ChildError::NotStarted`]; [`ChildError::Ended`].
    pub async fn restart_child(&self, name: &str) -> Result<(), ChildError> {
        self.shared.request(|to| Command::Restart(name.into(), to)).await
    }

    /// Removes a child that is not running.
    ///
    /// # Errors
    /// [`ChildError::Unknown`]; [`ChildError::Runs`]; [`ChildError::Ended`].
    pub async fn remove_child(&self, name: &str) -> Result<(), ChildError> {
        self.shared.request(|to| Command::Remove(name.into(), to)).await
    }

    /// Returns the tree as text, with states, restarts and exit reasons.
    ///
    /// # Errors
    /// Never fails. The return type is that of the supervisor's own `picture` method, which other nodes can call.
    pub async fn picture(&self) -> Result<String, CallError> {
        Ok(picture::text("supervisor", &self.children().await))
    }

    /// Returns the tree in the DOT language, for Graphviz.
    ///
    /// # Errors
    /// Never fails, like [`picture`](Self::picture).
    pub async fn dot(&self) -> Result<String, CallError> {
        Ok(picture::dot("supervisor", &self.children().await))
    }

    /// Stops all children in reverse order and then the supervisor. Waits until it has ended, and returns the reason.
    ///
    /// Each child first runs the calls and messages that it has accepted, but begins none after half of its [time](crate::Shutdown).
    /// The children of a singleton's tree stop after their running methods.
    ///
    /// # Cancel safety
    /// Once the future has been polled, the supervisor stops even if the future is dropped.
    pub async fn stop(&self) -> ExitReason {
        self.shared.ask_to_stop(Urgency::AfterQueue);
        self.ended().await
    }

    /// Waits until the supervisor has ended, and returns the reason. If it is the root, the application decides what to
    /// do next.
    ///
    /// If a root fails while nothing waits for this, or watches its [actor](Self::actor), the node is not ready until this is called.
    /// That does not apply to a tree that an actor has started.
    pub fn ended(&self) -> impl Future<Output = ExitReason> + Send + use<S> {
        self.shared.lifecycle.ended()
    }
}

/// How many children a supervisor starts in one go before it handles other events.
const STARTS_AT_ONCE: usize = 64;

/// Returns the reference of a child that a factory has made. For a supervisor, that is the actor of its tree.
fn reference<S: SupervisionSystem, A: Callable + 'static>(new: NewChild) -> Result<ActorRef<A>, ChildError> {
    let NewChild { name, actor, .. } = new;
    let actor = match actor.downcast::<Tree<S>>() {
        Ok(tree) => Box::new(tree.actor) as Box<dyn Any + Send + Sync>,
        Err(actor) => actor,
    };
    actor.downcast().map(|actor| *actor).map_err(|_| ChildError::WrongType { name })
}

impl<S: SupervisionSystem> Clone for Tree<S> {
    fn clone(&self) -> Self {
        Self { shared: self.shared.clone(), actor: self.actor.clone() }
    }
}

impl<S: SupervisionSystem> fmt::Debug for Tree<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tree").field("actor", &self.actor).finish_non_exhaustive()
    }
}
