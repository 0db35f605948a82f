//! Translates between JSON and the nodes' encoding.

use std::io::Write as _;

use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use serde_json::{Map, Value};

use crate::{
    Invalid,
    named::without_names,
    postcard::{Reader, put_bytes, put_signed, put_unsigned, put_varint},
    types::{Member, Node, Type},
};

/// Values may be nested this deep.
const DEPTH_MAX: usize = 128;

impl Type {
    /// Encodes a JSON value for the actor.
    pub(crate) fn encode_json(&self, at: u32, value: &Value, out: &mut Vec<u8>) -> Result<(), Invalid> {
        match (self.node(at), value) {
            (Node::Option(_), Value::Null) => {
                out.push(0);
                Ok(())
            }
            (Node::Option(inner), value) => {
                out.push(1);
                self.encode_json(*inner, value, out)
            }
            (Node::Unit, Value::Null) => Ok(()),
            (Node::Unit, Value::Object(fields)) if fields.is_empty() => Ok(()),
            (Node::Bool, Value::Bool(value)) => {
                out.push((*value).into());
                Ok(())
            }
            (Node::Unsigned(bits), value) => put_unsigned(integer(value)?, *bits, out),
            (Node::Signed(bits), value) => put_signed(integer(value)?, *bits, out),
            (Node::F32, value) => {
                out.extend((float(value)? as f32).to_le_bytes());
                Ok(())
            }
            (Node::F64, value) => {
                out.extend(float(value)?.to_le_bytes());
                Ok(())
            }
            (Node::Char, Value::String(text)) if text.chars().count() == 1 => {
                put_bytes(text.as_bytes(), out);
                Ok(())
            }
            (Node::String, Value::String(text)) => {
                put_bytes(text.as_bytes(), out);
                Ok(())
            }
            (Node::Bytes, Value::String(text)) => {
                let bytes = BASE64.decode(text).map_err(|error| Invalid::new(format!("not base64: {error}")))?;
                put_bytes(&bytes, out);
                Ok(())
            }
            (Node::Bytes, Value::Array(bytes)) => {
                put_varint(bytes.len() as u128, out);
                each(bytes, |byte| put_unsigned(integer(byte)?, 8, out))
            }
            (Node::List(element), Value::Array(elements)) => {
                put_varint(elements.len() as u128, out);
                each(elements, |value| self.encode_json(*element, value, out))
            }
            (Node::Map(key, value), Value::Object(entries)) => {
                put_varint(entries.len() as u128, out);
                entries.iter().try_for_each(|(name, entry)| {
                    self.encode_key(*key, name, out)
                        .and_then(|()| self.encode_json(*value, entry, out))
                        .map_err(|error| error.within(name))
                })
            }
            (Node::Map(key, value), Value::Array(entries)) => {
                put_varint(entries.len() as u128, out);
                each(entries, |entry| match entry.as_array().map(Vec::as_slice) {
                    Some([name, entry]) => {
                        self.encode_json(*key, name, out)?;
                        self.encode_json(*value, entry, out)
                    }
                    _ => Err(Invalid::new("expected a key and a value in an array")),
                })
            }
            (Node::Tuple(parts), Value::Array(elements)) if parts.len() == elements.len() => {
                let mut parts = parts.iter();
                each(elements, |value| self.encode_json(*parts.next().unwrap_or(&0), value, out))
            }
            (Node::Struct(_, fields), Value::Object(values)) => {
                fields.iter().try_for_each(|field| self.encode_field(field, values, out))
            }
            (Node::Enum(_, variants), value) => self.encode_variant(variants, value, out),
            (node, value) => Err(Invalid::new(format!("expected {}, found {}", self.expected(node), found(value)))),
        }
    }

    /// Encodes the field of a struct that has this name, or notes that it is absent.
    fn encode_field(&self, field: &Member, values: &Map<String, Value>, out: &mut Vec<u8>) -> Result<(), Invalid> {
        let value = field.names.iter().find_map(|name| values.get(&**name));
        if field.has_default {
            out.push(value.is_some().into());
        }
        match value {
            Some(value) => self.encode_json(field.node, value, out),
            None if field.has_default => Ok(()),
            None => Err(Invalid::new("it is missing")),
        }
        .map_err(|error| error.within(field.name()))
    }

    /// Encodes a parameter by its name.
    pub(crate) fn encode_parameter(
        &self,
        name: &str,
        values: &Map<String, Value>,
        out: &mut Vec<u8>,
    ) -> Result<(), Invalid> {
        match (values.get(name), self.node(0)) {
            (Some(value), _) => self.encode_json(0, value, out).map_err(|error| error.within(name)),
            (None, Node::Option(_)) => {
                out.push(0);
                Ok(())
            }
            (None, Node::Unit) => Ok(()),
            (None, _) => Err(Invalid::new("it is missing").within(name)),
        }
    }

