//! Actors that are started on other nodes.

mod endings;
mod failing;
mod starting;
mod worker;

use crate::support;
