//! Finds the stored fields that a program does not know, and keeps them while the entity is loaded.
//!
//! The stored state is compared with what the program would write for it. A stored field that is missing there may be
//! unknown, but also an alias, or skipped for its value. Most structs tell the reader what they ignore. Where serde
//! buffers a value, an experiment decides: a field is unknown if nonsense in its place changes nothing. Values are
//! compared by their *prints*, which are hashes of all that they tell serde (`survey.rs`).

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    ops::Range,
};

use actor_core::NameTable;

use super::{
    fault::Fault,
    format::{Dialect, Head, Value, put_text, with_stack_for},
    item::Item,
    patch::{Element, EncodedField, MapPatch, Patch, would_lose},
    reader::{IgnoredKind, Unread},
    spelling,
    survey::{Print, Survey, mix},
    writer::Written,
};

/// Maximum number of experiments for one state. Each reads all of it.
const EXPERIMENTS_MAX: usize = 256;

/// The stored fields and variants of one entity that this program does not know.
#[derive(Debug)]
pub(crate) struct UnknownFields {
    /// The dialect in which they are written.
    pub(super) dialect: Dialect,
    /// The names of the entities that they may refer to.
    pub(super) names: Option<NameTable>,
    /// An error if they cannot be put back.
    patch: Result<Patch, Fault>,
    /// How often the values with unknown fields occur in the state, by their prints.
    counts: HashMap<Print, usize>,
    /// Set if a field that only an experiment has found looks like a misspelt one.
    pub(super) misspelt: Option<Fault>,
}

/// A stored state, and what a program has made of it.
pub(super) struct Reading<'a> {
    pub(super) stored: Value<'a>,
    pub(super) dialect: Dialect,
    pub(super) names: Option<&'a NameTable>,
    pub(super) unread: &'a Unread,
    /// The names of fields that were removed on purpose.
    pub(super) removed: &'a [Box<str>],
}

