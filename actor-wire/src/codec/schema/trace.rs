//! Finds out the structure of a type: reads made-up values, and notes what the type's `Deserialize` asks for.
//!
//! One value does not show all. So this is repeated: each time with another variant of an enum, or with another value
//! in place of one that the type has refused.

use std::{any::type_name, collections::HashMap};

use serde::de::DeserializeOwned;

use super::{
    aliases::Aliases,
    shape::{HasDefault, Member, Quirk, Schema, Shape},
    source::{Following, Names, NextField, Source, Variant, read},
};
use crate::{
    catch_panic,
    codec::{
        DecodeContext,
        named::{Dialect, Unwritable, Writer},
        postcard::{Deserializer, Fault, Outer},
        trial::Trial,
    },
};

/// The place of the whole value.
const ROOT: u32 = 0;
const RUNS_MAX: usize = 4000;
const STEPS_MAX: u32 = 200_000;
const DEPTH_MAX: usize = 64;
const LENGTH_MAX: usize = 1024;

const NUMBERS: [u8; 5] = [1, 0, 2, 10, 100];
const CHARACTERS: [&str; 4] = ["a", "A", "0", " "];
#[rustfmt::skip]
const STRINGS: [&str; 21] = [
    "a", "", "1", "127.0.0.1", "::1", "127.0.0.1:1", "[::1]:1", "http://a.b/", "a@b.c", "A", "USD", "en",
    "00000000-0000-0000-0000-000000000000", "2020-01-01T00:00:00Z", "2020-01-01T00:00:00", "2020-01-01", "00:00:00",
    "1.0.0", "/", "text/plain", "#000000",
];
const BYTES: [&[u8]; 10] = [&[1], &[], &[1; 16], &[1; 4], &[1; 8], &[1; 12], &[1; 20], &[1; 24], &[1; 32], &[1; 64]];

/// Returns the structure of `T`. `with_defaults` also finds out which fields a value can do without, which takes one
/// more run for each field.
pub(in crate::codec) fn trace<T: DeserializeOwned>(with_defaults: bool) -> Schema {
    trace_with::<T>(with_defaults, None)
}

type Write<T> = fn(&T, &mut Writer) -> Result<(), Unwritable>;

/// Returns the structure of `T`, like [`trace`]. For a gateway's JSON, `write` shows what `Serialize` makes of the values.
pub(in crate::codec) fn trace_with<T: DeserializeOwned>(with_defaults: bool, write: Option<Write<T>>) -> Schema {
    trace_by(with_defaults, type_name::<T>(), &mut |tracer| {
        let value = read(tracer, ROOT, |place| T::deserialize(place))?;
        if let Some(write) = write {
            tracer.sample(&|writer| write(&value, writer));
        }
        Ok(())
    })
}

/// An enum with aliases takes a second trace, which finds out their names. So the structure does not depend on that.
fn trace_by(with_defaults: bool, ty: &'static str, attempt: Attempt<'_>) -> Schema {
    let mut tracer = Tracer::new(with_defaults, ty);
    let mut schema = tracer.run(attempt);
    if with_defaults
        && !tracer.is_json
        && tracer.nodes.iter().any(|node| node.aliases.are_suspected(node.shape.as_ref()))
    {
        let named = Tracer { finds_aliases: true, ..Tracer::new(true, ty) }.run(attempt);
        let is_same = |node: u32| named.type_name(node) == schema.type_name(node);
        let found = named.quirks.iter().filter(|(node, quirk)| {
            is_same(*node)
                && matches!((quirk, schema.shape(*node)), (Quirk::Variant(..) | Quirk::OwnName(_), Shape::Enum(..)))
        });
        let found: Vec<_> = found.copied().collect();
        schema.quirks.extend(found);
    }
    schema
}

#[derive(Default)]
struct Tracer {
    nodes: Vec<Node>,
    /// The nodes of named types, by the type's path, its name and its number of members.
    types: HashMap<(&'static str, &'static str, usize), u32>,
    with_defaults: bool,
    /// `true` if the structure is that of a gateway's JSON.
    is_json: bool,
    /// `true` if each name of an enum with aliases is tried.
    finds_aliases: bool,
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
}

