//! Turns the bytes of a file into text.

use encoding_rs::UTF_8;

/// Decodes UTF-8, or UTF-16 with a byte order mark, which Windows PowerShell writes. Removes the mark.
///
/// # Errors
/// If the bytes are neither.
pub fn decode(bytes: &[u8]) -> Result<String, &'static str> {
    let (text, _, is_malformed) = UTF_8.decode(bytes);
    if is_malformed { Err("it is not UTF-8, nor UTF-16 with a byte order mark") } else { Ok(text.into_owned()) }
}

/// Decodes like [`decode`], and replaces what is malformed. For files whose comments may be in any encoding.
#[must_use]
pub fn decode_lossy(bytes: &[u8]) -> String {
    UTF_8.decode(bytes).0.into_owned()
}
