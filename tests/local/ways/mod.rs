//! A method means the same, whoever calls it and however fast it has been.
//!
//! Each scenario is a script that a method runs. `in_all_ways` runs it in all ways that a method can run.

mod blocking;
mod giving_up;
mod probe;
mod sizes;
mod stopping;
mod surroundings;
mod way;
