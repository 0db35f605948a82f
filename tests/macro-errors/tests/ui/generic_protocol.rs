use std::sync::mpsc::Sender;

use distributed_actor::{ActorRef, distributed_actor};

#[distributed_actor]
trait Subscriber<E> {
    fn notify(&mut self, event: E);
}

struct Log;

#[distributed_actor]
impl Log {}

#[distributed_actor]
impl Subscriber<Sender<u8>> for Log {
    fn notify(&mut self, _: Sender<u8>) {}
}

fn convert(numbers: &ActorRef<dyn Subscriber<u8>>) -> ActorRef<dyn Subscriber<String>> {
    numbers.into()
}

fn main() {}
