//! Publishes messages to the subscribers of a topic, on all nodes of a cluster.
//!
//!     cargo run --example pub-sub --features cluster
//!
//! A topic is a group in the registry of the cluster. Subscribers join it, and publishers do not need to know them. A
//! subscriber that ends, or whose node is lost, leaves the group.

use std::{error::Error, time::Duration};

use distributed_actor::{
    ActorRef, Node,
    cluster::{Key, Registry},
    distributed_actor,
};

#[derive(Default)]
struct Subscriber {
    received: Vec<String>,
}

#[distributed_actor]
impl Subscriber {
    #[distributed]
    fn receive(&mut self, message: String) {
        self.received.push(message);
    }

    #[distributed]
    fn received(&self) -> Vec<String> {
        self.received.clone()
    }
}

fn topic(name: &str) -> Key<Subscriber> {
    Key::named(format!("topic {name}"))
}

/// Returns how many subscribers the message was sent to.
async fn publish(node: &Node, name: &str, message: &str) -> Result<usize, Box<dyn Error>> {
    let send = |subscriber: ActorRef<Subscriber>| async move { subscriber.receive(message.into()).cast().await };
    Ok(Registry::of(node)?.broadcast(&topic(name), send).await)
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let member = || Node::builder().trust(|_| true); // members must trust each other
    let here = member().listen("tcp://127.0.0.1:0").join(None::<&str>).start().await?;
    let there = member().listen("tcp://127.0.0.1:0").join([here.address()]).start().await?;

    let ada = here.spawn(Subscriber::default());
    let bob = there.spawn(Subscriber::default());
    Registry::of(&here)?.join(&topic("weather"), &ada)?;
    Registry::of(&there)?.join(&topic("weather"), &bob)?;
    Registry::of(&there)?.join(&topic("sport"), &bob)?;

    // A new subscription takes a moment to reach the other nodes.
    for (name, count) in [("weather", 2), ("sport", 1)] {
        let mut subscribers = Registry::of(&here)?.listing(&topic(name));
        let all_there = async { while subscribers.next().await.is_some_and(|actors| actors.len() < count) {} };
        tokio::time::timeout(Duration::from_secs(10), all_there).await?;
    }

    println!("sent to {} subscribers", publish(&here, "weather", "rain").await?);
    println!("sent to {} subscriber", publish(&here, "sport", "2 : 1").await?);
    println!("sent to {} subscribers", publish(&here, "cooking", "soup").await?);
    println!("Ada: {:?}", ada.received().await?);
    println!("Bob: {:?}", here.resolve::<Subscriber>(bob.id())?.received().await?);
    Ok(())
}
