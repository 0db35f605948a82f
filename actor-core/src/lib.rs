//! Actors, references, calls and actor systems, and the runtime that runs actors in one process.
//!
//! This crate has no sockets, no network protocol and no cluster code. Applications depend on the facade crate,
//! `distributed-actor`, which re-exports everything here. To write your own actor system, this crate is all you need.

#![cfg_attr(docsrs, feature(doc_cfg))]

mod call;
mod cell;
mod context;
mod durable;
mod intercept;
mod lifecycle;
mod restartable;
mod scheduler;
mod servers;
mod statistics;
mod streams;
mod sync;
mod system;
mod tidy_list;

pub use actor_macros::{distributed, distributed_actor};
/// A byte string. As a whole argument or result, it is sent without a copy from 2 KiB on.
pub use bytes::Bytes;

#[cfg(feature = "protobuf")]
pub use self::call::proto_ref::ProtoRef;
#[cfg(feature = "entities")]
pub use self::durable::{
    reading::Place,
    storage::{HeldReply, Storage},
    stored::spawn_stored,
};
pub use self::{
    call::{
        Call,
        cast::Cast,
        forward::{AnyRef, Forward, MethodList},
        group::{Group, broadcast},
        has_budget,
        reference::{ActorRef, WeakRef},
    },
    cell::{
        any_local::execute_distributed_target,
        once::{OnceKey, OnceNumbers, OnceReply, PostMark, PostNumber, Repeat},
        ties::Tie,
    },
    context::{
        cancel::CancelToken,
        error_type::ErrorType,
        frame::{in_actor, in_start_of_singleton},
        peer::Peer,
        scope::CallScope,
        trace::TracePropagator,
    },
    durable::{
        entity_context::{EntitySystem, Posting},
        exactly_once::ExactlyOnce,
        pending_change::PendingChange,
        post::{Effects, Post, PostAddress, Signature, StoredValues},
        query::{Followed, LiveSystem, Query, Subscribing},
        reminders::ReminderTime,
        replies::OnReply,
    },
    intercept::{ended::Ended, intercepted::Intercepted, interceptor::Interceptor, rejection::Rejection},
    lifecycle::{
        construct::{ConstructorEntry, Pace, Started},
        context::Caller,
        hooks::{Monitor, ReminderHandler, TerminationHandler},
        inputs::Attachment,
        main_backlog::await_backlog_at_end,
        options::{Decide, Overflow, Overflowed, SpawnOptions, Transform},
        reserved::{Reserved, reserve},
        shutdown::shutdown,
        spawn::{spawn, spawn_singleton, spawn_with, try_spawn_with},
        start::{Orphan, Spawn, SpawnSystem},
        timers::Timer,
    },
    restartable::RestartableActor,
    scheduler::{
        calendar::{calendar_distance, calendar_time},
        dispatcher::Dispatcher,
        next_task::wake_later,
        settings::Settings,
        yielding::yield_now,
    },
    servers::{
        cloning::{spawn_cloned, spawn_cloned_with},
        worker_pool::{spawn_pool, spawn_pool_with},
    },
    statistics::{
        CallSide, Calling, ChildReport, DescribeSupervisor, DurationTotals, ExitEvent, FailureEvent, FlowTotals,
        HangingMethod, LATENCY_BOUNDS, LATENCY_BUCKETS, Measured, MethodTotals, Shown, Statistics, SupervisorReport,
        Supervisors,
        actor_state::{ActorState, RunningCall, WaitingJob},
    },
    streams::stream_end::serve_pull,
    system::{
        ActorSystem, AnyLocal, Callable, Context, DecoderOf, DistributedActor, Ending, Entry, FailureOf, HandlerOf,
        Hold, IdOf, Local, Proxy, RequirementOf, Target, WeakAnyLocal, WeakLocal,
        cloned_server::ClonedServer,
        constructor::{Constructed, Constructor},
        delegated::Delegated,
        encoding::encode_result,
        link_signal::LinkSignal,
        main_backlog::MainBacklog,
        method::{CallResult, DeclaredOf, Method, Returned, ThrownOf, ValueOf},
        presence::Presence,
        protocol::{Protocol, ProtocolContext},
        remote_call::{CallHeader, IncomingCall, RemoteCall},
        termination::Termination,
    },
};
#[doc(hidden)]
pub use self::{
    call::{erased_ref::ErasedRef, start_joins::StartJoins},
    cell::{
        mailbox::KEPT_LENGTH_MAX,
        overload::{OverloadedActor, overloaded_actors},
    },
    context::{
        frame::in_method,
        header::Header,
        inherited::Inherited,
        own_error::OwnError,
        wait_recording::{await_end, await_request},
        waits::Waits,
    },
    lifecycle::{
        draining::await_ready_work,
        options::options_of_child,
        shutdown::{Shutdown, ShutdownSteps, await_stopped},
    },
    scheduler::{
        budget::poll_without_budget,
        coarse_clock::wake_watchdog,
        next_task::{have_methods_ended, holds_wakes, release_woken_task, wake_after_methods},
        pool::RoundsLook,
        round::{look_at_rounds, run_ready_actors},
        tick::{next_tick, tick_now},
        woken_queue::{KeyWaker, WokenQueue},
    },
    servers::worker_pool::WorkerFactory,
    system::{
        Incoming,
        any_result::{AnyResult, Awaited, AwaitedResult, typed as typed_result},
        dead_letter_log::DeadLetterLog,
        instance::find_instance_method,
        internals::{Internals, StopTime},
        kind::{former_kind_of, kind_of},
    },
    tidy_list::push_and_tidy,
};
#[cfg(feature = "protobuf")]
pub use actor_wire::Protobuf;
pub use actor_wire::{
    ActorId, ActorIdentity, Arguments, As, BoxFuture, CallError, Cause, ChainLink, Code, Codec, CodecError, Coded,
    DeadLetter, DecodeContext, DecodeLimits, DecodeMemory, EncodeBuffer, Exit, ExitReason, Follows, InvocationDecoder,
    InvocationEncoder, LogLimit, LogLine, Member, MethodInfo, MethodSchema, MethodTypes, Mismatch, NetworkError, Never,
    NodeId, OnceId, OneLine, Outcome, Parameter, ParseIdError, ParseTraceParentError, Pauses, Permit, Postcard, Reply,
    ResultHandler, Results, Schema, Segments, Shape, SystemError, SystemFailure, Terminated, TextError, TraceParent,
    Trial, Via, catch_panic, later,
};
#[doc(hidden)]
pub use actor_wire::{Credential, EntityNames, NameTable};

