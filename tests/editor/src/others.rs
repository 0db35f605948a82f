//! An actor with one impl, one with protocols alone, and further types with the name `Shop`.

use std::io;

use distributed_actor::distributed_actor;
use library::{Named, Sink};

pub struct Counter;

#[distributed_actor]
impl Counter {
    #[distributed(spawn)]
    pub fn create() -> Self {
        Self
    }

    #[distributed]
    pub fn reset(&mut self) {}

    #[distributed]
    pub fn add(&mut self, step: u8) -> u8 {
        step
    }

    #[distributed]
    pub fn save(&self) -> io::Result<usize> {
        Ok(0)
    }

    #[distributed]
    pub fn parse(&self, text: &str) -> Result<u8, std::num::ParseIntError> {
        text.parse()
    }

    #[distributed(for T in [u32, String])]
    pub fn echo<T>(&self, value: T) -> T {
        value
    }

    #[distributed]
    #[cfg(target_family = "wasm")]
    pub fn draw(&self) {}

    #[distributed(spawn)]
    #[cfg(target_family = "wasm")]
    pub fn in_page() -> Self {
        Self
    }

    #[local]
    pub fn share(&self) -> Option<u8> {
        None
    }
}

pub struct Bare;

#[distributed_actor]
impl Named for Bare {
    fn title(&self) -> String {
        String::new()
    }
}

#[distributed_actor]
impl Sink<u8> for Bare {
    fn put(&mut self, _event: u8) -> bool {
        true
    }
}

#[distributed_actor]
impl Sink<char> for Bare {
    fn put(&mut self, _event: char) -> bool {
        true
    }
}

pub struct Shop;

#[distributed_actor]
impl Shop {
    #[distributed]
    pub fn repair(&self) -> f32 {
        0.0
    }
}

#[distributed_actor(extend)]
impl Shop {
    #[distributed]
    pub fn polish(&self) -> f64 {
        0.0
    }
}

macro_rules! branch {
    ($module:ident, $ty:ty, $($method:ident),*) => {
        pub mod $module {
            pub struct Shop;

            #[distributed_actor::distributed_actor]
            impl Shop {}

            $(
                #[distributed_actor::distributed_actor(extend)]
                impl Shop {
                    #[distributed]
                    pub fn $method(&self) -> $ty {
                        0
                    }
                }
            )*
        }
    };
}

branch!(north, i32, heat, shovel);
branch!(south, i64, cool);
