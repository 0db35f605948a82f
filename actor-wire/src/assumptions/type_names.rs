//! Reads the text of [`type_name`], which the standard library does not specify.
//!
//! A `TypeId` cannot take its place here. It differs between builds, serde's types need not be `'static`, and a crate
//! cannot name the types of the crates above it.
//!
//! The results of the first five functions are sent or stored, so they have the fixed names of our own types. If a compiler
//! writes a name in another way, they have to undo that: the literals in their tests must stay.
//!
//! | name | if two builds disagree on it |
//! |---|---|
//! | the type arguments in the ids of a generic protocol | calls between them fail with `UnknownMethod` |
//! | the type arguments of a generic entity, under which its states are stored | the new build does not start, because it has another name than the stated one |
//! | the types in a `Via` | calls between them fail, as if the type had changed |
//! | an opaque type, or any type under a codec without schemas | messages to processes are refused, and so are calls on other actor systems. Calls between nodes and stored posts treat it as another version of the type |
//!
//! The known differences concern types with lifetimes, which Rust 1.88 left out of the name, and atomics such as `AtomicU32`,
//! whose names changed in Rust 1.96.

use std::any::type_name;

use crate::fixed_names::with_fixed_paths;

/// Returns the generic arguments in the name of a protocol's `__Instance`, as they stand in the names of methods.
///
/// Types keep their modules, because `billing::Event` must not pass for `shipping::Event`. What differs between compilers
/// is left out: lifetimes, spaces, and the modules of the standard library. Paths have dots, so that `::` in the name of
/// a method still separates the protocol from its module and from the method.
#[must_use]
pub fn instance_arguments(name: &str) -> String {
    let arguments = name.split_once("::__Instance").map_or(name, |(_, arguments)| arguments);
    let arguments = without_lifetimes(&with_fixed_paths(arguments)).replace(" + '_", "");
    let is_in_path = |sign: char| sign.is_alphanumeric() || matches!(sign, '_' | ':' | '{' | '}' | '#');
    let mut out = String::new();
    for piece in arguments.split_inclusive(|sign| !is_in_path(sign)) {
        let is_standard = ["std::", "core::", "alloc::"].iter().any(|root| piece.starts_with(root));
        let piece = if is_standard { last_segment(piece) } else { piece };
        let piece = if matches!(piece, "dyn " | "mut ") { piece } else { piece.trim_end() };
        out.push_str(&piece.replace("::", "."));
    }
    out
}

/// Returns the name under which the entities of a type are stored. `given` replaces the part before the arguments.
///
/// It leaves out what differs between compilers, or when a type moves: modules, lifetimes and spaces.
#[must_use]
pub fn entity_kind(name: &str, given: Option<&str>) -> String {
    let name = with_fixed_paths(name);
    let (path, arguments) = split_arguments(&name);
    let is_in_path = |sign: char| sign.is_alphanumeric() || matches!(sign, '_' | '{' | '}' | '#');
    let mut kind = given.unwrap_or(last_segment(path)).to_owned();
    for piece in without_lifetimes(arguments).split_inclusive("::") {
        let piece = piece.strip_suffix("::").map_or(piece, |piece| piece.trim_end_matches(is_in_path));
        kind.push_str(&piece.replace(' ', ""));
    }
    kind
}

/// Returns the *short name* of a type, in which no path has modules. Schemas hold such names.
#[must_use]
pub fn without_modules(name: &str) -> String {
    with_fixed_paths(name).split_inclusive(ends_path).map(last_segment).collect()
}

/// Returns the names in the generic arguments of a type, without their modules, and with spaces between them.
#[must_use]
pub fn words_of_arguments(name: &str) -> String {
    let name = with_fixed_paths(name);
    let generic = name.strip_suffix('>').and_then(|name| name.split_once('<'));
    let (_, arguments) = generic.unwrap_or_default();
    let words: Vec<_> = arguments.split(ends_path).map(last_segment).collect();
    words.join(" ")
}

