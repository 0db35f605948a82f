//! Begins the watch of an entity, and checks for its subscribers that no other node has had it.

use std::time::Duration;

use actor_core::{ActorId, ActorSystem, AnyLocal, BoxFuture, DistributedActor, Storage as _};
use serde::{Serialize, de::DeserializeOwned};

use crate::{
    Claim, Claimed,
    host::{Entity, Host},
    live::subscribers::{RowMark, Watch},
};

impl<A> Host<A>
where
    A: DistributedActor + Default + Serialize + DeserializeOwned,
    A::System: ActorSystem<ActorId = ActorId>,
{
    pub(crate) fn begin_watch(&self, key: &str) -> Option<(AnyLocal<A::System>, Watch)> {
        let ((entity, actor), watchers) = (self.with_actor(key)?, self.committer().watched.get_or_add(key));
        // Asked after the watch is listed, so that no move goes unnoticed.
        if self.is_closed() || !self.placement().is_here(&entity.id) {
            return None;
        }
        let (erased, is_shared) = (actor.erase(), self.options.stale_max != Duration::MAX);
        let check = move || -> BoxFuture<'static, ()> {
            let (entity, _known) = (entity.clone(), &actor);
            Box::pin(async move {
                if is_shared {
                    check(&entity).await;
                }
            })
        };
        Some((erased, Watch::new(watchers, Box::new(check))))
    }
}

/// Has the subscribers read again, unless the store shows that no other node has had the entity. Does not load it.
async fn check<A>(entity: &Entity<A>)
where
    A: DistributedActor + Default + Serialize + DeserializeOwned,
    A::System: ActorSystem<ActorId = ActorId>,
{
    let (committer, id) = (entity.host.committer(), &entity.id);
    let Some(watchers) = committer.watched.get(id.key()) else { return };
    // One claim would find the row held by another.
    let _turn = watchers.checking.lock().await;
    if entity.activation().is_some() {
        if entity.confirm().await != Ok(true) {
            entity.presence.doubt();
            watchers.doubt();
        }
    } else if watchers.has_left() {
        let (committer, id, watchers) = (committer.clone(), id.clone(), watchers.clone());
        let (done, is_done) = tokio::sync::oneshot::channel::<()>();
        // A task of its own gives the row up again, even if the watch ends meanwhile.
        drop(entity.host.system().execute(Box::pin(async move {
            match committer.claim(Claim { id: id.clone(), replaces: None }).await {
                Ok(Claimed::Won { epoch, record }) => {
                    committer.release(id, epoch);
                    watchers.looked_at(RowMark::of(epoch, record.as_ref()));
                }
                _ => watchers.doubt(),
            }
            drop(done);
        })));
        let _ = is_done.await;
    }
}
