//! Byte order marks, line breaks and quotes around a value.

use std::path::Path;

const BYTE_ORDER_MARK: char = '\u{feff}';
pub(super) const QUOTES: [char; 2] = ['"', '\''];

/// The length of the shortest key in text, which is the seed of an NKey.
const KEY_LENGTH_MIN: usize = 58;
/// An encoded key has at least this many capital letters, and a path rarely does.
const KEY_CAPITALS_MIN: usize = 12;

/// Decodes UTF-8, or UTF-16 with a byte order mark, which Windows PowerShell writes. Removes the mark.
///
/// # Errors
/// If the bytes are neither.
pub fn decode(bytes: &[u8]) -> Result<String, &'static str> {
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => decode_utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => decode_utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => String::from_utf8(rest.to_vec()).ok(),
    };
    text.ok_or("it is not UTF-8, nor UTF-16 with a byte order mark")
}

fn decode_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Option<String> {
    let (pairs, []) = bytes.as_chunks() else { return None };
    let units: Vec<u16> = pairs.iter().copied().map(unit).collect();
    String::from_utf16(&units).ok()
}

/// Removes white space and byte order marks around a value.
#[must_use]
pub fn trim(text: &str) -> &str {
    text.trim_matches(|letter: char| letter.is_whitespace() || letter == BYTE_ORDER_MARK)
}

/// Trims a value, and removes a pair of quotes around it. `docker run --env-file` leaves those in place.
#[must_use]
pub fn unquote(text: &str) -> &str {
    let text = trim(text);
    for quote in QUOTES {
        if let Some(rest) = text.strip_prefix(quote)
            && let Some((inner, "")) = rest.split_once(quote)
        {
            return trim(inner);
        }
    }
    text
}

/// Describes what a value has probably kept from its file, for values that must be used as they are.
#[must_use]
pub fn stray_characters(text: &str) -> Option<&'static str> {
    if text.starts_with(BYTE_ORDER_MARK) {
        Some("begins with a byte order mark")
    } else if text.ends_with(['\r', '\n']) {
        Some("ends with a line break")
    } else if text.trim() != text {
        Some("has white space around it")
    } else if text.starts_with(QUOTES) {
        Some("has quotes")
    } else {
        None
    }
}

/// Returns a path for messages, or a placeholder if a file's content was given in its place.
#[must_use]
pub fn shown_path(path: &Path) -> &Path {
    if is_key_material(&path.to_string_lossy()) { Path::new("(PEM text or a key in place of a path)") } else { path }
}

/// Returns `true` if a text looks like PEM, or like a key in base64.
#[must_use]
pub fn is_key_material(text: &str) -> bool {
    if text.contains("--BEGIN") || text.contains("--END") {
        return true;
    }
    // The dashes of PEM's markers in base64, from UTF-8 and from UTF-16, wherever they are in the file.
    if ["LS0t", "LQAt"].iter().any(|dashes| text.matches(dashes).count() > 1) {
        return true;
    }
    let text = unquote(text);
    let encoded = text.bytes().take_while(|&byte| is_base64(byte));
    let capitals = encoded.clone().filter(u8::is_ascii_uppercase).count();
    // How DER and an NKey's seed begin when they are encoded.
    let begins_like_key = ["MI", "MH", "MF", "ME", "MC", "SU"].iter().any(|start| text.starts_with(start));
    begins_like_key && encoded.count() >= KEY_LENGTH_MIN && capitals >= KEY_CAPITALS_MIN
}

pub(super) fn is_base64(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"+/".contains(&byte)
}

/// Returns a URL for messages, with `***` in place of its login and its query. The user is hidden, too, because it may be a token.
///
/// The URL need not be valid, so a password may contain `/`, `?` or `@`.
#[must_use]
pub fn without_secrets(url: &str) -> String {
    let is_of_scheme = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '+' | '-' | '.');
    let scheme_length = match url.split_once("://") {
        Some((scheme, _)) if scheme.chars().all(is_of_scheme) => scheme.len() + "://".len(),
        _ => 0,
    };
    let (scheme, rest) = url.split_at(scheme_length);
    let (place, query) = rest.split_at(rest.find('?').unwrap_or(rest.len()));
    // A `?` alone, as in `mem://?`, hides nothing.
    let shown_query = if query.len() > 1 { "?***" } else { query };
    if !may_have_login(place) {
        return [scheme, place, shown_query].concat();
    }
    // The `?` may be part of a password, or the `@` part of a query.
    if query.contains('@') {
        return [scheme, "***"].concat();
    }
    match place.rsplit_once('@') {
        Some((_, server)) => [scheme, "***@", server, shown_query].concat(),
        None => [scheme, place, shown_query].concat(),
    }
}

/// Returns `false` if the text after a scheme begins with a path, or with a host and a port.
fn may_have_login(place: &str) -> bool {
    let authority = place.split('/').next().unwrap_or_default();
    let has_port = authority.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    authority.contains('@') || !(has_port || place.starts_with('/'))
}