/// One place in the type, or a named type.
#[derive(Default)]
struct Node {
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
    /// `true` if the type asks what comes next.
    needs_names: bool,
    is_by_hand: bool,
    /// The names of the fields that have aliases.
    own_names: Vec<&'static str>,
    /// The content of a variant that the enum does not have, once that was tried.
    stranger: Option<u32>,
    aliases: Aliases,
}

struct Step {
    at: u32,
    open: usize,
}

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

type Attempt<'a> = &'a mut dyn FnMut(&mut Tracer) -> Result<(), Fault>;

impl Tracer {
    fn new(with_defaults: bool, ty: &'static str) -> Self {
        let mut tracer = Self { with_defaults, is_json: DecodeContext::is_in_json(), ..Self::default() };
        let root = tracer.node();
        tracer.at(root).ty = ty;
        tracer
    }

    fn run(&mut self, attempt: Attempt<'_>) -> Schema {
        let root = ROOT;
        for _ in 0..RUNS_MAX {
            self.begin();
            if !self.at(root).is_wanted || self.steps > STEPS_MAX {
                break;
            }
            let before = self.learned;
            match catch_panic(|| attempt(self)) {
                Ok(result) => self.end(result),
                // The type relies on the values that its own program writes.
                Err(_) => return Schema::of(vec![Shape::opaque(self.at(root).ty)]),
            }
            if self.learned == before && !self.give_up() {
                break;
            }
        }
        let mut schema = Schema::of(Vec::new());
        if self.is_json {
            self.forget_tagged_contents();
        }
        self.copy(root, &mut HashMap::new(), &mut schema);
        Schema { samples: std::mem::take(&mut self.samples), ..schema }
    }

    fn sample(&mut self, write: &dyn Fn(&mut Writer) -> Result<(), Unwritable>) {
        if self.is_json || self.finds_aliases {
            let mut writer = Writer::new(Dialect::Gateway);
            if matches!(catch_panic(|| Trial::run(|| write(&mut writer))), Ok(Ok(()))) {
                self.samples.push(writer.bytes);
            }
        }
    }

    /// An adjacently tagged enum is read as a struct with a field of its own type. That place has another shape for each
    /// variant, and only the first was noted.
    fn forget_tagged_contents(&mut self) {
        for at in 0..self.nodes.len() {
            let (ty, mut shape) = (self.nodes[at].ty, self.nodes[at].shape.take());
            if let Some(Shape::Struct(_, fields)) = &mut shape {
                for field in fields {
                    if !ty.is_empty() && self.at(field.node).ty == ty {
                        *self.at(field.node) = Node { ty, ..Node::default() };
                        field.default = HasDefault::Unknown;
                    }
                }
            }
            self.nodes[at].shape = shape;
        }
    }

    /// Marks the places where there is more to learn.
    fn begin(&mut self) {
        self.path.clear();
        self.open.clear();
        self.failed.clear();
        self.chosen.clear();
        (self.given, self.probed) = (Given::Nothing, None);
        for node in &mut self.nodes {
            (node.open, node.is_wanted, node.is_incomplete) = (0, false, false);
        }
        if self.with_defaults {
            // A type that contains itself is wanted until all its defaults are known, and its parts are, too.
            self.mark(false);
            for node in &mut self.nodes {
                (node.is_incomplete, node.is_wanted) = (node.is_wanted, false);
            }
        }
        self.mark(self.with_defaults);
    }

    fn mark(&mut self, with_defaults: bool) {
        let mut has_changed = true;
        while std::mem::take(&mut has_changed) {
            for node in (0..self.nodes.len()).rev() {
                if !self.nodes[node].is_wanted && self.wants(&self.nodes[node], with_defaults) {
                    self.nodes[node].is_wanted = true;
                    has_changed = true;
                }
            }
        }
    }

    fn wants(&self, node: &Node, with_defaults: bool) -> bool {
        let is_wanted = |part: u32| self.nodes[part as usize].is_wanted;
        let is_untried = |field: &Member| with_defaults && field.default == HasDefault::Unknown;
        !node.is_given_up
            && match &node.shape {
                None => node.named.is_none_or(is_wanted),
                Some(Shape::Struct(_, fields)) if fields.iter().any(is_untried) => true,
                // Samples need a value that the type accepts.
                Some(shape) if self.is_json && !node.was_read && shape.parts().next().is_none() => true,
                Some(Shape::Enum(..)) if with_defaults && !self.is_json && node.stranger.is_none() => true,
                Some(shape) if self.finds_aliases && node.aliases.untried(shape).is_some() => true,
                Some(shape) => shape.parts().any(is_wanted),
            }
    }

