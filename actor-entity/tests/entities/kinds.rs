//! The names under which entities are stored.

use std::{any::type_name, time::Duration};

use actor_testkit::Network;
use distributed_actor::{
    ActorRef, CallError, Context, MemoryStore, Node, NodeId, distributed_actor,
    entities::{Change, Claim, Claimed, EntityId, Epoch, Record, Saved, StateStore},
    system::DistributedActor,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

#[distributed_actor]
trait Add {
    fn add(&mut self, amount: u64) -> u64;
}

/// Has all its methods in a protocol.
#[derive(Default, Serialize, Deserialize)]
struct Plain {
    value: u64,
}

#[distributed_actor(name = "Sum")]
impl Plain {}

#[distributed_actor]
impl Add for Plain {
    fn add(&mut self, amount: u64) -> u64 {
        self.value += amount;
        self.value
    }
}

/// A later version of it, with a method of its own.
#[derive(Default, Serialize, Deserialize)]
struct Grown {
    value: u64,
}

#[distributed_actor(name = "Sum")]
impl Grown {
    #[distributed]
    fn value(&self) -> u64 {
        self.value
    }

    #[on_reminder]
    fn reminded(&mut self, _name: &str) {
        self.value += 100;
    }

    #[distributed]
    fn plan(&mut self, #[ctx] ctx: &Context<Self>) {
        ctx.remind("more", Duration::from_secs(60));
    }
}

#[distributed_actor]
impl Add for Grown {
    fn add(&mut self, amount: u64) -> u64 {
        self.value += amount;
        self.value
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Cell<T> {
    value: T,
}

#[distributed_actor]
impl<T: Send + Serialize + DeserializeOwned + 'static> Cell<T> {
    #[distributed]
    fn replace(&mut self, value: T) -> T {
        std::mem::replace(&mut self.value, value)
    }
}

/// A record as version 0.1.0 reads and writes it.
#[derive(Serialize, Deserialize)]
struct Released {
    state: Cell<u64>,
}

/// Takes a row over, as a node of version 0.1.0 does.
async fn claim(store: &MemoryStore, kind: &str) -> (EntityId, Epoch, Option<Record>) {
    let id = EntityId::new(kind, "a");
    let mut replaces = None;
    loop {
        match store.claim(NodeId::from_bits(1), vec![Claim { id: id.clone(), replaces }]).await.unwrap().remove(0) {
            Claimed::Won { epoch, record } => return (id, epoch, record),
            Claimed::Held { epoch, .. } => replaces = Some(epoch),
        }
    }
}

#[allow(clippy::disallowed_methods, reason = "this is how version 0.1.0 reads a record")]
async fn read(store: &MemoryStore, kind: &str) -> Option<u64> {
    Some(rmp_serde::from_slice::<Released>(&claim(store, kind).await.2?.bytes).unwrap().state.value)
}

async fn put(store: &MemoryStore, kind: &str, record: Record) {
    let (id, epoch, _) = claim(store, kind).await;
    assert_eq!(store.save(vec![Change { id, epoch, record }]).await.unwrap(), [Saved::Written]);
}

async fn write(store: &MemoryStore, kind: &str, value: u64) {
    let bytes = rmp_serde::to_vec_named(&Released { state: Cell { value } }).unwrap().into();
    put(store, kind, Record { bytes, version: 1, remind_at: None }).await;
}

async fn host<A>(store: &MemoryStore) -> Node
where
    A: DistributedActor<System = Node> + Default + Serialize + DeserializeOwned,
{
    Node::builder().entities::<A>(store.clone()).start().await.unwrap()
}

/// Starts a program with this type, adds 1 to its entity, and ends the program.
async fn add<A>(store: &MemoryStore) -> u64
where
    A: DistributedActor<System = Node> + Default + Serialize + DeserializeOwned,
    ActorRef<dyn Add>: From<ActorRef<A>>,
{
    let node = host::<A>(store).await;
    let sum = ActorRef::<dyn Add>::from(node.entity::<A>("a")).add(1).await.unwrap();
    node.shutdown().await;
    sum
}

#[tokio::test(start_paused = true)]
async fn an_entity_without_methods_of_its_own_is_stored_under_its_name() {
    let store = MemoryStore::new();
    assert_eq!([add::<Plain>(&store).await, add::<Grown>(&store).await, add::<Plain>(&store).await], [1, 2, 3]);
    assert_eq!(read(&store, "Sum").await, Some(3));
}

#[tokio::test(start_paused = true)]
async fn states_under_the_path_of_the_type_are_found() {
    let store = MemoryStore::new();
    write(&store, type_name::<Plain>(), 10).await;
    assert_eq!([add::<Plain>(&store).await, add::<Grown>(&store).await, add::<Plain>(&store).await], [11, 12, 13]);

    // The type has got its first method since.
    let store = MemoryStore::new();
    write(&store, type_name::<Grown>(), 20).await;
    assert_eq!([add::<Grown>(&store).await, add::<Grown>(&store).await], [21, 22]);

    // It got that method under version 0.1.0, which began a new state.
    let store = MemoryStore::new();
    write(&store, type_name::<Grown>(), 20).await;
    write(&store, "Sum", 30).await;
    assert_eq!(add::<Grown>(&store).await, 31);
}

#[tokio::test(start_paused = true)]
async fn a_state_under_a_former_name_is_listed_and_does_not_come_back_after_its_deletion() {
    async fn check<A: DistributedActor<System = Node> + Default + Serialize + DeserializeOwned>(former: &str) {
        let store = MemoryStore::new();
        write(&store, former, 10).await;
        let node = host::<A>(&store).await;
        if former != "Cell" {
            assert_eq!(node.entity_keys::<A>("").next().await, Some(Ok("a".into())));
        }
        assert_eq!(node.delete_entity::<A>("a").await, Ok(true));
        assert_eq!(node.export_entity::<A>("a").await, Ok(None));
        assert_eq!(node.entity_keys::<A>("").next().await, None);
        assert_eq!(format!("{store:?}"), "MemoryStore { entities: 0 }");
    }
    check::<Plain>(type_name::<Plain>()).await;
    check::<Grown>(type_name::<Grown>()).await;
    check::<Cell<u8>>("Cell").await;
}

#[tokio::test(start_paused = true)]
async fn a_reminder_under_the_path_of_the_type_is_called_once() {
    let before = MemoryStore::new();
    let store = MemoryStore::new();
    let node = host::<Grown>(&before).await;
    node.entity::<Grown>("a").plan().await.unwrap();
    node.shutdown().await;
    put(&store, type_name::<Grown>(), claim(&before, "Sum").await.2.unwrap()).await;
    let _node = host::<Grown>(&store).await;
    tokio::time::sleep(Duration::from_secs(600)).await;
    assert_eq!(store.due(u64::MAX, 10).await.unwrap(), []);
    assert_eq!(read(&store, "Sum").await, Some(100));
}

#[tokio::test(start_paused = true)]
async fn instances_of_a_generic_type_are_entities_of_their_own() {
    let store = MemoryStore::new();
    write(&store, "Cell", 7).await;
    let network = Network::seeded(1);
    let server =
        network.node_with(|node| node.entities::<Cell<u8>>(store.clone()).entities::<Cell<u16>>(store.clone())).await;
    let client = network.node().await;
    client.connect(server.address()).await.unwrap();
    // The first instance gets the states that were stored without arguments.
    assert_eq!(client.entity::<Cell<u16>>("a").replace(300).await.unwrap(), 0);
    assert_eq!(client.entity::<Cell<u8>>("a").replace(8).await.unwrap(), 7);
    assert_eq!(server.entity::<Cell<u16>>("a").replace(301).await.unwrap(), 300);
    // A node of version 0.1.0 asks by the name without arguments.
    assert_eq!(client.entity::<released::Cell>("a").swap(9).await.unwrap(), 8);
    server.shutdown().await;
    assert_eq!((read(&store, "Cell<u8>").await, read(&store, "Cell<u16>").await), (Some(9), Some(301)));
    // Alone, the other instance still keeps to its own states.
    let node = host::<Cell<u16>>(&store).await;
    assert_eq!(node.entity::<Cell<u16>>("a").replace(302).await.unwrap(), 301);
    assert_eq!(read(&store, "Cell").await, Some(9));
}

mod released {
    use distributed_actor::distributed_actor;

    /// Has the kind and the method that version 0.1.0 gives a `Cell<u8>`.
    pub(super) struct Cell;

    #[distributed_actor]
    impl Cell {
        // With its own name as the last part, the name would also be the kind.
        #[distributed(name = "entities::kinds::Cell::replace")]
        pub(super) fn swap(&mut self, value: u8) -> u8 {
            value
        }
    }
}

#[tokio::test(start_paused = true)]
async fn nodes_that_store_under_different_names_see_and_fence_each_other() {
    let store = MemoryStore::new();
    let node = host::<Cell<u8>>(&store).await;
    let cell = node.entity::<Cell<u8>>("a");
    cell.replace(1).await.unwrap();
    assert_eq!(read(&store, "Cell").await, Some(1));
    write(&store, "Cell", 2).await;
    let fenced = cell.replace(3).await;
    assert!(matches!(fenced, Err(CallError::System(_)) | Ok(2)), "{fenced:?}");
    assert_eq!(cell.replace(4).await.unwrap(), if fenced.is_ok() { 3 } else { 2 });
    assert_eq!(read(&store, "Cell").await, Some(4));
}
