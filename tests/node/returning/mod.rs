//! Clients that outlive their servers and their connections.

mod closures;
mod connecting;
mod counting;
mod draining;
mod dropping;
mod finding;
mod given;
mod ledger;
mod reconnecting;
mod serial_line;
mod service_references;
mod services;
mod staying;
