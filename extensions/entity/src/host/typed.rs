//! The public face of a host, which names the type of its entities.

use std::{fmt, sync::Arc};

use actor_core::{ActorId, ActorSystem, AnyLocal, BoxFuture, DistributedActor, NodeId, SystemError};
use serde::{Serialize, de::DeserializeOwned};

use crate::{
    AnyHost, Beacon, Delivery, Entities, EntityId, EntityReport, Epoch, KeyRange, OpenPost, Placement, Receipt,
    RunPost, StoreError, StoreReport, Watch,
    host::{HostCore, entity_type::erase},
};

/// Keeps the entities of type `A` on one node. For actor systems.
pub struct Host<A: DistributedActor>(Arc<HostCore<A::System>>);

impl<A> Host<A>
where
    A: DistributedActor + Default + Serialize + DeserializeOwned,
    A::System: ActorSystem<ActorId = ActorId>,
{
    /// Creates the host of a type on `system`, which is known to the store as `node`.
    ///
    /// It compares the type with those of earlier programs before it loads its first entity.
    pub fn new(system: &A::System, node: NodeId, options: Entities<A>, placement: Arc<dyn Placement>) -> Arc<Self> {
        let host = HostCore::new(system, node, erase(options), placement);
        host.start_work();
        Arc::new(Self(host))
    }

    /// Creates a host like [`new`](Self::new), without the methods that only pass calls on, which each type would compile.
    /// It has to be [started](AnyHost::start).
    #[doc(hidden)]
    pub fn erased(
        system: &A::System,
        node: NodeId,
        options: Entities<A>,
        placement: Arc<dyn Placement>,
    ) -> Arc<dyn AnyHost<A::System>> {
        HostCore::new(system, node, erase(options), placement)
    }
}

impl<A> AnyHost<A::System> for Host<A>
where
    A: DistributedActor + Default + Serialize + DeserializeOwned,
    A::System: ActorSystem<ActorId = ActorId>,
{
    fn kind(&self) -> &str {
        self.0.kind()
    }

    fn reads_kind(&self, kind: &str) -> bool {
        self.0.reads_kind(kind)
    }

    fn entity(&self, key: &str) -> Option<AnyLocal<A::System>> {
        self.0.entity(key)
    }

    fn watch(&self, key: &str) -> Option<(AnyLocal<A::System>, Watch)> {
        self.0.watch(key)
    }

    fn id_of(&self, node: NodeId) -> Option<EntityId> {
        self.0.id_of(node)
    }

    fn loaded(&self) -> usize {
        self.0.loaded()
    }

    fn store_report(&self) -> StoreReport {
        self.0.store_report()
    }

    fn set_beacon(&self, beacon: Beacon) -> BoxFuture<'_, Result<Epoch, StoreError>> {
        self.0.set_beacon(beacon)
    }

    fn sees_beacon(&self, beacon: Beacon) -> BoxFuture<'_, Result<bool, StoreError>> {
        self.0.sees_beacon(beacon)
    }

    fn remove_beacon(&self, beacon: Beacon, epoch: Epoch) -> BoxFuture<'_, ()> {
        self.0.remove_beacon(beacon, epoch)
    }

    fn is_store_empty(&self) -> BoxFuture<'_, bool> {
        self.0.is_store_empty()
    }

    fn unload_entities(&self) {
        self.0.unload_entities();
    }

    fn search(&self, text: &str, limit: usize) -> Vec<EntityReport> {
        self.0.search(text, limit)
    }

    fn rebalance(&self) {
        self.0.rebalance();
    }

    fn arrive(&self, key: &str) -> bool {
        self.0.arrive(key)
    }

    fn is_present(&self, key: &str) -> bool {
        self.0.is_present(key)
    }

    fn check_owned(&self) {
        self.0.check_owned();
    }

    fn let_go(&self, key: &str) -> BoxFuture<'static, ()> {
        self.0.let_go(key)
    }

    fn call_reminders(&self, ids: Vec<EntityId>, reads_for_all: bool) -> BoxFuture<'static, ()> {
        self.0.call_reminders(ids, reads_for_all)
    }

    fn receive<'a>(
        &'a self,
        key: &'a str,
        delivery: &'a Delivery,
        run: RunPost<'a, A::System>,
    ) -> BoxFuture<'a, Result<Receipt, SystemError>> {
        self.0.receive(key, delivery, run)
    }

    fn keys(&self, range: KeyRange, limit: usize) -> BoxFuture<'_, Result<Vec<EntityId>, SystemError>> {
        self.0.keys(range, limit)
    }

    fn export<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<Option<String>, SystemError>> {
        self.0.export(key)
    }

    fn import<'a>(&'a self, key: &'a str, json: &'a str) -> BoxFuture<'a, Result<(), SystemError>> {
        self.0.import(key, json)
    }

    fn delete<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<bool, SystemError>> {
        self.0.delete(key)
    }

    fn senders(&self) -> BoxFuture<'_, Result<Vec<String>, SystemError>> {
        self.0.senders()
    }

    fn posts<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<Vec<OpenPost>, SystemError>> {
        self.0.posts(key)
    }

    fn retry_posts(&self, key: &str) -> Result<(), SystemError> {
        self.0.retry_posts(key)
    }

    fn drop_posts<'a>(&'a self, key: &'a str, ids: &'a [String]) -> BoxFuture<'a, Result<usize, SystemError>> {
        self.0.drop_posts(key, ids)
    }

    fn save_all(&self) -> BoxFuture<'_, ()> {
        self.0.save_all()
    }

    fn stop_all(&self) -> BoxFuture<'_, ()> {
        self.0.stop_all()
    }

    fn close(&self) {
        self.0.close();
    }
}

impl<A: DistributedActor> fmt::Debug for Host<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Host").field("kind", &self.0.kind).field("options", &self.0.settings).finish_non_exhaustive()
    }
}
