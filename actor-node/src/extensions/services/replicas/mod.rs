//! Replicas: one reference that spreads its requests over all servers that have a name.
//!
//! | file | job |
//! |---|---|
//! | `request.rs` | sends a request, and decides whether it goes to another server |
//! | `driver.rs` | shares the fleet among the requests, and runs its tasks |
//! | `fleet.rs` | joins the directory, the balancer and the budget |
//! | `directory.rs`, `entry.rs` | know what has answered at each address, and what to probe next |
//! | `probes.rs` | resolves a host name, or asks the server at an endpoint: both are *probes* |
//! | `behind.rs` | finds the servers behind one address, with a third kind of probe |
//! | `release.rs` | closes the connection to a server that is no longer used |
//! | `schedule.rs` | says when one probe is repeated |
//! | `balancer.rs` | chooses a server |
//! | `cost.rs` | says what a call costs at one server |
//! | `budget.rs` | limits the retries after `Overloaded` |
//! | `outage.rs`, `counts.rs` | report the servers that are down, in the log and in the metrics |
//!
//! Requests have no order, so they need no forwarder: each caller sends its own. To a server, replicas are clients of a
//! service. So its promise to accept one-way messages during a shutdown covers them (`server/promise.rs`).

mod balancer;
mod behind;
mod budget;
mod cost;
pub(crate) mod counts;
mod directory;
mod driver;
mod entry;
mod fleet;
mod outage;
mod probes;
mod random;
mod release;
mod request;
mod schedule;

pub(super) use self::{driver::Replicas, outage::Warnings, request::send};
