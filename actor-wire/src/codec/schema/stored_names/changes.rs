//! Finds the changes of names by which a stored value would be lost.
//!
//! Structs are compared by their places in the state, because their own names are not stored.

use std::collections::{HashSet, VecDeque};

use super::{Group, GroupKind, Part, StoredNames};

/// Returns `true` for a name whose values the program gives up.
type IsRemoved<'a> = &'a dyn Fn(&str) -> bool;

impl StoredNames {
    /// Checks that this program can share its states with the `earlier` ones, of which the latest comes last.
    ///
    /// # Errors
    /// If a stored value may load as a default, in this program or in an earlier one. The text names the field and the cures.
    pub fn check_follows(&self, earlier: &[&Self], is_removed: IsRemoved<'_>) -> Result<(), String> {
        let places = self.places(earlier);
        let mut lost = Vec::new();
        let mut gained = Vec::new();
        for place in &places {
            for part in &place.own.parts {
                place.check_names_of(part, is_removed)?;
            }
            // An unknown variant fails its load, unless the enum takes it for another one.
            if place.can_lose_values() {
                lost.extend(place.lost(is_removed).map(|part| (place, part)));
                gained.extend(place.gained().map(|part| (place, part)));
            }
        }
        for (from, lost) in lost {
            let is_heir = |(to, gained): &&(&Place<'_>, &Part)| std::ptr::eq(from, *to) || gained.is_version_of(lost);
            if let Some((to, gained)) = gained.iter().find(is_heir) {
                let change =
                    format!("{} is gone, and {} is new", from.describe(lost.shown()), to.describe(gained.shown()));
                return Err(with_cures(&change, lost.shown()));
            }
        }
        Ok(())
    }

    /// Checks that this type, from which a migration starts, has each name of the program that has `stored` the states.
    ///
    /// # Errors
    /// If it lacks one. The text names the field and the cures.
    pub fn check_reads(&self, stored: &Self, is_removed: IsRemoved<'_>) -> Result<(), String> {
        for place in self.places(&[stored]).iter().filter(|place| place.can_lose_values()) {
            let is_read = |name: &str| is_removed(name) || place.own.parts.iter().any(|part| part.reads(name));
            let parts = place.latest().parts.iter().filter(|part| !is_removed(part.shown()));
            if let Some(name) = parts.flat_map(Part::names).find(|name| !is_read(name)) {
                return Err(format!(
                    "its old type lacks {}, whose values would be erased; add it to that type, if need be with \
                     `#[serde(rename = {name:?})]` or as an alias, or give it up with `Entities::remove_field({name:?})`",
                    place.describe(name)
                ));
            }
        }
        Ok(())
    }

    /// Returns the names that one of the `others` has in a struct of this state, and this program has not.
    #[must_use]
    pub fn lacking<'a>(&'a self, others: &[&'a Self]) -> Vec<&'a str> {
        let mut names = Vec::new();
        for place in self.places(others) {
            let theirs = place.earlier.iter().flat_map(|group| &group.parts).flat_map(Part::names);
            names.extend(theirs.filter(|name| !place.own.parts.iter().any(|part| part.reads(name))));
        }
        names
    }

    /// Returns the structs and enums of this state, each with what the `earlier` programs have in its place.
    fn places<'a>(&'a self, earlier: &[&'a Self]) -> Vec<Place<'a>> {
        let mut places = Vec::new();
        let mut seen = HashSet::new();
        let mut open = VecDeque::from([(String::new(), 0, vec![Some(0); earlier.len()])]);
        while let Some((path, group, groups)) = open.pop_front() {
            let Some(own) = self.0.get(group) else { continue };
            let group_of = |(names, group): (&&'a Self, &Option<usize>)| {
                names.0.get((*group)?).filter(|group| group.kind.is_like(own.kind))
            };
            let versions: Vec<_> = earlier.iter().zip(&groups).map(group_of).collect();
            if versions.iter().all(Option::is_none) || !seen.insert((group, groups)) {
                continue;
            }
            for part in &own.parts {
                let Some(inner) = part.group else { continue };
                let inner_of = |version: &Option<&Group>| (*version)?.versions_of(part).next()?.group;
                let path =
                    if own.kind == GroupKind::Positions { path.clone() } else { format!("{path}{}.", part.shown()) };
                open.push_back((path, inner, versions.iter().map(inner_of).collect()));
            }
            if own.kind != GroupKind::Positions {
                places.push(Place { path, own, earlier: versions.into_iter().flatten().collect() });
            }
        }
        places
    }
}

/// A struct or an enum at one place in the state.
struct Place<'a> {
    /// The fields that lead to it, with a dot after each.
    path: String,
    own: &'a Group,
    /// Its versions in the earlier programs that show it, the latest last. There is at least one.
    earlier: Vec<&'a Group>,
}

impl<'a> Place<'a> {
    /// Checks that a field or a variant still reads all its names, and that all its versions read the one that it writes.
    fn check_names_of(&self, part: &Part, is_removed: IsRemoved<'_>) -> Result<(), String> {
        let Some(latest) = self.earlier.iter().rfind(|group| group.versions_of(part).next().is_some()) else {
            return Ok(());
        };
        for before in latest.versions_of(part) {
            if let Some((old, new)) = before.name.as_deref().zip(part.name.as_deref())
                && old != new
                && !is_removed(old)
                && self.can_lose_values()
            {
                let mut versions = self.earlier.iter().flat_map(|group| group.versions_of(part));
                if !part.reads(old) || !versions.all(|version| version.reads(new)) {
                    let old_one = self.describe(old);
                    let change = format!("{old_one} is now written as `{new}`, and not all programs read both names");
                    return Err(with_cures(&change, old));
                }
            }
            let is_read = |name: &str| {
                let mut unknown = self.own.parts.iter().filter(|other| other.name.is_none());
                part.reads(name) || part.name.is_none() && unknown.any(|other| other.reads(name))
            };
            if let Some(alias) = before.names().find(|name| !is_read(name) && !is_removed(name)) {
                return Err(format!(
                    "{} has lost the name `{alias}`, which stored states may still have; keep `#[serde(alias = {alias:?})]`, \
                     and use `#[serde(rename)]` for new renamings; if no state has that name any more, say so with \
                     `Entities::remove_field({alias:?})`; or raise the version, and add a migration",
                    self.describe(part.shown())
                ));
            }
        }
        Ok(())
    }

    /// Returns `true` if a name that one version does not know is passed over without an error.
    fn can_lose_values(&self) -> bool {
        self.own.kind != GroupKind::Enum || self.latest().kind != GroupKind::Enum
    }

    fn lost(&self, is_removed: IsRemoved<'_>) -> impl Iterator<Item = &'a Part> {
        let is_lost = move |part: &&Part| self.own.versions_of(part).next().is_none() && !is_removed(part.shown());
        self.latest().parts.iter().filter(is_lost)
    }

    fn gained(&self) -> impl Iterator<Item = &'a Part> {
        self.own.parts.iter().filter(|part| self.latest().versions_of(part).next().is_none())
    }

    fn latest(&self) -> &'a Group {
        self.earlier.last().unwrap_or(&self.own)
    }

    fn describe(&self, name: &str) -> String {
        let word = if self.own.kind == GroupKind::Struct { "field" } else { "variant" };
        format!("the {word} `{}{name}`", self.path)
    }
}

impl Group {
    fn versions_of<'a>(&'a self, part: &Part) -> impl Iterator<Item = &'a Part> {
        self.parts.iter().filter(|own| own.is_version_of(part))
    }
}

impl GroupKind {
    fn is_like(self, other: Self) -> bool {
        let is_enum = |kind| matches!(kind, Self::Enum | Self::OpenEnum);
        self == other || is_enum(self) && is_enum(other)
    }
}

/// Completes the error for a `change` by which the values under `name` would be lost.
fn with_cures(change: &str, name: &str) -> String {
    format!(
        "{change}, so stored values would be lost; if it was renamed, keep its stored name with \
         `#[serde(rename = {name:?})]`; if it was removed, say so with `Entities::remove_field({name:?})`; otherwise raise \
         the version, and add a migration"
    )
}
