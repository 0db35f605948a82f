//! The protocols that the page and its server share.

use distributed_actor::{ActorRef, Context, distributed_actor};

/// The server's side.
#[distributed_actor]
pub trait Room {
    /// Has all further lines shown on this screen.
    fn join(&mut self, screen: ActorRef<dyn Screen>);

    /// Shows a line on all screens. Fails if the call has no user.
    fn say(&mut self, #[ctx] ctx: &Context<Self>, text: String) -> Result<(), String>;
}

/// The page's side.
#[distributed_actor]
pub trait Screen {
    /// Adds a line to the page.
    fn show(&self, line: String);
}
