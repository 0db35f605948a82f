//! Questions about entities, which travel as look-ups of names that no actor can have, and the type that a look-up expects.

use crate::{assumptions::type_names, hash::hash_name};

/// What each such name begins with.
const SCHEME: &str = "entity://";

/// The instance number in the answer of a node that does not run the entity, but knows the node that does.
pub const ASK_THERE: u64 = 0;

/// Stands in place of [`ASK_THERE`] if the node's address is withheld.
pub const ASK_THERE_IF_KNOWN: u64 = 1;

/// Returns `true` if a look-up of this name is about entities, and not about a registered actor.
#[must_use]
pub fn is_about_entities(name: &str) -> bool {
    name.starts_with(SCHEME)
}

/// Returns the name by which nodes look up an entity.
#[must_use]
pub fn name_of_entity(kind: &str, key: &str) -> String {
    format!("{SCHEME}{kind}/{key}")
}

/// Returns the kind and the key of the entity with this name.
#[must_use]
pub fn entity_of_name(name: &str) -> Option<(&str, &str)> {
    name.strip_prefix(SCHEME)?.split_once('/')
}

/// Returns the hash that stands for an instance of a generic actor, or `None` if the type has no arguments. All instances have
/// the same methods, so a look-up sends this behind their hashes. A node that has registered this instance answers `WrongType`
/// for an actor of another type.
#[must_use]
pub fn hash_of_instance(type_name: &str) -> Option<u64> {
    if !type_names::has_arguments(type_name) {
        return None;
    }
    Some(hash_name(&format!("type://{}", type_names::instance_arguments(type_name))))
}

/// A member's report on whether it reaches the store of a kind of entities.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoreNews<'a> {
    /// The kind of the entities.
    pub kind: &'a str,
    /// `false` if the member has lost the store.
    pub has_store: bool,
}

impl<'a> StoreNews<'a> {
    /// Returns the report that a look-up of this name stands for.
    #[must_use]
    pub fn from_name(name: &'a str) -> Option<Self> {
        match name.strip_prefix(SCHEME)?.strip_prefix('?')?.split_once('=')? {
            ("with-store", kind) => Some(Self { kind, has_store: true }),
            ("without-store", kind) => Some(Self { kind, has_store: false }),
            _ => None,
        }
    }

    /// Returns the name to look up.
    #[must_use]
    pub fn to_name(self) -> String {
        format!("{SCHEME}?{}={}", if self.has_store { "with-store" } else { "without-store" }, self.kind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_those_that_released_nodes_send() {
        let news = StoreNews { kind: "a=b", has_store: false };
        assert_eq!(news.to_name(), "entity://?without-store=a=b");
        assert_eq!(StoreNews::from_name(&news.to_name()), Some(news));
        assert_eq!(name_of_entity("room", "a/b"), "entity://room/a/b");
        assert_eq!(entity_of_name("entity://room/a/b"), Some(("room", "a/b")));
        assert_eq!(StoreNews::from_name("entity://room/lobby"), None);
        assert!(is_about_entities(&news.to_name()) && !is_about_entities("entity"));
    }
}
