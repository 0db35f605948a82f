//! NATS's own protocol between client and server, as far as this transport needs it.
//!
//! The client library `async-nats` needs 40 more crates. It also drops messages if a subscriber is slow, or if the last
//! client is dropped right after it has sent something.

use std::io::BufRead;

use bytes::{Buf, Bytes, BytesMut};

/// Longest line that is accepted. The server's greeting lists all servers of its cluster.
const LINE_LENGTH_MAX: usize = 64 * 1024;
/// Longest payload that a server can be configured for.
const PAYLOAD_LENGTH_MAX: usize = 64 * 1024 * 1024;

/// An operation that the server sent.
#[derive(Debug, PartialEq)]
pub(crate) enum Operation {
    Info(Info),
    Message {
        subscription: u64,
        reply: String,
        payload: Bytes,
    },
    /// A message of this client has reached no subscriber.
    Unanswered {
        subscription: u64,
    },
    Ping,
    Pong,
    Error(String),
    Ok,
}

/// The server's greeting.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Info {
    pub(crate) payload_length_max: usize,
    pub(crate) requires_tls: bool,
    pub(crate) offers_tls: bool,
    /// Servers from version 2.2 on report messages that reach no subscriber.
    pub(crate) reports_unanswered: bool,
}

/// Takes the next operation from the input, or returns `None` if it has not arrived completely.
pub(crate) fn next(input: &mut BytesMut) -> Result<Option<Operation>, String> {
    // This looks at eight bytes at a time, and cannot fail for a slice.
    let length = input.get(..LINE_LENGTH_MAX).unwrap_or(input).skip_until(b'\n').unwrap_or_default();
    let Some(line) = input.get(..length).and_then(|line| line.strip_suffix(b"\n")) else {
        let is_too_long = input.len() >= LINE_LENGTH_MAX;
        return if is_too_long { Err("the server sent a line without an end".into()) } else { Ok(None) };
    };
    let line = line.trim_ascii_end();
    let verb_length = line.iter().position(u8::is_ascii_whitespace).unwrap_or(line.len());
    let (verb, rest) = line.split_at(verb_length);
    let rest = rest.trim_ascii_start();
    if verb.eq_ignore_ascii_case(b"MSG") || verb.eq_ignore_ascii_case(b"HMSG") {
        return message(input, length, verb_length == 4);
    }
    let operation = match verb.to_ascii_uppercase().as_slice() {
        b"PING" => Operation::Ping,
        b"PONG" => Operation::Pong,
        b"+OK" => Operation::Ok,
        b"-ERR" => Operation::Error(String::from_utf8_lossy(rest).trim_matches('\'').to_owned()),
        b"INFO" => Operation::Info(info(rest)?),
        _ => return Err(format!("the server sent `{}`, which is not an operation of NATS", verb.escape_ascii())),
    };
    input.advance(length);
    Ok(Some(operation))
}

/// Takes a message: `MSG subject subscription [reply] length`, or with headers `HMSG .. headers-length length`.
fn message(input: &mut BytesMut, line_length: usize, has_headers: bool) -> Result<Option<Operation>, String> {
    let line = input.get(..line_length).unwrap_or_default();
    let wrong = || format!("the server sent a malformed message: `{}`", line.escape_ascii());
    let text = std::str::from_utf8(line).map_err(|_| wrong())?;
    let mut fields = text.split_ascii_whitespace();
    let length: usize = fields.next_back().and_then(|length| length.parse().ok()).ok_or_else(wrong)?;
    let headers_length = if has_headers { fields.next_back().and_then(|length| length.parse().ok()) } else { Some(0) };
    let headers_length: usize = headers_length.ok_or_else(wrong)?;
    let (Some(subscription), reply, None) = (fields.nth(2), fields.next(), fields.next()) else { return Err(wrong()) };
    let subscription = subscription.parse().map_err(|_| wrong())?;
    if length > PAYLOAD_LENGTH_MAX || headers_length > length {
        return Err(wrong());
    }
    if input.len() < line_length + length + 2 {
        return Ok(None);
    }
    let reply = reply.unwrap_or_default().to_owned();
    input.advance(line_length);
    let mut payload = input.split_to(length).freeze();
    input.advance(2);
    let headers = payload.split_to(headers_length);
    Ok(Some(if headers.starts_with(b"NATS/1.0 503") {
        Operation::Unanswered { subscription }
    } else {
        Operation::Message { subscription, reply, payload }
    }))
}

