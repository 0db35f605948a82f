//! Clients that outlive their servers and their connections.

mod connecting;
mod reconnecting;
mod service_references;
mod services;
mod switch;
