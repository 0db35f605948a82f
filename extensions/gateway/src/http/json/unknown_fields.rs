//! Refuses an unknown field of a request that was probably meant for a known one, which would get its default instead.
//!
//! Other unknown fields are ignored, so that a newer client can call an older server.

use std::collections::HashSet;

use actor_core::{__json::Piece, DecodeContext, Member, Shape};
use actor_wire::{catch_panic, input::Suspect};

use super::layout::{Layout, Position, case_of};
use crate::http::hidden::{Case, Form};

/// In an object that has only unknown fields, this many are tried for being an alias.
const TRIED_MAX: usize = 16;

/// Checks all objects in an argument, which is given as its name and its pieces.
pub(super) fn check(layout: &Layout, argument: &[u8], context: &dyn Fn() -> DecodeContext) -> Result<(), String> {
    let mut input = argument;
    let Some(Piece::Text(name)) = Piece::take(&mut input) else { return Ok(()) };
    let mut check = Check {
        layout,
        argument,
        context,
        input,
        path: vec![Step::Key(name)],
        known: Vec::new(),
        aliases: HashSet::new(),
        is_valid: None,
    };
    check.value(layout.start())
}

struct Check<'a> {
    layout: &'a Layout,
    argument: &'a [u8],
    context: &'a dyn Fn() -> DecodeContext,
    /// The rest of the argument.
    input: &'a [u8],
    path: Vec<Step<'a>>,
    /// The known fields that the open objects have had so far, those of the innermost one last.
    known: Vec<&'a str>,
    /// The names that the forms lack, although the type reads them.
    aliases: HashSet<(Position, &'a str)>,
    /// Whether the type accepts the argument, once that was tried.
    is_valid: Option<bool>,
}

enum Step<'a> {
    Key(&'a str),
    Index(usize),
}

/// The fields that an object may have.
#[derive(Clone, Copy)]
enum Fields<'a> {
    Struct { node: u32, name: &'a str, fields: &'a [Member] },
    Hidden(&'a Case),
}

impl<'a> Check<'a> {
    /// Takes the next value. The parser has limited its depth.
    fn value(&mut self, position: Position) -> Result<(), String> {
        let mut inside = self.input;
        let first = Piece::take(&mut inside);
        self.input = inside;
        if !matches!(first, Some(Piece::List | Piece::Object)) {
            return Ok(());
        }
        let position = self.layout.resolve(position);
        let (shape, _) = self.layout.shape(position);
        let form = self.layout.form(position);
        if first == Some(Piece::List) {
            return self.list(shape, form);
        }
        match (position, shape, case_of(form, inside)) {
            (Position::At(node), Shape::Struct(name, fields), _) => {
                self.object(position, Fields::Struct { node, name, fields })
            }
            (_, _, Some(case)) => self.object(position, Fields::Hidden(case)),
            _ => self.entries(shape, form),
        }
    }

    fn list(&mut self, shape: &Shape, form: &Form) -> Result<(), String> {
        let mut index = 0;
        while !self.take_end() {
            self.path.push(Step::Index(index));
            match (shape, form) {
                (Shape::List(element), _) => self.value(Position::At(*element))?,
                (Shape::Tuple(parts), _) => {
                    self.value(parts.get(index).copied().map_or(Position::Unknown, Position::At))?
                }
                // A map whose keys are not text is a list of pairs.
                (Shape::Map(key, value), _) if self.take(Piece::List) => {
                    self.list(&Shape::Tuple(vec![*key, *value]), &Form::Any)?;
                }
                (_, Form::List(element)) => self.value(Position::Hidden(*element))?,
                (_, Form::Tuple(parts)) => {
                    self.value(parts.get(index).copied().map_or(Position::Unknown, Position::Hidden))?;
                }
                _ => self.value(Position::Unknown)?,
            }
            self.path.pop();
            index += 1;
        }
        Ok(())
    }

    /// Takes the entries of an object that has no fields: a map, or a variant with its content.
    fn entries(&mut self, shape: &Shape, form: &Form) -> Result<(), String> {
        while let Some(Piece::Text(key)) = Piece::take(&mut self.input) {
            let value = match (shape, form) {
                (Shape::Map(_, value), _) => Some(Position::At(*value)),
                (Shape::Enum(_, variants), _) => member(variants, key).map(|variant| Position::At(variant.node())),
                (_, Form::Map(value)) => Some(Position::Hidden(*value)),
                (_, Form::Enum(variants)) => {
                    variants.iter().find(|(name, _)| name == key).and_then(|(_, content)| content.map(Position::Hidden))
                }
                _ => None,
            };
            self.entry(key, value)?;
        }
        Ok(())
    }

    fn object(&mut self, position: Position, fields: Fields<'a>) -> Result<(), String> {
        let outer = self.known.len();
        // Each has the number of bytes that are left before and after its entry.
        let mut unknown = Vec::new();
        loop {
            let before = self.input.len();
            let Some(Piece::Text(name)) = Piece::take(&mut self.input) else { break };
            let value = fields.position_of(name);
            let is_tag = value.is_none() && fields.is_tag(name, self.input);
            self.entry(name, value)?;
            if value.is_some() || self.aliases.contains(&(position, name)) {
                self.known.push(name);
            } else if !is_tag {
                unknown.push((name, before, self.input.len()));
            }
        }
        if !unknown.is_empty() {
            self.judge(position, fields, outer, unknown)?;
        }
        self.known.truncate(outer);
        Ok(())
    }

