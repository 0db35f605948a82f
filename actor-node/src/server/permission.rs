//! What a peer needs for a request that is no call of a method.

use actor_core::{__macro::MethodParts, MethodInfo, SystemError};

use super::admission::admit_request;
use crate::{node::PeerLink, operation_names::OPERATION_PREFIX};

/// Something that the `authorize` hook allows or refuses.
pub(crate) struct Permission {
    info: MethodInfo,
    /// `true` if guests have it, too. The `admit` hook is not asked for it.
    is_public: bool,
}

impl Permission {
    /// Creates a permission with a name such as `distributed_actor::Node::stop`.
    pub(crate) const fn new(name: &'static str) -> Self {
        let info = MethodInfo::new(MethodParts {
            name,
            module: "distributed_actor",
            actor: "Node",
            method: name.split_at(OPERATION_PREFIX.len()).1,
            ..MethodParts::BLANK
        });
        Self { info, is_public: false }
    }

    /// Grants the permission to guests, too.
    pub(crate) const fn public(self) -> Self {
        Self { is_public: true, ..self }
    }

    pub(crate) const fn info(&self) -> &MethodInfo {
        &self.info
    }

    /// Checks that the peer has this permission.
    ///
    /// # Errors
    /// [`SystemError::Unauthorized`] if it has not, and [`SystemError::Service`] if a hook panicked.
    pub(crate) fn check(&self, link: &PeerLink) -> Result<(), SystemError> {
        link.authorize(&self.info, self.is_public)?;
        if self.is_public { Ok(()) } else { admit_request(link, &self.info).map(drop) }
    }
}
