#![allow(unused)]

use std::pin::Pin;

use distributed_actor::distributed_actor;

// Stand-ins for the items of `futures` and `tokio-stream`.
trait Stream {
    type Item;
}

type BoxStream<'a, T> = Pin<Box<dyn Stream<Item = T> + Send + 'a>>;

struct ReceiverStream<T>(T);

impl<T> Stream for ReceiverStream<T> {
    type Item = T;
}

/// As in a server of tonic, where the macro sees only the alias.
type Readings = BoxStream<'static, u32>;

struct Sensor;

#[distributed_actor]
impl Sensor {
    #[distributed]
    fn boxed(&self) -> Pin<Box<dyn Stream<Item = u8> + Send>> {
        todo!()
    }

    #[distributed]
    fn aliased(&self) -> Result<Readings, String> {
        todo!()
    }

    #[distributed]
    fn received(&self) -> ReceiverStream<u8> {
        todo!()
    }
}

struct Meter;

#[distributed_actor]
impl Meter {
    #[distributed]
    fn hidden(&self) -> Result<impl Stream<Item = u8>, String> {
        Ok(ReceiverStream(0))
    }

    #[distributed]
    fn borrowed(&self) -> BoxStream<'_, u8> {
        todo!()
    }
}

fn main() {}
