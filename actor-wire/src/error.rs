//! The errors of calls: the method's own error, or the system's.

mod code;
mod returned;
mod rules;
mod text;

use std::{
    any::Any,
    error::Error,
    fmt::{self, Debug, Display},
    time::Duration,
};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub use self::{
    code::{Code, Coded},
    returned::{as_returned, returned_code},
    rules::{ErrorRules, FindCode, FindText},
    text::Unexecuted,
};
use crate::{NodeId, concealed, forms};

/// The error of a call: the method's own error, or a failure of the system.
///
/// `E` is the method's own error. It keeps its type even if the actor lives on another node. `F` is the error of the
/// actor system.
///
/// `E` needs only `Display` and `Debug`, so that `?` also works with `Result<T, String>`. So this error has no
/// `source`, and `?` loses the causes of `E`. [`with_causes`](Self::with_causes) keeps them. The text of this error includes
/// the causes of an error that prints them with `{:#}`, as `anyhow::Error` does.
///
/// A method may return the `CallError` of a call that it has made. Its caller gets that as [`Actor`](Self::Actor), and
/// never with the outcome [`NotExecuted`](Outcome::NotExecuted), because the method has run. [`flatten`](Self::flatten)
/// merges the two. An error enum with serde's derives may also hold a `CallError` in one of its variants.
///
/// Such a nested error gets the outcome `Unknown`, or becomes [`SystemError::Opaque`], which keeps only its text. So does a
/// [`SystemError`] that a method returns, plainly or inside its own error. A local caller then gets a decoded
/// copy of that error, as a remote one does. Inspect a nested call's error inside the method.
///
#[doc = include_str!("examples/call_error.md")]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallError<E = Never, F = SystemError> {
    /// The method ran and returned this error.
    Actor(E),
    /// The transport or the runtime failed. [`SystemFailure::outcome`] tells whether the method ran.
    System(F),
}

impl<E, F> CallError<E, F> {
    /// Returns an error with the text and the `source` of the method's error, or of the system's.
    ///
    /// Use it before `?` in a function that returns `anyhow::Error` or `Box<dyn Error>`. The result cannot be downcast, so match
    /// on this error first if you need its type. [`flatten`](Self::flatten) a nested one first.
    ///
    #[doc = include_str!("examples/with_causes.md")]
    pub fn with_causes(self) -> impl Error + Send + Sync + 'static
    where
        E: Into<Box<dyn Error + Send + Sync>>,
        F: Into<Box<dyn Error + Send + Sync>>,
    {
        #[derive(Debug, thiserror::Error)]
        #[error(transparent)]
        struct WithCauses(Box<dyn Error + Send + Sync>);

        WithCauses(match self {
            Self::Actor(error) => error.into(),
            Self::System(error) => error.into(),
        })
    }
}

impl<E, F> CallError<CallError<E, F>, F> {
    /// Merges the error of a call with that of the call which its method has made.
    pub fn flatten(self) -> CallError<E, F> {
        match self {
            Self::Actor(nested) => nested,
            Self::System(error) => CallError::System(error),
        }
    }
}

/// The encoded form of a `CallError` whose method has no error of its own. It has no variant that cannot exist, so its
/// structure can be described to other nodes and other languages.
#[derive(Serialize, Deserialize)]
#[serde(rename = "CallError")]
enum OnlySystem<F> {
    System(F),
}

/// Lets the error of a method contain that of a call which cannot fail by itself.
impl<F: Serialize> Serialize for CallError<Never, F> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Actor(never) => match *never {},
            Self::System(error) => OnlySystem::System(error).serialize(serializer),
        }
    }
}

impl<'de, F: Deserialize<'de>> Deserialize<'de> for CallError<Never, F> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        OnlySystem::deserialize(deserializer).map(|OnlySystem::System(error)| Self::System(error))
    }
}

