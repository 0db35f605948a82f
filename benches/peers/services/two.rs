//! A program with two of the services. `.ci/functions` counts the functions that a further one adds.

#[macro_use]
mod ours;
#[macro_use]
mod types;

services!(s0 s1);
