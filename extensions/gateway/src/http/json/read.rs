//! Reads the JSON body of a request into *pieces*: the tokens of JSON, in the form in which they travel to the actor.

use std::borrow::Cow;

use actor_core::{__json::Piece, DecodeContext};
use actor_wire::input::{Suspect, misspelling};
use serde::{Deserialize, de::IgnoredAny};

use super::{layout::Layout, unknown_fields};

/// Arrays and objects may be nested this deep, as in serde_json.
const DEPTH_MAX: usize = 128;

/// A parameter of a method, as a request has to send it.
pub(crate) struct JsonParameter {
    pub(crate) name: &'static str,
    /// `true` if it is `null` when it is left out.
    pub(crate) is_optional: bool,
    /// `true` if the method follows a log from here. Without a value, that is its start.
    pub(crate) is_cursor: bool,
    /// Set if the type has fields.
    pub(crate) layout: Option<Layout>,
}

impl JsonParameter {
    pub(crate) fn is_required(&self) -> bool {
        !self.is_optional && !self.is_cursor
    }
}

/// Returns the name and the pieces of each argument, in the order of the parameters.
///
/// `resumed` is the cursor that a client has reached. It replaces the one of its first request. `context` makes a
/// context in which an argument can be decoded.
pub(crate) fn arguments(
    parameters: &[JsonParameter],
    body: &[u8],
    query: Option<&str>,
    resumed: Option<&str>,
    context: &dyn Fn() -> DecodeContext,
) -> Result<Vec<u8>, String> {
    const EXPECTED: &str = "expected a JSON object with the parameters";
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    let pieces = pieces(if body.is_empty() { b"{}" } else { body }).map_err(|why| format!("{EXPECTED}: {why}"))?;
    let mut object = &pieces[..];
    if Piece::take(&mut object) != Some(Piece::Object) {
        return Err(EXPECTED.into());
    }
    let mut values = vec![None; parameters.len()];
    let mut others = Vec::new();
    while let Some(Piece::Text(name)) = Piece::take(&mut object)
        && let Some(value) = Piece::take_value(&mut object)
    {
        match parameters.iter().zip(&mut values).find(|(parameter, _)| parameter.name == name) {
            Some((_, Some(_))) => return Err(format!("`{name}`: it occurs twice")),
            Some((_, slot)) => *slot = Some(value),
            None => others.push(name),
        }
    }
    if !others.is_empty() {
        let absent = parameters.iter().zip(&values).filter(|(_, value)| value.is_none());
        let absent: Vec<_> = absent.map(|(parameter, _)| parameter.name).collect();
        if let Some(suspect) = Suspect::find(&others, &absent, absent.len() < parameters.len()) {
            return Err(suspect.describe("", "parameter", &absent));
        }
    }
    let mut arguments = Vec::with_capacity(pieces.len());
    for (parameter, value) in parameters.iter().zip(values) {
        let start = arguments.len();
        Piece::Text(parameter.name).put(&mut arguments);
        if parameter.is_cursor
            && let Some(cursor) = resumed
        {
            Piece::Text(cursor).put(&mut arguments);
            continue;
        }
        match (value, &parameter.layout) {
            (Some(value), Some(layout)) if layout.has_hidden_bytes() => {
                let json = layout.print_argument(value).map_err(|why| format!("`{}`: {why}", parameter.name))?;
                arguments.extend(self::pieces(json.as_bytes())?);
            }
            (Some(value), _) => arguments.extend_from_slice(value),
            (None, _) => absent(parameter, query)?.put(&mut arguments),
        }
        if let Some(layout) = &parameter.layout {
            unknown_fields::check(layout, &arguments[start..], context)?;
        }
    }
    Ok(arguments)
}

/// Returns the default of a parameter that is not in the body.
///
/// Fails if it has none, or if the client has sent the parameter in the query.
fn absent(parameter: &JsonParameter, query: Option<&str>) -> Result<Piece<'static>, String> {
    let name = parameter.name;
    let keys = query.unwrap_or_default().split('&').filter_map(|pair| pair.split('=').next());
    let mut keys = keys.map(|key| percent_encoding::percent_decode_str(key).decode_utf8_lossy());
    if let Some(key) = keys.find(|key| !key.is_empty() && misspelling(key, name) == Some(0)) {
        return Err(format!("`{key:.64}`: the query is not read; send `{name}` in the JSON body"));
    }
    match parameter {
        JsonParameter { is_optional: true, .. } => Ok(Piece::Null),
        JsonParameter { is_cursor: true, .. } => Ok(Piece::Text("")),
        _ => Err(format!("`{name}`: it is missing")),
    }
}

/// Returns the first element of a list, if that is a text. In an item of a followed log, it is the cursor.
pub(crate) fn first_text(mut pieces: &[u8]) -> Option<&str> {
    match (Piece::take(&mut pieces)?, Piece::take(&mut pieces)?) {
        (Piece::List, Piece::Text(text)) => Some(text),
        _ => None,
    }
}

/// Splits JSON into pieces. Numbers stay text, which serde_json's visitors would round beyond 64 bits.
pub(super) fn pieces(json: &[u8]) -> Result<Vec<u8>, String> {
    #[derive(Deserialize)]
    struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

    let mut rest = std::str::from_utf8(json).map_err(|error| error.to_string())?;
    // From here on, the syntax is known to be right.
    serde_json::from_str::<IgnoredAny>(rest).map_err(|error| error.to_string())?;
    let mut pieces = Vec::with_capacity(json.len() + 16);
    let mut depth = 0_usize;
    while let Some(first) = rest.bytes().next() {
        let text;
        let mut length = 1;
        let piece = match first {
            b'[' | b'{' if depth == DEPTH_MAX => return Err(format!("it is nested more than {DEPTH_MAX} levels deep")),
            b'[' | b'{' => {
                depth += 1;
                Some(if first == b'[' { Piece::List } else { Piece::Object })
            }
            b']' | b'}' => {
                depth = depth.saturating_sub(1);
                Some(Piece::End)
            }
            b'"' => {
                let mut texts = serde_json::Deserializer::from_str(rest).into_iter::<Text<'_>>();
                text = texts.next().transpose().map_err(|error| format!("in a text: {error}"))?;
                length = texts.byte_offset();
                text.as_ref().map(|text| Piece::Text(&text.0))
            }
            b'-' | b'0'..=b'9' => {
                length = rest.bytes().take_while(|byte| b"0123456789+-.eE".contains(byte)).count();
                rest.get(..length).map(Piece::Verbatim)
            }
            // `true`, `false` and `null` are known by their first letters. Their other letters are skipped like white
            // space.
            b't' | b'f' => Some(Piece::Bool(first == b't')),
            b'n' => Some(Piece::Null),
            _ => None,
        };
        if let Some(piece) = piece {
            piece.put(&mut pieces);
        }
        rest = rest.get(length..).unwrap_or_default();
    }
    Ok(pieces)
}
