//! Constructor calls, and the systems that start actors on other nodes.

use std::{
    fmt::{self, Debug, Display},
    hash::Hash,
    sync::{Arc, Mutex},
    time::Duration,
};

use actor_wire::{decode_arguments, lock};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::construct::{Construction, for_caller};
use crate::{
    ActorRef, ActorSystem, Arguments, BoxFuture, CallError, Callable, CodecError, Constructor, DecodeContext,
    DecoderOf, DistributedActor, ExitReason, FailureOf, IdOf, InvocationEncoder, MethodInfo, MethodTypes, Never,
    RemoteCall, Reply, RequirementOf, Started, SystemError,
    call::CallOptions,
    context::header::Header,
    system::{constructor::constructor_types, stream_arguments::Parameters},
};

/// A constructor call that can start an actor on any node.
///
/// Nothing happens until a system is asked to start the actor, with `node.spawn_on(node_id, spawn)`.
/// `#[distributed(spawn)] fn create(..)` generates `Actor::spawn_create(..)`, which returns a `Spawn`.
///
/// It keeps its arguments and encodes them again for each start, so its clones can start the actor again and again.
#[must_use = "no actor is started before a system is asked to"]
pub struct Spawn<A: DistributedActor, E = Never> {
    recipe: Arc<Recipe<A, E>>,
    name: Option<Arc<str>>,
    owner: Option<Orphan>,
    timeout: Option<Duration>,
}

/// Decides what happens to an actor when its owner's node is lost.
///
/// It is then unknown whether that node still runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Orphan {
    /// The actor is stopped.
    #[default]
    Stop,
    /// The actor keeps running until it is stopped, or until the owner's node comes back and then shuts down in order.
    LeaveRunning,
}

impl<A: DistributedActor, E: Send + 'static> Spawn<A, E> {
    /// Creates the call of `M` with these arguments.
    pub fn of<M: Constructor<A, Error = E>>(args: M::Args) -> Self {
        // Arguments need not be `Sync`. Each start locks them while it encodes them.
        let args = Mutex::new(args);
        let recipe = Arc::new(Recipe::<A, E, _> {
            info: M::INFO,
            parameters: const { Parameters::of::<RequirementOf<A>, M::Args>() },
            types: constructor_types::<A, M>(),
            decode_id: M::Answer::decode_value,
            decode_error: M::Answer::decode_error,
            decode: |decoder, header| Ok(Construction::of::<M>(decode_arguments(M::INFO, decoder)?.0, header)),
            record: move |encoder: &mut <A::System as ActorSystem>::Encoder| {
                lock(&args).record(encoder)?;
                M::Answer::record_types(encoder)?;
                encoder.done()
            },
        });
        Self { recipe, name: None, owner: None, timeout: None }
    }

    /// Registers the actor under this name on its node. The start fails with `NameTaken` if another actor has the name.
    pub fn named(mut self, name: impl Into<String>) -> Self {
        self.name = Some(name.into().into());
        self
    }

    /// Ties the actor to the node that starts it.
    ///
    /// The actor is stopped when that node ends or is lost. Without an owner, it lives until it is stopped.
    pub fn owned(self) -> Self {
        self.orphan(Orphan::Stop)
    }

    /// Ties the actor to the node that starts it, and sets what happens if that node is lost.
    pub fn orphan(mut self, orphan: Orphan) -> Self {
        self.owner = Some(orphan);
        self
    }

    /// Limits how long each start may take, at most 1 h.
    ///
    /// Without it, the system's default for calls applies (10 s), or 1 h if the constructor takes a stream. A start that
    /// a method asks for never gets more time than that method has left.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }

    /// Returns the constructor's description.
    #[must_use]
    pub fn constructor(&self) -> &'static MethodInfo {
        self.recipe.info
    }

    /// Returns the name that the actor will be registered under.
    #[must_use]
    pub fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// Returns what happens if the owner's node is lost, or `None` if the actor has no owner.
    #[must_use]
    pub fn owner(&self) -> Option<Orphan> {
        self.owner
    }
}