    /// After a run in vain, gives up the innermost place that failed, or a variant. Returns `false` if there is none left.
    fn give_up(&mut self) -> bool {
        let mut places = self.failed.iter().chain(self.chosen.iter().rev()).copied();
        let place = places.find(|place| !self.nodes[*place as usize].is_given_up);
        place.map(|place| self.at(place).is_given_up = true).is_some()
    }

    /// Learns from the end of a run.
    fn end(&mut self, result: Result<(), Fault>) {
        if let Some((at, field)) = self.omitted.take() {
            let Some(Shape::Struct(_, fields)) = &mut self.at(at).shape else { return };
            let is_missing = matches!(&result, Err(Fault::MissingField(name)) if fields[field].has_name(name));
            // If something else is wrong with the value, reading will tell.
            fields[field].default = if is_missing { HasDefault::No } else { HasDefault::Yes };
            self.learned += 1;
            return;
        }
        let Err(fault) = result else { return };
        match (self.given, fault) {
            (Given::Value(at), _) => {
                let node = self.at(at);
                if node.refused < candidates(node.shape.as_ref()) {
                    node.refused += 1;
                    self.learned += 1;
                }
            }
            (Given::Field(at, alias), Fault::DuplicateField(name)) => self.merge(at, alias, name),
            (Given::Variant(at, count), _) if !self.is_json => self.hide_aliases(at, count),
            _ => {}
        }
    }

    /// serde lists the aliases of a field among the fields, next to its name.
    fn merge(&mut self, at: u32, alias: usize, name: &'static str) {
        self.at(at).own_names.push(name);
        if let Some(Shape::Struct(_, fields)) = &mut self.at(at).shape {
            let same = fields.iter().position(|field| field.has_name(name)).filter(|same| *same != alias);
            let into = same.unwrap_or(if alias > 0 { alias - 1 } else { 1 });
            let names = fields[alias].names.clone();
            fields[into].names.extend(names);
            fields[into].names.sort();
            fields.remove(alias);
            self.learned += 1;
        }
    }

    /// serde lists the aliases of a variant among the variants, so there are fewer variants than names. Which names
    /// belong together is not visible.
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

    fn node(&mut self) -> u32 {
        self.nodes.push(Node { is_wanted: true, is_incomplete: true, ..Node::default() });
        self.nodes.len() as u32 - 1
    }

    fn at(&mut self, node: u32) -> &mut Node {
        &mut self.nodes[node as usize]
    }

    fn open(&mut self, node: u32) {
        self.at(node).open += 1;
        self.open.push(node);
    }

    fn named(&self, at: u32) -> u32 {
        self.nodes[at as usize].named.unwrap_or(at)
    }

    /// Returns the shape at this place, which `make` tells when it is reached for the first time.
    fn shape(&mut self, at: u32, make: impl FnOnce(&mut Self) -> Shape) -> Shape {
        self.given = Given::Nothing;
        if let Some(shape) = &self.at(at).shape {
            return shape.clone();
        }
        let shape = make(self);
        self.learned += 1;
        self.at(at).shape.insert(shape).clone()
    }

    /// Returns the node of the named type at this place.
    fn type_at(&mut self, at: u32, ty: &'static str, name: &'static str, members: usize) -> u32 {
        if let Some(node) = self.at(at).named {
            return node;
        }
        let known = self.types.get(&(ty, name, members)).copied();
        let node = known.unwrap_or_else(|| self.node());
        self.types.insert((ty, name, members), node);
        self.at(node).ty = ty;
        self.at(at).named = Some(node);
        self.learned += 1;
        node
    }

    fn members(&mut self, names: &[&str]) -> Vec<Member> {
        let member =
            |name: &&str| Member { names: vec![(*name).into()], node: self.node(), default: HasDefault::Unknown };
        names.iter().map(member).collect()
    }

    /// Returns the number of the made-up value to give at this place.
    fn value(&mut self, at: u32, shape: Shape) -> Result<usize, Fault> {
        self.shape(at, |_| shape);
        let node = &self.nodes[at as usize];
        if node.refused >= candidates(node.shape.as_ref()) {
            return Err(Fault::NotSelfDescribing);
        }
        self.given = Given::Value(at);
        Ok(node.refused)
    }

