//! Entities: actors that are addressed by key, and whose state is kept in a store.
//!
//! Users depend on the facade crate, `distributed-actor`, with its feature `entities`. To write a store, implement
//! [`StateStore`].

#![cfg_attr(docsrs, feature(doc_cfg))]

mod activation;
mod any_host;
mod batches;
mod collections;
mod committer;
mod edit;
#[cfg(any(feature = "etcd", feature = "file"))]
mod encoded;
mod entity_storage;
#[cfg(feature = "etcd")]
mod etcd_store;
mod export;
#[cfg(feature = "file")]
mod file_store;
mod former_kinds;
mod fuzz;
mod gates;
mod host;
mod key_range;
mod kind;
mod ledger;
mod loaded;
mod memory_store;
mod open_ledger;
mod operations;
mod options;
mod placement;
#[cfg(feature = "postgres")]
mod postgres_store;
mod posts;
mod record;
mod reminder_calls;
mod reminders;
mod report;
mod results;
mod row;
mod store;
mod store_watch;
mod sweep;
#[cfg(any(feature = "etcd", feature = "postgres"))]
mod tls;
mod watchers;
mod watching;

#[cfg(feature = "etcd")]
pub use self::etcd_store::{EtcdOptions, EtcdStore};
#[cfg(feature = "file")]
pub use self::file_store::FileStore;
#[cfg(feature = "postgres")]
pub use self::postgres_store::PostgresStore;
pub use self::{
    any_host::AnyHost,
    collections::{
        cursor::{Cursor, CursorError},
        follower::{Follower, UNLOADED},
        log::Log,
        table::{Table, TableEntry},
    },
    edit::Edit,
    host::Host,
    key_range::KeyRange,
    kind::{former_kind_of, kind_of},
    memory_store::MemoryStore,
    options::Entities,
    placement::Placement,
    posts::delivery::{Attempt, Delivery, Receipt, RunPost},
    report::{EntityReport, FailingPost, StoreReport},
    store::{
        Change, Claim, Claimed, DuePage, EntityId, EntryPage, EntryStore, Epoch, Record, Saved, StateStore, StoreError,
        VacantPage,
    },
    watchers::{Progress, Watch},
};

/// Entry points for the fuzzer. Not for use by hand.
#[doc(hidden)]
pub mod __fuzz {
    pub use crate::fuzz::Records;
}
