//! Parses the values of environment variables.

use std::{net::IpAddr, time::Duration};

use actor_transport::Address;
use actor_wire::input::{is_key_material, without_secrets};

/// Removes the brackets around an IPv4 address. So one manifest can write `[$(POD_IP)]` for both IPv4 and IPv6.
fn unbracket_ipv4(address: &str) -> String {
    let parts = address.split_once("://[").and_then(|(scheme, rest)| Some((scheme, rest.split_once(']')?)));
    match parts {
        Some((scheme, (host, rest))) if host.parse::<std::net::Ipv4Addr>().is_ok() => {
            format!("{scheme}://{host}{rest}")
        }
        _ => address.into(),
    }
}

/// Parses an address, whose scheme may have capital letters.
pub(super) fn address(text: &str) -> Result<Address, String> {
    let lower = text.split_once("://").map(|(scheme, rest)| format!("{}://{rest}", scheme.to_ascii_lowercase()));
    let normalized = unbracket_ipv4(lower.as_deref().unwrap_or(text));
    // A file's name may have spaces.
    if text.contains(char::is_whitespace) && !normalized.starts_with("unix://") {
        let shown = without_secrets(text);
        return Err(format!("`{}` contains a space; separate addresses with commas", shown.escape_debug()));
    }
    normalized.parse().map_err(|error| format!("{error}"))
}

pub(super) fn ip_address(text: &str) -> Result<IpAddr, String> {
    text.parse().map(|ip: IpAddr| ip.to_canonical()).map_err(|_| expected("an IP address", text))
}

/// Parses an item of `TRUST`. A star by itself would stand for the names with one label, which is hardly ever meant.
pub(super) fn trusted(text: &str) -> Result<String, String> {
    let is_name = text != "*"
        && !text.is_empty()
        && !text.contains(|letter: char| letter.is_whitespace() || "\"';".contains(letter));
    if is_name {
        Ok(text.into())
    } else {
        Err(expected("`all`, `secret` or names in certificates, separated by commas", text))
    }
}

pub(super) fn label(text: &str) -> Result<(String, String), String> {
    let label = text.split_once('=').filter(|(key, _)| !key.trim().is_empty());
    label.map(|(key, value)| (key.trim().into(), value.trim().into())).ok_or_else(|| expected("`key=value`", text))
}

pub(super) fn boolean(text: &str) -> Result<bool, String> {
    match &*text.to_ascii_lowercase() {
        "true" | "yes" | "on" | "1" => Ok(true),
        "false" | "no" | "off" | "0" => Ok(false),
        _ => Err(expected("`true` or `false`", text)),
    }
}

pub(super) fn duration(text: &str) -> Result<Duration, String> {
    let wrong = || expected("a time such as `500ms`, `10s` or `2m`", text);
    let unit_start = text.find(char::is_alphabetic).ok_or_else(wrong)?;
    let (number, unit) = text.split_at(unit_start);
    let seconds = match &*unit.to_ascii_lowercase() {
        "ms" => 0.001,
        "s" => 1.0,
        "m" | "min" => 60.0,
        "h" => 3600.0,
        _ => return Err(wrong()),
    };
    let number: f64 = number.trim().parse().map_err(|_| wrong())?;
    Duration::try_from_secs_f64(number * seconds).map_err(|_| wrong())
}

/// Parses a number of bytes, with or without the units that Kubernetes uses for memory.
pub(super) fn bytes(text: &str) -> Result<u64, String> {
    let wrong = || expected("a number of bytes such as `128Mi` or `2Gi`", text);
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let factor = match &*unit.to_ascii_lowercase() {
        "" => 1,
        "m" | "mb" => 1_000_000,
        "g" | "gb" => 1_000_000_000,
        "mi" | "mib" => 1 << 20,
        "gi" | "gib" => 1 << 30,
        _ => return Err(wrong()),
    };
    let number: u64 = number.trim().parse().map_err(|_| wrong())?;
    number.checked_mul(factor).ok_or_else(wrong)
}

/// Reads a shared secret. The errors repeat neither the file's content nor its path, which may be the secret itself.
#[cfg(feature = "proofs")]
pub(super) fn secret_in_file(path: &str) -> Result<[u8; 32], String> {
    use std::{fs::File, io::Read};

    use actor_wire::input::{decode, unquote};
    use base64::{Engine, prelude::BASE64_STANDARD};
    use hex::FromHex;

    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(1024).read_to_end(&mut bytes));
    read.map_err(|error| format!("the file cannot be read: {error}"))?;
    // Raw bytes are not trimmed, because any of them may look like white space or a quote.
    if let Some((raw, b"" | b"\n" | b"\r\n")) = bytes.split_first_chunk() {
        return Ok(*raw);
    }
    let text = decode(&bytes).unwrap_or_default();
    let text = unquote(&text);
    if let Ok(secret) = <[u8; 32]>::from_hex(text) {
        return Ok(secret);
    }
    let secret = BASE64_STANDARD.decode(text).ok().and_then(|secret| secret.try_into().ok());
    secret.ok_or_else(|| {
        "the file must contain 32 bytes: raw, in hexadecimal or in base64, as `openssl rand -hex 32` writes them; \
         if it has 32 characters, save them in UTF-8, without quotes, spaces, empty lines or a byte order mark"
            .into()
    })
}

#[cfg(not(feature = "proofs"))]
pub(super) fn secret_in_file(_: &str) -> Result<[u8; 32], String> {
    Err("a shared secret needs the feature `shared-secret`".into())
}

fn expected(what: &str, text: &str) -> String {
    if is_key_material(text) {
        return format!("expected {what}, found PEM text or a key");
    }
    format!("expected {what}, found `{}`", text.escape_debug())
}
