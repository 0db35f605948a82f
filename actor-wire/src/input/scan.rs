//! Splits a file into its PEM blocks and DER values, which `cat` may have joined in any order.
//!
//! The reader of rustls skips a block unless its marker begins a line, and its errors quote the file.

use der::{Reader, SliceReader};

use super::{
    item::{Item, Kind, PemError},
    text::{QUOTES, is_base64, is_key_material},
};

const DASHES: &str = "-----";
const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
/// [`BEGIN`] in base64, which depends on its position within a group of three bytes.
const ENCODED_BEGINS: [&str; 3] = ["LS0tLS1CRUdJ", "LS0tQkVHSU4g", "LS0tLUJFR0lO"];
const COMMENT_SIGNS: [char; 3] = ['#', ';', '/'];

/// A longer word is taken for base64.
const WORD_LENGTH_MAX: usize = 39;

/// The DER with which the parts of a name begin. Certificates and lists contain it, and comments do not.
const NAME_IN_DER: &str = "\x06\x03\x55";

/// Returns the items of a file. If it is damaged, the error follows those that come before the damage.
pub(super) fn items(file: &[u8]) -> impl Iterator<Item = Result<Item, PemError>> {
    let mut scanner = Scanner { items: Vec::new(), place: Place::Outside, line: 1, follows_data: false };
    let error = match scanner.read(file) {
        Err(PemError::NoBegin { .. }) if is_still_encoded(file) => Some(PemError::StillEncoded),
        read => read.err(),
    };
    scanner.items.into_iter().map(Ok).chain(error.map(Err))
}

/// Returns `true` if a file has PEM in base64, or nothing but one encoded value.
pub(super) fn is_still_encoded(file: &[u8]) -> bool {
    // Without line breaks, and without the zeros of UTF-16.
    let text: String = file.iter().copied().filter(u8::is_ascii_graphic).map(char::from).collect();
    ENCODED_BEGINS.iter().any(|begin| text.contains(begin)) || (is_data(&text) && is_key_material(&text))
}

struct Scanner {
    items: Vec<Item>,
    place: Place,
    line: usize,
    /// Set if the last text since a marker looks like base64.
    follows_data: bool,
}

enum Place {
    Outside,
    /// Behind a DER value. If that was truncated, it has swallowed the start of the next one, whose rest follows here.
    BehindDer,
    /// In a block with text before its BEGIN marker. Reading it would trust an authority that the user has removed.
    Disabled(Block),
    Inside(Block),
}

struct Block {
    label: String,
    body: String,
    line: usize,
}

impl Scanner {
    fn read(&mut self, mut rest: &[u8]) -> Result<(), PemError> {
        let mut line = Vec::new();
        while let [byte, behind @ ..] = rest {
            if begins_der(rest) && (line.is_empty() || line.ends_with(DASHES.as_bytes())) {
                self.read_line(&line)?;
                line.clear();
                rest = self.read_der(rest)?;
                continue;
            }
            match byte {
                b'\n' | b'\r' => {
                    self.read_line(&line)?;
                    line.clear();
                }
                // Without zeros and byte order marks, UTF-16 is read in any part of the file.
                0 | 0xfe | 0xff => {}
                0xbf if line.ends_with(&[0xef, 0xbb]) => line.truncate(line.len() - 2),
                _ => line.push(*byte),
            }
            if *byte == b'\n' {
                self.line += 1;
            }
            rest = behind;
        }
        self.read_line(&line)?;
        self.close()
    }

