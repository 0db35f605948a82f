//! Clients that outlive their servers and their connections.

mod closures;
mod connecting;
mod dropping;
mod finding;
mod given;
mod ledger;
mod reconnecting;
mod service_references;
mod services;
mod staying;
