//! Opens the store that an argument names.

use std::sync::Arc;

use distributed_actor::{EtcdStore, FileStore, PostgresStore, entities::StateStore};

pub type Store = Arc<dyn StateStore>;

/// `address` is a URL of PostgreSQL or etcd, or a folder.
pub async fn open(address: &str) -> Store {
    match address.split_once("://") {
        Some(("postgres", _)) => Arc::new(PostgresStore::connect(address).await.unwrap()),
        Some(("http", _)) => Arc::new(EtcdStore::connect([address]).await.unwrap()),
        _ => Arc::new(FileStore::open(address).unwrap()),
    }
}
