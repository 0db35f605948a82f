//! A system whose requirement is `Protobuf` accepts messages of the crate `prost`, and nothing else.

use actor_core::Protobuf;
use actor_testkit::LoopbackSystem;
use distributed_actor::distributed_actor;

/// It supports serde, which is not enough.
#[derive(serde::Serialize, serde::Deserialize)]
struct Point {
    x: i32,
}

struct Map;

#[distributed_actor(system = LoopbackSystem<Protobuf>)]
impl Map {
    #[distributed]
    fn name(&self, number: u64) -> String {
        number.to_string()
    }

    #[distributed]
    fn go(&mut self, to: Point) {}

    #[distributed]
    fn names(&self) -> Vec<String> {
        Vec::new()
    }
}

fn main() {}