/// For implementers of actor systems.
impl<A: DistributedActor, E: Send + 'static> Spawn<A, E> {
    /// Returns the deadline, parent and trace of a start that begins now.
    ///
    /// # Errors
    /// [`SystemError::Deadline`] if the calling method has no time left; [`SystemError::ChainTooLong`].
    pub fn open(&self, system: &A::System) -> Result<RemoteCall, SystemError> {
        let mut options = CallOptions::default();
        options.timeout = self.timeout;
        options.default_to(self.recipe.info);
        if self.recipe.parameters.can_hold_stream(self.recipe.info) {
            options.allow_for_stream(system.settings());
        }
        Ok(RemoteCall::of(options.open(system)?, Some(self.recipe.types)))
    }

    /// Records the arguments in the order that [`InvocationEncoder`] specifies.
    ///
    /// # Errors
    /// If an argument cannot be encoded.
    pub fn record(&self, encoder: &mut <A::System as ActorSystem>::Encoder) -> Result<(), FailureOf<A>> {
        (self.recipe.record)(encoder)
    }

    /// Decodes the id of the new actor.
    ///
    /// # Errors
    /// When `input` does not hold one.
    pub fn decode_id(&self, input: &mut Bytes, context: &DecodeContext) -> Result<IdOf<A>, CodecError> {
        (self.recipe.decode_id)(input, context)
    }

    /// Decodes the constructor's own error.
    ///
    /// # Errors
    /// When `input` does not hold one.
    pub fn decode_error(&self, input: &mut Bytes, context: &DecodeContext) -> Result<E, CodecError> {
        (self.recipe.decode_error)(input, context)
    }

    /// Runs the constructor on this system, with the arguments that `decoder` reads.
    ///
    /// The actor lives as long as there are local references to it. The caller is responsible for the actor's name and
    /// owner.
    ///
    /// Dropping the future cancels the constructor at its next await.
    ///
    /// # Errors
    /// The constructor's own; [`SystemError::BadArguments`], [`SystemError::Panicked`], [`SystemError::Deadline`].
    pub fn start_here(
        &self,
        system: &A::System,
        decoder: DecoderOf<A>,
        call: RemoteCall,
    ) -> BoxFuture<'static, Started<A, E>> {
        let recipe = self.recipe.clone();
        let system = system.clone();
        Box::pin(async move {
            let construction = (recipe.decode)(decoder, call.into_header()).map_err(FailureOf::<A>::from)?;
            for_caller(construction.spawn(system).await)
        })
    }

    /// Returns a call of the constructor on this system, with a copy of the arguments.
    pub(crate) fn construction(&self, system: &A::System) -> Result<Construction<A, E>, FailureOf<A>>
    where
        A::System: SpawnSystem,
    {
        let call = self.open(system)?;
        let mut encoder = system.make_invocation_encoder();
        self.record(&mut encoder)?;
        Ok((self.recipe.decode)(system.reread(encoder)?, call.into_header())?)
    }
}

impl<A: DistributedActor, E> Clone for Spawn<A, E> {
    fn clone(&self) -> Self {
        Self { recipe: self.recipe.clone(), name: self.name.clone(), owner: self.owner, timeout: self.timeout }
    }
}

impl<A: DistributedActor, E> Debug for Spawn<A, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Spawn")
            .field("constructor", &self.recipe.info.name())
            .field("name", &self.name)
            .field("owner", &self.owner)
            .field("timeout", &self.timeout)
            .finish()
    }
}

/// A constructor with its arguments.
struct Recipe<A: DistributedActor, E, R: ?Sized = Record<A>> {
    info: &'static MethodInfo,
    parameters: Parameters,
    types: MethodTypes,
    decode_id: fn(&mut Bytes, &DecodeContext) -> Result<IdOf<A>, CodecError>,
    decode_error: fn(&mut Bytes, &DecodeContext) -> Result<E, CodecError>,
    decode: Decode<A, E>,
    record: R,
}

/// Records a constructor's arguments.
type Record<A> =
    dyn Fn(&mut <<A as Callable>::System as ActorSystem>::Encoder) -> Result<(), FailureOf<A>> + Send + Sync;

/// Returns a call of a constructor with the arguments that the decoder reads.
type Decode<A, E> = fn(DecoderOf<A>, Header) -> Result<Construction<A, E>, SystemError>;

/// An actor system that can start actors on other nodes.
///
/// It is the trait behind `spawn_on`, for code that needs nothing else of a node.
pub trait SpawnSystem: ActorSystem {
    /// Identifies a node.
    type Node: Clone + Eq + Ord + Hash + Debug + Display + Send + Sync + 'static;

    /// Returns the id of this node.
    fn this_node(&self) -> Self::Node;

    /// Returns the node that an actor lives on.
    fn node_of(id: &Self::ActorId) -> Self::Node;

    /// Returns `true` if the system is shutting down or has shut down. The default returns `false`.
    ///
    /// Nothing that the shutdown would have to end may begin then.
    fn is_shutting_down(&self) -> bool {
        false
    }

    /// Reports that a topmost supervisor has failed, and that the program does not watch it. The default does nothing.
    ///
    /// Returns a function that withdraws the report. It is called if the program asks for the tree's end later.
    fn report_failed_tree(&self, _reason: &ExitReason) -> Box<dyn FnOnce() + Send> {
        Box::new(|| ())
    }

    /// Returns a decoder for an invocation that was recorded here, as if another node had received it.
    ///
    /// # Errors
    /// If something could not be encoded.
    fn reread(&self, invocation: Self::Encoder) -> Result<Self::Decoder, Self::Error>;

    /// Starts an actor on a node, which may be this one.
    ///
    /// # Errors
    /// The constructor's own error, or the system's.
    ///
    /// # Cancel safety
    /// If the future is dropped before it completes, no actor that it has started stays alive.
    fn spawn_on<A: DistributedActor<System = Self>, E: Send + 'static>(
        &self,
        node: Self::Node,
        spawn: Spawn<A, E>,
    ) -> impl Future<Output = Result<ActorRef<A>, CallError<E, Self::Error>>> + Send;
}
