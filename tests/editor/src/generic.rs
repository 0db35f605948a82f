//! Generic actors, and actors that are instances of a generic type.

use distributed_actor::{Node, distributed_actor, system::ActorSystem};
use library::{Named, Sink};

pub struct Cache<T>(pub T);

#[distributed_actor]
impl<T: Clone + Send + 'static> Cache<T> {
    #[distributed]
    pub fn read(&self) -> T {
        self.0.clone()
    }

    #[distributed]
    pub fn load(&self) -> std::io::Result<T> {
        Ok(self.0.clone())
    }
}

#[distributed_actor]
impl<T: Clone + Send + 'static> Named for Cache<T> {
    fn title(&self) -> String {
        String::new()
    }
}

#[distributed_actor]
impl<T: Clone + Send + 'static> Sink<u8> for Cache<T> {
    fn put(&mut self, _event: u8) -> bool {
        true
    }
}

pub struct Ring<S, const SIZE: usize>(pub S);

#[distributed_actor(system = S)]
impl<S: ActorSystem, const SIZE: usize> Ring<S, SIZE> {
    #[distributed]
    pub fn size(&self) -> Result<usize, String> {
        Ok(SIZE)
    }
}

#[distributed_actor]
impl<const SIZE: usize> Sink<u8> for Ring<Node, SIZE> {
    fn put(&mut self, _event: u8) -> bool {
        true
    }
}

#[distributed_actor]
impl<const SIZE: usize> Named for Ring<Node, SIZE> {
    fn title(&self) -> String {
        String::new()
    }
}

pub struct Gauge<T>(pub T);

#[distributed_actor]
impl Gauge<u8> {
    #[distributed]
    pub fn level(&self) -> u8 {
        self.0
    }
}

#[distributed_actor]
impl Named for Gauge<u8> {
    fn title(&self) -> String {
        String::new()
    }
}

#[distributed_actor]
impl Gauge<char> {
    #[distributed]
    pub fn grade(&self) -> char {
        self.0
    }
}

pub struct Switch<const IS_ON: bool, const KEY: char>;

#[distributed_actor]
impl<const IS_ON: bool, const KEY: char> Switch<IS_ON, KEY> {}

#[distributed_actor]
impl<const IS_ON: bool, const KEY: char> Sink<u8> for Switch<IS_ON, KEY> {
    fn put(&mut self, _event: u8) -> bool {
        true
    }
}

#[distributed_actor]
impl<const IS_ON: bool, const KEY: char> Named for Switch<IS_ON, KEY> {
    fn title(&self) -> String {
        String::new()
    }
}

pub struct Latest<I: Iterator>(pub I::Item);

#[distributed_actor]
impl<I: Iterator<Item: Send> + 'static> Latest<I> {}

#[distributed_actor]
impl<I: Iterator<Item: Send> + 'static> Sink<u8> for Latest<I> {
    fn put(&mut self, _event: u8) -> bool {
        true
    }
}

#[distributed_actor]
impl<I: Iterator<Item: Send> + 'static> Named for Latest<I> {
    fn title(&self) -> String {
        String::new()
    }
}
