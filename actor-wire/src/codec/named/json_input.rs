//! Gives JSON the meaning that a type asks for: a text may be a number or bytes, and a number has no width.

use std::cell::{Cell, OnceCell};

use serde::de::Error as _;

use super::{
    piece::{Piece, verbatim},
    token::{Token, take_end},
};
use crate::{
    assumptions::serde_json::RAW_VALUE,
    codec::{
        CodecError, JsonForms,
        postcard::{Fault, Reader},
    },
};

/// An error keeps this many characters of its beginning, and of its end. It may repeat the input.
const QUOTED_MAX: usize = 300;

/// What a type asks for.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Meaning {
    Any,
    Unit,
    Bool,
    Integer,
    F32,
    F64,
    Text,
    Bytes,
    List,
}

/// An argument that a gateway has received as JSON: the parameter's name, followed by the value's [`Piece`]s.
pub(super) struct JsonInput<'de> {
    forms: &'static JsonForms,
    name: &'de str,
    /// Where the value begins.
    pub(super) start: Reader<'de>,
    kept: &'de Kept,
    /// `true` if a type has asked whether the format is human-readable.
    pub(super) was_asked: Cell<bool>,
    /// Why the human-readable form was refused, while the binary one is tried.
    pub(super) refusal: Option<CodecError>,
}

impl<'de> JsonInput<'de> {
    pub(super) fn new(input: &'de [u8], forms: &'static JsonForms, kept: &'de Kept) -> Result<Self, CodecError> {
        let mut start = Reader::new(input);
        let Ok(Token::Text(name)) = Token::read(&mut start) else { return Err(CodecError::new("expected a name")) };
        Ok(Self { forms, name, start, kept, was_asked: Cell::new(false), refusal: None })
    }

    /// Reads the beginning of a value. What does not fit is passed on, because the type describes what it expects.
    pub(super) fn token(
        &mut self,
        reader: &mut Reader<'de>,
        meaning: Meaning,
        is_key: bool,
    ) -> Result<Token<'de>, Fault> {
        Ok(match (Token::read(reader)?, meaning) {
            // In JSON, this tag is `VERBATIM`. The text of a number follows it.
            (Token::Some, _) => number(verbatim(reader).ok_or(Fault::CutOff)?, meaning)?,
            // JavaScript cannot write long integers as numbers.
            (Token::Text(text), Meaning::Integer) => integer(text).unwrap_or(Token::Text(text)),
            (Token::Text("NaN"), Meaning::F32 | Meaning::F64) => Token::F64(f64::NAN),
            (Token::Text("Infinity"), Meaning::F32 | Meaning::F64) => Token::F64(f64::INFINITY),
            (Token::Text("-Infinity"), Meaning::F32 | Meaning::F64) => Token::F64(f64::NEG_INFINITY),
            (Token::Text(text), Meaning::F32 | Meaning::F64) if is_key => number(text, meaning)?,
            (Token::Text(text @ ("true" | "false")), Meaning::Bool) if is_key => Token::Bool(text == "true"),
            (Token::Text(text), Meaning::Bytes | Meaning::List) => {
                // The second attempt, after a refusal, accepts only strict base64.
                let bytes = (self.forms.bytes)(text, self.refusal.is_some());
                let expected = |why| Fault::custom(format_args!("expected an array, or bytes in base64: {why}"));
                Token::Bytes(self.keep(bytes.map_err(expected)?))
            }
            (Token::List, Meaning::Bytes) => {
                let mut bytes = Vec::new();
                let is_key = false;
                while !take_end(reader) {
                    match self.token(reader, Meaning::Integer, is_key)? {
                        Token::U64(byte @ ..256) => bytes.push(byte as u8),
                        _ => return Err(Fault::custom("expected bytes: integers from 0 to 255")),
                    }
                }
                Token::Bytes(self.keep(bytes))
            }
            (Token::Map, Meaning::Unit) if take_end(reader) => Token::Unit,
            (token, _) => token,
        })
    }

    /// Takes one value, and returns the tokens from which a `RawValue` reads its text.
    pub(super) fn raw_value(&mut self, reader: &mut Reader<'de>) -> Result<Reader<'de>, Fault> {
        let mut rest = reader.rest();
        let value = Piece::take_value(&mut rest).ok_or(Fault::CutOff)?;
        *reader = Reader::new(rest);
        let text = (self.forms.text)(value).map_err(Fault::custom)?;
        let mut tokens = Vec::new();
        for piece in [Piece::Object, Piece::Text(RAW_VALUE), Piece::Text(&text), Piece::End] {
            piece.put(&mut tokens);
        }
        Ok(Reader::new(self.keep(tokens)))
    }

    /// Describes a fault in the terms of JSON. `path` has the keys and indexes that lead to it, the innermost first.
    pub(super) fn describe(&self, fault: &Fault, path: &[String]) -> CodecError {
        let (field, why) = match fault {
            Fault::MissingField(field) => (Some(*field), "it is missing".into()),
            Fault::DuplicateField(field) => (Some(*field), "it occurs twice".into()),
            Fault::Tag(_) => (None, "the array or object has too few elements".into()),
            fault => (None, fault.to_string()),
        };
        let outermost_first = path.iter().rev().map(String::as_str);
        let path: Vec<_> = [self.name].into_iter().chain(outermost_first).chain(field).collect();
        let head_end = why.char_indices().nth(QUOTED_MAX);
        let tail_start = why.char_indices().nth_back(QUOTED_MAX);
        let why = match (head_end, tail_start) {
            (Some((head, _)), Some((tail, _))) if head < tail => format!("{}..{}", &why[..head], &why[tail..]),
            _ => why,
        };
        CodecError::new(format_args!("`{}`: {why}", path.join(".")))
    }

    /// Appends `bytes` to the list of kept ones, and returns them with the lifetime of the input.
    fn keep(&mut self, bytes: Vec<u8>) -> &'de [u8] {
        let (bytes, next) = &**self.kept.0.get_or_init(|| Box::new((bytes, Kept::default())));
        self.kept = next;
        bytes
    }
}

