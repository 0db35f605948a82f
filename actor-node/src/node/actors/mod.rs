//! The table of actors, and the names, references and watches that refer to them.

mod cycles;
mod ended;
pub(crate) mod ended_names;
pub(crate) mod held;
mod introductions;
pub(crate) mod kept;
pub(crate) mod lent;
pub(crate) mod lookup;
pub(crate) mod references;
mod releases;
pub(crate) mod signals;
pub(crate) mod table;
mod tally;
pub(crate) mod watch;
pub(crate) mod watches;

use actor_core::StopTime;

use self::{
    lookup::LOOK_UP,
    signals::{KILL, LINK, STOP, STOP_AFTER_QUEUE},
};
use super::{
    Inner,
    calls::{
        operation::{Handler, NODE_INSTANCE},
        reply::NodeReply,
    },
    extension::Extension,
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
