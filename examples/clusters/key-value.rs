//! A key-value store that is spread over three nodes.
//!
//!     cargo run --example key-value --features cluster
//!
//! Each node has a shard, which joins a group of the cluster. A router finds the shard of each key, from any node.
//! Here all nodes are in one process, to keep the program short. Nothing changes if they are on three machines.

use std::{collections::HashMap, error::Error};

use distributed_actor::{
    Node,
    cluster::{Key, Registry, Router},
    distributed_actor,
};

const SHARDS: Key<Shard> = Key::new("shards");
const NODES: usize = 3;

#[derive(Default)]
struct Shard {
    entries: HashMap<String, String>,
}

#[distributed_actor]
impl Shard {
    /// Returns the former value.
    #[distributed]
    fn put(&mut self, key: String, value: String) -> Option<String> {
        self.entries.insert(key, value)
    }

    #[distributed]
    fn get(&self, key: String) -> Option<String> {
        self.entries.get(&key).cloned()
    }

    #[distributed]
    fn length(&self) -> usize {
        self.entries.len()
    }
}

/// The store, as a node sees it.
struct Store {
    shards: Router<Shard>,
}

impl Store {
    /// Adds a shard on this node, and waits for those of the others.
    async fn open(node: &Node) -> Result<Self, Box<dyn Error>> {
        let registry = Registry::of(node)?;
        let shard = node.spawn(Shard::default());
        node.retain(&shard)?;
        registry.join(&SHARDS, &shard)?;
        let mut listing = registry.listing(&SHARDS);
        while listing.next().await.ok_or("the node has ended")?.len() < NODES {}
        Ok(Self { shards: registry.router(&SHARDS) })
    }

    async fn put(&self, key: &str, value: &str) -> Result<Option<String>, Box<dyn Error>> {
        let shard = self.shards.by_key(key).ok_or("there are no shards")?;
        Ok(shard.put(key.into(), value.into()).await?)
    }

    async fn get(&self, key: &str) -> Result<Option<String>, Box<dyn Error>> {
        let shard = self.shards.by_key(key).ok_or("there are no shards")?;
        Ok(shard.get(key.into()).await?)
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut nodes: Vec<Node> = Vec::new();
    for _ in 0..NODES {
        let contact = nodes.first().map(|first| first.address().clone());
        let builder = Node::builder().trust(|_| true); // members must trust each other
        nodes.push(builder.listen("tcp://127.0.0.1:0").join(contact).start().await?);
    }
    let [a, b, c] = &nodes[..] else { return Err("there are three".into()) };
    let (a, b, _c) = tokio::try_join!(Store::open(a), Store::open(b), Store::open(c))?;

    for number in 0..100 {
        a.put(&format!("key {number}"), &format!("value {number}")).await?;
    }
    println!("key 42 from another node: {:?}", b.get("key 42").await?);
    println!("its former value: {:?}", b.put("key 42", "new").await?);
    println!("its new value: {:?}", a.get("key 42").await?);

    let mut entries = 0;
    for shard in Registry::of(&nodes[0])?.members(&SHARDS) {
        entries += shard.length().await?;
    }
    println!("{entries} entries on {NODES} nodes");
    Ok(())
}
