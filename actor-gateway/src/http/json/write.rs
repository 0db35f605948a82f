//! Prints results, errors and the items of streams.

use std::fmt::Display;

use actor_core::{__json::Piece, Schema, Shape};
use base64::{display::Base64Display, engine::general_purpose::STANDARD};
use serde::Serialize;

/// Arrays and objects may be nested this deep.
const DEPTH_MAX: usize = 512;

/// The gateway's settings for JSON.
#[derive(Clone, Copy, Default)]
pub(crate) struct Style {
    pub(crate) has_long_integers_as_text: bool,
    /// For the generated client: `E0` follows an integer that is a `bigint`, and `0E1` is NaN. No other number has an `E`.
    pub(crate) is_marked: bool,
}

/// JavaScript's numbers hold the integers below this one exactly.
const EXACT_MAX: u128 = 1 << 53;

/// What the pieces of a value do not tell. For most types, that is nothing.
#[derive(Default)]
pub(crate) struct Layout(Option<(Schema, u32)>);

/// Where in its type a value is.
#[derive(Clone, Copy, PartialEq)]
enum Position {
    At(u32),
    Unknown,
    /// Inside a type without a fixed structure. serde reads those from a buffer, so they could not read base64 or numbers
    /// as text again.
    Buffered,
}

impl Layout {
    /// Returns the layout of the values at the node `root`.
    pub(crate) fn new(schema: &Schema, root: u32) -> Self {
        let matters = |shape: &Shape| matches!(shape, Shape::Opaque(_) | Shape::Map(..));
        Self(schema.shapes().iter().any(matters).then(|| (schema.clone(), root)))
    }

    /// Returns the JSON of one value, on one line.
    pub(crate) fn print(&self, pieces: &[u8], style: Style) -> Result<String, String> {
        let (schema, root) =
            self.0.as_ref().map_or((None, Position::Unknown), |(schema, at)| (Some(schema), Position::At(*at)));
        let mut printer = Printer { schema, style, input: pieces, out: Vec::with_capacity(pieces.len() + 16) };
        printer.value(root, 0)?;
        String::from_utf8(printer.out).map_err(|error| error.to_string())
    }
}

struct Printer<'a> {
    schema: Option<&'a Schema>,
    style: Style,
    input: &'a [u8],
    out: Vec<u8>,
}

type Printed = Result<(), &'static str>;

const INCOMPLETE: &str = "the type's `Serialize` has written an incomplete value";

impl<'a> Printer<'a> {
    fn value(&mut self, place: Position, depth: usize) -> Printed {
        if depth > DEPTH_MAX {
            return Err("the value is nested too deeply");
        }
        let (shape, inside) = self.shape(place);
        let is_buffered = inside == Position::Buffered;
        let has_texts = self.style.has_long_integers_as_text && !is_buffered;
        // All integers of a `serde_json::Value` have 64 bits.
        let is_big = |size: u128| self.style.is_marked && (!is_buffered || size >= EXACT_MAX);
        match Piece::take(&mut self.input).ok_or(INCOMPLETE)? {
            Piece::Null => self.put(()),
            Piece::Bool(value) => self.put(value),
            Piece::Unsigned(number, true) if is_big(number) => self.out.extend(format!("{number}E0").bytes()),
            Piece::Signed(number, true) if is_big(number.unsigned_abs()) => {
                self.out.extend(format!("{number}E0").bytes())
            }
            Piece::Unsigned(number, true) if has_texts => self.quote(number),
            Piece::Signed(number, true) if has_texts => self.quote(number),
            Piece::Unsigned(number, _) => self.put(number),
            Piece::Signed(number, _) => self.put(number),
            Piece::F32(number) => self.float(number),
            Piece::F64(number) => self.float(number),
            Piece::Char(text) => self.put(text),
            Piece::Text(text) => self.put(text),
            Piece::Bytes(bytes) if is_buffered => self.put(bytes),
            Piece::Bytes(bytes) => self.quote(Base64Display::new(bytes, &STANDARD)),
            // In JSON, a line break can only be white space.
            Piece::Verbatim(json) => self.out.extend(json.bytes().filter(|byte| !b"\r\n".contains(byte))),
            Piece::List => self.parts(b"[]", |printer, index| {
                let at = match shape {
                    Shape::List(element) => Some(element),
                    Shape::Tuple(parts) => parts.get(index),
                    _ => None,
                };
                printer.value(at.copied().map_or(inside, Position::At), depth + 1)
            })?,
            Piece::Object => self.parts(b"{}", |printer, _| {
                let Some(Piece::Text(name)) = Piece::take(&mut printer.input) else { return Err(INCOMPLETE) };
                let members = if let Shape::Struct(_, all) | Shape::Enum(_, all) = shape { &all[..] } else { &[] };
                let member = members.iter().find(|member| member.names().any(|known| known == name));
                printer.put(name);
                printer.out.push(b':');
                printer.value(member.map_or(inside, |member| Position::At(member.node())), depth + 1)
            })?,
            Piece::Map => match shape {
                Shape::Map(key, value) => self.map(Position::At(*key), Position::At(*value), depth + 1)?,
                _ => self.map(inside, inside, depth + 1)?,
            },
            Piece::End => return Err(INCOMPLETE),
        }
        Ok(())
    }