    /// Returns `true` if there is more to learn in the content of an option, a list or a map.
    fn is_worth_a_look(&self, at: u32) -> bool {
        let (place, named) = (&self.nodes[at as usize], &self.nodes[self.named(at) as usize]);
        place.is_wanted && named.is_wanted && named.open == 0
    }

    /// Copies the node and its parts to the schema. Returns its position there.
    fn copy(&self, node: u32, known: &mut HashMap<u32, u32>, schema: &mut Schema) -> u32 {
        let position = self.copy_named(self.named(node), known, schema);
        if self.nodes[node as usize].needs_names {
            schema.quirks.push((position, Quirk::AsksSometimes));
        }
        position
    }

    fn copy_named(&self, node: u32, known: &mut HashMap<u32, u32>, schema: &mut Schema) -> u32 {
        if let Some(copy) = known.get(&node) {
            return *copy;
        }
        let position = schema.nodes.len();
        let Node { shape, ty, .. } = &self.nodes[node as usize];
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
        if matches!(schema.nodes[position], Shape::Opaque(_)) && self.needs_names(node, DEPTH_MAX) {
            schema.quirks.push((position as u32, Quirk::AsksAlways));
        }
        let own_names = self.nodes[node as usize].own_names.iter().map(|name| Quirk::OwnName(name));
        let quirks = own_names.chain((self.is_json || self.with_defaults).then_some(Quirk::Type(ty)));
        let is_open = self.nodes[node as usize].stranger.is_some_and(|content| self.nodes[content as usize].was_read);
        let quirks = quirks.chain(is_open.then_some(Quirk::Open));
        let quirks = quirks.chain(self.nodes[node as usize].aliases.quirks(&self.samples));
        schema.quirks.extend(quirks.map(|quirk| (position as u32, quirk)));
        if self.nodes[node as usize].is_by_hand {
            schema.quirks.push((position as u32, Quirk::ByHand));
        }
        position as u32
    }

    /// Returns `true` if the type always asks what comes next, or if it is a map or a tuple with a part that does.
    fn needs_names(&self, node: u32, depth_left: usize) -> bool {
        let node = &self.nodes[self.named(node) as usize];
        let has_such_part = |shape: &Shape| shape.parts().any(|part| self.needs_names(part, depth_left - 1));
        match &node.shape {
            Some(shape @ (Shape::Map(..) | Shape::Tuple(_))) if depth_left > 0 => has_such_part(shape),
            _ => node.needs_names && !node.was_read,
        }
    }
}

/// Returns how many made-up values there are for this shape.
fn candidates(shape: Option<&Shape>) -> usize {
    match shape {
        Some(Shape::Bool) => 2,
        Some(Shape::Char) => CHARACTERS.len(),
        Some(Shape::String) => STRINGS.len(),
        Some(Shape::Bytes) => BYTES.len(),
        _ => NUMBERS.len(),
    }
}

impl<'de> Source<'de> for Tracer {
    fn enter(&mut self, at: u32, ty: &'static str, _: usize) -> Result<Outer, Fault> {
        self.given = Given::Nothing;
        self.steps += 1;
        if self.path.len() >= DEPTH_MAX || self.steps > STEPS_MAX {
            return Err(Fault::TooDeep);
        }
        let node = &mut self.nodes[at as usize];
        if node.ty.is_empty() {
            node.ty = ty;
        }
        self.path.push(Step { at, open: self.open.len() });
        Ok(Outer::default())
    }

