//! Finds out the structure of a type: reads made-up values, and notes what the type's `Deserialize` asks for.
//!
//! One value does not show all. So this is repeated: each time with another variant of an enum, or with another value
//! in place of one that the type has refused.
//!
//! Nodes compare hashes of the nodes that this finds, and store them. So the made-up values and their order must
//! stay as they are. Whatever else is found out becomes a [`Note`].

mod aliases;
mod made_up;
pub(super) mod panic_hook;

use std::collections::HashMap;

use self::{aliases::Aliases, made_up::candidates};
use super::{
    notes::Note,
    shape::{HasDefault, Member, Quirk, Schema, Shape},
};
use crate::{
    catch_panic,
    codec::{
        DecodeContext,
        erased::{Slot, UserType},
        named::{Dialect, Writer},
        postcard::Fault,
        trial::Trial,
    },
    hash::hash_bytes,
};

/// The place of the whole value.
const ROOT: u32 = 0;
/// The limits of a trace: the values that are read, the places that are entered in all of them, and their nesting.
const RUNS_MAX: usize = 4000;
const STEPS_MAX: u32 = 200_000;
const DEPTH_MAX: usize = 64;

/// Whether a trace also finds out which fields a value can do without.
const WITH_DEFAULTS: bool = true;
const WITHOUT_DEFAULTS: bool = false;

/// Returns the structure of a type. `with_defaults` also finds out which fields a value can do without, which takes one
/// more run for each field.
pub(in crate::codec) fn trace(ty: UserType, with_defaults: bool) -> Schema {
    let with_aliases = with_defaults;
    trace_with(ty, Tracer::new(with_defaults, ty), with_aliases)
}

/// Returns the structure without defaults, but with the names of the variants that have aliases.
pub(in crate::codec) fn trace_for_writing(ty: UserType) -> Schema {
    let with_aliases = true;
    trace_with(ty, Tracer::new(WITHOUT_DEFAULTS, ty), with_aliases)
}

/// Returns the structure of an entity's state, with its defaults. No hash of it is compared, so this trace may try harder.
pub(in crate::codec) fn trace_for_store(ty: UserType) -> Schema {
    let with_aliases = true;
    trace_with(ty, Tracer { is_for_store: true, ..Tracer::new(WITH_DEFAULTS, ty) }, with_aliases)
}

/// Traces a type, and adds its quirks and notes. `with_aliases` also finds out which names of variants belong together.
fn trace_with(ty: UserType, mut tracer: Tracer, with_aliases: bool) -> Schema {
    let _quiet = panic_hook::quiet(ty.name());
    let Tracer { with_defaults, is_for_store, .. } = tracer;
    let (mut schema, copies) = tracer.run(ty);
    // An enum with aliases takes a second trace, which finds out their names. So the structure does not depend on that.
    if with_aliases
        && !tracer.is_json
        && tracer.nodes.iter().any(|node| node.aliases.are_suspected(node.shape.as_ref()))
    {
        let (named, _) = Tracer { finds_aliases: true, is_for_store, ..Tracer::new(WITH_DEFAULTS, ty) }.run(ty);
        // Only a trace with defaults notes the types.
        let is_same = |node: u32| {
            if with_defaults {
                named.type_name(node) == schema.type_name(node)
            } else {
                names(named.shape(node)).eq(names(schema.shape(node)))
            }
        };
        let found = named.quirks.iter().filter(|(node, quirk)| {
            is_same(*node)
                && matches!((quirk, schema.shape(*node)), (Quirk::Variant(..) | Quirk::OwnName(_), Shape::Enum(..)))
        });
        let found: Vec<_> = found.copied().collect();
        schema.quirks.extend(found);
    }
    let mut notes: Vec<_> = schema.quirks.iter().filter_map(|(node, quirk)| Some((*node, Note::of(*quirk)?))).collect();
    if !tracer.is_json {
        notes.extend(outline(ty, &tracer).map(|hash| (0, Note::Outline(hash))));
        tracer.note(ty, &schema, &copies, &mut notes);
    }
    Schema { notes: Some(notes), ty: Some(ty), ..schema }
}

