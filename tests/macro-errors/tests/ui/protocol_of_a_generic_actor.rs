#![allow(unused)]

use std::marker::PhantomData;

use distributed_actor::{distributed_actor, system::ActorSystem};

#[distributed_actor]
trait Count {
    fn count(&self) -> usize;
}

struct WithoutOwnImpl<T>(Vec<T>);

#[distributed_actor]
impl<T: Send + 'static> Count for WithoutOwnImpl<T> {
    fn count(&self) -> usize {
        self.0.len()
    }
}

#[distributed_actor(system = S)]
trait Greeter<S: ActorSystem> {
    fn hello(&self) -> String;
}

struct WithoutCodecs<S>(PhantomData<S>);

#[distributed_actor(system = S)]
impl<S: ActorSystem> WithoutCodecs<S> {}

#[distributed_actor(system = S)]
impl<S: ActorSystem> Greeter<S> for WithoutCodecs<S> {
    fn hello(&self) -> String {
        String::new()
    }
}

fn main() {}
