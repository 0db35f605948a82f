//! Notices a field that another version has renamed, in a part of unknown structure.
//!
//! No schema has the aliases of such a part, and serde hides them in tagged, untagged and flattened types. The reader then
//! passes over the new name, and gives the old one its default. So it writes what it has read, and compares that with what
//! was sent: it looks for a struct that has lost a value, and has got a default that could stand in its place.

use std::{collections::HashMap, mem::discriminant};

use super::{
    Piece,
    fault_path::KEY_LENGTH_MAX,
    token::{Token, tag, take_end, take_raw},
};
use crate::{codec::postcard::Reader, hash::hash_bytes};

/// The search goes no deeper than this, because each level reads all values below it again.
const DEPTH_MAX: u32 = 64;
/// The number of lost and of absent fields that are looked at in one struct.
const FIELDS_MAX: usize = 64;

/// Returns a field that was sent and not read, and one that was not sent and may be its former name.
///
/// `read` is the value at the front of `sent`, decoded and written again. A field counts only inside the parts that
/// `unchecked` lists. Each is given as the number of bytes left in `sent` where it begins, in descending order.
pub(super) fn renamed<'a>(sent: &'a [u8], read: &'a [u8], unchecked: &[usize]) -> Option<[&'a str; 2]> {
    let mut search = Search { whole: [sent, read], sent: Reader::new(sent), unchecked, surplus: None, found: None };
    let is_unchecked = false;
    search.value(read, is_unchecked, 0);
    search.found
}

/// Describes the fault of a struct that arrives with the field `lost`, and without the field `absent`.
pub(in crate::codec) fn may_be_renamed(lost: &str, absent: &str) -> String {
    format!(
        "the peer sends the field `{lost:.KEY_LENGTH_MAX$}`, which this program does not know, and not \
         `{absent:.KEY_LENGTH_MAX$}`: if one was renamed, keep its former name with `#[serde(rename)]`; if one was \
         removed, keep that field until all nodes have the new one"
    )
}

struct Search<'a, 'u> {
    /// What was sent, and what was read.
    whole: [Tokens<'a>; 2],
    sent: Reader<'a>,
    unchecked: &'u [usize],
    /// For each text that was read: how much more often than it was sent.
    surplus: Option<HashMap<&'a str, isize>>,
    found: Option<[&'a str; 2]>,
}

/// A key or a value as its tokens.
type Tokens<'a> = &'a [u8];

impl<'a> Search<'a, '_> {
    /// Takes the next value that was sent, and compares it with `read`. Returns `None` if the search is over.
    fn value(&mut self, read: Tokens<'a>, is_unchecked: bool, depth: u32) -> Option<()> {
        // A value that is written again byte for byte has lost nothing.
        if let Some(rest) = self.sent.rest().strip_prefix(read) {
            self.sent = Reader::new(rest);
            return Some(());
        }
        let is_unchecked = is_unchecked || self.is_unchecked();
        let inside = depth.saturating_add(1);
        let mut parts = Reader::new(read.get(1..)?);
        match (self.sent.rest().first()?, read.first()?) {
            (&tag::MAP, &tag::MAP) if depth < DEPTH_MAX => self.entries(parts, is_unchecked, inside),
            (&(tag::LIST | tag::TUPLE), &(tag::LIST | tag::TUPLE)) if depth < DEPTH_MAX => {
                self.sent.byte().ok()?;
                while !take_end(&mut self.sent) {
                    match take(&mut parts) {
                        Some(part) => self.value(part, is_unchecked, inside)?,
                        None => drop(take(&mut self.sent)?),
                    }
                }
                Some(())
            }
            _ => take(&mut self.sent).map(drop),
        }
    }

    /// Compares the map that was sent with the entries that were `read`. Returns `None` if the search is over.
    ///
    /// A field is *lost* if it was sent and not read, and *absent* if it was read and not sent.
    fn entries(&mut self, mut read: Reader<'a>, is_unchecked: bool, depth: u32) -> Option<()> {
        // A table that grows hashes its keys again, so the entries are counted first.
        let entries: Vec<_> = std::iter::from_fn(|| take(&mut read).zip(take(&mut read))).collect();
        let mut absent: HashMap<_, _> =
            entries.into_iter().enumerate().map(|(index, (key, value))| (key, (index, value))).collect();
        let mut lost = Vec::new();
        self.sent.byte().ok()?;
        while !take_end(&mut self.sent) {
            let key = take(&mut self.sent)?;
            if let Some((_, value)) = absent.remove(key) {
                self.value(value, is_unchecked, depth)?;
                continue;
            }
            let counts = is_unchecked || self.is_unchecked();
            let value = take(&mut self.sent)?;
            if counts && lost.len() < FIELDS_MAX {
                lost.push((key, value));
            }
        }
        if lost.is_empty() || absent.is_empty() {
            return Some(());
        }
        let mut absent: Vec<_> = absent.into_iter().map(|(key, (index, value))| (index, key, value)).collect();
        absent.sort_unstable();
        absent.truncate(FIELDS_MAX);
        // A field is not lost if an absent one has its value: the reader knows the sent name as an alias.
        lost.retain(|(_, value)| {
            let kept = absent.iter().position(|(.., other)| !is_nothing(value) && is_equal(value, other));
            if let Some(kept) = kept {
                absent.remove(kept);
            }
            kept.is_none()
        });
        // A set has another order after it was read, so the two maps may be different elements of it. So a name counts
        // as lost only if the whole value has it less often than before, and as gained only if it has it more often.
        let surplus = self.surplus.get_or_insert_with(|| surplus(self.whole));
        let surplus = |key| Some((text(key)?, surplus.get(text(key)?).copied().unwrap_or(-1)));
        self.found = lost.iter().find_map(|(key, value)| {
            // The lost name needs a negative surplus, and the absent one a positive surplus.
            let (lost, ..0) = surplus(key)? else { return None };
            let fitting = absent.iter().filter(|(.., default)| could_hold(default, value));
            fitting.filter_map(|(_, key, _)| surplus(key)).find(|(_, more)| *more > 0).map(|(other, _)| [lost, other])
        });
        if self.found.is_some() { None } else { Some(()) }
    }

    /// Returns `true` if the type has buffered or passed over the value that comes next.
    fn is_unchecked(&self) -> bool {
        self.unchecked.binary_search_by(|left| self.sent.left().cmp(left)).is_ok()
    }
}

/// Returns, for each text in `read`, how much more often it occurs there than in `sent`.
fn surplus<'a>([sent, read]: [Tokens<'a>; 2]) -> HashMap<&'a str, isize> {
    let texts = |value| {
        let mut value = take(&mut Reader::new(value)).unwrap_or_default();
        let pieces = std::iter::from_fn(move || {
            // Skipped here, because `Piece` would read this tag as `VERBATIM`.
            while let [tag::SOME, rest @ ..] = value {
                value = rest;
            }
            Piece::take(&mut value)
        });
        pieces.filter_map(|piece| if let Piece::Text(text) = piece { Some(text) } else { None })
    };
    let mut surplus = HashMap::<_, isize>::new();
    for text in texts(read) {
        surplus.entry(text).and_modify(|count| *count = count.saturating_add(1)).or_insert(1);
    }
    for text in texts(sent) {
        if let Some(count) = surplus.get_mut(text) {
            *count = count.saturating_sub(1);
        }
    }
    surplus
}

