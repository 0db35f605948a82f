//! The life of an actor: its context, start, hooks, timers, links, restart and end.

pub(crate) mod construct;
pub(crate) mod context;
pub(crate) mod draining;
pub(crate) mod hooks;
pub(crate) mod inputs;
pub(crate) mod interface;
pub(crate) mod kill;
pub(crate) mod link;
pub(crate) mod main_task;
pub(crate) mod options;
pub(crate) mod reserved;
pub(crate) mod restart_state;
pub(crate) mod shutdown;
pub(crate) mod spawn;
pub(crate) mod start;
pub(crate) mod start_gate;
pub(crate) mod stop_order;
pub(crate) mod tasks;
pub(crate) mod timers;