fn names(shape: &Shape) -> impl Iterator<Item = &str> {
    shape.members().iter().map(Member::name)
}

/// Returns a hash of the type's structure if it has structs whose visitors read no field names. The `first` trace
/// cannot see their fields, so the type is traced again, and these structs are given their fields as lists.
fn outline(ty: UserType, first: &Tracer) -> Option<u64> {
    // Most types have no such struct.
    first.nameless().next()?;
    let mut next = Tracer::new(WITHOUT_DEFAULTS, ty);
    let mut as_lists = Vec::new();
    let mut schema = next.run(ty).0;
    // The fields of such a struct may show further ones, so this repeats until no new one appears.
    while next.nameless().any(|ty| !as_lists.contains(&ty)) {
        as_lists.extend(next.nameless());
        next = Tracer { as_lists: as_lists.clone(), ..Tracer::new(WITHOUT_DEFAULTS, ty) };
        schema = next.run(ty).0;
    }
    if as_lists.is_empty() {
        return None;
    }
    let encoded = postcard::to_vec(&schema).unwrap_or_default();
    Some(hash_bytes(&encoded))
}

/// What is known of a type so far. A *run* reads one made-up value, for which the tracer is the `Source` (`made_up.rs`).
#[derive(Default)]
struct Tracer {
    nodes: Vec<TracedNode>,
    /// The nodes of named types, by the type's path, its name and its number of members.
    types: HashMap<(&'static str, &'static str, usize), u32>,
    with_defaults: bool,
    /// `true` if the structure is that of a gateway's JSON.
    is_json: bool,
    /// `true` if the structure is that of a stored state. A struct shows an alias only once it has read the field's value, so
    /// the tracer then gives text to types that take any value, takes a panic for a refusal, and leaves out what it cannot make up.
    is_for_store: bool,
    /// `true` if each name of an enum with aliases is tried.
    finds_aliases: bool,
    /// `true` if the structure is complete, and the defaults in tuples and variants are tried.
    finds_notes: bool,
    /// The structs that are given their fields as a list.
    as_lists: Vec<&'static str>,
    samples: Vec<Vec<u8>>,
    /// Counts everything that was found out.
    learned: u32,
    steps: u32,

    // The current run.
    path: Vec<Step>,
    /// The types and variants whose values are being read.
    open: Vec<u32>,
    /// The places whose values could not be read, the innermost first.
    failed: Vec<u32>,
    /// The contents of variants that were chosen because there is more to learn in them.
    chosen: Vec<u32>,
    /// What the type was given last. If it fails now, this is why.
    given: Given,
    /// The field of a struct that is left out, to see whether it has a default.
    omitted: Option<(u32, usize)>,
    /// The enum that was just given one of its names, to see which variant that stands for.
    probed: Option<u32>,
    /// `true` if a tuple is given without its last fields.
    is_cut: bool,
}

/// One place in the type, or a named type.
#[derive(Default)]
struct TracedNode {
    shape: Option<Shape>,
    /// The node of the named type that is at this place.
    named: Option<u32>,
    ty: &'static str,
    /// The number of made-up values that were refused.
    refused: usize,
    /// How often the value could not be read.
    failures: u32,
    /// `true` if the value cannot be read, and shows nothing new any more.
    is_given_up: bool,
    /// The number of values that are being read.
    open: u32,
    /// `true` if there may be more to learn in this run.
    is_wanted: bool,
    /// `true` if a part had not been seen when this run began.
    is_incomplete: bool,
    was_read: bool,
    /// `true` for the bytes of a `Via`.
    is_in_via: bool,
    /// `true` if the type asks what comes next.
    needs_names: bool,
    /// `true` if the visitor of a struct is neither derived nor one of serde's own.
    is_by_hand: bool,
    /// `true` if the visitor of a struct has asked for the name of a field.
    reads_names: bool,
    /// The names of the fields of a struct, with their aliases.
    members: &'static [&'static str],
    /// `true` if it is a tuple whose last fields may have defaults, and that was not tried yet.
    may_be_shorter: bool,
    /// The fewest fields with which the tuple was read, if it has more.
    shortest: Option<usize>,
    /// The names of the fields that have aliases.
    own_names: Vec<&'static str>,
    /// The fields whose defaults could not be tried.
    unsure: Vec<Box<str>>,
    /// The content of a variant that the enum does not have, once that was tried.
    stranger: Option<u32>,
    aliases: Aliases,
}

