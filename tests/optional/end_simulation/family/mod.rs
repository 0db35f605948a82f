//! Draws an actor with children and grandchildren, a peer that depends on it, and two ends that overlap.

mod books;
mod members;
mod plan;
mod run;

pub(super) use self::{plan::Plan, run::run};
