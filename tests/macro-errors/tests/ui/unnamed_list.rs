#![allow(unused)]

use distributed_actor::{ActorRef, distributed_actor};
use serde::{Serialize, de::DeserializeOwned};

struct Shelf;

#[distributed_actor]
impl Shelf {
    #[distributed(for T in [u32, String])]
    fn put<T>(&mut self, value: T) {}
}

fn save<T: Serialize + DeserializeOwned + Send + 'static>(shelf: &ActorRef<Shelf>, value: T) {
    shelf.put(value);
}

fn main() {}
