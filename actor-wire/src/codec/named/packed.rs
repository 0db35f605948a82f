//! The packed form of a value with names, which has each name once (`docs/protocol.md`, section 11).
//!
//! The tokens are cut into *phrases*: a few tags and field names, without the data between them. Rows repeat their phrases,
//! so a row takes its data and the number of its phrase. The reader unpacks the whole value before its type sees it.

use std::collections::HashMap;

use super::{
    piece::put_length,
    token::{MARK, Token, tag, take_end},
};
use crate::codec::postcard::{Budget, Fault, Reader};

/// Stands behind the mark, before the dialect.
const PACKED: u8 = 4;
/// In a phrase, stands before a text that is part of it.
const NAME: u8 = 26;
/// Further phrases get no number.
const PHRASES_MAX: usize = 1 << 16;
/// The number of tokens after which a phrase ends. Each option and each bool in it doubles the number of its forms.
const TOKENS_MAX: usize = 16;
/// The length up to which a text is remembered, and the number of such texts.
const TEXT_LENGTH_MAX: usize = 128;
const TEXTS_MAX: usize = 1 << 14;

/// Packs a value that this process has written, from its mark on. Returns `None` if that makes it no shorter.
pub(in crate::codec) fn pack(marked: &[u8]) -> Option<Vec<u8>> {
    let (dialect, tokens) = marked.strip_prefix(&MARK)?.split_first()?;
    let mut packer = Packer { out: [&MARK[..], &[PACKED, *dialect]].concat(), ..Packer::default() };
    put_length(tokens.len(), &mut packer.out);
    let mut reader = Reader::new(tokens);
    let mut count = 0_usize;
    while let before @ [first, ..] = reader.rest() {
        let token = if take_end(&mut reader) { None } else { Some(Token::read(&mut reader).ok()?) };
        let data = before.get(1..before.len().saturating_sub(reader.left()))?;
        let position = tokens.len().saturating_sub(before.len());
        packer.add(*first, token, data, position);
        count = count.saturating_add(1);
        // A phrase also ends at an `END` that no other one follows, so that the next row begins a phrase of its own.
        let ends_row = token.is_none() && reader.rest().first() != Some(&tag::END);
        if count >= TOKENS_MAX || ends_row || reader.left() == 0 {
            packer.end_phrase();
            count = 0;
        }
    }
    if packer.out.len() < marked.len() { Some(packer.out) } else { None }
}

#[derive(Default)]
struct Packer<'a> {
    out: Vec<u8>,
    phrases: HashMap<Vec<u8>, usize>,
    /// The position of the first token with each text.
    texts: HashMap<&'a str, usize>,
    phrase: Vec<u8>,
    data: Vec<u8>,
    /// For each open value: `None` for a list or a tuple, and for a map whether a key comes next.
    open: Vec<Option<bool>>,
}

impl<'a> Packer<'a> {
    /// Adds the token at `position`, which is `None` for an end. `data` follows its tag.
    fn add(&mut self, tag: u8, token: Option<Token<'a>>, data: &[u8], position: usize) {
        // Keys and values alternate in a map. A `Some` is only the prefix of one of them.
        let is_key = match (self.open.last_mut(), token) {
            (_, Some(Token::Some)) => false,
            (Some(Some(is_key)), _) => std::mem::replace(is_key, !*is_key),
            _ => false,
        };
        match token {
            Some(Token::Text(text)) => return self.add_text(text, is_key, position),
            Some(Token::Map) => self.open.push(Some(true)),
            Some(Token::List | Token::Tuple) => self.open.push(None),
            None => drop(self.open.pop()),
            Some(_) => {}
        }
        self.phrase.push(tag);
        self.data.extend_from_slice(data);
    }

    /// A key that has occurred before is taken for a name. Any other text is data, and may refer to an earlier one.
    fn add_text(&mut self, text: &'a str, is_key: bool, position: usize) {
        let is_short = text.len() <= TEXT_LENGTH_MAX;
        let earlier = if is_short { self.texts.get(text).copied() } else { None };
        if is_key && earlier.is_some() {
            self.phrase.push(NAME);
            put_length(text.len(), &mut self.phrase);
            return self.phrase.extend_from_slice(text.as_bytes());
        }
        self.phrase.push(tag::TEXT);
        // An odd number is the position of an earlier text, and an even one the length of the text that follows.
        if let Some(earlier) = earlier
            && text.len() > 2
        {
            return put_length(earlier.saturating_mul(2) | 1, &mut self.data);
        }
        put_length(text.len().saturating_mul(2), &mut self.data);
        self.data.extend_from_slice(text.as_bytes());
        if is_short && earlier.is_none() {
            // When the table is full, start over. Field names repeat, so they are soon in it again.
            if self.texts.len() >= TEXTS_MAX {
                self.texts.clear();
            }
            self.texts.insert(text, position);
        }
    }

