//! A method means the same, whoever calls it and however fast it has been.
//!
//! Each scenario is a script that a method runs. `in_all_ways` runs it in all ways that a method can run. `tests/optional`
//! runs the same scenarios on the routes that need an optional part.

mod blocking;
mod giving_up;
mod inputs;
mod killing;
mod pool_conditions;
mod pools;
mod probe;
mod reserving;
mod rig;
mod routes;
mod scenarios;
mod sizes;
mod spans;
mod stopping;
mod surroundings;
mod way;