/// A place that is being read, and the length of `Tracer::open` when it was entered.
struct Step {
    at: u32,
    open: usize,
}

/// What a type was given last: a made-up value at a place, or the field or variant at a position of a node.
#[derive(Default, Clone, Copy)]
enum Given {
    #[default]
    Nothing,
    Value(u32),
    Field(u32, usize),
    Variant(u32, usize),
    /// A variant that the enum does not have. Refusing it is no failure of the places around it.
    Stranger,
}

impl Tracer {
    fn new(with_defaults: bool, ty: UserType) -> Self {
        let mut tracer = Self { with_defaults, is_json: DecodeContext::is_in_json(), ..Self::default() };
        let root = tracer.node();
        tracer.at(root).ty = ty.name();
        tracer
    }

    /// Returns the structure, and the position that each node has in it.
    fn run(&mut self, ty: UserType) -> (Schema, HashMap<u32, u32>) {
        let mut schema = Schema::of(Vec::new());
        let mut copies = HashMap::new();
        // Values are written by the structure that is found without defaults, so trying them must not hide any of it.
        let tries_defaults = self.tries_defaults();
        if tries_defaults {
            self.with_defaults = false;
        }
        let is_learned = self.learn(ty);
        if tries_defaults {
            self.with_defaults = true;
        }
        if !is_learned || tries_defaults && !self.learn_again(ty) {
            // The type relies on the values that its own program writes.
            return (Schema::of(vec![Shape::opaque(self.at(ROOT).ty)]), copies);
        }
        if self.is_json {
            self.forget_tagged_contents();
        }
        self.copy(ROOT, &mut copies, &mut schema);
        (Schema { samples: std::mem::take(&mut self.samples), ..schema }, copies)
    }

    /// Reads made-up values until there is no more to learn. Returns `false` if a panic of the type ends the trace.
    fn learn(&mut self, ty: UserType) -> bool {
        for _ in 0..RUNS_MAX {
            self.begin();
            if !self.at(ROOT).is_wanted || self.steps > STEPS_MAX {
                break;
            }
            let before = self.learned;
            let mut result = Ok(());
            // As a trial, because the structure must not depend on which references the context's peer may pass.
            let mut attempt = |slot: &mut dyn Slot| result = Trial::run(|| slot.fill(self)).map(|()| self.sample(slot));
            if catch_panic(|| (ty.with_slot)(&mut attempt)).is_err() {
                if !self.is_for_store {
                    return false;
                }
                self.leave_all();
                result = Err(Fault::NotSelfDescribing);
            }
            self.end(result);
            if self.learned == before && !self.give_up() {
                break;
            }
        }
        true
    }

    /// Learns with a fresh limit of steps, and also at the places that were given up.
    fn learn_again(&mut self, ty: UserType) -> bool {
        self.steps = 0;
        for node in &mut self.nodes {
            node.is_given_up = false;
        }
        self.learn(ty)
    }

    /// Returns `true` if the structure for other nodes is known, and its defaults are tried.
    fn tries_defaults(&self) -> bool {
        self.with_defaults && !self.is_json
    }

    /// Returns `true` while each place of a stored state is tried until it has read a value.
    fn finds_values(&self) -> bool {
        self.is_for_store && !self.with_defaults
    }

    /// Keeps what `Serialize` writes for a made-up value. That shows its JSON, and which name of a variant is no alias.
    fn sample(&mut self, value: &dyn Slot) {
        if self.is_json || self.finds_aliases {
            let mut writer = Writer::new(Dialect::Gateway);
            if matches!(catch_panic(|| Trial::run(|| value.write(&mut writer))), Ok(Ok(()))) {
                self.samples.push(writer.bytes);
            }
        }
    }

