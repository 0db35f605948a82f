//! The life of an actor: its context, start, hooks, timers, links, restart and end.
//!
//! | topic | files |
//! |---|---|
//! | spawning, and references that exist before their actors | `spawn.rs`, `options.rs`, `reserved.rs` |
//! | constructors, also for other nodes | `start.rs`, `construct.rs` |
//! | what a method asks of its context | `context.rs` |
//! | the start hook, monitors and links | `hooks.rs`, `link.rs` |
//! | streams, futures and timers that call an actor | `inputs.rs`, `timers.rs`, `owed_input.rs` |
//! | tasks that end with their actor | `tasks.rs`, `main_task.rs`, `main_backlog.rs` |
//! | what restarts and pools share | `restart_state.rs`, `start_gate.rs` |
//! | ending an actor at once | `kill.rs` |
//! | the stages of a shutdown, how it follows the accepted work, and its order | `shutdown.rs`, `draining.rs`, `stop_order.rs` |
//! | the methods, constructors and state on which other versions depend | `interface.rs` |

pub(crate) mod construct;
pub(crate) mod context;
pub(crate) mod draining;
pub(crate) mod hooks;
pub(crate) mod inputs;
pub(crate) mod interface;
pub(crate) mod kill;
pub(crate) mod link;
pub(crate) mod main_backlog;
pub(crate) mod main_task;
pub(crate) mod options;
mod owed_input;
pub(crate) mod reserved;
pub(crate) mod restart_state;
pub(crate) mod shutdown;
pub(crate) mod spawn;
pub(crate) mod start;
pub(crate) mod start_gate;
pub(crate) mod stop_order;
pub(crate) mod tasks;
pub(crate) mod timers;
