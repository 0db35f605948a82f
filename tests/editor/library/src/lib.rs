//! Protocols, and an actor that has the name of one in the program.

use distributed_actor::distributed_actor;

#[distributed_actor]
pub trait Named {
    fn title(&self) -> String;
}

#[distributed_actor]
pub trait Greeter: Named {
    async fn greet(&mut self, guest: &str) -> char;
}

#[distributed_actor]
pub trait Sink<E> {
    fn put(&mut self, event: E) -> bool;
}

#[distributed_actor(reference = WorkerRef)]
pub trait Worker {
    async fn work(&mut self, job: u8) -> Result<u16, String>;

    #[distributed(for T in [u8, bool] as Stored)]
    fn store<T>(&mut self, value: T) -> Option<T>;
}

pub struct Shop;

#[distributed_actor]
impl Shop {
    #[distributed]
    pub fn lend(&self) -> i8 {
        0
    }
}

#[distributed_actor(extend)]
impl Shop {
    #[distributed]
    pub fn renew(&self) -> i16 {
        0
    }
}
