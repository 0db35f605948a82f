//! Finding actors in a cluster: names and groups, of which every node has a copy.

mod claim;
mod copy;
mod directory;
#[cfg(test)]
mod elections;
mod handle;
mod instance;
mod key;
#[cfg(feature = "entities")]
mod lease;
mod least_loaded;
mod listing;
mod packet;
mod router;
mod routing;
mod shared;
mod singleton;
#[cfg(test)]
mod tests;
mod vacancy;
mod votes;
mod watchers;

pub use self::{
    claim::Claim,
    handle::Registry,
    key::Key,
    least_loaded::LeastLoaded,
    listing::Listing,
    router::{Assigned, Router},
    singleton::Singleton,
};
pub(crate) use self::{
    packet::{Ballot, Change, Entry, Kind, Outgoing, Packet, Progress, Stretch},
    shared::Shared,
};
