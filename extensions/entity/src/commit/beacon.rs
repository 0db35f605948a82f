//! Beacons, by which two hosts find out whether they have the same store.
//!
//! A *beacon* is a fresh row that one host claims for a moment. Another host sees that claim only through the same store. An id in
//! the store could not tell that, because a clone has the same one.

use actor_core::{ActorSystem, NodeId};

use crate::{
    Claim, Claimed, EntityId, Epoch, StoreError,
    commit::{
        committer::{Committer, one_each},
        kinds::OWN_KINDS,
    },
};

/// Names a row that a host claims, so that other hosts can look for it in their stores. For actor systems.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Beacon {
    /// The host that claims the row.
    pub owner: NodeId,
    /// A number that this host has not used before.
    pub number: u64,
}

impl Beacon {
    /// Claims the row, and returns its epoch.
    pub(crate) async fn set<S: ActorSystem>(self, committer: &Committer<S>) -> Result<Epoch, StoreError> {
        match self.claim(committer).await? {
            Claimed::Won { epoch, .. } => Ok(epoch),
            // The answer to an earlier attempt was lost.
            Claimed::Held { epoch, owner } if owner == self.owner => Ok(epoch),
            Claimed::Held { .. } => Err(StoreError::new(format_args!("another node has the row {}", self.id()))),
        }
    }

    /// Returns `true` if the store has the claim. A store can only be asked by claiming, so a row that was missing is released again.
    pub(crate) async fn is_in<S: ActorSystem>(self, committer: &Committer<S>) -> Result<bool, StoreError> {
        match self.claim(committer).await? {
            Claimed::Held { owner, .. } => Ok(owner == self.owner),
            Claimed::Won { epoch, .. } => {
                self.remove(committer, epoch).await;
                Ok(false)
            }
        }
    }

    pub(crate) async fn remove<S: ActorSystem>(self, committer: &Committer<S>, epoch: Epoch) {
        committer.release_all(vec![(self.id(), epoch)]).await;
    }

    async fn claim<S: ActorSystem>(self, committer: &Committer<S>) -> Result<Claimed, StoreError> {
        // A store that was silent at the start would hold it up once more.
        if let Some(error) = committer.admission.outage() {
            return Err(error);
        }
        let claim = Claim { id: self.id(), replaces: None };
        Ok(one_each(committer.claim_now(vec![claim]).await, 1)?.remove(0))
    }

    fn id(self) -> EntityId {
        EntityId::new(OWN_KINDS, &format!("beacon/{}/{}", self.owner, self.number))
    }
}