impl<E: Display, F: Display> Display for CallError<E, F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Actor(error) if concealed::is_brief() => Display::fmt(error, f),
            Self::Actor(error) => {
                // With `{:#}`, some errors append their causes. Others only change their layout, which is not wanted.
                let whole = format!("{error:#}");
                let has_causes = whole.strip_prefix(&error.to_string()).is_some_and(|rest| rest.starts_with(": "));
                if has_causes { f.write_str(&whole) } else { Display::fmt(error, f) }
            }
            Self::System(error) => Display::fmt(error, f),
        }
    }
}

impl<E: Display + Debug, F: Display + Debug> Error for CallError<E, F> {}

/// Lets `?` convert a system error to the error of a call.
impl<E, F> From<F> for CallError<E, F> {
    fn from(error: F) -> Self {
        Self::System(error)
    }
}

/// Lets `?` convert the error of a call to a system error, if the method has no error of its own.
impl From<CallError> for SystemError {
    fn from(error: CallError) -> Self {
        let CallError::System(error) = error;
        error
    }
}

/// The error of a method that has no error of its own. It has no values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, thiserror::Error)]
pub enum Never {}

/// Tells whether a failed call ran.
///
#[doc = include_str!("examples/outcome.md")]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Outcome {
    /// The method did not run and will not run: it is safe to send the call again.
    NotExecuted,
    /// The method may have run, or may still run.
    Unknown,
    /// The method ran, but its reply was lost or could not be made.
    Executed,
}

/// The error type of an actor system, as opposed to the method's own error.
///
/// The local runtime reports its own failures (a stopped actor, a deadlock, ..) as a [`SystemError`]. The error type of
/// every system can be made from it.
pub trait SystemFailure: Error + From<SystemError> + Send + Sync + 'static {
    /// Tells whether the call ran.
    fn outcome(&self) -> Outcome;
}

impl SystemFailure for SystemError {
    fn outcome(&self) -> Outcome {
        SystemError::outcome(self)
    }
}

