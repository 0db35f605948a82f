//! The layout of a record in versions 1 and 2: a map of sections. `docs/protocol.md` describes it.

use actor_core::NameTable;
use bytes::Bytes;

use super::{
    fault::Fault,
    format::{Dialect, Head, UNUSED, Value, put_binary, put_length, put_text},
};

/// The second byte of a record whose first one is [`UNUSED`].
const VERSION: u8 = 2;

/// The encoded parts of a record.
pub(super) struct Sections<'a> {
    pub(super) dialect: Dialect,
    pub(super) state: Value<'a>,
    pub(super) results: Option<Value<'a>>,
    pub(super) reminders: Option<Value<'a>>,
    pub(super) names: Option<NameTable>,
}

impl<'a> Sections<'a> {
    pub(super) fn parse(bytes: &'a [u8]) -> Result<Self, Fault> {
        let (mut dialect, mut rest) = match bytes {
            [UNUSED, VERSION, rest @ ..] => (Dialect::Compact, rest),
            [UNUSED, version, ..] => return Err(too_new(format_args!("has format {version}"))),
            _ => (Dialect::Original, bytes),
        };
        let Head::Map(count) = Head::take(&mut rest)? else { return Err(damaged()) };
        let (mut state, mut results, mut reminders, mut names) = (None, None, None, None);
        for _ in 0..count {
            let Head::Text(name) = Head::take(&mut rest)? else { return Err(damaged()) };
            let value = Value::take(&mut rest)?;
            match (name, Head::take(&mut { value.bytes })?) {
                (b"state", _) => state = Some(value),
                (b"results", _) => results = Some(value),
                (b"reminders", _) => reminders = Some(value),
                _ if dialect == Dialect::Original => {}
                (b"readable", Head::Bool(true)) => dialect = Dialect::Readable,
                (b"entities", Head::Binary(table)) => {
                    names = Some(NameTable::at_end_of(&Bytes::copy_from_slice(table)).ok_or_else(damaged)?);
                }
                // To go on without it would lose it with the next change.
                _ => return Err(too_new(format_args!("has a section `{}`", String::from_utf8_lossy(name)))),
            }
        }
        if dialect != Dialect::Original && !rest.is_empty() {
            return Err(damaged());
        }
        Ok(Self { dialect, state: state.ok_or_else(damaged)?, results, reminders, names })
    }

    pub(super) fn to_bytes(&self) -> Bytes {
        let values = [("state", Some(self.state)), ("results", self.results), ("reminders", self.reminders)];
        let values = || values.iter().filter_map(|(name, value)| Some((*name, (*value)?.bytes)));
        let is_readable = self.dialect == Dialect::Readable;
        // Exact for version 1, because a loaded entity keeps its record.
        let mut out = Vec::with_capacity(1 + values().map(|(name, bytes)| 1 + name.len() + bytes.len()).sum::<usize>());
        if self.dialect != Dialect::Original {
            out.extend([UNUSED, VERSION]);
        }
        put_length(true, values().count() + usize::from(is_readable) + usize::from(self.names.is_some()), &mut out);
        for (name, bytes) in values() {
            put_text(name, &mut out);
            out.extend_from_slice(bytes);
        }
        if is_readable {
            put_text("readable", &mut out);
            out.push(rmp::Marker::True.to_u8());
        }
        if let Some(names) = &self.names {
            put_text("entities", &mut out);
            put_binary(names.bytes(), &mut out);
        }
        out.into_boxed_slice().into()
    }
}

fn damaged() -> Fault {
    Fault::new("the record is damaged")
}

fn too_new(what: impl std::fmt::Display) -> Fault {
    Fault::new(format_args!("the record {what}, which this program does not know: a newer one has written it"))
}
