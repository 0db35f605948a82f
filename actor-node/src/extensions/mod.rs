//! The features of a node that a plain call does not need. The node names none of them.

pub mod cluster;
#[cfg(feature = "entities")]
pub(crate) mod entities;
pub(crate) mod foreign;
pub(crate) mod gateway;
pub(crate) mod inspect;
pub(crate) mod readiness;
pub(crate) mod relay;
pub(crate) mod services;
pub(crate) mod spawn;
