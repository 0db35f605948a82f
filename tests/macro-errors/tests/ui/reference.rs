#![allow(unused)]

use distributed_actor::{ActorRef, distributed_actor};

#[distributed_actor(reference = WorkerRef)]
trait Worker {
    fn work(&mut self) {}
}

#[distributed_actor(reference = "PainterRef")]
trait Painter {}

struct Idler;

#[distributed_actor(reference = IdlerRef)]
impl Idler {}

struct Adder;

#[distributed_actor(reference = AdderRef)]
impl Worker for Adder {}

fn spread(workers: &[impl WorkerRef]) {}

fn call(idler: ActorRef<Idler>) {
    spread(&[idler]);
}

fn main() {}
