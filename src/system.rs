#[cfg(feature = "protobuf")]
pub use actor_core::Protobuf;
pub use actor_core::{
    ActorIdentity, ActorSystem, AnyLocal, AnyRef, Arguments, As, BoxFuture, CallHeader, CallResult, CallScope,
    Callable, ChainLink, Codec, Constructed, Constructor, ConstructorEntry, Decide, DecodeContext, DecodeLimits,
    DecoderOf, DistributedActor, EncodeBuffer, EntitySystem, Entry, FailureOf, Forward, HandlerOf, Hold, IdOf,
    InvocationDecoder, InvocationEncoder, LinkSignal, Local, Method, MethodInfo, MethodList, OnceNumbers, Orphan,
    Overflowed, Pace, Parameter, Peer, Permit, Postcard, Protocol, ProtocolContext, Proxy, ReminderHandler, RemoteCall,
    Reply, RequirementOf, RestartableActor, ResultHandler, Returned, Schema, Segments, Settings, Spawn, SpawnSystem,
    Started, Statistics, Target, TerminationHandler, ThrownOf, TraceParent, Transform, ValueOf, WeakAnyLocal,
    WeakLocal, encode_result, execute_distributed_target, reserve, shutdown, spawn, spawn_cloned, spawn_pool,
    spawn_with, try_spawn_with,
};
pub use actor_transport::Foreign;
