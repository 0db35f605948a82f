//! Clients that outlive their servers and their connections.

mod closures;
mod connecting;
mod draining;
mod generic_services;
mod given_connections;
mod ledger;
mod reconnecting;
mod serial_line;
mod server_affinity;
mod server_search;
mod service_references;
mod services;
mod statistics;
mod stream_release;
