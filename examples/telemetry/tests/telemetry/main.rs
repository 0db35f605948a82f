//! What collectors of traces and metrics receive.

mod collector;
mod metrics;
