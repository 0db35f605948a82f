//! Gives the public types of this project names that do not depend on its files.
//!
//! The path of a type is part of the ids of generic protocols, and so of stored posts. Its last segment is part of schemas, and of the
//! names under which generic entities are stored. So each public type keeps the path with which it was first released.
//!
//! `tests/released/tests/released/names.rs` has all these names. If a type moves, that test fails until the type is listed here.

use std::{any::type_name, borrow::Cow};

use crate::assumptions::type_names::ends_path;

/// The types that are not defined where their names say: the path of the definition, and the fixed one.
const MOVED: &[(&str, &str)] = &[
    ("actor_core::system::link_signal::LinkSignal", "actor_core::lifecycle::link::LinkSignal"),
    ("actor_core::system::remote_call::CallHeader", "actor_core::call::remote_call::CallHeader"),
    ("actor_core::system::remote_call::IncomingCall", "actor_core::call::remote_call::IncomingCall"),
    ("actor_core::system::remote_call::RemoteCall", "actor_core::call::remote_call::RemoteCall"),
    ("actor_gateway::error::GatewayError", "actor_gateway::gateway::GatewayError"),
];

/// Returns the name of a type, with the fixed paths. A name that differs from [`type_name`] is leaked, so ask only while a node is built.
#[must_use]
pub fn fixed_name<T: ?Sized>() -> &'static str {
    match with_fixed_paths(type_name::<T>()) {
        Cow::Borrowed(name) => name,
        Cow::Owned(name) => name.leak(),
    }
}

/// Replaces each path in the name of a type by the fixed one.
pub(crate) fn with_fixed_paths(name: &str) -> Cow<'_, str> {
    if !name.split(ends_path).any(|path| fixed_path(path) != path) {
        return Cow::Borrowed(name);
    }
    let mut fixed = String::new();
    for piece in name.split_inclusive(ends_path) {
        let (path, end) = piece.split_at(piece.trim_suffix(ends_path).len());
        fixed.push_str(fixed_path(path));
        fixed.push_str(end);
    }
    Cow::Owned(fixed)
}

fn fixed_path(path: &str) -> &str {
    MOVED.iter().find(|(defined, _)| *defined == path).map_or(path, |(_, fixed)| fixed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moved_type_has_its_fixed_path_wherever_it_stands() {
        for (defined, fixed) in MOVED {
            for name in ["T", "app::Größe<T>", "(T, [T; 2])", "&mut T", "fn(T) -> T", "dyn app::Sink<Item = T> + Send"]
            {
                assert_eq!(with_fixed_paths(&name.replace('T', defined)), name.replace('T', fixed));
            }
        }
    }

    #[test]
    fn a_path_that_only_contains_a_moved_one_stays() {
        for (defined, _) in MOVED {
            for name in [format!("my_{defined}"), format!("app::{defined}"), format!("{defined}s")] {
                assert_eq!(with_fixed_paths(&name), name);
            }
        }
    }
}