    /// Finds out what the nodes of `schema` do not say. `copies` has the position of each node in it.
    fn note(&mut self, ty: UserType, schema: &Schema, copies: &HashMap<u32, u32>, notes: &mut Vec<(u32, Note)>) {
        let has_fields = |shape: &Shape| matches!(shape, Shape::Struct(name, _) if name.is_empty());
        if self.with_defaults
            && (schema.nodes.iter().any(has_fields) || self.nodes.iter().any(|node| node.may_be_shorter))
        {
            self.finds_notes = !copies.is_empty();
            // What was found before a panic holds.
            if self.finds_notes {
                self.learn_again(ty);
            }
        }
        for (at, node) in (0..).zip(&self.nodes) {
            let Some(&copy) = copies.get(&at) else { continue };
            notes.extend(node.unsure.iter().map(|field| (copy, Note::Unsure(field.clone()))));
            match (schema.shape(copy), &node.shape) {
                (Shape::Tuple(_), _) => notes.extend(node.shortest.map(|length| (copy, Note::Shortest(length)))),
                (Shape::Struct(name, _), Some(Shape::Struct(_, fields))) => {
                    for field in fields {
                        if self.is_for_store && !self.nodes[field.node as usize].was_read {
                            notes.push((copy, Note::Unread(field.name().into())));
                        }
                        if self.is_tagged_content(node, field) {
                            notes.push((copy, Note::Tagged(field.name().into())));
                        } else if name.is_empty() && field.is_required() {
                            notes.push((copy, Note::Required(field.name().into())));
                        }
                    }
                }
                _ => {}
            }
        }
    }

