//! One server for old gRPC clients and for new Rust clients. `docs/from-tonic.md` explains each step.

use std::{error::Error, net::SocketAddr, sync::Arc};

use distributed_actor::{
    ActorRef, CallError, Gateway, Node, Streaming, distributed_actor,
    gateway::{GrpcContract, GrpcStatus},
};
use messages::{
    google::protobuf::Timestamp,
    shop::v1::{Aisle, GetItemRequest, Item, ListItemsRequest, catalog_client::CatalogClient, get_item_request::Key},
};

mod messages {
    include!(concat!(env!("OUT_DIR"), "/messages.rs"));
}

#[derive(Clone)]
struct Catalog {
    items: Arc<[Item]>,
}

#[distributed_actor]
impl Catalog {
    #[distributed(idempotent)]
    async fn get_item(&self, request: GetItemRequest) -> Result<Item, GrpcStatus> {
        let found = match request.key {
            Some(Key::Name(name)) => self.items.iter().find(|item| item.name == name),
            Some(Key::Barcode(barcode)) => self.items.iter().find(|item| item.barcode == barcode),
            None => return Err(GrpcStatus::new(3, "name an item")), // INVALID_ARGUMENT
        };
        found.cloned().ok_or(GrpcStatus::new(5, "no such item")) // NOT_FOUND
    }

    #[distributed]
    async fn list_items(&self, request: ListItemsRequest) -> Streaming<Item> {
        Streaming::from_iter(self.items.iter().filter(|item| item.aisle == request.aisle).cloned())
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let node = Node::builder().listen("tcp://127.0.0.1:0").start().await?;
    node.register("catalog", &node.spawn_cloned(Catalog { items: stock() }))?;

    let descriptors = include_bytes!(concat!(env!("OUT_DIR"), "/catalog.binpb"));
    let contract = GrpcContract::new(descriptors, "shop.v1.Catalog");
    let gateway = Gateway::new(&node).contract("catalog", contract).serve("127.0.0.1:0").await?;

    run_old_client(gateway.address()).await?;
    run_new_client(&node).await
}

fn stock() -> Arc<[Item]> {
    let best_before = Some(Timestamp { seconds: 1_800_000_000, nanos: 0 });
    Arc::new([
        Item { name: "tea".into(), barcode: 1, cents: 350, aisle: Aisle::Drinks.into(), best_before: None },
        Item { name: "milk".into(), barcode: 2, cents: 120, aisle: Aisle::Drinks.into(), best_before },
        Item { name: "bread".into(), barcode: 3, cents: 280, aisle: Aisle::Bakery.into(), best_before },
    ])
}

/// Calls with the client that tonic has generated, which knows nothing of actors.
async fn run_old_client(address: SocketAddr) -> Result<(), Box<dyn Error>> {
    let mut catalog = CatalogClient::connect(format!("http://{address}")).await?;
    let item = catalog.get_item(GetItemRequest { key: Some(Key::Barcode(2)) }).await?;
    println!("tonic: {:?}", item.into_inner());

    if let Err(status) = catalog.get_item(GetItemRequest { key: Some(Key::Name("gold".into())) }).await {
        println!("tonic: {:?}, {}", status.code(), status.message());
    }

    let mut drinks = catalog.list_items(ListItemsRequest { aisle: Aisle::Drinks.into() }).await?.into_inner();
    while let Some(item) = drinks.message().await? {
        println!("tonic: {} costs {} cents", item.name, item.cents);
    }
    Ok(())
}

async fn run_new_client(server: &Node) -> Result<(), Box<dyn Error>> {
    let node = Node::builder().start().await?;
    let catalog: ActorRef<Catalog> = node.service(server.address(), "catalog")?;
    let item = catalog.get_item(GetItemRequest { key: Some(Key::Barcode(2)) }).await?;
    println!("native: {item:?}");

    if let Err(CallError::Actor(status)) =
        catalog.get_item(GetItemRequest { key: Some(Key::Name("gold".into())) }).await
    {
        println!("native: {status}");
    }
    Ok(())
}
