//! The traits and types for an actor system of your own.
//!
//! Programs that use [`Node`] rarely need them. Implement [`ActorSystem`] if calls must use an existing wire protocol, other
//! ids or another encoding. For another kind of connection, a [`Transport`] is much less work.
//!
//! # Items by topic
//! | topic | items |
//! |---|---|
//! | the system and its ids | [`ActorSystem`], [`ActorIdentity`], [`Settings`], [`Statistics`] |
//! | spawning and ending actors | [`spawn`], [`spawn_with`], [`try_spawn_with`], [`spawn_cloned`], [`spawn_cloned_with`], [`ClonedServer`], [`spawn_pool`], [`spawn_pool_with`], [`reserve`], [`shutdown`] |
//! | local actors | [`Local`], [`AnyLocal`], [`WeakLocal`], [`WeakAnyLocal`] |
//! | sending a call | [`InvocationEncoder`], [`RemoteCall`], [`CallHeader`] |
//! | receiving a call | [`InvocationDecoder`], [`execute_distributed_target`], [`ResultHandler`], [`encode_result`], [`Permit`] |
//! | the origin of a call | [`CallScope`], [`ChainLink`], [`Peer`], [`TraceParent`] |
//! | encodings | [`Codec`], [`Postcard`], [`Protobuf`], [`ProtoRef`], [`EncodeBuffer`], [`Segments`], [`DecodeContext`], [`DecodeLimits`], [`Schema`] |
//! | remote references, links and streams | [`Hold`], [`LinkSignal`], [`serve_pull`] |
//! | starting actors on other nodes | [`SpawnSystem`], [`Spawn`], [`Started`], [`Orphan`], [`Constructor`], [`Constructed`], [`ConstructorEntry`], [`Pace`] |
//! | restarts and entities | [`RestartableActor`], [`EntitySystem`], [`OnceNumbers`] |
//! | full mailboxes | [`Overflowed`], [`Decide`], [`Transform`] |
//! | gateways to other protocols | [`AnyRef`], [`MethodList`], [`Forward`], [`Foreign`] |
//! | actors, as the macro describes them | [`DistributedActor`], [`Callable`], [`Proxy`], [`Target`], [`Protocol`], [`ProtocolContext`], [`TerminationHandler`], [`ReminderHandler`] |
//! | methods, as the macro describes them | [`Method`], [`MethodInfo`], [`Parameter`], [`Arguments`], [`Reply`], [`As`], [`Entry`] |
//! | aliases for the types of a system | [`IdOf`], [`FailureOf`], [`RequirementOf`], [`DecoderOf`], [`HandlerOf`] |
//! | aliases for results | [`CallResult`], [`Returned`], [`ValueOf`], [`ThrownOf`], [`BoxFuture`] |
//!
//! [`Node`]: crate::Node
//! [`Transport`]: crate::transport::Transport

pub use actor_core::{
    ActorIdentity, ActorSystem, AnyLocal, AnyRef, Arguments, As, BoxFuture, CallHeader, CallResult, CallScope,
    Callable, ChainLink, ClonedServer, Codec, Constructed, Constructor, ConstructorEntry, Decide, DecodeContext,
    DecodeLimits, DecoderOf, DistributedActor, EncodeBuffer, EntitySystem, Entry, FailureOf, Forward, HandlerOf, Hold,
    IdOf, InvocationDecoder, InvocationEncoder, LinkSignal, Local, Method, MethodInfo, MethodList, OnceNumbers, Orphan,
    Overflowed, Pace, Parameter, Peer, Permit, Postcard, Protocol, ProtocolContext, Proxy, ReminderHandler, RemoteCall,
    Reply, RequirementOf, RestartableActor, ResultHandler, Returned, Schema, Segments, Settings, Spawn, SpawnSystem,
    Started, Statistics, Target, TerminationHandler, ThrownOf, TraceParent, Transform, ValueOf, WeakAnyLocal,
    WeakLocal, encode_result, execute_distributed_target, reserve, serve_pull, shutdown, spawn, spawn_cloned,
    spawn_cloned_with, spawn_pool, spawn_pool_with, spawn_with, try_spawn_with,
};
#[cfg(feature = "protobuf")]
pub use actor_core::{ProtoRef, Protobuf};
pub use actor_node::Foreign;
