//! Splits a file into its PEM blocks and DER values, which `cat` may have joined in any order.
//!
//! The reader of rustls skips a block unless its marker begins a line, and its errors quote the file.

use der::{Reader, SliceReader};

use super::{
    item::{Item, PemError},
    text::is_key_material,
};

const DASHES: &str = "-----";
const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const COMMENT_SIGNS: [char; 3] = ['#', ';', '/'];

/// The DER with which the parts of a name begin. Certificates and lists contain it, and comments do not.
const NAME_IN_DER: &str = "\x06\x03\x55";

/// Returns the items of a file. If it is damaged, the error follows those that come before the damage.
pub(super) fn items(file: &[u8]) -> impl Iterator<Item = Result<Item, PemError>> {
    let mut scanner = Scanner { items: Vec::new(), place: Place::Outside, line: 1 };
    let error = scanner.read(file).err();
    scanner.items.into_iter().map(Ok).chain(error.map(Err))
}

struct Scanner {
    items: Vec<Item>,
    place: Place,
    line: usize,
}

enum Place {
    Outside,
    /// Behind a DER value. If that was truncated, it has swallowed the start of the next one, whose rest follows here.
    BehindDer,
    /// In a block whose BEGIN line is commented out. Reading it would trust an authority that the user has removed.
    Disabled,
    Inside(Block),
}

struct Block {
    label: String,
    body: String,
    line: usize,
}

impl Scanner {
    fn read(&mut self, mut rest: &[u8]) -> Result<(), PemError> {
        let mut line = String::new();
        while let [byte, behind @ ..] = rest {
            if begins_der(rest) && (line.is_empty() || line.ends_with(DASHES)) {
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
                // PEM is ASCII. Without these bytes, byte order marks and UTF-16 are read in any part of the file.
                0 | 0x80.. => {}
                _ => line.push(char::from(*byte)),
            }
            if *byte == b'\n' {
                self.line += 1;
            }
            rest = behind;
        }
        self.read_line(&line)?;
        self.check_closed()
    }

    /// Reads one value, and returns the bytes behind it.
    fn read_der<'a>(&mut self, bytes: &'a [u8]) -> Result<&'a [u8], PemError> {
        self.check_closed()?;
        let der = SliceReader::new(bytes).and_then(|mut reader| reader.tlv_bytes());
        let der = der.map_err(|_| PemError::DamagedDer)?;
        self.items.push(Item::from_der(der.to_vec()).ok_or(PemError::DamagedDer)?);
        self.place = Place::BehindDer;
        Ok(&bytes[der.len()..])
    }

    fn read_line(&mut self, line: &str) -> Result<(), PemError> {
        let mut rest = line.trim();
        if rest.contains(NAME_IN_DER) || matches!(self.place, Place::BehindDer) && is_part_of_der(rest) {
            return Err(PemError::DamagedDer);
        }
        if !matches!(self.place, Place::Inside(_)) && rest.starts_with(COMMENT_SIGNS) {
            self.read_comment(rest);
            return Ok(());
        }
        if matches!(self.place, Place::Outside) && is_sentence(rest) {
            return Ok(());
        }
        while let Some((before, marker, behind)) = split_at_marker(rest) {
            self.read_text(before)?;
            let Some((label, behind)) = behind.split_once(DASHES) else {
                self.check_closed()?;
                return Err(PemError::Damaged { line: self.line });
            };
            if marker == BEGIN {
                self.begin(label.trim())?;
            } else {
                self.end(label.trim())?;
            }
            rest = behind;
        }
        self.read_text(rest)
    }

    fn read_comment(&mut self, comment: &str) {
        let text = comment.trim_start_matches(COMMENT_SIGNS).trim_start();
        if text.contains(END) {
            self.place = Place::Outside;
        } else if text.starts_with(BEGIN) {
            self.place = Place::Disabled;
        }
    }

    /// Reads a part of a line that has no marker.
    fn read_text(&mut self, text: &str) -> Result<(), PemError> {
        let text = text.trim();
        let is_cut_marker = text.len() > DASHES.len() && BEGIN.starts_with(text);
        match &mut self.place {
            Place::Inside(block) => block.body.push_str(text),
            Place::Disabled => {}
            _ if is_cut_marker => return Err(PemError::NoEnd { line: self.line }),
            _ if is_key_material(text) => return Err(PemError::NoBegin { line: self.line }),
            _ => {}
        }
        Ok(())
    }

    fn begin(&mut self, label: &str) -> Result<(), PemError> {
        self.check_closed()?;
        self.place = Place::Inside(Block { label: label.into(), body: String::new(), line: self.line });
        Ok(())
    }

    fn end(&mut self, label: &str) -> Result<(), PemError> {
        match std::mem::replace(&mut self.place, Place::Outside) {
            Place::Inside(block) if block.label == label => {
                let item = Item::from_block(label, &block.body);
                self.items.push(item.ok_or(PemError::Damaged { line: block.line })?);
                Ok(())
            }
            Place::Inside(block) => Err(PemError::NoEnd { line: block.line }),
            Place::Disabled => Ok(()),
            Place::Outside | Place::BehindDer => Err(PemError::NoBegin { line: self.line }),
        }
    }

    fn check_closed(&self) -> Result<(), PemError> {
        match &self.place {
            Place::Inside(block) => Err(PemError::NoEnd { line: block.line }),
            _ => Ok(()),
        }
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

/// Returns `true` for a remark between blocks, which may mention a marker.
fn is_sentence(line: &str) -> bool {
    let begins_with_word = line.starts_with(|letter: char| letter.is_ascii_alphabetic());
    let has_only_words = line.split_whitespace().all(|word| word.len() < 40);
    begins_with_word && has_only_words && !line.ends_with(DASHES)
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
