//! Runs actors in this process.
//!
//! Each actor has a cell, the `ActorCell`, which keeps its state behind a mailbox. An idle actor has no task. A short
//! call runs on the caller's own task. All other work is an *activity*: it waits for the actor's turn in a *round*, a
//! task that runs ready actors one after the other. A method that has to wait for something gets a task of its own.

// Each file uses only files of its own group and of the groups above it.

// Jobs, and the mailbox that they wait in.
mod delegating;
mod estimate;
mod execute;
mod job;
mod mailbox;
mod shared;

// Threads that run actors.
mod dispatcher;
mod main_task;
mod round;

// What an actor can have.
mod end_listeners;
mod hooks;
mod options;
mod restart_state;
mod start_gate;
mod storage;

// One actor, and how it runs.
mod activity;
mod actor_cell;
mod any_local;
mod counting;
mod implementation;
mod interleaving;
mod links;
mod local_actor;
mod look;
mod message;
mod moved;
mod running_job;
mod scheduling;
mod stored;

// Starts actors, and starts them again.
mod construct;
mod restartable;
mod spare;
mod spawn;
mod start;

// What a method can ask its context for.
mod reminders;
mod tasks;
mod timers;

#[cfg(all(test, loom))]
mod loom_tests;

pub use self::{
    any_local::execute_distributed_target,
    construct::{ConstructorEntry, Pace, RegisteredConstructor, Started},
    dispatcher::Dispatcher,
    hooks::{Monitor, ReminderHandler, StartOutcome, TerminationHandler},
    implementation::{EmptySlot, FilledSlot, ImplSlot, Implementation, RegisteredImplementation, implements_protocols},
    options::{Decide, Overflow, Overflowed, SpawnOptions, Transform},
    reminders::{ReminderTime, calendar_time},
    restartable::RestartableActor,
    round::run_ready_actors,
    shared::lend,
    spawn::{spawn, spawn_with, try_spawn_with},
    start::{Orphan, Spawn, SpawnSystem},
    storage::{HeldReply, Storage},
    stored::spawn_stored,
    timers::Timer,
};
