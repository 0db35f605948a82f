#![allow(unused)]

use std::{cell::Cell, rc::Rc};

use distributed_actor::{ActorRef, Node, distributed_actor};

#[distributed_actor]
trait Greeter {
    async fn hello(&self, name: String) -> String;
}

struct Forgotten;

#[distributed_actor]
impl Forgotten {}

impl Greeter for Forgotten {
    async fn hello(&self, name: String) -> String {
        name
    }
}

fn forgotten(actor: ActorRef<Forgotten>) -> ActorRef<dyn Greeter> {
    actor.into()
}

struct Mute;

#[distributed_actor]
impl Mute {}

fn convert(mute: ActorRef<Mute>) -> ActorRef<dyn Greeter> {
    mute.into()
}

struct Unshared(Cell<u8>);

#[distributed_actor]
impl Greeter for Unshared {
    async fn hello(&self, name: String) -> String {
        std::future::ready(()).await;
        name
    }
}

struct Unsendable(Rc<u8>);

#[distributed_actor]
impl Greeter for Unsendable {
    async fn hello(&self, name: String) -> String {
        name
    }
}

fn main() {}
