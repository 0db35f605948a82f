pub use actor_core::{OnReply, Posting};
#[cfg(feature = "postgres")]
pub use actor_entity::PostgresStore;
pub use actor_entity::{
    Change, Claim, Claimed, Cursor, CursorError, DuePage, Edit, Entities, EntityId, EntryPage, EntryStore, Epoch,
    FileStore, Inventory, KeyRange, Log, MemoryStore, OpenPost, PostStage, Record, Salvaged, Saved, StateStore,
    StoreError, Table, TableEntry, VacantPage, copy_store,
};
#[cfg(feature = "etcd")]
pub use actor_entity::{EtcdOptions, EtcdStore};
pub use actor_node::{StoredEntities, TestContext, TestPost};
