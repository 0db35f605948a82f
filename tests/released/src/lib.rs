//! A program as users write it, which is built against the last release and against today's crates.
//!
//! The fixtures of all releases have the names of its modules, types and methods, so those never change.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test that cannot go on has failed")]
#![allow(missing_docs, reason = "the names say what is checked")]

pub mod cluster;
pub mod directory;
pub mod guests;
pub mod handover;
pub mod kinds;
pub mod ledgers;
pub mod lobby;
pub mod market;
pub mod placement;
pub mod results;
pub mod rooms;
pub mod services;
pub mod shop;
pub mod store;
pub mod stored;
pub mod users;
pub mod values;
pub mod wire;
pub mod workshop;

use std::time::Duration;

use distributed_actor::{Node, NodeBuilder, entities::Entities, system::DistributedActor};
use serde::{Serialize, de::DeserializeOwned};

/// Longer than any step takes on a busy machine.
pub const PATIENCE: Duration = Duration::from_secs(60);

/// Returns a builder for a node that trusts all peers. The last release has no such setting, and does that by default.
fn trusting() -> NodeBuilder {
    #[allow(dead_code, reason = "today's `NodeBuilder` has a method of this name, which takes precedence")]
    trait WithoutTrust: Sized {
        fn trust(self, _: fn(&()) -> bool) -> Self {
            self
        }
    }
    impl WithoutTrust for NodeBuilder {}
    Node::builder().trust(|_| true)
}

/// Lets guests call these methods. The last release has no such list, and opens all methods.
fn open_to_guests<A>(entities: Entities<A>, methods: &[&str]) -> Entities<A> {
    #[allow(dead_code, reason = "today's `Entities` has a method of this name, which takes precedence")]
    trait WithoutList: Sized {
        fn guest_methods<'a>(self, _: impl IntoIterator<Item = &'a str>) -> Self {
            self
        }
    }
    impl<A> WithoutList for Entities<A> {}
    entities.open_to_guests().guest_methods(methods.iter().copied())
}

/// Hosts a type of entities. The last release takes no name for it.
trait Hosts {
    fn host<A>(self, name: &'static str, store: impl Into<Entities<A>>) -> Self
    where
        A: DistributedActor<System = Node> + Default + Serialize + DeserializeOwned;
}

impl Hosts for NodeBuilder {
    fn host<A>(self, name: &'static str, store: impl Into<Entities<A>>) -> Self
    where
        A: DistributedActor<System = Node> + Default + Serialize + DeserializeOwned,
    {
        trait TakesParameters<A, const COUNT: usize> {
            fn run(self, builder: NodeBuilder, name: &'static str, entities: Entities<A>) -> NodeBuilder;
        }
        impl<A, F: FnOnce(NodeBuilder, Entities<A>) -> NodeBuilder> TakesParameters<A, 1> for F {
            fn run(self, builder: NodeBuilder, _: &'static str, entities: Entities<A>) -> NodeBuilder {
                self(builder, entities)
            }
        }
        impl<A, F: FnOnce(NodeBuilder, &'static str, Entities<A>) -> NodeBuilder> TakesParameters<A, 2> for F {
            fn run(self, builder: NodeBuilder, name: &'static str, entities: Entities<A>) -> NodeBuilder {
                self(builder, name, entities)
            }
        }
        TakesParameters::run(Self::entities::<A>, self, name, store.into())
    }
}
