//! The contract of the stores that come with the crate.

mod memory {
    actor_testkit::store_contract!(distributed_actor::MemoryStore::new());
}

mod file {
    use distributed_actor::entities::{FileStore, StateStore};

    /// A store whose folder is removed at the end.
    struct Temporary {
        store: FileStore,
        _folder: tempfile::TempDir,
    }

    fn open() -> Temporary {
        let folder = tempfile::tempdir().unwrap();
        Temporary { store: FileStore::open(folder.path()).unwrap(), _folder: folder }
    }

    macro_rules! delegate {
        ($($name:ident($($argument:ident: $ty:ty),*) -> $result:ty;)*) => {
            impl StateStore for Temporary {
                $(fn $name(&self, $($argument: $ty),*) -> distributed_actor::BoxFuture<'_, Result<$result, distributed_actor::entities::StoreError>> {
                    self.store.$name($($argument),*)
                })*

                fn due_of_kind<'a>(
                    &'a self,
                    kind: &'a str,
                    now: u64,
                    after: Option<(u64, EntityId)>,
                    limit: usize,
                ) -> distributed_actor::BoxFuture<'a, Result<DuePage, distributed_actor::entities::StoreError>> {
                    self.store.due_of_kind(kind, now, after, limit)
                }
            }
        };
    }

    use distributed_actor::{
        NodeId,
        entities::{Change, Claim, Claimed, DuePage, EntityId, Epoch, Saved},
    };

    delegate! {
        claim(owner: NodeId, claims: Vec<Claim>) -> Vec<Claimed>;
        save(changes: Vec<Change>) -> Vec<Saved>;
        release(held: Vec<(EntityId, Epoch)>) -> ();
        due(now: u64, limit: usize) -> Vec<EntityId>;
    }

    actor_testkit::store_contract!(open());
}
