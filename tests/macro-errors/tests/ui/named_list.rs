#![allow(unused)]

use distributed_actor::{ActorRef, distributed_actor};

struct Shelf;

#[distributed_actor]
impl Shelf {
    #[distributed(for T in [u32, String] as ShelfValue)]
    fn put<T>(&mut self, value: T) {}

    #[distributed(for T in [u32] as ShelfValue)]
    fn remove<T>(&mut self, value: T) {}

    #[distributed(for T in [u32] as values::Number)]
    fn add<T>(&mut self, value: T) {}
}

impl ShelfValue for bool {}

fn save<T: ShelfValue>(shelf: &ActorRef<Shelf>, value: T) {}

fn call(shelf: &ActorRef<Shelf>) {
    save(shelf, 'x');
}

fn main() {}
