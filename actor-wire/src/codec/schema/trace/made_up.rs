//! Makes up the values that the tracer gives to a type.
//!
//! A *place* is a position in the type, such as a field or the element of a list. `at` is the index of its node in
//! `Tracer::nodes`. A *run* reads one made-up value, and `learned` counts all that the runs have found out.

use std::hash::{DefaultHasher, Hasher};

use super::{DEPTH_MAX, Given, STEPS_MAX, Step, TracedNode, Tracer};
use crate::{
    assumptions::serde::{is_derived_identifier, is_standard_visitor},
    codec::{
        named::Token,
        postcard::Fault,
        schema::shape::{HasDefault, Member, Shape},
        source::{Entered, Following, Form, Name, Parts, Source, Type, Want},
        via::VIA,
    },
};

/// A longer tuple or array is not traced: its structure stays unknown.
const LENGTH_MAX: usize = 1024;

// The values that are tried in turn, until a type accepts one. The texts and bytes have the forms that common types parse.
const NUMBERS: [u8; 5] = [1, 0, 2, 10, 100];
const CHARACTERS: [&str; 4] = ["a", "A", "0", " "];
#[rustfmt::skip]
const STRINGS: [&str; 21] = [
    "a", "", "1", "127.0.0.1", "::1", "127.0.0.1:1", "[::1]:1", "http://a.b/", "a@b.c", "A", "USD", "en",
    "00000000-0000-0000-0000-000000000000", "2020-01-01T00:00:00Z", "2020-01-01T00:00:00", "2020-01-01", "00:00:00",
    "1.0.0", "/", "text/plain", "#000000",
];
const BYTES: [&[u8]; 10] = [&[1], &[], &[1; 16], &[1; 4], &[1; 8], &[1; 12], &[1; 20], &[1; 24], &[1; 32], &[1; 64]];
/// The first bytes that a `Via` is given. `Protobuf` accepts none of the others.
const EMPTY_MESSAGE: &[u8] = &[0];

/// Returns how many made-up values there are for this shape.
pub(super) fn candidates(shape: Option<&Shape>) -> usize {
    match shape {
        Some(Shape::Bool) => 2,
        Some(Shape::Char) => CHARACTERS.len(),
        Some(Shape::String) => STRINGS.len(),
        Some(Shape::Bytes) => BYTES.len(),
        _ => NUMBERS.len(),
    }
}

impl<'de> Source<'de> for Tracer {
    fn enter(&mut self, at: u32, ty: Type) -> Result<Entered, Fault> {
        self.given = Given::Nothing;
        self.steps += 1;
        if self.path.len() >= DEPTH_MAX || self.steps > STEPS_MAX {
            return Err(Fault::TooDeep);
        }
        let node = &mut self.nodes[at as usize];
        if node.ty.is_empty() {
            node.ty = ty.name;
        }
        self.path.push(Step { at, open: self.open.len() });
        Ok(Entered::at(at))
    }

    /// Ends the innermost place, and the types that were kept open in it. Records whether its value could be read.
    fn leave(&mut self, _: Entered, is_read: bool) -> Result<(), Fault> {
        let Some(Step { at, open }) = self.path.pop() else { return Ok(()) };
        for node in self.open.split_off(open) {
            self.at(node).open -= 1;
            self.at(node).was_read |= is_read;
            // An open node without a type is the content of a variant, which counts as a place that has failed.
            if !is_read && self.at(node).ty.is_empty() {
                self.failed.push(node);
            }
        }
        if is_read {
            if (self.is_json || self.with_defaults || self.is_for_store) && !self.at(at).was_read {
                self.learned += 1;
            }
            let named = self.named(at);
            self.at(named).is_wanted = false;
            self.at(at).is_wanted = false;
            self.at(at).was_read = true;
        } else if !matches!(self.given, Given::Stranger) {
            self.at(at).failures += 1;
            self.failed.push(at);
        }
        Ok(())
    }

