//! The tests of the actor system with JSON.

mod contract;
mod elector;
mod greeter;
mod protocols;
mod streams;
mod two_systems;
