use std::cell::Cell;

use distributed_actor::{Node, Terminated, distributed_actor};

#[derive(Clone)]
struct Own(u32);

#[distributed_actor]
impl Own {
    #[distributed]
    fn add(&mut self) {
        self.0 += 1;
    }
}

#[derive(Clone)]
struct Extended;

#[distributed_actor]
impl Extended {}

#[distributed_actor(extend)]
impl Extended {
    #[local]
    fn add(&mut self) {}
}

#[distributed_actor]
trait Counter {
    fn add(&mut self);
}

#[derive(Clone)]
struct Bare;

#[distributed_actor]
impl Counter for Bare {
    fn add(&mut self) {}
}

#[derive(Clone)]
struct Watcher;

#[distributed_actor]
impl Watcher {
    #[on_terminated]
    fn ended(&mut self, _: Terminated) {}
}

#[derive(Clone)]
struct WithCell(Cell<u32>);

#[distributed_actor]
impl WithCell {
    #[distributed]
    fn add(&self) {
        self.0.set(self.0.get() + 1);
    }
}

fn spawn(node: &Node) {
    let _ = node.spawn_cloned(Own(0));
    let _ = node.spawn_cloned(Extended);
    let _ = node.spawn_cloned(Bare);
    let _ = node.spawn_cloned(Watcher);
    let _ = node.spawn_cloned(WithCell(Cell::new(0)));
}

fn main() {}
