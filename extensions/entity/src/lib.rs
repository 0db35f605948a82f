//! Entities: actors that are addressed by key, and whose state is kept in a store.
//!
//! Users depend on the facade crate, `distributed-actor`, with its feature `entities`. To write a store, implement
//! [`StateStore`].
//!
//! # For maintainers
//! | topic | files |
//! |---|---|
//! | how a cell loads and saves its state | `durable/stored.rs` in `actor-core` |
//! | hosts | `host/`, `host/entity_type.rs` |
//! | the changes of a type that fail a start | `host/programs.rs`, `commit/admission.rs` |
//! | batches, and rows that another transaction has locked | `commit/committer.rs`, `commit/queue.rs` |
//! | how a ledger is stored | `ledger/mod.rs`, `ledger/journal.rs` |
//! | why each post runs exactly once, and how it is sent | `posts/mod.rs`, `posts/courier.rs` |
//! | due times that are wrong, and entities that stay due | `operations/due_times.rs`, `ledger/stuck.rs` |
//! | what keeps data intact when a store is restored from a backup | `store/versions.rs`, `posts/numbers.rs`, `collections/lineage.rs` |
//! | exporting, importing and deleting an entity | `operations/mod.rs`, `store/mod.rs`, `store/file/erasure.rs` |
//! | rows that are stored under a former name of their type | `record/former_kinds.rs` |
//! | subscriptions to an entity's values | `extensions/entities/live/` in `actor-node` |

#![cfg_attr(docsrs, feature(doc_cfg))]

mod collections;
mod commit;
mod host;
mod ledger;
mod live;
mod operations;
mod record;
mod store;

#[doc(hidden)]
pub use actor_core::{former_kind_of, kind_of};

#[cfg(feature = "etcd")]
pub use self::store::etcd::{EtcdOptions, EtcdStore};
#[cfg(feature = "file")]
pub use self::store::file::{FileStore, Salvaged};
#[cfg(feature = "postgres")]
pub use self::store::postgres::PostgresStore;
pub use self::{
    collections::{
        cursor::{Cursor, CursorError},
        follower::{Follower, UNLOADED},
        log::Log,
        table::{Table, TableEntry},
    },
    commit::beacon::Beacon,
    host::{
        any_host::AnyHost,
        options::Entities,
        placement::Placement,
        report::{EntityReport, FailingPost, StoreReport},
        typed::Host,
    },
    ledger::posts::{
        delivery::{Attempt, Delivery, Receipt, RunPost},
        listing::{OpenPost, PostStage},
    },
    live::subscribers::{Progress, Watch},
    operations::copy::copy_store,
    store::{
        Change, Claim, Claimed, DuePage, EntityId, EntryPage, EntryStore, Epoch, Inventory, Record, Saved, StateStore,
        StoreError, VacantPage, edit::Edit, key_range::KeyRange, memory::MemoryStore,
    },
};

/// Entry points for the fuzzer. Not for use by hand.
#[doc(hidden)]
pub mod __fuzz {
    pub use crate::record::fuzz::Records;
}

/// What the stores of the testkit need. Not for use by hand.
#[doc(hidden)]
pub mod __testkit {
    pub use crate::{commit::kinds::OWN_KINDS, store::versions::as_part_of_request};
}
