//! The constructors that other nodes may call.

use std::{collections::HashMap, sync::Arc};

use actor_core::{ConstructorEntry, NodeId, Pace, SystemError};

use crate::{node::Node, protocol::RemoteMethod};

/// The constructors of this program, by the hashes of their names.
pub(crate) struct Constructors(HashMap<u64, Vec<Arc<Constructor>>>);

/// A constructor, and how fast it has been on this node.
pub(crate) struct Constructor {
    pub(crate) entry: &'static ConstructorEntry<Node>,
    pub(crate) pace: Pace,
}

impl Constructors {
    pub(crate) fn of_this_binary() -> Self {
        let mut by_hash = HashMap::<_, Vec<_>>::new();
        for entry in ConstructorEntry::<Node>::all() {
            by_hash.entry(entry.info().hash()).or_default().push(Arc::new(Constructor { entry, pace: Pace::new() }));
        }
        Self(by_hash)
    }

    /// Finds the constructor that a peer names. `node` is this node's id, for the error.
    pub(crate) fn find(&self, node: NodeId, wanted: &RemoteMethod) -> Result<Arc<Constructor>, SystemError> {
        let unknown = |why: &str| SystemError::UnknownConstructor {
            constructor: wanted.name.clone(),
            node,
            why: format!("its program{} has {why}", program()).into(),
        };
        let known = self.0.get(&wanted.hash).map(Vec::as_slice).unwrap_or_default();
        let mut named = known.iter().filter(|known| *known.entry.info().name() == *wanted.name);
        let constructor = named.next().ok_or_else(|| unknown("none of that name"))?;
        if named.next().is_some() {
            return Err(unknown("two of that name; `#[distributed(spawn, name = \"..\")]` tells them apart"));
        }
        Ok(constructor.clone())
    }
}

/// Returns the name of this program for an error message, or an empty string if it is unknown.
fn program() -> String {
    let path = std::env::current_exe().ok();
    let name = path.as_deref().and_then(|path| path.file_name()).map(|name| name.to_string_lossy().into_owned());
    name.map(|name| format!(", `{name}`,")).unwrap_or_default()
}