fn info(json: &[u8]) -> Result<Info, String> {
    let json = std::str::from_utf8(json).ok().filter(|json| json.starts_with('{') && json.ends_with('}'));
    let json = json.ok_or("the server's greeting is not a JSON object")?;
    let is_set = |name: &str| field(json, name) == Some("true");
    Ok(Info {
        payload_length_max: field(json, "max_payload").and_then(|max| max.parse().ok()).unwrap_or(1024 * 1024),
        requires_tls: is_set("tls_required"),
        offers_tls: is_set("tls_required") || is_set("tls_available"),
        reports_unanswered: is_set("headers"),
    })
}

/// Returns a number or a truth value of a flat JSON object. Quotes inside of texts are escaped, so no text looks like a
/// field.
fn field<'a>(json: &'a str, name: &str) -> Option<&'a str> {
    let (_, value) = json.split_once(&format!("\"{name}\":"))?;
    value.split([',', '}']).next().map(str::trim)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(input: &mut BytesMut) -> Vec<Operation> {
        std::iter::from_fn(|| next(input).unwrap()).collect()
    }

    #[test]
    fn operations_are_read_wherever_the_input_is_cut() {
        let input = b"INFO {\"name\":\"\\\"headers\\\":false\",\"max_payload\":1024,\"headers\": true,\"tls_available\":true}\r\n+OK\r\nPING\r\nPONG\r\n\
            MSG in 7 5\r\na\r\nbc\r\nMSG in 7 out 0\r\n\r\nHMSG in 8 16 16\r\nNATS/1.0 503\r\n\r\n\r\n\
            HMSG in 9 out 12 14\r\nNATS/1.0\r\n\r\nhi\r\n-ERR 'Stale Connection'\r\n";
        let message = |subscription, reply: &str, payload: &'static str| Operation::Message {
            subscription,
            reply: reply.into(),
            payload: payload.into(),
        };
        let expected = [
            Operation::Info(Info {
                payload_length_max: 1024,
                requires_tls: false,
                offers_tls: true,
                reports_unanswered: true,
            }),
            Operation::Ok,
            Operation::Ping,
            Operation::Pong,
            message(7, "", "a\r\nbc"),
            message(7, "out", ""),
            Operation::Unanswered { subscription: 8 },
            message(9, "out", "hi"),
            Operation::Error("Stale Connection".into()),
        ];
        for cut in 0..input.len() {
            let (first, second) = input.split_at(cut);
            let mut input = BytesMut::from(first);
            let mut operations = all(&mut input);
            input.extend_from_slice(second);
            operations.extend(all(&mut input));
            assert_eq!(operations, expected, "cut at {cut}");
            assert!(input.is_empty());
        }
    }

    #[test]
    fn malformed_operations_are_errors() {
        for input in [
            "HTTP/1.1 400 Bad Request\r\n",
            "MSG in\r\n",
            "MSG in x 5\r\n",
            "MSG in 1 99999999999\r\n",
            "HMSG in 1 6 5\r\n12345\r\n",
            "INFO no json\r\n",
            "\r\n",
        ] {
            assert!(next(&mut BytesMut::from(input)).is_err(), "{input}");
        }
        assert!(next(&mut BytesMut::from(vec![b'a'; LINE_LENGTH_MAX].as_slice())).is_err());
    }
}
