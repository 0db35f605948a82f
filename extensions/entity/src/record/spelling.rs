//! Finds the misspelt fields of an imported state, by the rule that a gateway has for requests.
//!
//! Other unknown fields are kept, because the export may come from a newer program.

use std::collections::HashMap;

use actor_wire::input::Suspect;

use super::{
    fault::Fault,
    format::{Head, Value, with_stack_for},
    item::Item,
    reader::{Ignored, IgnoredKind, Unread},
};

/// Fails if one of the fields that the reader has ignored in `stored` was probably meant for a known one.
pub(super) fn check(stored: Value<'_>, unread: &Unread, excused: &[Box<str>]) -> Result<(), Fault> {
    let is_unknown = |ignored: &&Ignored| {
        ignored.kind == IgnoredKind::Field
            && !excused.contains(&ignored.name)
            && !ignored.known.contains(&&*ignored.name)
    };
    let unknown: HashMap<_, _> =
        unread.ignored.iter().filter(is_unknown).map(|ignored| (ignored.at, ignored)).collect();
    if unknown.is_empty() {
        return Ok(());
    }
    with_stack_for(stored.depth, || check_item(&Item::parse(stored, &[])?, "", &unknown))
}

/// Returns the error for a map with these `unknown` fields, if one is suspect. `fields` are those of its struct, and `path`
/// leads to it, with a dot after each step.
pub(super) fn judge(map: &Item<'_>, unknown: &[&str], fields: &[&str], path: &str) -> Result<(), Fault> {
    let is_given = |field: &str| map.entries().any(|(key, _)| key.text() == Some(field));
    let absent: Vec<_> = fields.iter().copied().filter(|field| !is_given(field)).collect();
    let has_own = map.entries().count() > unknown.len();
    match Suspect::find(unknown, &absent, has_own) {
        Some(suspect) => {
            let why = suspect.describe(path, "field", &absent);
            Err(Fault::new(format_args!("{why} (a field that was removed passes with `Entities::remove_field`)")))
        }
        None => Ok(()),
    }
}

/// Checks an item and all that it contains. `ignored` has the unknown fields by the offsets of their values.
fn check_item(item: &Item<'_>, path: &str, ignored: &HashMap<usize, &Ignored>) -> Result<(), Fault> {
    if matches!(item.head, Head::List(_)) {
        for (index, element) in item.parts.iter().enumerate().filter(|(_, element)| !element.parts.is_empty()) {
            check_item(element, &format!("{path}{index}."), ignored)?;
        }
    }
    let mut unknown = Vec::new();
    let mut fields = &[][..];
    for (key, value) in item.entries() {
        if let Some(field) = ignored.get(&value.at) {
            unknown.push(&*field.name);
            fields = field.known;
            continue;
        }
        check_item(key, path, ignored)?;
        if !value.parts.is_empty() {
            check_item(value, &format!("{path}{:.64}.", key.text().unwrap_or("?")), ignored)?;
        }
    }
    if unknown.is_empty() { Ok(()) } else { judge(item, &unknown, fields, path) }
}
