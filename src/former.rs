//! Programs that use these paths and names continue to compile. New names do not belong here.

pub use actor_core::ConnectionLost;
use actor_core::TerminationHandler;
pub use actor_core::{
    ActorIdentity, ActorSystem, AnyLocal, Arguments, As, BoxFuture, CallResult, CallScope, Callable, Cause, ChainLink,
    Codec, CodecError, Constructed, Constructor, ConstructorEntry, Decide, DecodeContext, DecodeLimits, DecoderOf,
    DistributedActor, EncodeBuffer, Entry, FailureOf, HandlerOf, Hold, IdOf, InvocationDecoder, InvocationEncoder,
    LinkSignal, Local, Method, MethodInfo, Never, Orphan, Pace, Parameter, ParseIdError, ParseTraceParentError, Peer,
    Postcard, Proxy, RemoteCall, Reply, RequirementOf, ResultHandler, Returned, Segments, Settings, Spawn, SpawnSystem,
    Started, SystemFailure, Target, ThrownOf, ValueOf, WeakAnyLocal, WeakLocal, execute_distributed_target, spawn,
    spawn_with, try_spawn_with,
};
pub use actor_transport::{
    Connection, ErrorPolicy, IntoAddress, LimitsError, Listener, PeerIdentity, PeerInfo, Proof, Receiver, Refusal,
    RefusedConnection, RefusedReason, Sender, SessionStats, Transport, TransportError, stream_connection,
};
#[cfg(feature = "memory")]
pub use transport_memory::MemoryTransport;
#[cfg(all(feature = "quic", not(target_family = "wasm")))]
pub use transport_quic::QuicTransport;
#[cfg(all(feature = "tcp", not(target_family = "wasm")))]
pub use transport_tcp::TcpTransport;
#[cfg(all(feature = "tls", not(target_family = "wasm")))]
pub use transport_tls::TlsTransport;
#[cfg(all(feature = "unix", unix))]
pub use transport_unix::UnixTransport;
#[cfg(all(feature = "websocket", not(target_family = "wasm")))]
pub use transport_websocket::WebSocketTransport;

// No `pub use .. as ..`: the compiler would show the former names in its errors.

/// The former name of [`Dispatcher`](actor_core::Dispatcher).
pub type Locality = actor_core::Dispatcher;

/// The former name of [`RestartableActor`](actor_core::RestartableActor).
pub type Keeper<A> = actor_core::RestartableActor<A>;

/// The former name of [`TerminationHandler`].
pub trait HearsOfEnds: TerminationHandler {}

impl<A: TerminationHandler> HearsOfEnds for A {}
