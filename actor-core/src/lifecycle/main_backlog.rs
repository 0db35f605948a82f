//! Lets an orderly end wait for the messages that an actor's main task has been handed.

use crate::{BoxFuture, Callable, Context};

/// Lets a shutdown and a supervisor's final stop wait for work that waits outside this actor's mailbox. For crates whose actors pass
/// their messages to a [main task](Context::spawn_main).
///
/// `accepted` returns a future that completes when the work that there is now has been done, or `None` if there is none. Only the
/// first call for a state has an effect.
pub fn await_backlog_at_end<A: ?Sized + Callable>(
    context: &Context<A>,
    accepted: impl Fn() -> Option<BoxFuture<'static, ()>> + Send + Sync + 'static,
) {
    context.shared().main_backlog.get_or_init(|| Box::new(accepted));
    if let Some(me) = context.me.0.upgrade() {
        me.show_context(context.shared());
    }
}
