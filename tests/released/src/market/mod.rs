//! Replicas, generic methods, and values in another encoding.
//!
//! The ids of generic methods and the schemas of a `Via` have the names of these types, so those never change.

pub mod stored;
pub mod visitor;

use std::collections::{BTreeMap, BTreeSet};

use distributed_actor::{
    ActorRef, Bytes, Context, Node, Streaming, Via, distributed_actor,
    error::CodecError,
    system::{Codec, DecodeContext, EncodeBuffer, Postcard, Protobuf},
};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::{
    PATIENCE,
    values::{self, Varied},
};

#[derive(Clone, PartialEq, prost::Message)]
pub struct Order {
    #[prost(string, tag = "1")]
    customer: String,
    #[prost(btree_map = "string, sint64", tag = "2")]
    items: BTreeMap<String, i64>,
}

type Sent = Via<Protobuf, Order>;

/// From 15 items on, the length of the message takes two bytes.
fn order(items: i64) -> Sent {
    let items = (0..items).map(|number| (number.to_string(), -number)).collect();
    Via::new(Order { customer: "Zoë 名前".into(), items })
}

/// An encoding of the program's own: a number as decimal text.
pub enum Digits {}

impl Codec<u64> for Digits {
    fn encode(value: &u64, out: &mut EncodeBuffer) -> Result<(), CodecError> {
        out.put_bytes(value.to_string().into());
        Ok(())
    }

    fn decode(input: &mut Bytes, _: &DecodeContext) -> Result<u64, CodecError> {
        let digits = std::mem::take(input);
        String::from_utf8_lossy(&digits).parse().map_err(CodecError::new)
    }
}

/// Has a `Via` with each kind of codec, and one inside another.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Parcel {
    orders: Vec<Option<Sent>>,
    nested: Via<Postcard, (Varied, Sent)>,
    weight: Via<Digits, u64>,
}

fn parcel() -> Parcel {
    Parcel {
        orders: vec![Some(Sent::default()), None, Some(order(20))],
        nested: Via::new((Varied::full(), order(1))),
        weight: Via::new(u64::MAX),
    }
}

/// The tag makes this travel with the names of its fields.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
pub enum Tagged {
    Packed { parcel: Parcel },
}

#[distributed_actor]
pub trait Scale {
    #[distributed(for T in [u8, u64])]
    async fn size<T>(&self, value: T) -> usize;
}

pub struct Stall {
    name: String,
    is_greeted: bool,
}

#[distributed_actor(name = "Stall")]
impl Stall {
    /// The list has each form in which an id spells a type.
    #[distributed(for T in [
        u32, i32, std::string::String, values::Varied, Result<u8, bool>, (Sent, [u8; 2]), Via<Protobuf, Order>, Parcel, Tagged,
        ActorRef<Self>
    ])]
    fn echo<T>(&self, value: T) -> T {
        value
    }

    #[distributed(for A in [u8, String], for B in [bool, char])]
    fn join<A: ToString, B: ToString>(&self, first: A, second: B) -> String {
        first.to_string() + &second.to_string()
    }

    #[distributed]
    fn refuse(&self, order: Sent) -> Result<(), Sent> {
        Err(order)
    }

    #[distributed]
    fn pipe(&self, orders: Streaming<Sent>) -> Streaming<Sent> {
        orders
    }

    #[distributed]
    fn name(&self) -> String {
        self.name.clone()
    }

    /// Ends the process without a reply if this server is the victim.
    #[distributed(idempotent)]
    fn name_or_crash(&self, victim: String) -> String {
        if self.name == victim {
            std::process::exit(0);
        }
        self.name.clone()
    }

    #[distributed]
    fn greet(&mut self) {
        self.is_greeted = true;
    }

    #[distributed]
    fn is_greeted(&self) -> bool {
        self.is_greeted
    }

    #[distributed]
    fn replicas(&self, #[ctx] ctx: &Context<Self>, addresses: Vec<String>) -> ActorRef<Stall> {
        ctx.system().replicas(addresses, "stall").unwrap()
    }
}

#[distributed_actor]
impl Scale for Stall {
    async fn size<T>(&self, _value: T) -> usize {
        size_of::<T>()
    }
}

/// Uses replicas for its caller. A stall cannot do that, because it would wait for itself.
pub struct Agent;

#[distributed_actor]
impl Agent {
    #[distributed]
    async fn both_names(&self, stalls: ActorRef<Stall>) -> BTreeSet<String> {
        both_names(&stalls).await
    }
}

pub struct Slot<T>(T);

#[distributed_actor]
impl<T: Clone + Send + 'static> Slot<T> {
    #[distributed(spawn, for T in [u32, Parcel])]
    fn new(value: T) -> Self {
        Self(value)
    }

    #[distributed]
    fn get(&self) -> T {
        self.0.clone()
    }
}

/// Serves one of the replicas. Its stall is also registered under `name`, which the other server lacks.
pub async fn serve(name: &str) -> Node {
    let node = crate::trusting().listen("tcp://127.0.0.1:0").call_timeout(PATIENCE).start().await.unwrap();
    let stall = node.spawn(Stall { name: name.into(), is_greeted: false });
    node.register("stall", &stall).unwrap();
    node.register(name, &stall).unwrap();
    node.register("agent", &node.spawn(Agent)).unwrap();
    node
}

/// Calls until two servers have replied, which never happens through a service.
async fn both_names(stalls: &ActorRef<Stall>) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    let collect = async {
        while names.len() < 2 {
            names.insert(stalls.name().await.unwrap());
        }
    };
    timeout(PATIENCE, collect).await.unwrap();
    names
}
