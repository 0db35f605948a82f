//! A shop of entities that work together. `cargo run` keeps it in memory.
//!
//! With `DATABASE_URL`, it is in PostgreSQL. Processes then form a cluster through `SHOP_LISTEN` and `SHOP_JOIN`.
//! `SHOP_TRUST` limits which peers they trust.

mod shop;

use std::{env, error::Error, sync::Arc, time::Duration};

use distributed_actor::{MemoryStore, Node, PostgresStore, entities::StateStore, signal};
use shop::{Account, Cart, Order, Stage, Stock};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let store: Arc<dyn StateStore> = match env::var("DATABASE_URL") {
        Ok(address) => Arc::new(PostgresStore::connect(&address).await?),
        Err(_) => Arc::new(MemoryStore::new()),
    };
    let builder = Node::builder().trust(|_| true); // members must trust each other
    let builder = builder.listen("tcp://127.0.0.1:0").join(None::<&str>).from_env("SHOP")?;
    let node = shop::open(builder, store).await?;

    // A key makes a call take effect once, even if this program runs again.
    for item in ["milk", "tea"] {
        node.entity::<Stock>(item).add(10).exactly_once().key("first delivery").await?;
    }
    node.entity::<Account>("anna").deposit(2000).exactly_once().key("welcome").await?;
    for (customer, number, teas) in [("anna", "1", 2), ("anna", "2", 50), ("ben", "1", 1)] {
        let cart = node.entity::<Cart>(customer);
        for (item, count) in [("milk", 1), ("tea", teas)] {
            cart.add(item.into(), count).exactly_once().key(format!("{item} for {number}")).await?;
        }
        let order = node.entity::<Order>(cart.check_out(number.into()).exactly_once().key(number).await?);
        while order.status().await?.0 == Stage::Open {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
    let mut orders = node.entity_keys::<Order>("");
    while let Some(key) = orders.next().await.transpose()? {
        let (stage, history) = node.entity::<Order>(&key).status().await?;
        println!("{key}: {stage:?} ({})", history.join(", "));
    }
    println!("anna has {} cents", node.entity::<Account>("anna").balance().await?);
    if env::var_os("SHOP_LISTEN").is_some() {
        signal::wait_for_exit().await;
    }
    node.shutdown().await;
    Ok(())
}