    /// Fails if one of the `unknown` fields of an object is suspect. The object's own ones are in `known` from `outer` on.
    #[cold]
    fn judge(
        &mut self,
        position: Position,
        fields: Fields<'a>,
        outer: usize,
        mut unknown: Vec<(&'a str, usize, usize)>,
    ) -> Result<(), String> {
        let absent = fields.absent(self.layout, &self.known[outer..]);
        loop {
            let names: Vec<_> = unknown.iter().map(|(name, ..)| *name).collect();
            let Some(suspect) = Suspect::find(&names, &absent, self.known.len() > outer) else { return Ok(()) };
            // An argument that the type refuses gets the type's own error, when it is decoded.
            if !self.is_valid() {
                return Ok(());
            }
            // The forms lack aliases, and fields that a type reads and never writes.
            let tried = unknown.iter().filter(|(name, ..)| suspect.meant.is_none() || *name == suspect.name);
            let alias = match fields {
                Fields::Struct { .. } => None,
                Fields::Hidden(_) => tried.take(TRIED_MAX).find(|(_, before, after)| self.is_read(*before, *after)),
            };
            let Some(&(alias, ..)) = alias else { return Err(suspect.describe(&self.path(), "field", &absent)) };
            self.aliases.insert((position, alias));
            self.known.push(alias);
            unknown.retain(|(name, ..)| *name != alias);
        }
    }

    fn is_valid(&mut self) -> bool {
        let is_valid = self.is_valid.unwrap_or_else(|| self.accepts(self.argument.to_vec()));
        *self.is_valid.insert(is_valid)
    }

    /// Returns `true` if the type reads the entry between these positions. serde refuses a field that occurs twice only if
    /// it knows the field.
    fn is_read(&self, before: usize, after: usize) -> bool {
        let length = self.argument.len();
        !self.accepts([&self.argument[..length - after], &self.argument[length - before..]].concat())
    }

    fn accepts(&self, argument: Vec<u8>) -> bool {
        let Some((schema, _)) = &self.layout.root else { return false };
        catch_panic(|| schema.accepts(argument.into(), &(self.context)())) == Ok(true)
    }

    /// Takes the value of an entry.
    fn entry(&mut self, key: &'a str, value: Option<Position>) -> Result<(), String> {
        let Some(value) = value else {
            Piece::take_value(&mut self.input);
            return Ok(());
        };
        self.path.push(Step::Key(key));
        self.value(value)?;
        self.path.pop();
        Ok(())
    }

    fn take_end(&mut self) -> bool {
        self.input.is_empty() || Piece::is_end(self.input) && self.take(Piece::End)
    }

    /// Takes the next piece if it is this one.
    fn take(&mut self, piece: Piece<'_>) -> bool {
        let mut rest = self.input;
        let is_next = Piece::take(&mut rest) == Some(piece);
        if is_next {
            self.input = rest;
        }
        is_next
    }

    /// Returns the path to the open object, with a dot after each step.
    fn path(&self) -> String {
        let step = |step: &Step<'_>| match step {
            Step::Key(key) => format!("{key:.64}."),
            Step::Index(index) => format!("{index}."),
        };
        self.path.iter().map(step).collect()
    }
}

impl<'a> Fields<'a> {
    /// Returns the position of a field's value, or `None` if the type does not know the field.
    fn position_of(self, name: &str) -> Option<Position> {
        match self {
            Self::Struct { fields, .. } => member(fields, name).map(|field| Position::At(field.node())),
            Self::Hidden(case) if has_tag(case, name) => None,
            Self::Hidden(case) => {
                let field = case.fields.iter().find(|field| field.name == name);
                field.map(|field| field.form).or(case.rest).map(Position::Hidden)
            }
        }
    }

    /// Returns `true` if an entry only says what its object is. `value` begins with the entry's value.
    fn is_tag(self, key: &str, mut value: &[u8]) -> bool {
        match self {
            // A struct with `#[serde(tag)]` writes its name, and does not read it.
            Self::Struct { name, .. } => Piece::take(&mut value) == Some(Piece::Text(name)),
            Self::Hidden(case) => has_tag(case, key),
        }
    }

    /// Returns the names of the fields that are not among the `given` ones.
    fn absent(self, layout: &'a Layout, given: &[&str]) -> Vec<&'a str> {
        match (self, &layout.root) {
            (Self::Struct { node, fields, .. }, Some((schema, _))) => {
                let absent = fields.iter().filter(|field| !field.names().any(|name| given.contains(&name)));
                absent.map(|field| schema.own_name(node, field)).collect()
            }
            (Self::Struct { .. }, None) => Vec::new(),
            (Self::Hidden(case), _) => {
                case.fields.iter().map(|field| field.name.as_str()).filter(|name| !given.contains(name)).collect()
            }
        }
    }
}

fn member<'a>(members: &'a [Member], name: &str) -> Option<&'a Member> {
    members.iter().find(|member| member.names().any(|known| known == name))
}

fn has_tag(case: &Case, name: &str) -> bool {
    case.tags.iter().any(|(tag, _)| tag == name)
}