/// Items with which a node is watched. Do not use them directly.
#[doc(hidden)]
#[cfg(not(target_family = "wasm"))]
pub mod __watchdog {
    pub use crate::scheduler::watchdog::{Finding, Watched, forget, wake_worker, watch};
}

#[doc(hidden)]
pub use scheduler::running_method::RunningMethod;

/// Items with which a node runs interceptors. Do not use them directly.
#[doc(hidden)]
pub mod __intercept {
    pub use crate::intercept::{
        interception::{Attempt, Directory, InterceptedCall, Interception, Observer, Step, TargetName, Waiting},
        interceptor::{InterceptingSystem, Interceptors},
        record::Repeats,
    };
}

/// Items with which a node adds to the spans of calls. Do not use them directly.
#[doc(hidden)]
pub mod __spans {
    pub use crate::system::spans::{interceptors_span, mark_current, note_refusal, note_unsent, span_of_method};
}

/// Items with which a stream travels on other systems than a node. Do not use them directly.
#[doc(hidden)]
pub mod __streams {
    pub use crate::streams::{
        reader::{DecodedItems, StreamReader},
        sending::{is_in_message, is_sending, send_stream},
        source::{ItemSource, ItemWriter},
    };
}

/// Items with which gateways pass JSON. Do not use them directly.
#[doc(hidden)]
pub mod __json {
    pub use actor_wire::{JsonForms, Piece};