    fn same(&mut self, _: u32) -> Option<&mut Deserializer<'de>> {
        None
    }

    fn leave(&mut self, _: Outer, is_read: bool) {
        let Some(Step { at, open }) = self.path.pop() else { return };
        for node in self.open.split_off(open) {
            self.at(node).open -= 1;
            self.at(node).was_read |= is_read;
            // The content of a variant is a place, too.
            if !is_read && self.at(node).ty.is_empty() {
                self.failed.push(node);
            }
        }
        if is_read {
            self.learned += u32::from(self.is_json && !self.at(at).was_read);
            let named = self.named(at);
            self.at(named).is_wanted = false;
            (self.at(at).is_wanted, self.at(at).was_read) = (false, true);
        } else if !matches!(self.given, Given::Stranger) {
            self.at(at).failures += 1;
            self.failed.push(at);
        }
    }

    fn number(&mut self, at: u32, shape: &'static Shape) -> Result<u128, Fault> {
        let is_bool = *shape == Shape::Bool;
        self.value(at, shape.clone()).map(|value| if is_bool { value as u128 } else { NUMBERS[value].into() })
    }

    fn string(&mut self, at: u32, shape: &'static Shape) -> Result<&'de str, Fault> {
        let is_char = *shape == Shape::Char;
        self.value(at, shape.clone()).map(|value| if is_char { CHARACTERS[value] } else { STRINGS[value] })
    }

    fn bytes(&mut self, at: u32) -> Result<&'de [u8], Fault> {
        self.value(at, Shape::Bytes).map(|value| BYTES[value])
    }

    fn unit(&mut self, at: u32) -> Result<(), Fault> {
        self.shape(at, |_| Shape::Unit);
        self.at(at).was_read = true;
        Ok(())
    }

    fn option(&mut self, at: u32) -> Result<Option<u32>, Fault> {
        match self.shape(at, |tracer| Shape::Option(tracer.node())) {
            Shape::Option(inner) => Ok(self.is_worth_a_look(inner).then_some(inner)),
            _ => Err(self.refuse(at)),
        }
    }

    fn newtype(&mut self, at: u32, ty: &'static str, name: &'static str) -> Result<u32, Fault> {
        let node = self.type_at(at, ty, name, 1);
        match self.shape(node, |tracer| Shape::Newtype(name.into(), tracer.node())) {
            Shape::Newtype(_, inner) => Ok(inner),
            _ => Err(self.refuse(at)),
        }
    }

    fn list(&mut self, at: u32, is_map: bool) -> Result<([u32; 2], usize), Fault> {
        let make = |tracer: &mut Self| {
            let first = tracer.node();
            if is_map { Shape::Map(first, tracer.node()) } else { Shape::List(first) }
        };
        let parts = match self.shape(at, make) {
            Shape::List(element) => [element; 2],
            Shape::Map(key, value) => [key, value],
            _ => return Err(self.refuse(at)),
        };
        Ok((parts, parts.iter().any(|part| self.is_worth_a_look(*part)).into()))
    }

    fn elements(&mut self, _: usize, _: usize) -> Result<(), Fault> {
        Ok(())
    }

    fn tuple(&mut self, at: u32, length: usize) -> Result<u32, Fault> {
        if length > LENGTH_MAX {
            return Err(self.refuse(at));
        }
        self.shape(at, |tracer| Shape::Tuple((0..length).map(|_| tracer.node()).collect()));
        Ok(at)
    }

    fn element(&mut self, at: u32, position: usize) -> Result<u32, Fault> {
        match &self.at(at).shape {
            Some(Shape::Tuple(parts)) if position < parts.len() => Ok(parts[position]),
            _ => Err(self.refuse(at)),
        }
    }

    fn fields(&mut self, at: u32, ty: Option<&'static str>, Names { name, members }: Names) -> Result<u32, Fault> {
        let node = ty.map_or(at, |ty| self.type_at(at, ty, name, members.len()));
        let shape = self.shape(node, |tracer| Shape::Struct(name.into(), tracer.members(members)));
        self.open(node);
        let is_known = !shape.parts().any(|part| self.nodes[self.named(part) as usize].is_incomplete);
        // The fields of a variant are open as its content, too. Between nodes, they count as having no defaults.
        let outermost = if self.is_json && ty.is_none() { 2 } else { 1 };
        if self.with_defaults && is_known && self.omitted.is_none() && self.at(node).open == outermost {
            let untried = shape.members().iter().position(|field| field.default == HasDefault::Unknown);
            self.omitted = untried.map(|field| (node, field));
        }
        Ok(node)
    }

    fn visitor(&mut self, at: u32, ty: &'static str) {
        self.at(at).is_by_hand = !ty.contains("::__Visitor") && !ty.contains("::de::impls::");
    }

    fn field(&mut self, at: u32, _: Names, next: &mut NextField) -> Result<Option<&str>, Fault> {
        let node = &self.nodes[at as usize];
        let fields = node.shape.as_ref().map_or(&[][..], Shape::members);
        // What cannot be made up comes last, so that all other fields are seen.
        let is_given = |field: &usize| match self.omitted {
            Some(omitted) => omitted != (at, *field) && self.nodes[fields[*field].node as usize].was_read,
            None => true,
        };
        let mut order: Vec<usize> = (0..fields.len()).filter(is_given).collect();
        order.sort_by_key(|field| {
            let value = &self.nodes[fields[*field].node as usize];
            (self.is_json && value.is_given_up, value.failures)
        });
        let Some(field) = order.get(next.position) else { return Ok(None) };
        self.given = Given::Field(at, *field);
        *next = NextField { position: next.position + 1, value: fields[*field].node };
        Ok(Some(fields[*field].name()))
    }

    fn variant(&mut self, at: u32, ty: &'static str, of: Names) -> Result<(Variant<'_>, u32), Fault> {
        let node = self.type_at(at, ty, of.name, of.members.len());
        let shape = self.shape(node, |tracer| Shape::Enum(of.name.into(), tracer.members(of.members)));
        if self.with_defaults && !self.is_json && self.omitted.is_none() && self.at(node).stranger.is_none() {
            let content = self.node();
            (self.at(node).stranger, self.given) = (Some(content), Given::Stranger);
            self.learned += 1;
            return Ok((Variant::Name("?"), content));
        }
        self.at(node).aliases.names = of.members;
        if let Some(name) =
            self.at(node).aliases.untried(&shape).filter(|_| self.finds_aliases && self.omitted.is_none())
        {
            (self.probed, self.given) = (Some(node), Given::Stranger);
            return Ok((Variant::Name(name), node));
        }
        let variants = shape.members();
        let find = |is_right: fn(&Node) -> bool| {
            let is_free = |content: &Node| content.open == 0 && is_right(content);
            variants.iter().position(|variant| is_free(&self.nodes[variant.node as usize]))
        };
        let new = find(|content| content.shape.is_none() && content.named.is_none());
        let (wanted, read) = (find(|content| content.is_wanted), find(|content| content.was_read));
        // Inside itself, an enum has to come to an end.
        let is_inside = self.nodes[node as usize].open > 0;
        let choice = if is_inside { read.or(new) } else { new.or(wanted).or(read) };
        let Some(index) = choice.or_else(|| find(|_| true)) else { return Err(Fault::TooDeep) };
        let content = variants[index].node;
        if !is_inside {
            self.chosen.push(content);
        }
        self.open(node);
        self.open(content);
        self.given = Given::Variant(node, index);
        // JSON names variants, and so each alias counts as one.
        let name = of.members.get(index).filter(|_| self.is_json);
        Ok((name.map_or(Variant::Index(index as u32), |name| Variant::Name(name)), content))
    }

    fn identified(&mut self, ty: &'static str, number: &dyn Fn() -> u64) -> Result<(), Fault> {
        if let Some(node) = self.probed.take() {
            self.at(node).aliases.tried(number());
            self.learned += 1;
            return Err(Fault::NotSelfDescribing);
        }
        // Only the identifiers of a derived impl are known to be enums.
        if let (Given::Variant(node, position), true) = (self.given, ty.contains("::__Field")) {
            self.at(node).aliases.chosen(position, number());
        }
        Ok(())
    }

    fn follows(&mut self, at: u32) -> Result<Following, Fault> {
        match self.shape(at, |tracer| Shape::Follows(tracer.node())) {
            Shape::Follows(value) => Ok(Following::Value(value)),
            _ => Err(self.refuse(at)),
        }
    }

    fn needs_names(&mut self, at: u32) -> Fault {
        self.at(at).needs_names = true;
        self.refuse(at)
    }

    /// Many such types take a text, and then the value around them is complete.
    fn any(&mut self, at: u32) -> Result<&'de str, Fault> {
        if !self.is_json {
            return Err(self.needs_names(at));
        }
        let shape = Shape::opaque(self.at(at).ty);
        self.value(at, shape).map(|value| STRINGS[value])
    }

    fn is_readable(&self) -> bool {
        self.is_json
    }

    fn refuse(&mut self, at: u32) -> Fault {
        let ty = self.at(at).ty;
        self.shape(at, |_| Shape::opaque(ty));
        Fault::NotSelfDescribing
    }
}
