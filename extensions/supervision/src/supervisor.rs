//! The supervisor as an actor.

use std::{fmt, sync::Arc};

use actor_core::{
    ActorRef, Bytes, CallError, CallScope, Callable, Codec, Context, EncodeBuffer, SpawnSystem, distributed_actor,
};

use crate::{
    error::ChildError,
    factory::{Arguments, NewChild},
    picture,
    report::{ChildCount, ChildInfo},
    shared::{Command, Shared},
};

/// An actor that starts other actors, and restarts them when they fail.
///
/// On its own node, use its [`Tree`](crate::Tree). Other nodes can call it if it is
/// [open to them](crate::SupervisorBuilder::open_to_peers).
///
/// # Examples
/// ```
/// # use distributed_actor::{ActorRef, Node, distributed_actor, supervision::{Child, Strategy, Supervisor}};
/// # struct Parser;
/// # #[distributed_actor]
/// # impl Parser {
/// #     #[distributed]
/// #     fn parse(&mut self, text: String) -> usize { text.parse().unwrap() }
/// # }
/// # #[tokio::main]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let node = Node::builder().start().await?;
/// let supervisor = Supervisor::builder(Strategy::OneForOne).child(Child::new("parser", || Parser));
/// let tree = supervisor.start(&node).await?;
///
/// let parser: ActorRef<Parser> = tree.child("parser")?;
/// assert!(parser.parse("x".into()).await.is_err()); // panics, and is restarted
/// assert_eq!(parser.parse("42".into()).await?, 42);
/// # Ok(())
/// # }
/// ```
pub struct Supervisor<S> {
    shared: Arc<Shared<S>>,
}

impl<S> Supervisor<S> {
    pub(crate) fn new(shared: Arc<Shared<S>>) -> Self {
        Self { shared }
    }
}

impl<S: SupervisionSystem> Supervisor<S> {
    /// Starts one more child of a [dynamic](Self::dynamic) supervisor on any node, and returns a reference to it.
    ///
    /// # Errors
    /// Fails like [`Tree::start_new`](crate::Tree::start_new), and like any call. The type of the child is not checked
    /// here: if it is not an `A`, the first call to it fails.
    pub async fn start_at<A, T>(
        supervisor: &ActorRef<Self>,
        arguments: &T,
    ) -> Result<ActorRef<A>, CallError<ChildError, S::Error>>
    where
        A: Callable<System = S> + 'static,
        S::Requirement: Codec<T>,
    {
        let mut encoded = EncodeBuffer::new();
        <S::Requirement as Codec<T>>::encode(arguments, &mut encoded)
            .map_err(|error| CallError::Actor(ChildError::BadArguments { why: error.to_string() }))?;
        let (_, id) = supervisor.start_new(encoded.into_bytes()).await?;
        ActorRef::resolve(supervisor.system(), id).map_err(CallError::System)
    }
}

#[distributed_actor(system = S, crate = actor_core, name = "actor_supervision::Supervisor")]
impl<S: SpawnSystem> Supervisor<S> {
    /// Returns all children, including the children of child supervisors.
    #[distributed]
    pub async fn children(&mut self) -> Vec<ChildInfo> {
        self.shared.list().await
    }

    /// Counts the children.
    #[distributed]
    pub async fn count(&mut self) -> ChildCount {
        self.shared.ask(Command::Count).await.unwrap_or_default()
    }

    /// Starts one more child of a dynamic supervisor, and returns its name and the id of its actor.
    ///
    /// `arguments` are encoded as the system encodes them. [`Supervisor::start_at`] does the same with typed arguments.
    #[distributed]
    pub async fn start_new(&mut self, arguments: Bytes) -> Result<(String, S::ActorId), ChildError> {
        let context = CallScope::current().and_then(|call| call.context_of_caller());
        let arguments = vec![Arguments::Sent(arguments, context)];
        let started = self.shared.ask(|to| Command::StartNew(arguments, to)).await;
        let new = started.and_then(|mut started| started.pop()).unwrap_or(Err(ChildError::Ended))?;
        let NewChild { name, id, .. } = new;
        match id.map(|id| id.downcast::<S::ActorId>()) {
            Some(Ok(id)) => Ok((name, *id)),
            Some(Err(_)) | None => Err(ChildError::WrongType { name }),
        }
    }

    /// Starts a child that is not running.
    #[distributed]
    pub async fn start_child(&mut self, name: String) -> Result<(), ChildError> {
        self.shared.request(|to| Command::Start(name, to)).await
    }

    /// Stops a child without removing it. See [`Tree::stop_child`](crate::Tree::stop_child) for when it can start
    /// again.
    #[distributed]
    pub async fn stop_child(&mut self, name: String) -> Result<(), ChildError> {
        self.shared.request(|to| Command::Stop(name, to)).await
    }

    /// Restarts a child, or starts it if it is not running.
    #[distributed]
    pub async fn restart_child(&mut self, name: String) -> Result<(), ChildError> {
        self.shared.request(|to| Command::Restart(name, to)).await
    }

    /// Removes a child that is not running.
    #[distributed]
    pub async fn remove_child(&mut self, name: String) -> Result<(), ChildError> {
        self.shared.request(|to| Command::Remove(name, to)).await
    }

    /// Returns the tree as text.
    #[distributed]
    pub async fn picture(&mut self) -> String {
        picture::text("supervisor", &self.children().await)
    }

    /// Returns the tree in the DOT language, for Graphviz.
    #[distributed]
    pub async fn dot(&mut self) -> String {
        picture::dot("supervisor", &self.children().await)
    }

    /// Stops the whole tree when this actor is stopped.
    #[on_stop]
    async fn end(&mut self, #[ctx] ctx: &Context<Self>) {
        self.shared.stop_within_hook(ctx.system()).await;
    }
}

impl<S> fmt::Debug for Supervisor<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Supervisor")
    }
}

/// A system that can run supervisors, such as `Node`.
///
/// It can start actors, and its serialization requirement covers the messages of supervisors.
pub trait SupervisionSystem: SpawnSystem<Requirement: SupervisorCodec<Self>> {}

impl<S: SpawnSystem<Requirement: SupervisorCodec<S>>> SupervisionSystem for S {}
