#[cfg(feature = "postgres")]
pub use actor_entity::PostgresStore;
pub use actor_entity::{
    Change, Claim, Claimed, DuePage, Entities, EntityId, Epoch, FileStore, MemoryStore, Record, Saved, StateStore,
    StoreError,
};
#[cfg(feature = "etcd")]
pub use actor_entity::{EtcdOptions, EtcdStore};