/// Takes the next value. Returns `None` at the end of a list or a map.
fn take<'a>(reader: &mut Reader<'a>) -> Option<Tokens<'a>> {
    let before = reader.rest();
    let mut after = *reader;
    let mut open = 0_usize;
    loop {
        match take_raw(&mut after)?.0 {
            tag::LIST | tag::TUPLE | tag::MAP => open = open.wrapping_add(1),
            tag::END => open = open.checked_sub(1)?,
            tag::SOME => continue,
            _ => {}
        }
        if open == 0 {
            break;
        }
    }
    *reader = after;
    before.get(..before.len().saturating_sub(after.left()))
}

fn first(value: Tokens<'_>) -> Option<Token<'_>> {
    Token::read(&mut Reader::new(value)).ok()
}

fn text(key: Tokens<'_>) -> Option<&str> {
    if let Token::Text(text) = first(key)? { Some(text) } else { None }
}

fn is_nothing(value: Tokens<'_>) -> bool {
    matches!(value, [tag::NONE | tag::UNIT])
}

fn is_integer(value: Tokens<'_>) -> bool {
    matches!(value, [tag::U8..=tag::I128, ..])
}

/// Returns `true` if both have the same data. The fields inside may have other names, or another order.
fn is_equal(sent: Tokens<'_>, read: Tokens<'_>) -> bool {
    sent == read || data(sent).is_some_and(|sum| sum != 0 && Some(sum) == data(read))
}

/// Returns a hash of all parts of a value but its keys and its `None`s. The width of an integer does not count.
fn data(value: Tokens<'_>) -> Option<u64> {
    let mut reader = Reader::new(value);
    // For each open value: `None` for a list or a tuple, and for a map whether a key comes next.
    let mut open = Vec::<Option<bool>>::new();
    let mut sum = 0_u64;
    while reader.left() > 0 {
        if take_end(&mut reader) {
            open.pop();
            continue;
        }
        let token = Token::read(&mut reader).ok()?;
        let is_key = match open.last_mut() {
            Some(Some(is_key)) if token != Token::Some => std::mem::replace(is_key, !*is_key),
            _ => false,
        };
        match token {
            Token::Map => open.push(Some(true)),
            Token::List | Token::Tuple => open.push(None),
            _ if is_key => {}
            Token::Bytes(bytes) | Token::ByteList(bytes) => sum = sum.wrapping_add(hash_bytes(bytes)),
            _ => sum = sum.wrapping_add(token.as_key().map_or(0, |text| hash_bytes(text.as_bytes()))),
        }
    }
    Some(sum)
}

/// Returns `true` unless the default of a field shows that it has another type than `value`.
fn could_hold(default: Tokens<'_>, value: Tokens<'_>) -> bool {
    match (first(default), first(value)) {
        // The default may be a `Some`, which the tokens do not show.
        _ if is_nothing(value) => !is_nothing(default),
        // A variant is a text or a map.
        (Some(Token::Text(_) | Token::Map), Some(Token::Text(_) | Token::Map)) => true,
        (Some(Token::List), Some(Token::Bytes(_) | Token::ByteList(_))) => true,
        (Some(ours), Some(theirs)) if discriminant(&ours) == discriminant(&theirs) => true,
        _ => is_nothing(default) || is_integer(default) && is_integer(value),
    }
}
