//! Lets the crates above this one provide what environment variables ask for.

use std::sync::Arc;

use actor_core::SystemError;
use actor_transport::Address;

use crate::extensions::cluster::Discovery;

/// Creates the discovery for a domain name. The facade crate submits it.
#[derive(Debug)]
pub struct DiscoveryFromEnv(pub fn(Address) -> Result<Arc<dyn Discovery>, SystemError>);

inventory::collect!(DiscoveryFromEnv);