    fn encode_variant(&self, variants: &[Member], value: &Value, out: &mut Vec<u8>) -> Result<(), Invalid> {
        let (name, content) = match value {
            Value::String(name) => (name, &Value::Null),
            Value::Object(fields) if fields.len() == 1 => match fields.iter().next() {
                Some(field) => field,
                None => return Err(Invalid::new("expected a variant")),
            },
            value => return Err(Invalid::new(format!("expected one of {}, found {}", names(variants), found(value)))),
        };
        let Some(index) = variants.iter().position(|variant| variant.has_name(name)) else {
            return Err(Invalid::new(format!("expected one of {}, found `{name}`", names(variants))));
        };
        put_varint(index as u128, out);
        let node = variants.get(index).map_or(0, |variant| variant.node);
        self.encode_json(node, content, out).map_err(|error| error.within(name))
    }

    /// The keys of JSON objects are texts, whatever the keys of the map are.
    fn encode_key(&self, at: u32, key: &str, out: &mut Vec<u8>) -> Result<(), Invalid> {
        let value = match (self.node(at), key) {
            (Node::Bool, "true") => Value::Bool(true),
            (Node::Bool, "false") => Value::Bool(false),
            _ => Value::String(key.into()),
        };
        self.encode_json(at, &value, out)
    }

    fn expected(&self, node: &Node) -> String {
        match node {
            Node::Unit => "null".into(),
            Node::Bool => "true or false".into(),
            Node::Char => "a text of one character".into(),
            Node::String => "a text".into(),
            Node::Bytes => "a text in base64".into(),
            Node::List(_) => "an array".into(),
            Node::Tuple(parts) => format!("an array of {}", parts.len()),
            Node::Map(..) => "an object".into(),
            Node::Struct(name, _) => format!("an object (`{name}`)"),
            _ => "another value".into(),
        }
    }

    /// Writes a value that an actor has returned as JSON.
    pub(crate) fn decode_json(&self, at: u32, input: &mut Reader<'_>, out: &mut Vec<u8>) -> Result<(), Invalid> {
        match without_names(self, at, input)? {
            Some((ty, value)) => ty.write_json(at, &mut Reader(&value), out, 0),
            None => self.write_json(at, input, out, 0),
        }
    }

    fn write_json(&self, at: u32, input: &mut Reader<'_>, out: &mut Vec<u8>, depth: usize) -> Result<(), Invalid> {
        if depth > DEPTH_MAX {
            return Err(Invalid::new("the value is nested too deeply"));
        }
        let inner = depth + 1;
        match self.node(at) {
            Node::Unit => out.extend(b"null"),
            Node::Bool => out.extend(if input.flag()? { &b"true"[..] } else { b"false" }),
            Node::Unsigned(bits) | Node::Fixed { is_signed: false, bits, .. } => print(input.unsigned(*bits)?, out),
            Node::Signed(bits) | Node::ZigZag(bits) | Node::Fixed { bits, .. } => print(input.signed(*bits)?, out),
            Node::F32 => {
                let value = f32::from_le_bytes(input.array()?);
                // In its own precision, 0.1 stays 0.1.
                write_float(
                    value.is_finite().then(|| Value::from(value.to_string().parse::<f64>().ok())),
                    value.into(),
                    out,
                );
            }
            Node::F64 => {
                let value = f64::from_le_bytes(input.array()?);
                write_float(value.is_finite().then(|| Value::from(value)), value, out);
            }
            Node::Char | Node::String => write_text(input.text()?, out),
            Node::Bytes => write_text(&BASE64.encode(input.bytes()?), out),
            Node::Option(some) => {
                if input.flag()? {
                    self.write_json(*some, input, out, inner)?;
                } else {
                    out.extend(b"null");
                }
            }
            Node::List(element) => {
                let count = input.length()?;
                write_all(b"[]", 0..count, out, |_, out| self.write_json(*element, input, out, inner))?;
            }
            Node::Tuple(parts) => {
                write_all(b"[]", parts, out, |part, out| self.write_json(*part, input, out, inner))?;
            }
            Node::Map(key, value) => {
                let count = input.length()?;
                let has_names = self.is_name(*key);
                let brackets = if has_names { b"{}" } else { b"[]" };
                write_all(brackets, 0..count, out, |_, out| {
                    if !has_names {
                        return write_all(b"[]", [key, value], out, |at, out| self.write_json(*at, input, out, inner));
                    }
                    let is_text = matches!(self.node(*key), Node::String | Node::Char);
                    let quote = if is_text { &b""[..] } else { b"\"" };
                    out.extend(quote);
                    self.write_json(*key, input, out, inner)?;
                    out.extend(quote);
                    out.push(b':');
                    self.write_json(*value, input, out, inner)
                })?;
            }
            Node::Struct(_, fields) => {
                out.push(b'{');
                let mut separator = &b""[..];
                for field in fields {
                    if !self.has_gaps || input.flag()? {
                        out.extend(std::mem::replace(&mut separator, b","));
                        write_text(field.name(), out);
                        out.push(b':');
                        self.write_json(field.node, input, out, inner)?;
                    }
                }
                out.push(b'}');
            }
            Node::Enum(_, variants) => {
                let variant = variants.get(input.length()?).ok_or_else(|| Invalid::new("there is no such variant"))?;
                if *self.node(variant.node) == Node::Unit {
                    write_text(variant.name(), out);
                } else {
                    out.push(b'{');
                    write_text(variant.name(), out);
                    out.push(b':');
                    self.write_json(variant.node, input, out, inner)?;
                    out.push(b'}');
                }
            }
            Node::Stream(_) => return Err(Invalid::new("a stream is inside another value")),
        }
        Ok(())
    }
}

