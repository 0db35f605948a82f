//! The settings of a gateway.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use actor_core::AnyRef;
use actor_transport::Node;

use crate::{
    GrpcContract,
    catalog::{entities::Entities, error_status::Statuses},
    http::json::Style,
    server::client::Access,
};

#[derive(Clone, Default)]
pub(crate) struct Settings {
    /// The names that callers may use. `None` for all.
    pub(crate) exposed: Option<BTreeSet<String>>,
    /// The actors that are exposed by a reference.
    pub(crate) references: BTreeMap<String, Find>,
    /// The types of entities. `references` has an entity of each, which stands for all.
    pub(crate) entities: BTreeMap<String, Entities>,
    /// The existing services that are served, each with the name of its actor.
    pub(crate) contracts: Vec<(String, GrpcContract)>,
    pub(crate) body_max: usize,
    pub(crate) requests_max: usize,
    /// `None` for the default, which depends on `requests_max`.
    pub(crate) streams_max: Option<usize>,
    pub(crate) statuses: Statuses,
    pub(crate) style: Style,
    pub(crate) access: Access,
    pub(crate) hook: Option<crate::http::hook::Hook>,
    /// Headers of requests that methods can read, in lower case.
    pub(crate) passed: Vec<Box<str>>,
}

impl Settings {
    pub(crate) fn streams_max(&self) -> usize {
        self.streams_max.unwrap_or(self.requests_max.max(10_000))
    }
}

/// Finds the actor that has a name at the moment.
pub(crate) type Find = Arc<dyn Fn() -> Option<AnyRef<Node>> + Send + Sync>;
