//! Lets an orderly end wait for the messages that an actor's main task has been handed.

use std::sync::Arc;

use crate::{Callable, Context, MainBacklog};

/// Lets a shutdown and a supervisor's final stop wait for work that waits outside this actor's mailbox. For crates whose actors pass
/// their messages to a [main task](Context::spawn_main).
///
/// Only the first call for a state has an effect.
pub fn await_backlog_at_end<A: ?Sized + Callable>(context: &Context<A>, backlog: Arc<dyn MainBacklog>) {
    context.shared().main_backlog.get_or_init(|| backlog);
    if let Some(me) = context.me.0.upgrade() {
        me.show_context(context.shared());
    }
}