    #[cfg(feature = "keys")]
    pub use crate::call::fingerprint::stable_hash;
    pub use crate::call::forward::AnyError;
}

/// Items that the code generated by `#[distributed_actor]` refers to. Do not use them directly.
#[doc(hidden)]
pub mod __macro {
    pub use actor_macros::distributed_actor;
    pub use inventory;

    pub use crate::{
        __error_form as error_form, __error_rules as error_rules, __find_protocols as find_protocols,
        __local_error_form as local_error_form, ActorRef, ActorSystem, As, BoxFuture, Call, Callable, Codec,
        Constructed, Constructor, ConstructorEntry, Context, DeclaredOf, Delegated, DistributedActor, Entry,
        ExitReason, Forward, IdOf, Method, MethodInfo, MethodList, Never, Parameter, Postcard, Proxy, Reply,
        RequirementOf, Returned, Spawn, SystemError, Target, Terminated,
        call::{
            extension::{
                Extended, Extension, ExtensionLength, Joined, NoExtension, NoOwnImpl, OwnImplInfo, assert_extends,
            },
            reference::Reference,
        },
        cell::{
            Downcast,
            implementation::{
                AnyImplementation, EmptySlot, FilledSlot, ImplSlot, Implementation, RegisteredImplementation,
                has_generic_protocols, implements_protocols, remote_methods_of,
            },
        },
        durable::{
            query::{Following, NotFollowing},
            replies::{AnyReplyEntry, OnReply, ReplyEntry, ReplyMethod},
        },
        lifecycle::{
            construct::RegisteredConstructor,
            hooks::{ReminderHandler, StartOutcome, TerminationHandler},
            interface::{Inherits, Interface, InterfaceOf, TypedMethods},
        },
        system::{
            FindProtocols, LendOf, Message, Open, StopHookForm,
            answer::{Answer, Declares, MaybeFuture, NotFuture, answer},
            assertions::{
                Carried, Check, Checked, CodecOf, ContextParameter, PutDistributedOnTheMethod, ReentrantState,
                RequirementIn, SharedState, assert_new_name, assert_only_impl, assert_own_impl, assert_state, copied,
                copied_slice,
            },
            bare::{
                BareActor, Flag, Mark, Marked, NotMarked, Numbered, NumberedExtension, NumberedOwnImpl, NumberedPart,
                OwnImpl, Select,
            },
            bounds::{HidesUnit, Implies, ImpliesCodec, Keeps, NamesType, OrUnit, Serde, same_type},
            chain::{
                Chain, ContextKind, Failed, KindOf, Names, NoParts, OnActor, OnObject, Part, Parts, Slot, Supertrait,
                View, Viewed,
            },
            cloned_server::TakesSharedSelf,
            error_form::{AnyValue, Forms, InForm, NoForm, ReplyOf, first_form},
            error_rules::{ErrorTraits, NoTrait, default_code, first_function},
            instance::{Instance, instance},
            kind::{MaybeStored, NotStored, StoredType},
            local_method::{LocalArguments, LocalReply, LocalValue},
            method::{Resumed, Unopened, lend},
            methods_of,
            packed::{Packed, Packing, is_short},
            protocol::{
                Implements, IsProtocol, MaybeProtocol, NotProtocol, Protocol, ProtocolContext, ProtocolSlot, Reachable,
                Sharing, SupertraitOf, interleaves, lend_for, own_context, share, sharing,
            },
            thread_safety::{AssumedSend, SendActor, SendSyncSystem},
        },
    };
    pub use actor_wire::{ErrorRules, MethodParts, NotResult, Probe, Registered};
}
