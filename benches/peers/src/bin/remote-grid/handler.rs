//! The server of the contenders that have no actors.

use std::sync::Arc;

use tokio::sync::Mutex;

use crate::{
    api::Api,
    cell::{Cell, ServerKind},
};

#[derive(Clone)]
pub(crate) struct Handler {
    pub(crate) api: Api,
    /// Makes the server run one call at a time, as an actor does.
    mutex: Option<Arc<Mutex<()>>>,
}

impl Handler {
    pub(crate) fn new(cell: Cell, api: Api) -> Self {
        let mutex = match cell.server {
            ServerKind::Cloned | ServerKind::Blocking => None,
            ServerKind::Actor => Some(Arc::default()),
        };
        Self { api, mutex }
    }

    pub(crate) async fn in_turn<T>(&self, method: impl Future<Output = T>) -> T {
        let _guard = match &self.mutex {
            Some(mutex) => Some(mutex.lock().await),
            None => None,
        };
        method.await
    }
}
