//! A program with one of the services. `.ci/functions` counts the functions that a further one adds.

#[macro_use]
mod ours;
#[macro_use]
mod types;

services!(s0);
