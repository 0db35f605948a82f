//! Watches between two nodes, and the nodes that were introduced.

use std::collections::{BTreeSet, HashSet};

use actor_wire::NodeId;

/// Number of introduced nodes that a session remembers. Beyond that, it forgets all of them and starts again.
const INTRODUCED_MAX: usize = 4096;

/// The watches in both directions, and the nodes that the peer was introduced to.
///
/// Two frames *cross* if each was sent before the other arrived. The counters allow for the odd frames that follow from that.
#[derive(Debug, Default)]
pub(crate) struct WatchesAndIntroductions {
    /// Nodes whose addresses the peer was sent.
    introduced: HashSet<NodeId>,
    /// Actors of the peer that this node watches.
    watching: BTreeSet<u64>,
    /// Number of watches taken back. The report that such an actor has terminated may still be in flight.
    unwatched: u32,
    /// Actors of this node that the peer watches.
    watched: BTreeSet<u64>,
    /// Number of reported terminations. The peer may take back that many watches too late.
    reported: u32,
    /// Number of watches that the peer took back too late. It may have watched the actor again, and mistaken the report
    /// of the earlier end for the answer. That many watches may be repeated.
    crossed: u32,
}

/// The decision about a frame to send, or about one that has arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The frame takes effect: send it, or act on the one that has arrived.
    Tell,
    /// The frame crossed one from this node, or is not needed.
    Ignore,
    /// The frame makes no sense, and no crossing explains it.
    Anomaly,
    /// The limit of watches is reached.
    TooMany,
}

impl WatchesAndIntroductions {
    /// Returns `true` if the peer must be sent the addresses of `node`, and notes that as done. At the limit, a session
    /// that `is_attached` to a connection forgets all nodes. One without a connection introduces no further nodes.
    pub(crate) fn introduce(&mut self, node: NodeId, is_attached: bool) -> bool {
        if self.introduced.contains(&node) {
            return false;
        }
        if self.introduced.len() >= INTRODUCED_MAX {
            if !is_attached {
                return false;
            }
            self.introduced.clear();
        }
        self.introduced.insert(node)
    }

    /// Starts to watch an actor of the peer. The peer must be told if this returns `Verdict::Tell`.
    pub(crate) fn watch(&mut self, instance: u64, watches_max: usize) -> Verdict {
        if self.watching.contains(&instance) {
            return Verdict::Ignore;
        }
        if self.watching.len() >= watches_max {
            return Verdict::TooMany;
        }
        self.watching.insert(instance);
        Verdict::Tell
    }

    /// Stops watching an actor of the peer. Returns `true` if the peer must be told.
    pub(crate) fn unwatch(&mut self, instance: u64) -> bool {
        let was_watching = self.watching.remove(&instance);
        if was_watching {
            self.unwatched = self.unwatched.saturating_add(1);
        }
        was_watching
    }

    /// Notes that an actor of this node has terminated. Returns `true` if the peer must be told.
    pub(crate) fn terminated(&mut self, instance: u64) -> bool {
        let was_watched = self.watched.remove(&instance);
        if was_watched {
            self.reported = self.reported.saturating_add(1);
        }
        was_watched
    }

    /// Judges the peer's watch of an actor of this node. A second one is an anomaly, unless a crossing explains it.
    pub(crate) fn receive_watch(&mut self, instance: u64, watches_max: usize) -> Verdict {
        if self.watched.contains(&instance) {
            return allowed(&mut self.crossed);
        }
        if self.watched.len() >= watches_max {
            return Verdict::TooMany;
        }
        self.watched.insert(instance);
        Verdict::Tell
    }

    /// Judges the peer's request to end a watch. If the watch is unknown, the request may have crossed this node's
    /// report that the actor has terminated.
    pub(crate) fn receive_unwatch(&mut self, instance: u64) -> Verdict {
        if self.watched.remove(&instance) {
            return Verdict::Tell;
        }
        let verdict = allowed(&mut self.reported);
        if verdict == Verdict::Ignore {
            self.crossed = self.crossed.saturating_add(1);
        }
        verdict
    }

    /// Judges the peer's report that an actor has terminated. If the actor is not watched, the report may have crossed
    /// this node's request to end the watch.
    pub(crate) fn receive_terminated(&mut self, instance: u64) -> Verdict {
        if self.watching.remove(&instance) { Verdict::Tell } else { allowed(&mut self.unwatched) }
    }

    /// Takes the actors of the peer that are still watched.
    pub(crate) fn take_watching(&mut self) -> BTreeSet<u64> {
        std::mem::take(&mut self.watching)
    }
}

/// Judges an unexpected frame. It is excused if it may have crossed one from this node, which uses up one crossing.
fn allowed(crossings: &mut u32) -> Verdict {
    let Some(left) = crossings.checked_sub(1) else { return Verdict::Anomaly };
    *crossings = left;
    Verdict::Ignore
}
