//! gRPC with the messages of other people's clients and servers.

mod contracts;
mod generated;
mod interop;
mod names;
mod services;
mod wire;
