//! Finds an encoding for a value that was not written as its `Deserialize` is known to expect.
//!
//! The sender reads each candidate itself, and compares the result with the value. The compact bytes come first, because
//! every node reads them. Then come the dialects of the encoding with names. If none comes back, the value is refused.

use std::{
    any::{Any, type_name},
    fmt::Display,
    mem::discriminant,
};

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

use super::{DecodeLimits, deserializer, plan::Plan};
use crate::{
    catch_panic,
    codec::{
        CodecError, DecodeContext, EncodeBuffer,
        named::{self, Dialect, MARK, Unwritable, Writer, difference},
        stack,
        trial::Trial,
    },
};

/// Follows the compact bytes when they are read, as another value may.
const PADDING: [u8; 16] = [1; 16];

/// What became of the first attempt to write a value.
pub(super) enum Compact {
    /// It is in the buffer, and has to be checked.
    Doubtful,
    Failed(CodecError),
    /// The reader expects names.
    Unwanted,
}

/// Replaces what `out` has from `start` on with an encoding in which `value` comes back.
#[cold]
pub(super) fn choose(
    value: &dyn Subject,
    compact: Compact,
    out: &mut EncodeBuffer,
    start: usize,
) -> Result<(), CodecError> {
    let confirm = Plan::take_unproven();
    let written = out.split_off(start);
    Trial::run(|| {
        let check = Verifier::new(value);
        let mut has_panicked = false;
        if matches!(compact, Compact::Doubtful) && !written.starts_with(&MARK) {
            let verdict = catch_panic(|| check.compact(&written));
            if matches!(verdict, Ok(Ok(()))) {
                confirm();
                out.put_slice(&written);
                return Ok(());
            }
            has_panicked = verdict.is_err();
        }
        let verdict = catch_panic(|| match compact {
            // The reader would take the mark for the beginning of the next value.
            Compact::Doubtful | Compact::Failed(_) if value.takes_no_bytes() => {
                check.compact(&[]).map(|()| Bytes::new())
            }
            _ => check.named(),
        });
        match (verdict, compact) {
            // The first attempt may not have reached all references and streams.
            (Ok(Ok(_)), Compact::Failed(error)) if Trial::has_met_any() => return Err(error),
            (Ok(Ok(bytes)), _) if out.is_compact_only && !bytes.is_empty() => {
                return Err(no_names(format_args!("this `{}`", value.type_name())));
            }
            (Ok(Ok(bytes)), _) => {
                if !bytes.is_empty() {
                    Trial::choose_names();
                }
                out.put_bytes(bytes);
            }
            (_, Compact::Failed(error)) => return Err(error),
            // A panic says nothing about the encoding. The receiver reports it.
            (Err(_), _) if has_panicked => out.put_slice(&written),
            (verdict, _) => {
                let why = verdict.ok().and_then(Result::err).unwrap_or_else(|| "its serde impls panicked".into());
                let name = value.type_name();
                return Err(CodecError::new(format_args!("this `{name}` would not arrive as it is sent: {why}")));
            }
        }
        Ok(())
    })
}

/// Appends the pieces of a value's JSON. Nothing reads them as this type again, so they need no check.
#[inline(never)]
pub(super) fn write_json(value: &dyn Subject, out: &mut EncodeBuffer) -> Result<(), CodecError> {
    let mut writer = Writer::appending(std::mem::take(out.copied_mut()), Dialect::Gateway);
    let written = value.write(&mut writer);
    *out.copied_mut() = writer.bytes;
    written.map_err(CodecError::new)
}

/// Returns the error for a value with names whose receiver does not read them.
pub(super) fn no_names(value: impl Display) -> CodecError {
    CodecError::new(format_args!(
        "{value} needs the encoding with names, which the peer does not read: upgrade its distributed-actor"
    ))
}

/// Checks encodings of one value.
struct Verifier<'a> {
    value: &'a dyn Subject,
    /// The value in the binary dialect, and in the human-readable one if that differs.
    forms: Vec<(Dialect, Result<Writer, Unwritable>)>,
    context: DecodeContext,
}

impl<'a> Verifier<'a> {
    fn new(value: &'a dyn Subject) -> Self {
        let mut forms = vec![(Dialect::Binary, write(value, Dialect::Binary))];
        if !matches!(forms.first(), Some((_, Ok(form))) if !form.was_asked.get()) {
            forms.push((Dialect::Readable, write(value, Dialect::Readable)));
        }
        // How much memory the value may take is up to the receiver.
        let depth_max = stack::depth_allowed();
        let limits = DecodeLimits { depth_max, heap_base_bytes: usize::MAX, ..DecodeLimits::default() };
        let system = Trial::system();
        let context = system.clone().map_or_else(|| DecodeContext::new(()), DecodeContext::of).with_limits(limits);
        if system.is_some() {
            value.complete_plan(&context);
        }
        Self { value, forms, context }
    }

