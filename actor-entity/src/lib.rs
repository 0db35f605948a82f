//! Entities: actors that are addressed by key, and whose state is kept in a store.
//!
//! Users depend on the facade crate, `distributed-actor`, with its feature `entities`. To write a store, implement
//! [`StateStore`].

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
    pub use crate::store::versions::as_part_of_request;
}
