//! Actors that implement the protocol of `counter-api`.

use std::{io, marker::PhantomData};

use counter_api::{Counter, CounterCodec};
use distributed_actor::{ActorRef, distributed_actor, system::ActorSystem};

/// A counter for every actor system.
pub struct Tally<S> {
    count: u64,
    system: PhantomData<S>,
}

impl<S> Default for Tally<S> {
    fn default() -> Self {
        Self { count: 0, system: PhantomData }
    }
}

#[distributed_actor(system = S)]
impl<S: ActorSystem<Requirement: CounterCodec<S>>> Tally<S> {}

#[distributed_actor(system = S)]
impl<S: ActorSystem<Requirement: CounterCodec<S>>> Counter<S> for Tally<S> {
    fn add(&mut self, amount: u64) -> io::Result<u64> {
        self.count = self.count.checked_add(amount).ok_or(io::ErrorKind::StorageFull)?;
        Ok(self.count)
    }

    async fn pour(&mut self, into: ActorRef<dyn Counter<S>>) -> Result<u64, String> {
        into.add(self.count).await.map_err(|error| error.to_string())
    }
}

/// An actor on a node that implements no protocol in this crate.
pub struct Meter(pub u64);

#[distributed_actor]
impl Meter {
    /// Returns the reading.
    #[distributed]
    pub fn read(&self) -> u64 {
        self.0
    }
}
