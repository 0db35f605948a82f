//! A method means the same on a member of a cluster and in an entity. The scenarios are those of `tests/local/ways`.

#[allow(dead_code, reason = "the scenarios use a part of it")]
#[path = "../../local/ways/probe.rs"]
mod probe;
mod routes;
#[path = "../../local/ways/scenarios.rs"]
mod scenarios;
#[path = "../../local/ways/spans.rs"]
mod spans;
#[path = "../../local/ways/way.rs"]
mod way;
