#![allow(unused)]

use distributed_actor::distributed_actor;

#[distributed_actor]
trait Reader {
    fn read(&self) {}
}

#[distributed_actor]
trait Writer: Reader {
    fn write(&mut self) {}
}

struct Page;

impl Reader for Page {}

#[distributed_actor]
impl Writer for Page {}

fn main() {}
