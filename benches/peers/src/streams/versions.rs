//! Values of another version of their type. Messages are in the same compact encoding, and are read by the names of their
//! fields.

use std::{
    hint::black_box,
    time::{Duration, Instant},
};

use bytes::Bytes;
use distributed_actor::{
    Node, distributed_actor,
    system::{Codec, DecodeContext, DistributedActor, EncodeBuffer, Postcard},
};
use serde::{Deserialize, Serialize};

mod before {
    use super::{Deserialize, Serialize};

    #[derive(Serialize, Deserialize)]
    pub(super) struct Order {
        pub(super) id: u64,
        pub(super) customer: String,
        pub(super) lines: Vec<Line>,
        pub(super) note: Option<String>,
    }

    #[derive(Serialize, Deserialize)]
    pub(super) struct Line {
        pub(super) item: String,
        pub(super) count: u32,
        pub(super) cents: u64,
    }
}

/// Fields are in another order, and each struct has one more.
mod after {
    use super::{Deserialize, Serialize};

    #[derive(Serialize, Deserialize)]
    pub(super) struct Order {
        pub(super) customer: String,
        pub(super) id: u64,
        #[serde(default)]
        pub(super) gift: bool,
        pub(super) lines: Vec<Line>,
        pub(super) note: Option<String>,
    }

    #[derive(Serialize, Deserialize)]
    pub(super) struct Line {
        pub(super) cents: u64,
        pub(super) item: String,
        pub(super) count: u32,
        #[serde(default)]
        pub(super) discount: u32,
    }
}

/// A method whose result has another type in each version. Only the types matter.
struct Shop;

#[distributed_actor]
impl Shop {
    #[distributed]
    fn before(&self) -> before::Order {
        unreachable!()
    }

    #[distributed]
    fn after(&self) -> after::Order {
        unreachable!()
    }
}

/// Returns the times to decode a message of 100 bytes in microseconds: of the same version, and of another one.
pub(super) async fn measure(time: Duration) -> [f64; 2] {
    let line = |item: &str| before::Line { item: item.into(), count: 3, cents: 129_900 };
    let lines = vec![line("a bicycle, red"), line("a bell, brass"), line("two lights")];
    let order = before::Order {
        id: 4711,
        customer: "Ada Lovelace, London".into(),
        lines,
        note: Some("ring twice, please".into()),
    };
    let mut message = EncodeBuffer::new();
    Postcard::encode(&order, &mut message).unwrap();
    let message = message.into_bytes();
    assert!((95..=105).contains(&message.len()), "{} bytes", message.len());
    let same = DecodeContext::new(Node::builder().start().await.unwrap());
    // As nodes do that have different versions of a method.
    let [before, after] = [0, 1].map(|method| Shop::METHODS[method].types().schema(&same));
    let other = same.clone().with_written(after.results_of(&before).unwrap().value);
    let read: after::Order = Postcard::decode(&mut message.clone(), &other).unwrap();
    assert!(
        read.id == 4711
            && read.lines.len() == 3
            && read.lines[1].count == 3
            && !read.gift
            && read.lines[0].discount == 0
    );
    [microseconds::<before::Order>(&message, &same, time), microseconds::<after::Order>(&message, &other, time)]
}

fn microseconds<T>(message: &Bytes, context: &DecodeContext, time: Duration) -> f64
where
    Postcard: Codec<T>,
{
    let began = Instant::now();
    let mut count = 0;
    while began.elapsed() < time / 2 {
        for _ in 0..1000 {
            let decoded: T = Postcard::decode(&mut message.clone(), context).unwrap();
            black_box(decoded);
        }
        count += 1000;
    }
    began.elapsed().as_secs_f64() * 1e6 / f64::from(count)
}
