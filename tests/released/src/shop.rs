//! A service behind a gateway.

use std::{collections::BTreeMap, net::SocketAddr};

use distributed_actor::{Gateway, Node, Streaming, distributed_actor};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub struct Item {
    name: String,
    cents: i64,
    size: Size,
    form: Form,
    tags: Vec<String>,
    stock: BTreeMap<String, u32>,
    note: Option<String>,
    picture: Vec<u8>,
    #[serde(default)]
    is_new: bool,
}

#[derive(Serialize, Deserialize)]
enum Size {
    Small,
    VeryLarge,
}

#[derive(Serialize, Deserialize)]
enum Form {
    Flat,
    Ball { radius: f64 },
}

#[derive(Serialize, Deserialize)]
pub struct SoldOut {
    left: u32,
}

pub struct Shop;

#[distributed_actor]
impl Shop {
    /// Changes each field, so that an answer shows that the field was understood.
    #[distributed]
    fn improve(&self, item: Item) -> Item {
        Item {
            name: item.name.to_uppercase(),
            cents: item.cents * 2,
            size: if matches!(item.size, Size::Small) { Size::VeryLarge } else { Size::Small },
            form: match item.form {
                Form::Flat => Form::Ball { radius: 0.5 },
                Form::Ball { radius } => Form::Ball { radius: radius * 2.0 },
            },
            tags: item.tags.into_iter().rev().collect(),
            stock: item.stock.into_iter().map(|(place, count)| (place, count + 1)).collect(),
            note: item.note.map(|note| note + "!"),
            picture: item.picture.into_iter().rev().collect(),
            is_new: !item.is_new,
        }
    }

    #[distributed]
    fn place_order(&self, item_name: String, count: u32) -> Result<String, SoldOut> {
        if count > 9 { Err(SoldOut { left: 9 }) } else { Ok(format!("{count} {item_name}")) }
    }

    #[distributed]
    fn count(&self, to: u32) -> Streaming<u32> {
        Streaming::from_iter(1..=to)
    }

    #[distributed]
    async fn sum(&mut self, mut numbers: Streaming<u32>) -> u32 {
        let mut sum = 0;
        while let Some(Ok(number)) = numbers.next().await {
            sum += number;
        }
        sum
    }
}

pub async fn gateway() -> (Node, SocketAddr) {
    let node = Node::builder().start().await.unwrap();
    node.register("town/corner-shop", &node.spawn(Shop)).unwrap();
    let address = Gateway::new(&node).expose("town/corner-shop").serve("127.0.0.1:0").await.unwrap().address();
    (node, address)
}
