//! Collects what a node reports beside its snapshot.

use std::time::Duration;

use actor_core::{NodeId, SystemError};

use crate::{
    clock::now,
    extensions::cluster::Member,
    node::{Inner, Node, calls::operation::Operation},
    snapshot::{DeadMember, Diagnosis, SnapshotRequest},
};

/// How often a diagnosis looks for the first round trips of connections, and the pause before each look.
const ROUND_TRIP_LOOKS: usize = 40;
const ROUND_TRIP_PAUSE: Duration = Duration::from_millis(5);

impl Node {
    /// Returns the problems, stores, entities and errors of another node, or of this one.
    ///
    /// Lists the loaded entities whose keys contain the request's search text, and says where the entities with this very
    /// key would run. If the request records, the node also measures the round trips for its next snapshot.
    ///
    /// # Errors
    /// As [`snapshot_of`](Self::snapshot_of), whose permission it needs. A node of version 0.1.0 refuses the request.
    pub async fn diagnose(&self, node: NodeId, request: &SnapshotRequest) -> Result<Diagnosis, SystemError> {
        if node == self.inner.id {
            return Ok(self.inner.diagnose(request).await);
        }
        self.inner.link_by_id(node)?.ask(Operation::Diagnose, request).await
    }
}

impl Inner {
    pub(crate) async fn diagnose(&self, request: &SnapshotRequest) -> Diagnosis {
        if request.record {
            self.measure_round_trips();
            self.first_round_trips().await;
        }
        let describe = |member: &Member| DeadMember {
            node: member.id().to_string(),
            name: member.name().into(),
            addresses: member.addresses().iter().map(ToString::to_string).collect(),
        };
        #[cfg(feature = "entities")]
        let (stores, entities) = (self.stores(), self.find_entities(&request.search, request.listed_max()));
        #[cfg(not(feature = "entities"))]
        let (stores, entities) = Default::default();
        Diagnosis {
            problems: self.health(),
            dead: self.board.dead().iter().map(describe).collect(),
            stores,
            entities,
            durations: self.statistics.durations().into_iter().map(Into::into).collect(),
        }
    }

    /// Pings all peers. Busy connections are not pinged otherwise.
    pub(crate) fn measure_round_trips(&self) {
        for link in self.peers.links() {
            link.with(|session| session.measure_round_trip(now()));
        }
    }

    async fn first_round_trips(&self) {
        let mut links = self.peers.links();
        for _ in 0..ROUND_TRIP_LOOKS {
            links
                .retain(|link| link.is_attached() && link.session.peek(|session| session.stats().round_trip.is_none()));
            if links.is_empty() {
                return;
            }
            self.within(ROUND_TRIP_PAUSE, std::future::pending::<()>()).await;
        }
    }
}