    /// Reads one value, and returns the bytes behind it.
    fn read_der<'a>(&mut self, bytes: &'a [u8]) -> Result<&'a [u8], PemError> {
        self.close()?;
        let der = SliceReader::new(bytes).and_then(|mut reader| reader.tlv_bytes());
        let der = der.map_err(|_| PemError::DamagedDer)?;
        self.items.push(Item::from_der(der.to_vec()).ok_or(PemError::DamagedDer)?);
        self.place = Place::BehindDer;
        Ok(&bytes[der.len()..])
    }

    fn read_line(&mut self, line: &[u8]) -> Result<(), PemError> {
        // JSON and env files escape their line breaks.
        let line = String::from_utf8_lossy(line).replace("\\n", " ").replace("\\r", " ");
        let mut rest = line.trim();
        if rest.contains(NAME_IN_DER) || matches!(self.place, Place::BehindDer) && is_part_of_der(rest) {
            return Err(PemError::DamagedDer);
        }
        let is_remark = !matches!(self.place, Place::Inside(_)) && is_remark(rest);
        // A prefix disables all blocks in the rest of its line.
        let mut has_prefix = false;
        while let Some((before, marker, behind)) = split_at_marker(rest) {
            self.read_text(before, is_remark)?;
            let is_inside = matches!(self.place, Place::Inside(_));
            if !is_inside && !is_blank(before) {
                has_prefix = true;
            }
            let Some((label, behind)) = behind.split_once(DASHES) else {
                self.close()?;
                if !is_remark {
                    return Err(PemError::Damaged { line: self.line });
                }
                self.skip(self.line);
                return Ok(());
            };
            if marker == BEGIN {
                self.close()?;
                let block = Block { label: label.trim().into(), body: String::new(), line: self.line };
                self.place = if has_prefix { Place::Disabled(block) } else { Place::Inside(block) };
            } else {
                self.end(label.trim())?;
            }
            self.follows_data = false;
            rest = behind;
        }
        self.read_text(rest, is_remark)
    }

    /// Reads a part of a line that has no marker.
    fn read_text(&mut self, text: &str, is_remark: bool) -> Result<(), PemError> {
        let text = text.trim();
        if text.is_empty() {
            return Ok(());
        }
        self.follows_data = is_data(text);
        let is_cut_marker = text.len() > DASHES.len() && BEGIN.starts_with(text);
        match &mut self.place {
            Place::Inside(block) => block.body.push_str(text),
            // A comment may only have lost its line break, and skipping the list would admit revoked peers.
            Place::Disabled(block) if block.label.ends_with("CRL") && text.starts_with("MI") => {
                tracing::warn!(line = block.line, "a revocation list counts despite the text before its BEGIN marker");
                self.place = Place::Inside(Block { label: block.label.clone(), body: text.into(), line: block.line });
            }
            _ if is_remark => {}
            _ if is_cut_marker => return Err(PemError::NoEnd { line: self.line }),
            _ if text.contains("BEGIN X509 CRL") => return Err(PemError::NoBegin { line: self.line }),
            Place::Disabled(_) => {}
            _ if is_key_material(text) => return Err(PemError::NoBegin { line: self.line }),
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self, label: &str) -> Result<(), PemError> {
        match std::mem::replace(&mut self.place, Place::Outside) {
            Place::Inside(block) if block.label == label => {
                let item = Item::from_block(label, &block.body);
                self.items.push(item.ok_or(PemError::Damaged { line: block.line })?);
            }
            Place::Inside(block) => return Err(PemError::NoEnd { line: block.line }),
            Place::Disabled(block) if block.label == label => self.skip(block.line),
            _ if self.follows_data => return Err(PemError::NoBegin { line: self.line }),
            _ => self.skip(self.line),
        }
        Ok(())
    }

    /// Fails if a block is open. A disabled one needs no END marker, because it may be a remark.
    fn close(&mut self) -> Result<(), PemError> {
        match std::mem::replace(&mut self.place, Place::Outside) {
            Place::Inside(block) => return Err(PemError::NoEnd { line: block.line }),
            Place::Disabled(block) => self.skip(block.line),
            Place::Outside | Place::BehindDer => {}
        }
        Ok(())
    }

    fn skip(&mut self, line: usize) {
        self.items.push(Item { kind: Kind::Disabled { line }, der: Vec::new() });
    }
}

/// Recognizes a sequence of at least 128 bytes, or a shorter one that begins with a key's version. Neither is text.
fn begins_der(bytes: &[u8]) -> bool {
    matches!(bytes, [0x30, 0x81..=0x84, ..] | [0x30, _, 0x02, 0x01, ..])
}

/// Recognizes binary data, and the tag of a sequence alone.
fn is_part_of_der(line: &str) -> bool {
    line == "0" || line.contains(|letter: char| letter.is_control() && !letter.is_whitespace())
}

/// Returns `true` for a comment or a sentence, which may mention a marker.
fn is_remark(line: &str) -> bool {
    let is_sentence = line.starts_with(char::is_alphabetic) && !has_long_word(line);
    is_sentence || line.starts_with(COMMENT_SIGNS)
}

/// Returns `true` for a line of base64, or several that have lost their line breaks.
fn is_data(text: &str) -> bool {
    let is_encoded = text.bytes().all(|byte| is_base64(byte) || b"= ".contains(&byte));
    is_encoded && (has_long_word(text) || !text.contains(' '))
}

fn has_long_word(text: &str) -> bool {
    text.split_whitespace().any(|word| word.len() > WORD_LENGTH_MAX)
}

fn is_blank(text: &str) -> bool {
    text.chars().all(|letter| letter.is_whitespace() || QUOTES.contains(&letter))
}

/// Returns the text before the first [`BEGIN`] or [`END`], that marker, and the text behind it.
fn split_at_marker(text: &str) -> Option<(&str, &'static str, &str)> {
    for (at, _) in text.match_indices('-') {
        let (before, rest) = text.split_at(at);
        for marker in [BEGIN, END] {
            if let Some(behind) = rest.strip_prefix(marker) {
                return Some((before, marker, behind));
            }
        }
    }
    None
}
