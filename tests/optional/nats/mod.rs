//! Tests against a real NATS server, which they start themselves: see `.ci/servers`.

mod conformance;
mod conformance_secure;
mod failover;
mod logins;
mod nodes;
mod server;