    /// Prints an object. If a key cannot be a text, which serde_json refuses, prints an array of pairs.
    fn map(&mut self, key: Position, value: Position, depth: usize) -> Printed {
        let is_compound = |shape: &Shape| {
            matches!(shape, Shape::Bytes | Shape::List(_) | Shape::Map(..) | Shape::Tuple(_) | Shape::Struct(..))
        };
        let has_names = if Piece::is_end(self.input) { !is_compound(self.shape(key).0) } else { has_names(self.input) };
        self.parts(if has_names { b"{}" } else { b"[]" }, |printer, _| {
            if !has_names {
                printer.out.push(b'[');
            }
            let start = printer.out.len();
            let style = printer.style;
            printer.style.is_marked &= !has_names;
            printer.value(key, depth)?;
            printer.style = style;
            if has_names && printer.out.get(start) != Some(&b'"') {
                printer.out.insert(start, b'"');
                printer.out.push(b'"');
            }
            printer.out.push(if has_names { b':' } else { b',' });
            printer.value(value, depth)?;
            if !has_names {
                printer.out.push(b']');
            }
            Ok(())
        })
    }

    fn parts(&mut self, brackets: &[u8; 2], mut part: impl FnMut(&mut Self, usize) -> Printed) -> Printed {
        self.out.push(brackets[0]);
        let mut index = 0;
        while !Piece::is_end(self.input) {
            if index > 0 {
                self.out.push(b',');
            }
            part(self, index)?;
            index += 1;
        }
        Piece::take(&mut self.input);
        self.out.push(brackets[1]);
        Ok(())
    }

    /// Returns the shape at a place, without options and newtypes, and the place of parts that the shape does not have.
    fn shape(&self, place: Position) -> (&'a Shape, Position) {
        let (Some(schema), Position::At(mut at)) = (self.schema, place) else { return (&Shape::Unit, place) };
        // A newtype may contain an option of itself.
        for _ in schema.shapes() {
            match schema.shape(at) {
                Shape::Option(inner) | Shape::Newtype(_, inner) => at = *inner,
                Shape::Opaque(_) => return (&Shape::Unit, Position::Buffered),
                shape => return (shape, Position::Unknown),
            }
        }
        (&Shape::Unit, Position::Unknown)
    }

    /// JSON has no numbers that are not finite. They are written as Protocol Buffers do.
    fn float(&mut self, number: impl Into<f64> + Serialize + Copy) {
        match number.into() {
            wide if wide.is_finite() => self.put(number),
            wide if self.style.is_marked => {
                let infinite = if wide > 0.0 { "1E999" } else { "-1E999" };
                self.out.extend(if wide.is_nan() { "0E1" } else { infinite }.bytes());
            }
            wide if wide.is_nan() => self.put("NaN"),
            wide => self.put(if wide > 0.0 { "Infinity" } else { "-Infinity" }),
        }
    }

    fn quote(&mut self, value: impl Display) {
        self.put(format_args!("{value}"));
    }

    fn put(&mut self, value: impl Serialize) {
        // Writing these types to a vector cannot fail.
        let _ = serde_json::to_writer(&mut self.out, &value);
    }
}

/// Returns `true` if all keys of the entries at the front of `input` can be texts.
fn has_names(mut input: &[u8]) -> bool {
    while !Piece::is_end(input) {
        let key = Piece::take(&mut input);
        let is_other = matches!(key, Some(Piece::Null | Piece::Bytes(_) | Piece::Verbatim(_)));
        if is_other || matches!(key, Some(Piece::List | Piece::Object | Piece::Map)) {
            return false;
        }
        if Piece::take_value(&mut input).is_none() {
            break;
        }
    }
    true
}
