//! Byte order marks, line breaks and quotes around a value, and the secrets that a message must not show.

use std::path::Path;

const BYTE_ORDER_MARK: char = '\u{feff}';
const QUOTES: [char; 2] = ['"', '\''];

/// The length of the shortest key in text, which is the seed of an NKey.
const KEY_LENGTH_MIN: usize = 58;
/// An encoded key has at least this many capital letters, and a path rarely does.
const KEY_CAPITALS_MIN: usize = 12;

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

fn is_base64(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"+/".contains(&byte)
}

/// Returns a URL for messages, with `***` in place of its login, its query and its fragment.
///
/// The user is hidden, too, because it may be a token. The URL need not be valid, so a password may contain `/`, `?` or `@`.
#[must_use]
pub fn without_secrets(url: &str) -> String {
    let is_of_scheme = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '+' | '-' | '.');
    let scheme_length = match url.split_once("://") {
        Some((scheme, _)) if scheme.chars().all(is_of_scheme) => scheme.len() + "://".len(),
        _ => 0,
    };
    let (scheme, rest) = url.split_at(scheme_length);
    let (place, tail) = rest.split_at(rest.find(['?', '#']).unwrap_or(rest.len()));
    // A `?` alone, as in `mem://?`, hides nothing.
    let shown_tail = if tail.len() > 1 { [&tail[..1], "***"].concat() } else { tail.to_owned() };
    if !may_have_login(place) {
        return [scheme, place, &shown_tail].concat();
    }
    // The `?` may be part of a password, or the `@` part of a query.
    if tail.contains('@') {
        return [scheme, "***"].concat();
    }
    if let Some((_, server)) = place.rsplit_once('@') {
        return [scheme, "***@", server, &shown_tail].concat();
    }
    match user_before_password(place) {
        Some(user) => [scheme, user, ":***"].concat(),
        None => [scheme, place, &shown_tail].concat(),
    }
}

/// Returns `false` if the text after a scheme begins with a path, or with a host and a port.
fn may_have_login(place: &str) -> bool {
    if place.starts_with('/') {
        return false;
    }
    let authority = place.split('/').next().unwrap_or_default();
    let has_port = authority.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    // In `anna:12/34@host`, the port is the start of a password. In `host:12/@anna`, it is not.
    let has_inner_at = place.split('/').any(|part| part.rfind('@').is_some_and(|at| at > 0));
    authority.contains('@') || has_inner_at || !has_port || user_before_password(authority).is_some()
}

/// Returns the text before a colon that no port follows. That may be `user:password`, whose `@` is missing or escaped.
fn user_before_password(place: &str) -> Option<&str> {
    let authority = place.split(['/', ',', ' ']).next().unwrap_or_default();
    let is_ipv6 = authority.starts_with('[') || authority.contains("::") || authority.matches(':').count() >= 7;
    let (user, port) = authority.split_once(':')?;
    let is_port = port.trim_end().bytes().all(|byte| byte.is_ascii_digit());
    if is_ipv6 || is_port || user.parse::<std::net::Ipv4Addr>().is_ok() { None } else { Some(user) }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_url_is_shown_without_any_part_that_may_be_a_secret() {
        for (url, shown) in [
            ("http://sesame@127.0.0.1", "http://***@127.0.0.1"),
            ("http://:sesame@host:1", "http://***@host:1"),
            ("http://anna:sesame@host:1:4222", "http://***@host:1:4222"),
            ("sesame@host:1", "***@host:1"),
            ("http://anna:12/sesame@host:1", "http://***@host:1"),
            ("http://anna:ses#ame@host:1", "http://***"),
            ("http://anna:sesame", "http://anna:***"),
            ("http://anna:sesame/host:1", "http://anna:***"),
            ("http://anna:sesame%40host:1", "http://anna:***"),
            ("http://host:1,http://anna:sesame@host:2", "http://***@host:2"),
            ("ws://host:1/actors#token=sesame", "ws://host:1/actors#***"),
            ("ws://host#sesame?sesame", "ws://host#***"),
            ("ws://host:1?sesame#sesame", "ws://host:1?***"),
        ] {
            assert_eq!(super::without_secrets(url), shown);
        }
    }

    #[test]
    fn a_url_without_secrets_is_shown_whole() {
        for url in [
            "http://host",
            "tcp://host:99999",
            "tcp://host:",
            "tcp://127.0.0.1:x",
            "tcp://one:1,tcp://two:2",
            "tcp://[fe80::1%eth0]:1",
            "tcp://::1:80",
            "tcp://2001:db8:0:0:0:0:0:1:80",
            "ws://host:1/@anna/a:b",
            "unix:///run/node@1:a.sock",
        ] {
            assert_eq!(super::without_secrets(url), url);
        }
    }
}