    fn compact(&self, written: &[u8]) -> Result<(), String> {
        let mut input = Bytes::from([written, &PADDING].concat());
        let arrived = self.value.read_compact(&mut input, &self.context).map_err(|error| error.to_string())?;
        if input.len() != PADDING.len() {
            return Err("its `Deserialize` reads less or more than its `Serialize` writes".into());
        }
        self.compare(&*arrived, false)
    }

    /// Returns the value with names, or why the human-readable dialect does not carry it.
    ///
    /// The binary one comes first, because its forms are those of the type's schema, by which gateways read it.
    fn named(&self) -> Result<Bytes, String> {
        let readable = || self.in_dialect(Dialect::Readable).or_else(|why| self.in_dialect(Dialect::Json).or(Err(why)));
        self.in_dialect(Dialect::Binary).or_else(|_| readable())
    }

    fn in_dialect(&self, dialect: Dialect) -> Result<Bytes, String> {
        let made;
        let form = match self.forms.iter().find(|(known, _)| *known == dialect) {
            Some((_, form)) => form,
            None => {
                made = write(self.value, dialect);
                &made
            }
        };
        let form = form.as_ref().map_err(ToString::to_string)?;
        let bytes = Bytes::from([&MARK[..], &[dialect as u8], &form.bytes].concat());
        let mut input = bytes.clone();
        let arrived = self.value.read_named(&mut input, &self.context).map_err(|error| error.to_string())?;
        if !input.is_empty() {
            return Err("its `Deserialize` reads less than its `Serialize` writes".into());
        }
        self.compare(&*arrived, true).map(|()| bytes)
    }

    /// Compares the value with what has arrived, in each form that it has: one of them may leave something out.
    ///
    /// A value that is written differently each time, with a nonce for example, cannot be compared. It passes if it
    /// `has_names`.
    fn compare(&self, arrived: &dyn Subject, has_names: bool) -> Result<(), String> {
        let mut result = Err(None);
        for (dialect, sent) in &self.forms {
            let sent = match sent {
                Ok(sent) => sent,
                Err(error) => {
                    result = result.map_err(|first| first.or(Some(error)));
                    continue;
                }
            };
            let again = write(arrived, *dialect).map_err(|error| error.to_string())?;
            let is_steady =
                || write(self.value, *dialect).is_ok_and(|twice| difference(&sent.bytes, &twice.bytes).is_none());
            match difference(&sent.bytes, &again.bytes) {
                Some(_) if has_names && !is_steady() => {}
                Some(path) if !path.is_empty() => {
                    return Err(format!("`{}` is read as another value", path.trim_start_matches('.')));
                }
                None if sent.types == again.types && self.value.is_same_variant(arrived) => {}
                _ => return Err(format!("{} is read as another value or variant", sent.describe())),
            }
            result = Ok(());
        }
        result.map_err(|error| error.map(ToString::to_string).unwrap_or_default())
    }
}

fn write(value: &dyn Subject, dialect: Dialect) -> Result<Writer, Unwritable> {
    let mut writer = Writer::new(dialect);
    value.write(&mut writer).map(|()| writer)
}

/// A value of any type, so that the check is compiled once.
pub(super) trait Subject: Any {
    fn type_name(&self) -> &'static str;
    fn takes_no_bytes(&self) -> bool;
    fn complete_plan(&self, context: &DecodeContext);
    fn write(&self, writer: &mut Writer) -> Result<(), Unwritable>;
    /// Reads another value of this type.
    fn read_compact(&self, input: &mut Bytes, context: &DecodeContext) -> Result<Box<dyn Subject>, CodecError>;
    fn read_named(&self, input: &mut Bytes, context: &DecodeContext) -> Result<Box<dyn Subject>, CodecError>;
    /// Tells variants of an untagged enum apart that are written alike.
    fn is_same_variant(&self, other: &dyn Any) -> bool;
}

impl<T: Serialize + DeserializeOwned + 'static> Subject for T {
    fn type_name(&self) -> &'static str {
        type_name::<T>()
    }

    fn takes_no_bytes(&self) -> bool {
        Plan::takes_no_bytes::<T>()
    }

    fn complete_plan(&self, context: &DecodeContext) {
        Plan::complete::<T>(context);
    }

    fn write(&self, writer: &mut Writer) -> Result<(), Unwritable> {
        self.serialize(writer)
    }

    fn read_compact(&self, input: &mut Bytes, context: &DecodeContext) -> Result<Box<dyn Subject>, CodecError> {
        Ok(Box::new(context.scope(|| deserializer::deserialize::<T>(input, context.limits(), None))?))
    }

    fn read_named(&self, input: &mut Bytes, context: &DecodeContext) -> Result<Box<dyn Subject>, CodecError> {
        Ok(Box::new(named::deserialize::<T>(input, context)?))
    }

    fn is_same_variant(&self, other: &dyn Any) -> bool {
        // What is borrowed arrives owned.
        type_name::<T>().contains("Cow<")
            || other.downcast_ref::<T>().is_some_and(|other| discriminant(self) == discriminant(other))
    }
}
