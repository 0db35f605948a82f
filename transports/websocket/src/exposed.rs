//! The names that `Pages` exposes. `Pages` has no start that could fail, so its type says whether it has any.

use std::{collections::BTreeSet, sync::Arc};

/// The names that visitors may reach. There is at least one.
#[derive(Debug, Clone)]
pub struct Exposed(Arc<BTreeSet<String>>);

/// Stands for the names until `expose` is called.
#[derive(Debug, Clone)]
pub struct NothingExposed;

/// Implemented once there is a name.
#[diagnostic::on_unimplemented(
    message = "`Pages` exposes nothing",
    label = "call `expose` with the name of each actor that visitors may use"
)]
pub trait ListOfNames: Into<Exposed> {
    /// Returns the names.
    fn names(&self) -> Arc<BTreeSet<String>>;
}

impl Exposed {
    pub(crate) fn and(mut self, name: String) -> Self {
        Arc::make_mut(&mut self.0).insert(name);
        self
    }
}

impl ListOfNames for Exposed {
    fn names(&self) -> Arc<BTreeSet<String>> {
        self.0.clone()
    }
}

impl From<NothingExposed> for Exposed {
    fn from(NothingExposed: NothingExposed) -> Self {
        Self(Arc::default())
    }
}