/// A failure of the transport or the runtime, as opposed to the method's own error.
///
/// The protocol fixes the set of variants: the position of a variant is its code on the wire, as listed in
/// `docs/protocol.md`.
///
#[doc = include_str!("examples/system_error.md")]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
// The traits are implemented in `returned.rs`, around these derived functions.
#[serde(remote = "Self")]
#[non_exhaustive]
pub enum SystemError {
    /// The actor has ended, or never existed. Not executed.
    UnknownActor {
        /// The id that was called, as printed. If the actor has failed or could not start, or has lost its node or its
        /// runtime, that may follow in parentheses.
        #[serde(serialize_with = "concealed::quoting")]
        actor: Box<str>,
    },
    /// The actor has no method of this name. Not executed.
    UnknownMethod {
        /// The method's mangled name.
        method: Box<str>,
    },
    /// Caller and callee disagree on the method's parameters or result. Not executed.
    SignatureMismatch {
        /// The method's mangled name.
        method: Box<str>,
        /// The signature that the caller knows.
        ours: Box<str>,
        /// The signature that the callee has.
        theirs: Box<str>,
    },
    /// The arguments could not be decoded by the callee. Not executed.
    BadArguments {
        /// The method's mangled name.
        method: Box<str>,
        /// The decoder's error.
        why: Box<str>,
    },
    /// The arguments could not be encoded by the caller. Not executed.
    Unencodable {
        /// The method's mangled name.
        method: Box<str>,
        /// The encoder's error.
        why: Box<str>,
    },
    /// A limit of the callee's node or of the actor's mailbox is reached. Not executed.
    #[doc(alias = "load_shedding")]
    Overloaded {
        /// The limit that was reached.
        what: Box<str>,
    },
    /// The node is shutting down and takes no new calls. Not executed.
    ShuttingDown,
    /// The call would wait for itself. Not executed.
    ///
    /// The actor is already running a call that led to this one, and cannot run both: it is not reentrant, or one of
    /// the two methods takes `&mut self`.
    ///
    /// Suppose that A calls B and gives up, and B goes on to call C on yet another node. If C then calls A, that may still fail
    /// in this way, although A no longer waits.
    Deadlock {
        /// The chain of calls, from the first to this one, each as `method of actor`.
        chain: Vec<String>,
    },
    /// More calls are nested than the limit allows. Not executed.
    ChainTooLong {
        /// The limit on this node.
        limit: u32,
    },
    /// The encoded arguments are longer than a message may be. Not executed.
    MessageTooLarge {
        /// Length of the encoded arguments, in bytes.
        length: u64,
        /// The limit, in bytes.
        limit: u64,
    },
    /// No connection to the node could be made. Not executed.
    Connect {
        /// The address or addresses that were tried.
        #[serde(serialize_with = "concealed::place")]
        address: Box<str>,
        /// The error of the last attempt.
        #[serde(serialize_with = "concealed::reason")]
        why: Box<str>,
    },
    /// The peer is not allowed to make this call. Not executed.
    ///
    /// The [`code`](Self::code) tells a credential that is not valid from a right that is missing.
    Unauthorized {
        /// The reason for the refusal.
        #[serde(serialize_with = "concealed::refusal")]
        why: Box<str>,
    },
    /// The node that the reference points to has restarted, and its actors are gone. Not executed.
    ///
    /// A client also assumes this if a load balancer leads it to the same wrong node 8 times in a row, and a web page after 2.
    /// Calls then fail until a `lookup` reaches the wanted node again.
    NodeReplaced {
        /// The id of the node before the restart, which the reference points to.
        old: NodeId,
        /// The id of the node that answers now.
        new: NodeId,
    },
    /// Nothing is registered under this name. Not executed.
    UnknownName {
        /// The name that was looked up.
        name: Box<str>,
    },
    /// Another actor is already registered under this name. Nothing was changed.
    NameTaken {
        /// The name.
        name: Box<str>,
    },
    /// Nothing is known about the node: no address, no session. Not executed.
    UnknownNode {
        /// The node's id.
        node: NodeId,
    },
    /// The id belongs to an actor of another type, or to one that lacks a method of a protocol. Not executed.
    WrongType {
        /// The actor's id, as printed.
        actor: Box<str>,
        /// The type that was asked for. If a method of a protocol was called, its name and ` in ` come first.
        expected: Box<str>,
    },
    /// The text is not an address, or no transport of this node supports its scheme. Not executed.
    BadAddress {
        /// The text. If it is empty, `why` is the whole message.
        #[serde(serialize_with = "concealed::quoting")]
        address: Box<str>,
        /// The reason why it cannot be used.
        #[serde(serialize_with = "concealed::quoting")]
        why: Box<str>,
    },
    /// The limits of a node contradict each other. Nothing was started.
    BadLimits {
        /// The limits that are wrong, and what they have to be.
        why: Box<str>,
    },
    /// The deadline of the call passed.
    Deadline {
        /// The time that the call was given.
        after: Duration,
        /// `NotExecuted` if the call is known not to have begun, and otherwise `Unknown`.
        outcome: Outcome,
    },
    /// The actor ended before it answered.
    ActorStopped {
        /// `NotExecuted` for a call that was queued, `Unknown` for the one that was running.
        outcome: Outcome,
    },
    /// The connection to the node was lost while the call was in flight. The method may have run.
    Network(NetworkError),
    /// The method panicked. Its actor has ended, unless it resumes after panics or each call has a clone of it.
    /// Executed.
    Panicked {
        /// The method's mangled name.
        method: Box<str>,
        /// The panic's text. A node sends it only if it is configured to.
        message: Option<Box<str>>,
    },
    /// The reply could not be decoded by the caller. Executed.
    BadReply {
        /// The method's mangled name.
        method: Box<str>,
        /// The decoder's error.
        why: Box<str>,
    },
    /// The encoded result is longer than a message may be, or cannot be encoded at all. Executed.
    ReplyTooLarge {
        /// Length of the encoded result, in bytes.
        length: u64,
        /// The limit, in bytes. It is 0 if the actor's node has no memory left for replies.
        limit: u64,
    },
    /// The method's own error, as text, because its node does not send the error's type. Executed.
    Opaque {
        /// The error, as displayed by its node.
        #[serde(serialize_with = "concealed::quoting")]
        text: Box<str>,
    },
    /// The caller cancelled the call before it had ended. The method may have run.
    Cancelled,
    /// The node has no such constructor, so the actor cannot be started there. Not executed.
    UnknownConstructor {
        /// The constructor's mangled name.
        constructor: Box<str>,
        /// The node that was asked.
        node: NodeId,
        /// The constructors that the node has instead, and the program that it runs.
        why: Box<str>,
    },
    /// The actor was created, but its method under `#[on_start]` failed. Executed.
    StartFailed {
        /// The reason and its causes, in words.
        #[serde(serialize_with = "concealed::exit_reason")]
        why: Box<str>,
    },
    /// The actor's state could not be loaded from its store, or a change could not be saved there.
    Storage {
        /// The actor, as its type and its key.
        actor: Box<str>,
        /// The reason, in words.
        #[serde(serialize_with = "concealed::reason")]
        why: Box<str>,
        /// `NotExecuted` if the call has had no effect. `Unknown` if the store may have saved the change, or if the method has
        /// run and is `async` or has sent a message.
        outcome: Outcome,
    },
    /// A service that speaks another protocol has failed, or an interceptor or a hook has panicked.
    ///
    /// It is also the error of an entity's method that is `async` or has sent a message, if the entity has refused its change, as
    /// for a full outbox. Its code is then [`Aborted`](Code::Aborted).
    Service {
        /// The method's mangled name.
        method: Box<str>,
        /// The service's own words, or what has panicked.
        #[serde(serialize_with = "concealed::reason")]
        why: Box<str>,
        /// `Unknown`, unless the service tells whether the method ran.
        outcome: Outcome,
    },
    /// The actor may exist, but it does not run on the node that was asked. Not executed.
    WrongNode {
        /// The actor's id, as printed.
        actor: Box<str>,
        /// What the node knows of the actor's place.
        why: Box<str>,
    },
}

