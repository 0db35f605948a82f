//! Supervision trees: supervisors start actors, restart them when they crash, and escalate when restarts do not help.
//!
//! This crate knows nothing about nodes or wire formats. It reaches the outside world only through the methods of
//! `actor_core::SpawnSystem`. Users depend on the facade crate, `distributed-actor`, which re-exports everything here
//! under the feature `supervision`.

mod actor_group;
mod added;
mod builder;
mod child;
mod child_driver;
mod child_entry;
mod commands;
mod dynamic;
mod engine;
mod error;
mod factory;
mod intensity;
mod lifecycle;
mod local;
mod named;
mod nested;
mod owner;
mod picture;
mod policy;
mod recipe;
mod remote;
mod report;
mod shared;
mod shown;
mod siblings;
mod start;
mod stopping;
mod supervisor;
mod time_limit;
mod tree;

pub use self::{
    actor_group::{ActorGroup, ActorGroupBuilder, Members, Notice, NoticeKind},
    builder::SupervisorBuilder,
    child::{Child, IntoChild},
    dynamic::DynamicBuilder,
    error::{ChildError, StartError},
    owner::TreeOwner,
    policy::{AutoShutdown, Backoff, Queued, Restart, Shutdown, Strategy},
    recipe::IntoActor,
    report::{ChildCount, ChildInfo, ChildState},
    siblings::Siblings,
    supervisor::{SupervisionSystem, Supervisor, SupervisorCodec, SupervisorMethods},
    tree::Tree,
};
