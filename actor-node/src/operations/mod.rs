//! Requests to a node itself. Each file has both the side that asks and the side that answers.
//!
//! | topic | files |
//! |---|---|
//! | what an operation is | `operation.rs` |
//! | finding actors by name | `lookup.rs` |
//! | keeping actors alive for other nodes | `references.rs`, `releases.rs`, `cycles.rs`, `guest_loans.rs` |
//! | stopping, linking and watching | `signals.rs`, `watch.rs` |

pub(crate) mod cycles;
pub(crate) mod guest_loans;
pub(crate) mod lookup;
pub(crate) mod operation;
pub(crate) mod references;
pub(crate) mod releases;
pub(crate) mod signals;
pub(crate) mod watch;

use actor_core::StopTime;

use self::{
    lookup::LOOK_UP,
    operation::Handler,
    signals::{KILL, LINK, STOP, STOP_AFTER_QUEUE},
};
use crate::{
    node::{Inner, extension::Extension},
    operation_names::NODE_INSTANCE,
    server::reply::NodeReply,
};

/// What peers can do with the actors of any node, besides calling them.
pub(crate) struct SharedActors;

impl Extension for SharedActors {
    fn operations(&self) -> Vec<Handler> {
        let own = [
            LOOK_UP.handler(lookup::serve),
            STOP.handler(|link, instance, reply| signals::stop(link, instance, reply, StopTime::AfterMethod)),
            STOP_AFTER_QUEUE.handler(|link, instance, reply| {
                link.in_turn(instance, move |link| signals::stop(link, instance, reply, StopTime::AfterQueue));
            }),
            KILL.handler(signals::serve_kill),
            LINK.handler(signals::link_signal),
        ];
        own.into_iter().chain(references::operations()).chain(releases::operations()).collect()
    }

    /// Accepts releases of references during a shutdown. A refused one would be a dead letter, although no user has
    /// sent it.
    fn serves_while_leaving(&self, _: &Inner, instance: u64, request: &NodeReply, _: &[u8]) -> bool {
        instance == NODE_INSTANCE && releases::is_release(&request.method().name)
    }
}
