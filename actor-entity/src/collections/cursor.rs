//! Places in a log.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

/// A place in a [`Log`](crate::Log): behind one of its lines, or at its start.
///
/// A cursor stays valid on every node, and after restarts. It is sent and printed as text, and that of
/// [`START`](Self::START) is empty. Cursors of one log are ordered like their lines.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Cursor {
    /// The id of the log; 0 at the start of any log.
    pub(crate) log: u64,
    /// The number of lines before this place, those that were removed included.
    pub(crate) position: u64,
}

/// The error of a cursor from which a log cannot be read without a gap.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum CursorError {
    /// Lines behind the cursor were removed.
    #[error("lines behind the cursor were removed: read again from `Cursor::START`")]
    Truncated,
    /// The cursor belongs to another log, or to one that was deleted or replaced.
    #[error("the cursor belongs to another log, or to one that was deleted: read again from `Cursor::START`")]
    OtherLog,
    /// The text is not that of a cursor.
    #[error("the text is not a cursor")]
    Malformed,
}

impl Cursor {
    /// The place before the oldest line that a log has. This is the default.
    pub const START: Self = Self { log: 0, position: 0 };
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Self::START { Ok(()) } else { write!(f, "{:016x}-{}", self.log, self.position) }
    }
}

impl FromStr for Cursor {
    type Err = CursorError;

    fn from_str(text: &str) -> Result<Self, CursorError> {
        let parse = |(log, position): (&str, &str)| {
            Some(Self {
                log: u64::from_str_radix(log, 16).ok().filter(|log| *log != 0)?,
                position: position.parse().ok()?,
            })
        };
        if text.is_empty() {
            Ok(Self::START)
        } else {
            text.split_once('-').and_then(parse).ok_or(CursorError::Malformed)
        }
    }
}

impl Serialize for Cursor {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.to_string())
    }
}

impl<'de> Deserialize<'de> for Cursor {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}