/// Returns the innermost module of a type.
#[must_use]
pub fn module_of(name: &str) -> Option<String> {
    with_fixed_paths(without_arguments(name)).rsplit("::").nth(1).map(str::to_owned)
}

/// Returns `true` if the crate with this name defines the type.
#[must_use]
pub fn is_of_crate(name: &str, crate_name: &str) -> bool {
    name.strip_prefix(crate_name).is_some_and(|rest| rest.starts_with("::"))
}

/// Returns `true` for the type `item` of a crate, in any of its modules.
#[must_use]
pub fn is_item(name: &str, crate_name: &str, item: &str) -> bool {
    is_of_crate(name, crate_name) && last_segment(name) == item
}

/// Returns `true` if the type `item` of a crate occurs anywhere in the name.
#[must_use]
pub fn contains_item(name: &str, crate_name: &str, item: &str) -> bool {
    name.split(ends_path).any(|path| is_item(path, crate_name, item))
}

/// Returns the type in an `Option`, or else the type itself.
#[must_use]
pub fn without_option(name: &str) -> &str {
    argument_of(name, type_name::<Option<()>>()).unwrap_or(name)
}

/// Returns the type in a `Box`, or else the type itself.
#[must_use]
pub fn without_box(name: &str) -> &str {
    argument_of(name, type_name::<Box<()>>()).unwrap_or(name)
}

/// Returns the bare name of a collection, which may be in options and pointers.
#[must_use]
pub fn collection_of(name: &str) -> &str {
    let mut types = name.split('<').map(last_segment);
    types.find(|name| !matches!(*name, "Option" | "Box" | "Arc")).unwrap_or_default()
}

/// Returns `true` for a byte, and for a reference to one.
#[inline]
pub(crate) fn is_byte(name: &str) -> bool {
    name == type_name::<&u8>() || name == type_name::<u8>()
}

/// Returns `true` for the `HashSet` of any crate, and for a reference to one.
pub(crate) fn is_hash_set(name: &str) -> bool {
    name.split_once('<').is_some_and(|(path, _)| path.ends_with("::HashSet"))
}

pub(crate) fn contains_cow(name: &str) -> bool {
    name.contains("Cow<")
}

pub(crate) fn is_tuple(name: &str) -> bool {
    name.starts_with('(')
}

pub(crate) fn has_arguments(name: &str) -> bool {
    name.contains('<')
}

/// Returns `true` if a short name is that of `generic` with any arguments.
pub(crate) fn is_instance_of(short_name: &str, generic: &str) -> bool {
    short_name.strip_prefix(generic).is_some_and(|rest| rest.starts_with('<'))
}

/// Returns the part of a name before its first generic argument.
pub(crate) fn without_arguments(name: &str) -> &str {
    name.split_once('<').map_or(name, |(path, _)| path)
}

/// Returns the argument of a type, if that is an instance of the same generic type as `example`.
fn argument_of<'a>(name: &'a str, example: &str) -> Option<&'a str> {
    let arguments = name.strip_prefix(without_arguments(example))?;
    arguments.strip_circumfix('<', '>')
}

/// Splits the name of a type before the `<..>` at its end.
#[must_use]
pub fn split_arguments(name: &str) -> (&str, &str) {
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

/// Rust writes `Cow<'_, str>`. Names that a build of Rust 1.88 has stored say `Cow<str>`.
pub(crate) fn without_lifetimes(name: &str) -> String {
    name.replace("<'_>", "").replace("'_, ", "").replace("'_ ", "")
}

fn last_segment(path: &str) -> &str {
    path.rsplit("::").next().unwrap_or(path)
}

pub(crate) fn ends_path(sign: char) -> bool {
    !sign.is_alphanumeric() && !matches!(sign, '_' | ':')
}

#[cfg(test)]
mod tests;