    /// Writes the number of the current phrase, or the whole phrase if it is new, and then the data of its tokens.
    fn end_phrase(&mut self) {
        let number = self.phrases.get(&self.phrase).copied();
        // Phrases are numbered from 1. The number 0 announces a new one.
        put_length(number.unwrap_or(0), &mut self.out);
        if number.is_none() {
            put_length(self.phrase.len(), &mut self.out);
            self.out.extend_from_slice(&self.phrase);
            if self.phrases.len() < PHRASES_MAX {
                self.phrases.insert(self.phrase.clone(), self.phrases.len().saturating_add(1));
            }
        }
        self.phrase.clear();
        self.out.append(&mut self.data);
    }
}

/// Returns what follows the mark and the sign of a packed value, if `input` begins with one.
pub(super) fn packed(input: &[u8]) -> Option<Reader<'_>> {
    input.strip_prefix(&MARK)?.strip_prefix(&[PACKED]).map(Reader::new)
}

/// Reverses `pack` for the `input` that `packed` has returned. The result begins with the mark, and its memory is
/// charged to `budget`.
pub(super) fn unpack(input: &mut Reader<'_>, budget: &mut Budget<'_>) -> Result<Vec<u8>, Fault> {
    let dialect = input.byte()?;
    let length = input.count()?;
    budget.charge(length)?;
    let mut out = [&MARK[..], &[dialect]].concat();
    let start = out.len();
    let end = out.len().saturating_add(length);
    let mut phrases = Vec::new();
    out.try_reserve_exact(length).map_err(|_| Fault::NoMemory(length))?;
    while out.len() < end {
        let phrase = match input.count()?.checked_sub(1) {
            Some(index) => *phrases.get(index).ok_or(Fault::Packing)?,
            None => {
                let phrase = input.byte_string()?;
                if phrases.len() < PHRASES_MAX {
                    phrases.push(phrase);
                }
                phrase
            }
        };
        let mut phrase = Reader::new(phrase);
        while let Ok(tag) = phrase.byte() {
            out.push(if tag == NAME { tag::TEXT } else { tag });
            match tag {
                // A name is in the phrase itself, as a length and bytes. That is the form of the data of `BYTES`.
                NAME => copy(&mut phrase, tag::BYTES, &mut out)?,
                tag::TEXT => unpack_text(input, start, &mut out)?,
                _ => copy(input, tag, &mut out)?,
            }
            if out.len() > end {
                return Err(Fault::Packing);
            }
        }
    }
    Ok(out)
}

/// Copies the data of a token with this tag.
fn copy(input: &mut Reader<'_>, tag: u8, out: &mut Vec<u8>) -> Result<(), Fault> {
    let before = input.rest();
    match tag {
        tag::U8..=tag::I128 => drop(input.varint_u128()?),
        tag::F32 => drop(input.array::<4>()?),
        tag::F64 => drop(input.array::<8>()?),
        tag::CHAR | tag::BYTES | tag::BYTE_LIST => drop(input.byte_string()?),
        _ => return Ok(()),
    }
    out.extend_from_slice(before.get(..before.len().saturating_sub(input.left())).unwrap_or_default());
    Ok(())
}

/// Appends a text that follows in `input`, or that `out` has already: see `add_text`. The tokens in `out` begin at `start`.
fn unpack_text(input: &mut Reader<'_>, start: usize, out: &mut Vec<u8>) -> Result<(), Fault> {
    let number = input.count()?;
    if number & 1 == 0 {
        let (text, rest) = input.rest().split_at_checked(number / 2).ok_or(Fault::CutOff)?;
        *input = Reader::new(rest);
        put_length(text.len(), out);
        out.extend_from_slice(text);
        return Ok(());
    }
    let at = start.saturating_add(number / 2);
    let Some([tag::TEXT, earlier @ ..]) = out.get(at..) else { return Err(Fault::Packing) };
    let mut after = Reader::new(earlier);
    after.byte_string()?;
    let end = out.len().saturating_sub(after.left());
    out.extend_from_within(at.saturating_add(1)..end);
    Ok(())
}
