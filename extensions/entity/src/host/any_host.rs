//! The interface between an actor system and the entities of each type.

use actor_core::{ActorSystem, AnyLocal, BoxFuture, NodeId, SystemError};

use crate::{
    Beacon, Delivery, EntityId, EntityReport, Epoch, KeyRange, OpenPost, Receipt, RunPost, StoreError, StoreReport,
    Watch,
};

/// A [`Host`](crate::Host) without its type.
pub trait AnyHost<S: ActorSystem>: Send + Sync {
    /// Returns the name of the type, under which its entities are stored.
    fn kind(&self) -> &str;

    /// Returns `true` if the host finds the states that are stored under this name.
    #[doc(hidden)]
    fn reads_kind(&self, kind: &str) -> bool {
        self.kind() == kind
    }

    /// Compares the type of a host that has not started with the programs that its store has recorded. The error says why
    /// this program is refused. A store that is down refuses none.
    #[doc(hidden)]
    fn compare_program(&self) -> BoxFuture<'_, Result<(), Box<str>>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Records this program in the store, and starts the host's background work. Fails like `compare_program`.
    #[doc(hidden)]
    fn start(&self) -> BoxFuture<'_, Result<(), Box<str>>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Returns the entity with this key, whether it is loaded or not. Returns `None` only while the host is dropped.
    fn entity(&self, key: &str) -> Option<AnyLocal<S>>;

    /// Returns the entity whose references have an id that begins like this.
    fn id_of(&self, node: NodeId) -> Option<EntityId>;

    /// Watches an entity for its subscribers, without loading it. Returns `None` if it does not run here.
    fn watch(&self, key: &str) -> Option<(AnyLocal<S>, Watch)> {
        let _ = key;
        None
    }

    /// Returns the number of entities that are loaded.
    fn loaded(&self) -> usize;

    /// Returns the state of the store.
    fn store_report(&self) -> StoreReport {
        StoreReport::default()
    }

    /// Claims the row of a beacon in the store, and returns its epoch.
    fn set_beacon(&self, beacon: Beacon) -> BoxFuture<'_, Result<Epoch, StoreError>>;

    /// Returns `true` if the store has this beacon.
    fn sees_beacon(&self, beacon: Beacon) -> BoxFuture<'_, Result<bool, StoreError>>;

    /// Releases the row of a beacon that this host has set.
    fn remove_beacon(&self, beacon: Beacon, epoch: Epoch) -> BoxFuture<'_, ()>;

    /// Returns `true` if the store has no state of any type. Returns `false` if it cannot list its contents.
    fn is_store_empty(&self) -> BoxFuture<'_, bool>;

    /// Unloads each entity when its running method has ended. Its next call loads it again.
    fn unload_entities(&self);

    /// Returns at most `limit` loaded entities whose keys contain `text`. The one with this very key is the first.
    fn search(&self, text: &str, limit: usize) -> Vec<EntityReport> {
        let _ = (text, limit);
        Vec::new()
    }

    /// Decides again which entities run here. Called when the placement has changed.
    fn rebalance(&self);

    /// Lets this node's references call an entity directly, if it runs here. Returns `true` if it does. Called when the
    /// entity [is settled](crate::Placement::is_settled).
    fn arrive(&self, key: &str) -> bool {
        let _ = key;
        false
    }

    /// Returns `true` if this node's references put their calls into the entity's mailbox. After a move, they do so until a load
    /// that has begun is over.
    fn is_present(&self, key: &str) -> bool;

    /// Has each loaded entity check, before its next method, that no other node has taken it over. Called when a division
    /// of the network has ended.
    fn check_owned(&self);

    /// Runs the waiting calls of an entity that has moved, saves it and gives it up.
    fn let_go(&self, key: &str) -> BoxFuture<'static, ()>;

    /// Calls the reminders of entities that another node has found to be due. The result waits for the calls, for a while.
    ///
    /// If the other node `reads_for_all`, this one does not ask the store for some seconds.
    fn call_reminders(&self, ids: Vec<EntityId>, reads_for_all: bool) -> BoxFuture<'static, ()> {
        let _ = (ids, reads_for_all);
        Box::pin(std::future::ready(()))
    }

    /// Runs posts on an entity, unless they have run before.
    fn receive<'a>(
        &'a self,
        key: &'a str,
        delivery: &'a Delivery,
        run: RunPost<'a, S>,
    ) -> BoxFuture<'a, Result<Receipt, SystemError>> {
        let _ = (delivery, run);
        Box::pin(std::future::ready(Err(SystemError::UnknownName { name: key.into() })))
    }

    /// Returns the first stored entities in a range: see [`StateStore::keys`](crate::StateStore::keys).
    fn keys(&self, range: KeyRange, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, SystemError>> {
        let _ = limit;
        Box::pin(std::future::ready(Err(SystemError::UnknownName { name: range.kind.into() })))
    }

    /// Returns the state of an entity that runs here as JSON, or `None` if it has none.
    fn export<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<Option<String>, SystemError>> {
        Box::pin(std::future::ready(Err(SystemError::UnknownName { name: key.into() })))
    }

    /// Replaces the state of an entity that runs here with an exported one.
    fn import<'a>(&'a self, key: &'a str, json: &'a str) -> BoxFuture<'a, Result<(), SystemError>> {
        let _ = json;
        Box::pin(std::future::ready(Err(SystemError::UnknownName { name: key.into() })))
    }

    /// Deletes an entity that runs here. Returns `false` if it had no state.
    fn delete<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<bool, SystemError>> {
        Box::pin(std::future::ready(Err(SystemError::UnknownName { name: key.into() })))
    }

    /// Returns the keys of the stored entities that have posts under way.
    #[doc(hidden)]
    fn senders(&self) -> BoxFuture<'_, Result<Vec<String>, SystemError>> {
        Box::pin(std::future::ready(Err(SystemError::UnknownName { name: self.kind().into() })))
    }

    /// Returns the open posts of an entity that runs here.
    #[doc(hidden)]
    fn posts<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<Vec<OpenPost>, SystemError>> {
        Box::pin(std::future::ready(Err(SystemError::UnknownName { name: key.into() })))
    }

    /// Ends the pauses of the failing posts of an entity that runs here.
    ///
    /// # Errors
    /// If no entity can have this key.
    #[doc(hidden)]
    fn retry_posts(&self, key: &str) -> Result<(), SystemError> {
        Err(SystemError::UnknownName { name: key.into() })
    }

    /// Removes open posts of an entity that runs here. Returns how many of them there were.
    #[doc(hidden)]
    fn drop_posts<'a>(&'a self, key: &'a str, ids: &'a [String]) -> BoxFuture<'a, Result<usize, SystemError>> {
        let _ = ids;
        Box::pin(std::future::ready(Err(SystemError::UnknownName { name: key.into() })))
    }

    /// Runs the waiting calls, saves and unloads all entities, and loads no more.
    fn save_all(&self) -> BoxFuture<'_, ()>;

    /// Saves and unloads each entity when its running method has ended, and loads no more. Waiting calls do not run.
    fn stop_all(&self) -> BoxFuture<'_, ()> {
        self.save_all()
    }

    /// Ends all entities at once, and loads no more. Changes that are not saved yet may be lost; their calls fail.
    fn close(&self);
}
