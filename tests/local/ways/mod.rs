//! A method means the same, whoever calls it and however fast it has been.
//!
//! Each scenario is a script that a method runs. `in_all_ways` runs it in all ways that a method can run.

mod blocking;
mod giving_up;
mod inputs;
mod killing;
mod pools;
mod probe;
mod reserving;
mod rig;
mod sizes;
mod stopping;
mod surroundings;
mod way;
