//! A method means the same on a member of a cluster and in an entity. The scenarios are those of `tests/local/execution`.

#[allow(dead_code, reason = "the scenarios use a part of it")]
#[path = "../../local/execution/probe.rs"]
mod probe;
mod routes;
#[path = "../../local/execution/scenarios.rs"]
mod scenarios;
#[path = "../../local/execution/spans.rs"]
mod spans;
#[path = "../../local/execution/way.rs"]
mod way;
