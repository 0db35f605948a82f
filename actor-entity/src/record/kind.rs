//! The kinds of entities: the names of their types, under which they are stored and found.

use std::{
    any::{TypeId, type_name},
    collections::BTreeMap,
    sync::Mutex,
};

use actor_core::DistributedActor;

/// Returns the name under which entities of type `A` are stored.
///
/// This is the name in `#[distributed_actor(name = "..")]`, or else the name of the type without its module. So a type
/// can move to another module. The arguments of a generic type follow, also without their modules: `Cell<String>`.
#[must_use]
pub fn kind_of<A: DistributedActor>() -> &'static str {
    static COMPOSED: Mutex<BTreeMap<TypeId, &str>> = Mutex::new(BTreeMap::new());
    let name = name_in_methods::<A>().or(A::__NAME);
    if let Some(name) = name
        && !A::__IS_GENERIC
    {
        return name;
    }
    let mut composed = actor_wire::lock(&COMPOSED);
    composed.entry(TypeId::of::<A>()).or_insert_with(|| {
        let (path, arguments) = split_arguments(type_name::<A>());
        let name = name.unwrap_or_else(|| path.rsplit("::").next().unwrap_or(path));
        format!("{name}{}", without_modules(arguments)).leak()
    })
}

/// Returns the kind that version 0.1.0 gives `A`, if that is another one: for generic types, and for types without
/// methods of their own.
///
/// Nodes of that version ask for the type by this kind, so a host answers to it, too.
#[doc(hidden)]
#[must_use]
pub fn former_kind_of<A: DistributedActor>() -> Option<&'static str> {
    Some(name_in_methods::<A>().unwrap_or_else(type_name::<A>)).filter(|former| *former != kind_of::<A>())
}

/// Returns the name of the actor in the names of its own methods, or `None` if it has none. A method is named
/// `module::Actor::method`, which gives `Actor`. Any other prefix was chosen by the user, and is returned whole.
fn name_in_methods<A: DistributedActor>() -> Option<&'static str> {
    let infos = || A::METHODS.iter().map(|entry| entry.info());
    let given = infos().find_map(|info| {
        let prefix = info.name().strip_suffix(info.method_with_types())?.strip_suffix("::")?;
        let is_default =
            prefix.strip_suffix(info.actor()).is_some_and(|rest| rest.strip_suffix("::") == Some(info.module()));
        if is_default { None } else { Some(prefix) }
    });
    given.or_else(|| infos().map(|info| info.actor()).next())
}

/// Splits the name of a type before the `<..>` at its end.
fn split_arguments(name: &str) -> (&str, &str) {
    let mut depth = 0_usize;
    for (at, sign) in name.char_indices().rev() {
        match sign {
            '>' if !name[..at].ends_with('-') => depth += 1,
            '<' if depth == 1 => return name.split_at(at),
            _ if depth == 0 => break,
            '<' => depth -= 1,
            _ => {}
        }
    }
    (name, "")
}

/// Removes from the names of types what differs between compilers, or when a type moves: modules, lifetimes and spaces.
fn without_modules(types: &str) -> String {
    let types = types.replace("<'_>", "").replace("'_, ", "").replace("'_ ", "");
    let mut out = String::new();
    for piece in types.split_inclusive("::") {
        let is_in_path = |sign: char| sign.is_alphanumeric() || matches!(sign, '_' | '{' | '}' | '#');
        out.push_str(piece.strip_suffix("::").map_or(piece, |piece| piece.trim_end_matches(is_in_path)));
    }
    out.replace(' ', "")
}

#[cfg(test)]
mod tests {
    use std::{borrow::Cow, collections::HashMap};

    use super::*;

    #[test]
    fn the_arguments_of_a_type_are_named_without_modules_lifetimes_and_spaces() {
        fn arguments<T>() -> String {
            without_modules(split_arguments(type_name::<T>()).1)
        }
        assert_eq!(arguments::<String>(), "");
        assert_eq!(arguments::<Option<u8>>(), "<u8>");
        assert_eq!(arguments::<Option<HashMap<String, Vec<(u8, [i64; 3])>>>>(), "<HashMap<String,Vec<(u8,[i64;3])>>>");
        assert_eq!(arguments::<Option<Cow<'static, str>>>(), "<Cow<str>>");
        assert_eq!(arguments::<Option<fn(u8) -> String>>(), "<fn(u8)->String>");
        assert_eq!(split_arguments("<a::B as a::C>::run::Cell<u8>"), ("<a::B as a::C>::run::Cell", "<u8>"));
    }
}