impl Error for SystemError {}

impl SystemError {
    /// Returns `true` if the error may mean that the actor runs elsewhere now, or will soon be back.
    #[must_use]
    pub fn may_have_moved(&self) -> bool {
        matches!(
            self,
            Self::UnknownActor { .. }
                | Self::WrongNode { .. }
                | Self::ActorStopped { .. }
                | Self::Connect { .. }
                | Self::Network(_)
                | Self::NodeReplaced { .. }
                | Self::ShuttingDown
                | Self::UnknownNode { .. }
        )
    }

    /// Tells whether the call ran.
    #[must_use]
    pub fn outcome(&self) -> Outcome {
        match self {
            Self::Deadline { outcome, .. }
            | Self::ActorStopped { outcome }
            | Self::Storage { outcome, .. }
            | Self::Service { outcome, .. } => *outcome,
            Self::Network(_) | Self::Cancelled => Outcome::Unknown,
            Self::Panicked { .. }
            | Self::BadReply { .. }
            | Self::ReplyTooLarge { .. }
            | Self::Opaque { .. }
            | Self::StartFailed { .. } => Outcome::Executed,
            // No catch-all: a new variant has to state its outcome.
            Self::UnknownActor { .. }
            | Self::WrongNode { .. }
            | Self::UnknownMethod { .. }
            | Self::SignatureMismatch { .. }
            | Self::BadArguments { .. }
            | Self::Unencodable { .. }
            | Self::Overloaded { .. }
            | Self::ShuttingDown
            | Self::Deadlock { .. }
            | Self::ChainTooLong { .. }
            | Self::MessageTooLarge { .. }
            | Self::Connect { .. }
            | Self::Unauthorized { .. }
            | Self::NodeReplaced { .. }
            | Self::UnknownName { .. }
            | Self::NameTaken { .. }
            | Self::UnknownNode { .. }
            | Self::WrongType { .. }
            | Self::BadAddress { .. }
            | Self::BadLimits { .. }
            | Self::UnknownConstructor { .. } => Outcome::NotExecuted,
        }
    }

