//! A protocol that is declared once, for every actor system.

use std::io;

use distributed_actor::{ActorRef, CallError, Context, Node, distributed_actor, system::ActorSystem};

/// Counts. `dyn Counter` is the protocol on a [`Node`], and `dyn Counter<S>` the one on the system `S`.
#[distributed_actor(system = S)]
pub trait Counter<S: ActorSystem = Node> {
    /// Adds to the count, and returns it.
    fn add(&mut self, amount: u64) -> io::Result<u64>;

    /// Returns the id of the actor, as text.
    fn who(&self, #[ctx] ctx: &Context<Self>) -> String {
        ctx.id().to_string()
    }

    /// Adds the count to another counter, and returns that one's count.
    async fn pour(&mut self, into: ActorRef<dyn Counter<S>>) -> Result<u64, String>;
}

/// Adds 1 twice. This client works on every system that can encode the protocol's types.
///
/// # Errors
/// If a call fails.
pub async fn add_two<S>(counter: &ActorRef<dyn Counter<S>>) -> Result<u64, CallError<io::Error, S::Error>>
where
    S: ActorSystem<Requirement: CounterCodec<S>>,
{
    counter.add(1).await?;
    counter.add(1).await
}