fn each(values: &[Value], mut encode: impl FnMut(&Value) -> Result<(), Invalid>) -> Result<(), Invalid> {
    let mut values = values.iter().enumerate();
    values.try_for_each(|(index, value)| encode(value).map_err(|error| error.within(index)))
}

/// Returns an integer. JavaScript cannot write long ones as numbers, so a text is accepted, too.
fn integer<N: TryFrom<u64> + TryFrom<i64> + std::str::FromStr>(value: &Value) -> Result<N, Invalid> {
    let number = match value {
        Value::Number(number) => match (number.as_u64(), number.as_i64()) {
            (Some(number), _) => N::try_from(number).ok(),
            (None, Some(number)) => N::try_from(number).ok(),
            (None, None) => None,
        },
        Value::String(text) => text.parse().ok(),
        _ => None,
    };
    number.ok_or_else(|| Invalid::new(format!("expected an integer of this type, found {}", found(value))))
}

fn float(value: &Value) -> Result<f64, Invalid> {
    let number = match value {
        Value::Number(number) => number.as_f64(),
        Value::String(text) => match text.as_str() {
            "NaN" => Some(f64::NAN),
            "Infinity" => Some(f64::INFINITY),
            "-Infinity" => Some(f64::NEG_INFINITY),
            _ => None,
        },
        _ => None,
    };
    number.ok_or_else(|| Invalid::new(format!("expected a number, found {}", found(value))))
}

fn names(variants: &[Member]) -> String {
    let names: Vec<_> = variants.iter().map(|variant| format!("`{}`", variant.name())).collect();
    names.join(", ")
}

/// Describes a value in an error message, without repeating a long one.
fn found(value: &Value) -> String {
    match value {
        Value::Array(elements) => format!("an array of {}", elements.len()),
        Value::Object(_) => "an object".into(),
        Value::String(text) if text.len() > 40 => "a text".into(),
        value => format!("`{value}`"),
    }
}

fn print(number: impl std::fmt::Display, out: &mut Vec<u8>) {
    // Writing to a vector cannot fail.
    let _ = write!(out, "{number}");
}

fn write_text(text: &str, out: &mut Vec<u8>) {
    let _ = serde_json::to_writer(out, text);
}

/// JSON has no numbers that are not finite. They are written as Protocol Buffers do.
fn write_float(finite: Option<Value>, value: f64, out: &mut Vec<u8>) {
    match finite {
        Some(value) => print(value, out),
        None if value.is_nan() => write_text("NaN", out),
        None if value > 0.0 => write_text("Infinity", out),
        None => write_text("-Infinity", out),
    }
}

fn write_all<T>(
    brackets: &[u8; 2],
    parts: impl IntoIterator<Item = T>,
    out: &mut Vec<u8>,
    mut write: impl FnMut(T, &mut Vec<u8>) -> Result<(), Invalid>,
) -> Result<(), Invalid> {
    out.push(brackets[0]);
    for (index, part) in parts.into_iter().enumerate() {
        if index > 0 {
            out.push(b',');
        }
        write(part, out)?;
    }
    out.push(brackets[1]);
    Ok(())
}