    /// Returns the pause after which the caller may try again, if an interceptor has rejected the call with `Rejection::too_many`.
    #[must_use]
    pub fn retry_after(&self) -> Option<Duration> {
        forms::pause_in(self)
    }

    /// Returns the name of the variant, for statistics.
    #[doc(hidden)]
    #[must_use]
    pub fn variant_name(&self) -> &'static str {
        macro_rules! name {
            ($($variant:ident)*) => { match self { $(SystemError::$variant { .. } => stringify!($variant),)* } };
        }
        name! {
            ActorStopped BadAddress BadArguments BadLimits BadReply Cancelled ChainTooLong Connect Deadline Deadlock
            MessageTooLarge NameTaken Network NodeReplaced Opaque Overloaded Panicked ReplyTooLarge Service ShuttingDown
            SignatureMismatch StartFailed Storage Unauthorized Unencodable UnknownActor UnknownConstructor UnknownMethod
            UnknownName UnknownNode WrongNode WrongType
        }
    }

    /// Returns the error for a call of an ended actor. The wire has no field for the `cause`, so it follows the id.
    #[doc(hidden)]
    pub fn ended_because(actor: &dyn fmt::Display, cause: &dyn fmt::Display) -> Self {
        Self::UnknownActor { actor: format!("{actor} ({cause})").into() }
    }

    /// Returns this error for a call that has partly run. If it says `NotExecuted`, it becomes `Unknown` or `Opaque`.
    #[doc(hidden)]
    pub fn after_execution(mut self) -> Self {
        if let Self::Deadline { outcome, .. }
        | Self::ActorStopped { outcome }
        | Self::Storage { outcome, .. }
        | Self::Service { outcome, .. } = &mut self
            && *outcome == Outcome::NotExecuted
        {
            *outcome = Outcome::Unknown;
        }
        if self.outcome() == Outcome::NotExecuted { Self::Opaque { text: self.to_string().into() } } else { self }
    }
}

/// The connection to a node was lost while it was in use.
///
#[doc = include_str!("examples/network_error.md")]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub struct NetworkError {
    node: NodeId,
    #[serde(serialize_with = "concealed::quoting")]
    why: Box<str>,
}

impl NetworkError {
    /// Creates the error for a lost connection to `node`. The sentence `why` gives the reason.
    #[must_use]
    pub fn new(node: NodeId, why: impl Into<Box<str>>) -> Self {
        Self { node, why: why.into() }
    }

    /// Creates the error of an actor system that cannot reach an actor, although no connection was lost.
    #[doc(hidden)]
    #[must_use]
    pub fn without_node(why: impl Into<Box<str>>) -> Self {
        Self::new(NO_NODE, why)
    }

    /// Returns the node whose connection was lost.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// Returns `false` for an error [without a node](Self::without_node).
    #[doc(hidden)]
    #[must_use]
    pub fn has_node(&self) -> bool {
        self.node != NO_NODE
    }
}

impl Display for NetworkError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.has_node() {
            write!(f, "the connection to node {} was lost: ", self.node)?;
        }
        f.write_str(&self.why)
    }
}

/// The node of a [`NetworkError`] without one. Real ids are random or counted up, so none is this close to the top.
const NO_NODE: NodeId = NodeId::from_bits(u128::MAX - 0x6e6f_6e65);

/// Converts a system's own error to a [`SystemError`].
pub fn system_error<F: SystemFailure>(error: &F) -> SystemError {
    match (error as &dyn Any).downcast_ref::<SystemError>() {
        Some(error) => error.clone(),
        None => SystemError::Opaque { text: error.to_string().into() },
    }
}

#[cfg(test)]
mod tests;
