#[cfg(feature = "postgres")]
pub use actor_entity::PostgresStore;
pub use actor_entity::{
    Change, Claim, Claimed, DuePage, Edit, Entities, EntityId, EntryPage, EntryStore, Epoch, FileStore, KeyRange,
    MemoryStore, Record, Saved, StateStore, StoreError, VacantPage,
};
#[cfg(feature = "etcd")]
pub use actor_entity::{EtcdOptions, EtcdStore};
