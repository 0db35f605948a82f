//! SPIFFE IDs: names such as `spiffe://example.org/shop`, which identify a workload and not a host.

use crate::CertificateError;

/// The SPIFFE IDs of the servers that a node accepts at any host.
#[derive(Debug, Clone, Default)]
pub(crate) enum SpiffeServers {
    /// Those of the node's own trust domain, if their certificates name no host.
    #[default]
    OwnDomain,
    /// These IDs, and all of these trust domains.
    Listed(Vec<String>),
}

impl SpiffeServers {
    pub(crate) fn listed(ids: Vec<String>) -> Result<Self, CertificateError> {
        match ids.iter().find(|id| trust_domain(id).is_none()) {
            Some(id) => Err(CertificateError::Unusable(format!(
                "`{}` is neither a SPIFFE ID nor a trust domain, such as `spiffe://example.org`",
                id.escape_debug()
            ))),
            None => Ok(Self::Listed(ids)),
        }
    }

    /// Returns `true` if a node with the names `own` accepts a server with the names `server`.
    pub(crate) fn accept(&self, own: &[String], server: &[String]) -> bool {
        let Some((id, domain)) = server.iter().find_map(|name| Some((name, trust_domain(name)?))) else { return false };
        match self {
            // The SPIFFE ID is one of the names, so a certificate with a single name has no DNS name.
            Self::OwnDomain => server.len() == 1 && own.iter().any(|own| trust_domain(own) == Some(domain)),
            Self::Listed(ids) => ids.iter().any(|listed| listed == id || listed == domain),
        }
    }
}

/// Returns the start of a SPIFFE ID without its path, as in `spiffe://example.org`, or `None` if the text is no such ID.
pub(crate) fn trust_domain(id: &str) -> Option<&str> {
    const SCHEME: &str = "spiffe://";
    let mut parts = id.strip_prefix(SCHEME)?.split('/');
    let is_valid = |part: &str| {
        !matches!(part, "" | "." | "..")
            && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
    };
    let domain = parts.next().filter(|domain| is_valid(domain))?;
    if !parts.all(is_valid) {
        return None;
    }
    id.get(..SCHEME.len() + domain.len())
}