/// Parses a number. A type that takes any value gets what serde_json would give it.
fn number(text: &str, meaning: Meaning) -> Result<Token<'static>, Fault> {
    let float = || text.parse().ok().filter(|value: &f64| value.is_finite()).map(Token::F64);
    let token = match meaning {
        // Identifiers would take it for the position of a variant.
        Meaning::Text => return Err(Fault::custom(format_args!("expected a text, found the number {text}"))),
        Meaning::F32 => text.parse().ok().filter(|value: &f32| value.is_finite()).map(Token::F32),
        Meaning::F64 => float(),
        Meaning::Integer => integer(text).or_else(|| integer(&without_point(text)?)).or_else(float),
        _ => integer(text).filter(|token| matches!(token, Token::U64(_) | Token::I64(..0))).or_else(float),
    };
    token.ok_or_else(|| Fault::custom(format_args!("`{text}` is not a number in the range of its type")))
}

/// Parses an integer as the first of `u64`, `i64`, `u128` and `i128` that holds it.
pub(super) fn integer(text: &str) -> Option<Token<'static>> {
    (text.parse().map(Token::U64).ok())
        .or_else(|| text.parse().map(Token::I64).ok())
        .or_else(|| text.parse().map(Token::U128).ok())
        .or_else(|| text.parse().map(Token::I128).ok())
}

/// Returns the digits of a number such as `5.0` or `1e3`, if it is an integer. A float could round it.
fn without_point(number: &str) -> Option<String> {
    let (mantissa, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = [whole, fraction].concat();
    let significant = digits.trim_end_matches('0');
    if matches!(significant, "" | "-") {
        return Some("0".into());
    }
    // The exponent moves the point. No significant digit may stay behind it, and no integer type has 40 digits.
    let length = whole.len().checked_add_signed(exponent.parse().ok()?)?;
    let zeros = length.checked_sub(significant.len()).filter(|zeros| *zeros < 40)?;
    Some([significant, &"0".repeat(zeros)].concat())
}

/// Owns bytes that were made while a value is read, so that the value's visitors can borrow them like the input.
#[derive(Default)]
pub(super) struct Kept(OnceCell<Box<(Vec<u8>, Kept)>>);

impl Drop for Kept {
    /// Frees the list without recursion.
    fn drop(&mut self) {
        let mut next = self.0.take();
        while let Some(mut link) = next {
            next = link.1.0.take();
        }
    }
}