    fn scalar(&mut self, at: u32, want: Want) -> Result<Token<'de>, Fault> {
        let Want::Simple(shape) = want else { return Err(self.needs_names(at)) };
        if *shape == Shape::Unit {
            self.unit(at);
            return Ok(Token::Unit);
        }
        let value = self.candidate(at, shape.clone())?;
        Ok(match shape {
            Shape::Bool => Token::Bool(value != 0),
            Shape::Char => Token::Text(CHARACTERS[value]),
            Shape::String => Token::Text(STRINGS[value]),
            Shape::F32 => Token::F32(f32::from_bits(NUMBERS[value].into())),
            Shape::F64 => Token::F64(f64::from_bits(NUMBERS[value].into())),
            integer => Token::U8(NUMBERS[value]).converted(integer),
        })
    }

    /// Begins the kind of value that the type asks for, and records that as the shape of the place.
    fn open(&mut self, at: u32, parts: &mut Parts<'de>) -> Result<Token<'de>, Fault> {
        parts.at = at;
        let inner = match parts.want {
            // Many such types take a text, and then the value around them is complete.
            Want::Any if self.is_json || self.is_for_store => {
                if self.is_for_store {
                    self.at(at).needs_names = true;
                }
                let shape = Shape::opaque(self.at(at).ty);
                return self.candidate(at, shape).map(|value| Token::Text(STRINGS[value]));
            }
            Want::Any | Want::Ignored | Want::Identifier | Want::Simple(_) => return Err(self.needs_names(at)),
            Want::Bytes => {
                let value = self.candidate(at, Shape::Bytes)?;
                let bytes = if value == 0 && self.at(at).is_in_via { EMPTY_MESSAGE } else { BYTES[value] };
                return Ok(Token::Bytes(bytes));
            }
            Want::List | Want::Map => return self.list(parts),
            Want::Tuple | Want::TupleStruct => return self.tuple(parts),
            Want::Struct | Want::StructVariant => {
                parts.at = self.fields(at, parts);
                if !self.as_lists.contains(&self.nodes[parts.at as usize].ty) {
                    return Ok(Token::Map);
                }
                parts.form = Form::List;
                parts.length = parts.members.len();
                return Ok(Token::List);
            }
            Want::Enum => return Ok(Token::Map),
            Want::Option => match self.shape(at, |tracer| Shape::Option(tracer.node())) {
                Shape::Option(inner) if self.is_worth_a_look(inner) => inner,
                Shape::Option(_) => return Ok(Token::None),
                _ => return Err(self.refuse(at)),
            },
            Want::Newtype => {
                let node = self.type_at(at, parts.ty.name, parts.name, 1);
                match self.shape(node, |tracer| Shape::newtype(parts.name, parts.ty.name, tracer.node())) {
                    Shape::Newtype(_, inner) => {
                        self.at(inner).is_in_via = parts.name == VIA;
                        inner
                    }
                    _ => return Err(self.refuse(at)),
                }
            }
        };
        parts.inner = self.enter(inner, parts.ty)?;
        parts.form = Form::Inner;
        Ok(Token::Some)
    }

    /// Ends what `open` has begun. Fails if the type has left an element or a field unread.
    fn close(&mut self, parts: &mut Parts<'de>, is_read: bool) -> Result<(), Fault> {
        let unread = match (parts.form, parts.want) {
            (Form::Inner, _) => return self.leave(parts.inner, is_read),
            (Form::Cut, _) => return self.end_cut(parts, is_read),
            _ if !is_read => false,
            (_, Want::List | Want::Map) => parts.position < parts.length,
            (Form::Usual, Want::Struct | Want::StructVariant) => !parts.is_over && self.next_field(parts).is_some(),
            _ => false,
        };
        if unread { Err(Fault::Unread(1)) } else { Ok(()) }
    }

    fn element(&mut self, parts: &mut Parts<'de>, ty: Type) -> Result<Option<Entered>, Fault> {
        if parts.position >= parts.length {
            return Ok(None);
        }
        let at = match (&self.nodes[parts.at as usize].shape, parts.is_tuple()) {
            (Some(Shape::List(first) | Shape::Map(first, _)), false) => Some(*first),
            (Some(Shape::Struct(_, fields)), false) => fields.get(parts.position).map(Member::node),
            (Some(Shape::Tuple(fields)), true) => fields.get(parts.position).copied(),
            _ => None,
        };
        let at = at.ok_or_else(|| self.refuse(parts.at))?;
        parts.position += 1;
        self.enter(at, ty).map(Some)
    }

    fn field(&mut self, parts: &mut Parts<'de>) -> Result<Option<Name<'de>>, Fault> {
        self.at(parts.at).reads_names = true;
        let name = self.next_field(parts);
        if name.is_none() {
            parts.is_over = true;
        }
        Ok(name.map(Name::Text))
    }

    fn variant(&mut self, parts: &mut Parts<'de>) -> Result<Name<'de>, Fault> {
        let (name, content) = self.choose_variant(parts)?;
        parts.value = content;
        Ok(name)
    }

    fn value(&mut self, parts: &mut Parts<'de>, ty: Type) -> Result<Entered, Fault> {
        self.enter(parts.value, ty)
    }

    fn no_content(&mut self, parts: &mut Parts<'de>) -> Result<(), Fault> {
        self.unit(parts.value);
        Ok(())
    }

    /// Records which variant the type has made of a name or a position. Names with the same hash are aliases of one
    /// variant.
    fn identified(&mut self, ty: &'static str, hash: &dyn Fn(&mut dyn Hasher)) -> Result<(), Fault> {
        let number = || {
            let mut hasher = DefaultHasher::new();
            hash(&mut hasher);
            hasher.finish()
        };
        // This name was given only to see which variant it stands for, so the error ends the run.
        if let Some(node) = self.probed.take() {
            self.at(node).aliases.tried(number());
            self.learned += 1;
            return Err(Fault::NotSelfDescribing);
        }
        // Only the identifiers of a derived impl are known to be enums.
        if let Given::Variant(node, position) = self.given
            && is_derived_identifier(ty)
        {
            self.at(node).aliases.chosen(position, number());
        }
        Ok(())
    }

    fn follows(&mut self, at: u32, ty: Type) -> Result<Following, Fault> {
        match self.shape(at, |tracer| Shape::Follows(tracer.node())) {
            Shape::Follows(value) => self.enter(value, ty).map(Following::MadeUp),
            _ => Err(self.refuse(at)),
        }
    }

    fn is_readable(&self) -> bool {
        self.is_json
    }
}

impl Tracer {
    /// Ends the places that a panic has left open.
    pub(super) fn leave_all(&mut self) {
        while let Some(step) = self.path.last() {
            let is_read = false;
            let _ = self.leave(Entered::at(step.at), is_read);
        }
    }

    fn unit(&mut self, at: u32) {
        self.shape(at, |_| Shape::Unit);
        self.at(at).was_read = true;
    }

    /// Begins a list or a map. It has one element if there is more to learn in that.
    fn list(&mut self, parts: &mut Parts<'_>) -> Result<Token<'static>, Fault> {
        let is_map = parts.want == Want::Map;
        let make = |tracer: &mut Self| {
            let first = tracer.node();
            if is_map { Shape::Map(first, tracer.node()) } else { Shape::List(first) }
        };
        let (key, value) = match self.shape(parts.at, make) {
            Shape::List(element) => (element, element),
            Shape::Map(key, value) => (key, value),
            _ => return Err(self.refuse(parts.at)),
        };
        parts.value = value;
        let has_element = self.is_worth_a_look(key) || self.is_worth_a_look(value);
        parts.length = usize::from(has_element);
        Ok(if is_map { Token::Map } else { Token::List })
    }

    /// Begins a tuple. Once its structure is known, it may be given with fewer fields, to see whether the last have defaults.
    fn tuple(&mut self, parts: &mut Parts<'_>) -> Result<Token<'static>, Fault> {
        let at = parts.at;
        let length = parts.length;
        if length > LENGTH_MAX {
            return Err(self.refuse(at));
        }
        let shape = self.shape(at, |tracer| {
            tracer.at(at).may_be_shorter = parts.want == Want::TupleStruct && length > 1;
            Shape::Tuple((0..length).map(|_| tracer.node()).collect())
        });
        // A run tries only one omission, so that a failure has one cause.
        let is_free = self.finds_notes && self.omitted.is_none() && !self.is_cut;
        if is_free && self.at(at).may_be_shorter && self.is_complete(&shape) {
            parts.form = Form::Cut;
            self.is_cut = true;
            parts.length = self.at(at).shortest.unwrap_or(length).saturating_sub(1);
        }
        Ok(Token::List)
    }

    /// Learns from a tuple that was given without its last fields, and ends the run.
    fn end_cut(&mut self, parts: &Parts<'_>, is_read: bool) -> Result<(), Fault> {
        self.given = Given::Stranger;
        self.learned += 1;
        let node = self.at(parts.at);
        node.may_be_shorter = is_read && parts.length > 1;
        if !is_read {
            return Ok(());
        }
        node.shortest = Some(parts.length);
        Err(Fault::NotSelfDescribing)
    }

    /// Begins a struct, or the fields of a variant, which have no type. Returns their node.
    fn fields(&mut self, at: u32, parts: &Parts<'_>) -> u32 {
        let name = parts.name;
        let members = parts.members;
        let is_variant = parts.want != Want::Struct;
        let node = if is_variant { at } else { self.type_at(at, parts.ty.name, name, members.len()) };
        let shape = self.shape(node, |tracer| Shape::Struct(name.into(), tracer.members(members)));
        let own = self.at(node);
        own.is_by_hand = !parts.is_derived() && !is_standard_visitor(parts.visitor);
        if own.members.is_empty() {
            own.members = members;
        }
        self.keep_open(node);
        let is_known = self.is_complete(&shape);
        // The fields of a variant are open as its content, too. Between nodes, only notes have their defaults.
        let outermost = if (self.is_json || self.finds_notes) && is_variant { 2 } else { 1 };
        if self.with_defaults && is_known && self.omitted.is_none() && !self.is_cut && self.at(node).open == outermost {
            let untried = shape.members().iter().position(|field| field.default == HasDefault::Unknown);
            self.omitted = untried.map(|field| (node, field));
        }
        node
    }

    /// Returns the name of the next field to give to a struct. While one is omitted, only fields that were read before are given.
    fn next_field(&mut self, parts: &mut Parts<'_>) -> Option<&'static str> {
        let at = parts.at;
        let node = &self.nodes[parts.at as usize];
        let fields = node.shape.as_ref().map_or(&[][..], Shape::members);
        // What cannot be made up comes last, so that all other fields are seen.
        let is_given = |field: &usize| match self.omitted {
            Some(omitted) => omitted != (at, *field) && self.nodes[fields[*field].node as usize].was_read,
            None => {
                let value = &self.nodes[fields[*field].node as usize];
                !self.finds_values() || value.was_read || !value.is_given_up
            }
        };
        let mut order: Vec<usize> = (0..fields.len()).filter(is_given).collect();
        order.sort_by_key(|field| {
            let value = &self.nodes[fields[*field].node as usize];
            let comes_last =
                self.is_json && value.is_given_up || (self.tries_defaults() || self.is_for_store) && !value.was_read;
            let comes_first = self.is_for_store && node.own_names.iter().any(|own| fields[*field].has_name(own));
            (!comes_first, comes_last, value.failures)
        });
        let field = *order.get(parts.position)?;
        self.given = Given::Field(at, field);
        parts.position += 1;
        parts.value = fields[field].node;
        node.members.iter().copied().find(|name| *name == fields[field].name())
    }

    /// Returns a variant of the enum, and the place of its content.
    fn choose_variant(&mut self, of: &Parts<'_>) -> Result<(Name<'static>, u32), Fault> {
        let node = self.type_at(of.at, of.ty.name, of.name, of.members.len());
        let shape = self.shape(node, |tracer| Shape::Enum(of.name.into(), tracer.members(of.members)));
        // An enum gets an unknown name once, which shows whether it has `#[serde(other)]`.
        if self.with_defaults && !self.is_json && self.omitted.is_none() && self.at(node).stranger.is_none() {
            let content = self.node();
            self.at(node).stranger = Some(content);
            self.given = Given::Stranger;
            self.learned += 1;
            return Ok((Name::Text("?"), content));
        }
        self.at(node).aliases.names = of.members;
        if let Some(name) = self.at(node).aliases.untried(&shape)
            && self.finds_aliases
            && self.omitted.is_none()
        {
            self.probed = Some(node);
            self.given = Given::Stranger;
            return Ok((Name::Text(name), node));
        }
        let variants = shape.members();
        let find = |is_right: fn(&TracedNode) -> bool| {
            let is_free = |content: &TracedNode| content.open == 0 && is_right(content);
            variants.iter().position(|variant| is_free(&self.nodes[variant.node as usize]))
        };
        let new = find(|content| content.shape.is_none() && content.named.is_none());
        let wanted = find(|content| content.is_wanted);
        let read = find(|content| content.was_read);
        // An enum that is nested in itself prefers a variant that was read before, so that the value is finite.
        let is_inside = self.nodes[node as usize].open > 0;
        let choice = if is_inside { read.or(new) } else { new.or(wanted).or(read) };
        let Some(index) = choice.or_else(|| find(|_| true)) else { return Err(Fault::TooDeep) };
        let content = variants[index].node;
        if !is_inside {
            self.chosen.push(content);
        }
        self.keep_open(node);
        self.keep_open(content);
        self.given = Given::Variant(node, index);
        // JSON names variants, and so each alias counts as one.
        let name = match of.members.get(index) {
            Some(name) if self.is_json => Name::Text(name),
            _ => Name::Index(index as u32),
        };
        Ok((name, content))
    }

    /// Returns `true` if all parts had been seen when this run began.
    fn is_complete(&self, shape: &Shape) -> bool {
        !shape.parts().any(|part| self.nodes[self.named(part) as usize].is_incomplete)
    }

    /// Refuses a type that needs a self-describing format, and notes that its values have to be written with names.
    fn needs_names(&mut self, at: u32) -> Fault {
        self.at(at).needs_names = true;
        self.refuse(at)
    }

    /// Marks the structure of a place as unknown, unless it has a shape already. Returns the error for the type.
    fn refuse(&mut self, at: u32) -> Fault {
        let ty = self.at(at).ty;
        self.shape(at, |_| Shape::opaque(ty));
        Fault::NotSelfDescribing
    }

    /// Marks a type or a variant as being read, until the current place is left. A recursive type is recognized by that.
    fn keep_open(&mut self, node: u32) {
        self.at(node).open += 1;
        self.open.push(node);
    }

    /// Returns the shape at this place. On the first visit, `make` creates it, and it is recorded.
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

    /// Returns the index of the first made-up value that this place has not refused. Fails if it has refused them all.
    fn candidate(&mut self, at: u32, shape: Shape) -> Result<usize, Fault> {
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
        let place = &self.nodes[at as usize];
        let named = &self.nodes[self.named(at) as usize];
        place.is_wanted && named.is_wanted && named.open == 0
    }
}