/// Reads a variation of the stored state, and returns the print of a survey of the result.
pub(super) type Experiment<'a> = &'a dyn Fn(Value<'_>) -> Option<Print>;

impl UnknownFields {
    /// Returns what is stored and not in `known`, the state as this program writes it, or `None` if that is nothing.
    /// If an ignored field cannot be kept, the result holds an error, which `put_back` returns.
    pub(super) fn find(
        loaded: &Reading<'_>,
        known: Result<(Written, Survey), Fault>,
        experiment: Experiment<'_>,
    ) -> Option<Box<Self>> {
        let ignored = loaded.unread.ignored.iter().filter(|ignored| !loaded.removed.contains(&ignored.name));
        let mut search = Search {
            open: ignored.map(|ignored| (ignored.at, &*ignored.name)).collect(),
            ignored: loaded.unread.ignored.iter().map(|ignored| (ignored.at, ignored.kind)).collect(),
            omitted: known.as_ref().map(|(_, survey)| survey.omitted.clone()).unwrap_or_default(),
            removed: loaded.removed,
            doubts: BTreeMap::new(),
            unknown_groups: HashSet::new(),
            misspelt: None,
        };
        let mut counts = HashMap::new();
        let patch = match known {
            Ok((known, _)) if known.bytes == loaded.stored.bytes => return None,
            Ok((known, survey)) => with_stack_for(loaded.stored.depth.max(known.depth), || {
                let stored = Item::parse(loaded.stored, &[]).ok()?;
                let item = Item::parse(known.value(), &survey.marks).ok()?;
                let mut patch = search.compare(&stored, &item);
                if loaded.unread.may_be_more && search.settle_doubts(loaded.stored, known.print, experiment) {
                    patch = search.compare(&stored, &item);
                }
                patch.as_ref()?.visit(&mut |map| counts.extend([(map.print, 0)]));
                item.visit(&mut |item| {
                    counts.entry(item.print).and_modify(|count| *count += 1);
                });
                patch
            }),
            Err(_) => None,
        };
        let patch = match search.open.values().next() {
            Some(name) => Err(would_lose(name, "it writes the value that has it in another way")),
            None => Ok(patch?),
        };
        Some(Box::new(Self {
            dialect: loaded.dialect,
            names: loaded.names.cloned(),
            patch,
            counts,
            misspelt: search.misspelt,
        }))
    }

    /// Returns the bytes of a state with the unknown fields in it.
    pub(super) fn put_back(&self, state: &Written, survey: &Survey) -> Result<Vec<u8>, Fault> {
        let patch = self.patch.as_ref().map_err(Fault::clone)?;
        with_stack_for(state.depth, || patch.apply(&Item::parse(state.value(), &survey.marks)?, &self.counts))
    }

    /// Returns the name of one of the unknown fields.
    pub(super) fn name(&self) -> Option<String> {
        self.patch.as_ref().ok().map(Patch::name)
    }
}

/// The comparison of a stored state with what this program writes for it.
struct Search<'a> {
    /// The names that the reader has ignored and that no patch keeps yet, by offset. Any that remain would be lost.
    open: BTreeMap<usize, &'a str>,
    /// All that the reader saw ignored, by offset.
    ignored: HashMap<usize, IgnoredKind>,
    omitted: HashSet<(Print, &'a str)>,
    removed: &'a [Box<str>],
    /// The stored values that may be unknown. Those of one field of one struct form a group.
    doubts: BTreeMap<Print, Vec<Range<usize>>>,
    unknown_groups: HashSet<Print>,
    misspelt: Option<Fault>,
}

impl Search<'_> {
    /// Returns the patch that restores what `stored` has and `known` lacks, or `None` if nothing is missing.
    fn compare(&mut self, stored: &Item<'_>, known: &Item<'_>) -> Option<Patch> {
        match (stored.head, known.head) {
            _ if stored.bytes == known.bytes => {
                self.close(stored);
                None
            }
            (Head::Text(_), Head::Text(_)) if self.is_unknown(stored, mix(stored.print, known.print)) => {
                self.close(stored);
                Some(Patch::Variant { read: known.bytes.into(), stored: stored.bytes.into() })
            }
            (Head::Map(_), Head::Map(_)) => self.compare_maps(stored, known),
            (Head::List(_), Head::List(_)) => {
                let element = |(known, stored): (&Item<'_>, Option<&Item<'_>>)| Element {
                    print: known.print,
                    anchor: known.anchor(),
                    patch: stored.and_then(|stored| self.compare(stored, known)),
                };
                let origins = if known.mark.is_tuple && known.parts.len() == stored.parts.len() {
                    stored.parts.iter().map(Some).collect()
                } else {
                    known.origins(stored)
                };
                let elements: Vec<_> = known.parts.iter().zip(origins).map(element).collect();
                let has_patch = elements.iter().any(|element| element.patch.is_some());
                if has_patch { Some(Patch::List(elements)) } else { None }
            }
            _ => None,
        }
    }

    /// Compares a stored struct or map with its known form, key by key. Fields that only `stored` has go into the patch
    /// if they are unknown, and were not removed on purpose.
    fn compare_maps(&mut self, stored: &Item<'_>, known: &Item<'_>) -> Option<Patch> {
        let values: HashMap<_, _> = known.entries().map(|(key, value)| (key.bytes, value)).collect();
        let mut unknown = Vec::new();
        let mut buffered = Vec::new();
        let mut inner = HashMap::new();
        for (key, value) in stored.entries() {
            match values.get(key.bytes) {
                // This program writes the field too, and never reads it.
                written
                    if self.ignored.get(&value.at) == Some(&IgnoredKind::Field)
                        && (written.is_some() || self.omits(known, key)) =>
                {
                    self.close(value);
                }
                Some(known) => inner.extend(self.compare(value, known).map(|patch| (key.bytes.into(), patch))),
                None if self.removed.iter().any(|name| Some(&**name) == key.text()) => self.close(value),
                None if self.is_unknown(value, mix(mix(known.mark.kind, known.mark.form), key.print)) => {
                    self.close(value);
                    unknown.push(EncodedField { key: key.bytes.into(), value: value.bytes.into() });
                    if !self.ignored.contains_key(&value.at) {
                        buffered.extend(key.text());
                    }
                }
                None => {}
            }
        }
        if !buffered.is_empty() && self.misspelt.is_none() {
            self.misspelt = spelling::judge(stored, &buffered, &self.fields_of(known), "").err();
        }
        if unknown.is_empty() && inner.is_empty() {
            return None;
        }
        Some(Patch::Map(Box::new(MapPatch { mark: known.mark, print: known.print, unknown, inner })))
    }

    /// Returns the fields of a struct, also those that it has skipped for their values.
    fn fields_of<'b>(&'b self, known: &Item<'b>) -> Vec<&'b str> {
        let omitted = self.omitted.iter().filter(|(kind, _)| *kind == known.mark.kind).map(|(_, name)| *name);
        known.entries().filter_map(|(key, _)| key.text()).chain(omitted).collect()
    }

    /// Returns `true` if this struct has the field, and has skipped it for its value.
    fn omits(&self, known: &Item<'_>, key: &Item<'_>) -> bool {
        key.text().is_some_and(|name| self.omitted.contains(&(known.mark.kind, name)))
    }

    /// Returns `true` if the reader or an experiment has shown that the program ignores this value. Otherwise, adds the
    /// value to `doubts` under `group`, for `settle_doubts` to test.
    fn is_unknown(&mut self, value: &Item<'_>, group: Print) -> bool {
        let is_unknown = self.ignored.contains_key(&value.at) || self.unknown_groups.contains(&group);
        if !is_unknown {
            self.doubts.entry(group).or_default().push(value.at..value.at + value.bytes.len());
        }
        is_unknown
    }

    /// Removes the names within this stored value from `open`, because they are kept, or dropped on purpose.
    fn close(&mut self, value: &Item<'_>) {
        while let Some((&at, _)) = self.open.range(value.at..value.at + value.bytes.len()).next() {
            self.open.remove(&at);
        }
    }

    /// Reads the state again with nonsense in place of doubtful values. If the result still has `print`, the program
    /// ignores them, and their groups are added to `unknown_groups`. Returns `true` if there are such groups.
    fn settle_doubts(&mut self, stored: Value<'_>, print: Print, experiment: Experiment<'_>) -> bool {
        let groups: Vec<_> = std::mem::take(&mut self.doubts).into_iter().collect();
        // All at once first, then each half of what has made a difference.
        let mut pending = vec![&groups[..]];
        for _ in 0..EXPERIMENTS_MAX {
            let Some(groups) = pending.pop().filter(|groups| !groups.is_empty()) else { break };
            let bytes = with_nonsense(stored.bytes, groups.iter().flat_map(|(_, places)| places).collect());
            if experiment(Value { bytes: &bytes, ..stored }) == Some(print) {
                self.unknown_groups.extend(groups.iter().map(|(group, _)| *group));
            } else if groups.len() > 1 {
                pending.extend(<[_; 2]>::from(groups.split_at(groups.len() / 2)));
            }
        }
        !self.unknown_groups.is_empty()
    }
}

/// Replaces the values at these places by a text that no state has.
fn with_nonsense(bytes: &[u8], mut places: Vec<&Range<usize>>) -> Vec<u8> {
    places.sort_unstable_by_key(|place| place.start);
    let mut out = Vec::with_capacity(bytes.len());
    let mut copied = 0;
    for place in places {
        out.extend_from_slice(bytes.get(copied..place.start).unwrap_or_default());
        put_text("\0unknown?\0", &mut out);
        copied = place.end;
    }
    out.extend_from_slice(bytes.get(copied..).unwrap_or_default());
    out
}