    /// Returns the structs whose hand-written visitors read no names.
    fn nameless(&self) -> impl Iterator<Item = &'static str> {
        let is_nameless = |node: &&TracedNode| node.is_by_hand && !node.reads_names && !node.members.is_empty();
        self.nodes.iter().filter(is_nameless).map(|node| node.ty)
    }

    /// Returns `true` if `field` is the content of an adjacently tagged enum, which is read as a struct with a field of
    /// its own type. That place has another shape for each variant, and only the first was noted.
    fn is_tagged_content(&self, whole: &TracedNode, field: &Member) -> bool {
        !whole.ty.is_empty() && self.nodes[field.node as usize].ty == whole.ty
    }

    /// Makes the contents of adjacently tagged enums unknown, because their nodes show only one variant.
    fn forget_tagged_contents(&mut self) {
        for at in 0..self.nodes.len() {
            let ty = self.nodes[at].ty;
            let mut shape = self.nodes[at].shape.take();
            if let Some(Shape::Struct(_, fields)) = &mut shape {
                for field in fields {
                    if self.is_tagged_content(&self.nodes[at], field) {
                        *self.at(field.node) = TracedNode { ty, ..TracedNode::default() };
                        field.default = HasDefault::Unknown;
                    }
                }
            }
            self.nodes[at].shape = shape;
        }
    }

    /// Prepares a run: clears the state of the last one, and marks the places where there is more to learn.
    fn begin(&mut self) {
        self.path.clear();
        self.open.clear();
        self.failed.clear();
        self.chosen.clear();
        self.given = Given::Nothing;
        self.probed = None;
        self.is_cut = false;
        for node in &mut self.nodes {
            node.open = 0;
            node.is_wanted = false;
            node.is_incomplete = false;
        }
        if self.with_defaults {
            // A type that contains itself is wanted until all its defaults are known, and its parts are, too.
            self.mark(WITHOUT_DEFAULTS);
            for node in &mut self.nodes {
                node.is_incomplete = node.is_wanted;
                node.is_wanted = false;
            }
        }
        self.mark(self.with_defaults);
    }

    /// Sets `is_wanted` on each node with more to learn, and repeats until that has spread to all nodes around them.
    fn mark(&mut self, with_defaults: bool) {
        let mut has_changed = true;
        while has_changed {
            has_changed = false;
            for node in (0..self.nodes.len()).rev() {
                if !self.nodes[node].is_wanted && self.wants(&self.nodes[node], with_defaults) {
                    self.nodes[node].is_wanted = true;
                    has_changed = true;
                }
            }
        }
    }

    /// Returns `true` if another run could show more of this node, or of one of its parts.
    fn wants(&self, node: &TracedNode, with_defaults: bool) -> bool {
        let is_wanted = |part: u32| self.nodes[part as usize].is_wanted;
        let is_untried = |field: &Member| with_defaults && field.default == HasDefault::Unknown;
        !node.is_given_up
            && match &node.shape {
                _ if self.finds_values() && !node.was_read => true,
                None => node.named.is_none_or(is_wanted),
                Some(Shape::Struct(_, fields)) if fields.iter().any(is_untried) => true,
                Some(Shape::Tuple(_)) if with_defaults && self.finds_notes && node.may_be_shorter => true,
                // Samples need a value that the type accepts. So does the trial of a later field's default.
                Some(shape) if !node.was_read && shape.parts().next().is_none() => {
                    self.is_json || self.with_defaults && !matches!(shape, Shape::Opaque(_))
                }
                Some(Shape::Enum(..)) if with_defaults && !self.is_json && node.stranger.is_none() => true,
                Some(shape) if self.finds_aliases && node.aliases.untried(shape).is_some() => true,
                Some(shape) => shape.parts().any(is_wanted),
            }
    }

    /// After a run that learned nothing, gives up the innermost failed place, or a variant. Returns `false` if there is none left.
    fn give_up(&mut self) -> bool {
        // A field that cannot be made up fails each run, and must not end the search for defaults in the others.
        let first = if self.tries_defaults() { &self.chosen[..] } else { &[] };
        let mut places = first.iter().rev().chain(&self.failed).chain(self.chosen.iter().rev()).copied();
        let Some(place) = places.find(|place| !self.nodes[*place as usize].is_given_up) else { return false };
        self.at(place).is_given_up = true;
        true
    }

    /// Learns from the end of a run.
    fn end(&mut self, result: Result<(), Fault>) {
        if let Some((at, field)) = self.omitted.take() {
            let TracedNode { shape: Some(Shape::Struct(_, fields)), unsure, .. } = self.at(at) else { return };
            let lacks = |field: &Member| matches!(&result, Err(Fault::MissingField(name)) if field.has_name(name));
            let is_missing = lacks(&fields[field]);
            // serde reports only the first field that is missing.
            if !is_missing && fields[..field].iter().any(lacks) {
                unsure.push(fields[field].name().into());
            }
            // If something else is wrong with the value, reading will tell.
            fields[field].default = if is_missing { HasDefault::No } else { HasDefault::Yes };
            self.learned += 1;
            return;
        }
        let Err(fault) = result else { return };
        match (self.given, fault) {
            // The next run gives this place the next made-up value.
            (Given::Value(at), _) => {
                let node = self.at(at);
                if node.refused < candidates(node.shape.as_ref()) {
                    node.refused += 1;
                    self.learned += 1;
                }
            }
            (Given::Field(at, alias), Fault::DuplicateField(name)) => self.merge(at, alias, name),
            // The enum has refused this position, so it has only the variants before it.
            (Given::Variant(at, count), _) if !self.is_json => self.hide_aliases(at, count),
            _ => {}
        }
    }

    /// Merges the field at `alias` into the field `name`, which the type has reported as a duplicate. serde lists the aliases
    /// of a field among the fields, next to its name.
    fn merge(&mut self, at: u32, alias: usize, name: &'static str) {
        let is_new = !self.at(at).own_names.contains(&name);
        self.at(at).own_names.push(name);
        // The alias may have come before the name. A state's next run gives the name first, and so shows which one it is.
        if self.is_for_store && is_new {
            self.learned += 1;
            return;
        }
        if let Some(Shape::Struct(_, fields)) = &mut self.at(at).shape {
            let same = fields.iter().position(|field| field.has_name(name)).filter(|same| *same != alias);
            // Without another field of that name, the alias belongs to its neighbour.
            let into = same.unwrap_or(if alias > 0 { alias - 1 } else { 1 });
            let names = fields[alias].names.clone();
            fields[into].names.extend(names);
            fields[into].names.sort_unstable();
            fields.remove(alias);
            self.learned += 1;
        }
    }

    /// Cuts an enum down to its `count` real variants, and names each by its position and the list of all names. serde
    /// lists aliases among the variants, and does not show which names belong together.
    fn hide_aliases(&mut self, at: u32, count: usize) {
        if let Some(Shape::Enum(_, variants)) = &mut self.at(at).shape {
            let all = variants.iter().map(Member::name).collect::<Vec<_>>().join("|");
            variants.truncate(count);
            for (position, variant) in variants.iter_mut().enumerate() {
                variant.names = vec![format!("?{position} of {all}").into()];
            }
            self.learned += 1;
        }
    }

    /// Adds a node of which nothing is known yet, and returns its number.
    fn node(&mut self) -> u32 {
        self.nodes.push(TracedNode { is_wanted: true, is_incomplete: true, ..TracedNode::default() });
        self.nodes.len() as u32 - 1
    }

    fn at(&mut self, node: u32) -> &mut TracedNode {
        &mut self.nodes[node as usize]
    }

    /// Returns the node of the named type at this place, or the place itself if it has none.
    fn named(&self, at: u32) -> u32 {
        self.nodes[at as usize].named.unwrap_or(at)
    }

    /// Copies the node and its parts to the schema. Returns its position there.
    fn copy(&self, node: u32, known: &mut HashMap<u32, u32>, schema: &mut Schema) -> u32 {
        let position = self.copy_named(self.named(node), known, schema);
        if self.nodes[node as usize].needs_names {
            schema.quirks.push((position, Quirk::AsksSometimes));
        }
        position
    }

    /// Copies a node with its parts and its quirks. `known` has the nodes that were copied before, which ends recursion.
    fn copy_named(&self, node: u32, known: &mut HashMap<u32, u32>, schema: &mut Schema) -> u32 {
        if let Some(copy) = known.get(&node) {
            return *copy;
        }
        let position = schema.nodes.len();
        let TracedNode { shape, ty, .. } = &self.nodes[node as usize];
        schema.nodes.push(Shape::opaque(ty));
        known.insert(node, position as u32);
        // A part that was never reached has not even a name. Then only the name of the whole is known.
        let is_lost = |part: u32| {
            let part = &self.nodes[self.named(part) as usize];
            part.shape.is_none() && part.ty.is_empty()
        };
        if let Some(mut shape) = shape.clone().filter(|shape| !shape.parts().any(is_lost)) {
            for part in shape.parts_mut() {
                *part = self.copy(*part, known, schema);
            }
            schema.nodes[position] = shape;
        }
        if matches!(schema.nodes[position], Shape::Opaque(_)) && self.always_asks(node, DEPTH_MAX) {
            schema.quirks.push((position as u32, Quirk::AsksAlways));
        }
        let TracedNode { own_names, stranger, aliases, is_by_hand, .. } = &self.nodes[node as usize];
        let mut quirks: Vec<_> = own_names.iter().map(|name| Quirk::OwnName(name)).collect();
        if self.is_json || self.with_defaults {
            quirks.push(Quirk::Type(ty));
        }
        if stranger.is_some_and(|content| self.nodes[content as usize].was_read) {
            quirks.push(Quirk::Open);
        }
        quirks.extend(aliases.quirks(&self.samples));
        if *is_by_hand {
            quirks.push(Quirk::ByHand);
        }
        schema.quirks.extend(quirks.into_iter().map(|quirk| (position as u32, quirk)));
        position as u32
    }

    /// Returns `true` if the type always asks what comes next, or if it is a map or a tuple with a part that does.
    fn always_asks(&self, node: u32, depth_left: usize) -> bool {
        let node = &self.nodes[self.named(node) as usize];
        let has_such_part = |shape: &Shape| shape.parts().any(|part| self.always_asks(part, depth_left - 1));
        match &node.shape {
            Some(shape @ (Shape::Map(..) | Shape::Tuple(_))) if depth_left > 0 => has_such_part(shape),
            _ => node.needs_names && (self.is_for_store || !node.was_read),
        }
    }
}
