//! What both versions have in common: each process has a shop, and buys from the shops of all processes.
//!
//! An order that is lost or misread ends the process with an error.

use std::{error::Error, io::Read, thread, time::Duration};

use distributed_actor::{
    ActorRef, CallError, Node, Outcome,
    cluster::{Key, Registry},
};
use tokio::time::{sleep, timeout};

use super::{Shop, buy, open};

const SHOPS: Key<Shop> = Key::new("shops");

/// How often a process buys between two lines of its output.
const ORDERS: u64 = 100;

/// Runs until the standard input ends. The first argument is the address of another process.
///
/// Prints the address, and then a line after each [`ORDERS`] orders: by how many shops of each version they were served.
#[tokio::main]
pub(super) async fn run() -> Result<(), Box<dyn Error>> {
    let node =
        Node::builder().trust(|_| true).cluster_name("shops").listen("tcp://127.0.0.1:0").join(std::env::args().nth(1));
    let node = node.start().await?;
    let registry = Registry::of(&node)?;
    let shop = node.spawn(Shop::default());
    registry.join(&SHOPS, &shop)?;
    println!("{}", node.address());
    // With a task of tokio, a process that fails would not end before its input does.
    let end = thread::spawn(|| std::io::stdin().read_to_end(&mut Vec::new()));
    let mut served = [0, 0];
    for number in 1.. {
        let version = timeout(Duration::from_secs(20), order(&node, &registry, number)).await??;
        served[usize::from(version == 2)] += 1;
        if number % ORDERS == 0 {
            println!("{} {}", served[0], served[1]);
            served = [0, 0];
        }
        if end.is_finished() {
            break;
        }
    }
    registry.leave(&SHOPS, &shop);
    node.shutdown().await;
    Ok(())
}

/// Buys something from the next shop. Returns the version of the shop.
async fn order(node: &Node, registry: &Registry, number: u64) -> Result<u8, Box<dyn Error>> {
    let shops = registry.router(&SHOPS);
    loop {
        let shop = shops.next().ok_or("there are no shops")?;
        let result =
            if number.is_multiple_of(10) { branch(node, &shop, number).await } else { buy(&shop, number).await };
        match result {
            // The shop's process is about to end. Another one takes the order.
            Err(CallError::System(error)) if error.outcome() == Outcome::NotExecuted => {
                sleep(Duration::from_millis(1)).await;
            }
            result => return Ok(result?),
        }
    }
}

/// Opens a shop on the node of this one, and buys there.
async fn branch(node: &Node, shop: &ActorRef<Shop>, number: u64) -> Result<u8, CallError<String>> {
    let branch = node.spawn_on(shop.id().node(), open(number)).await;
    let branch = branch.map_err(|error| CallError::System(error.into()))?;
    let version = buy(&branch, number).await;
    branch.stop().await;
    version
}
