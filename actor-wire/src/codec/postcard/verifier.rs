//! Reads an encoding of a value back, and compares the copy with the value.

use bytes::Bytes;

use super::{
    DecodeLimits,
    deserializer::{Deserializer, refusal},
    fault::Fault,
    plan::Plan,
};
use crate::{
    assumptions::type_names,
    codec::{
        DecodeContext,
        erased::{Slot, Subject, UserType},
        named::{self, Dialect, MARK, ReadLog, Unwritable, Writer, difference, is_conversion},
        stack,
        trial::Trial,
    },
};

/// Follows the compact bytes when they are read, as another value may.
const PADDING: [u8; 16] = [1; 16];

/// Why an encoding does not carry a value.
struct Loss {
    why: String,
    /// The encoding, if the type has read all of it, and has changed the value itself.
    converted: Option<Bytes>,
}

impl From<String> for Loss {
    fn from(why: String) -> Self {
        Self { why, converted: None }
    }
}

/// Why the compact encoding does not carry a value. That is usual, and rarely reported, so a fault is not yet a text.
pub(super) enum CompactLoss {
    Unreadable { fault: Fault, offset: usize },
    Changed(String),
}

impl CompactLoss {
    pub(super) fn into_text(self) -> String {
        match self {
            Self::Unreadable { fault, offset } => refusal(&fault, offset).to_string(),
            Self::Changed(why) => why,
        }
    }
}

impl From<String> for CompactLoss {
    fn from(why: String) -> Self {
        Self::Changed(why)
    }
}

/// Checks encodings of one value.
pub(super) struct Verifier<'a> {
    value: &'a dyn Subject,
    ty: UserType,
    /// The value in the binary dialect, and in the human-readable one if that differs.
    forms: Vec<(Dialect, Result<Writer, Unwritable>)>,
    context: DecodeContext,
}

impl<'a> Verifier<'a> {
    /// Writes the value in the forms with which copies are compared. The human-readable one is needed only if the type
    /// asks whether the format is human-readable, or if the binary one cannot be written.
    pub(super) fn new(value: &'a dyn Subject, ty: UserType) -> Self {
        let mut forms = vec![(Dialect::Binary, write(Dialect::Binary, &|writer| value.write(writer)))];
        let has_one_form = matches!(forms.first(), Some((_, Ok(form))) if !form.was_asked.get());
        if !has_one_form {
            forms.push((Dialect::Readable, write(Dialect::Readable, &|writer| value.write(writer))));
        }
        // How much memory the value may take is up to the receiver.
        let depth_max = stack::depth_allowed();
        let limits = DecodeLimits { depth_max, heap_base_bytes: usize::MAX, ..DecodeLimits::default() };
        let system = Trial::system();
        let context = system.clone().map_or_else(|| DecodeContext::new(()), DecodeContext::of).with_limits(limits);
        if system.is_some() {
            Plan::complete(ty, &context);
        }
        Self { value, ty, forms, context }
    }

    /// Returns `true` if the value has the scope of a `SocketAddr`, which serde writes only in the human-readable form.
    pub(super) fn has_scope(&self) -> bool {
        self.scopes().is_some()
    }

    /// Returns the number of scopes in the human-readable form, if the binary one has fewer.
    fn scopes(&self) -> Option<usize> {
        let [(_, Ok(binary)), (_, Ok(readable))] = &self.forms[..] else { return None };
        let count = count_scopes(readable);
        if count > 0 && count > count_scopes(binary) { Some(count) } else { None }
    }

    /// Checks that the type reads exactly the compact bytes that were `written`, and gets an equal value from them.
    pub(super) fn compact(&self, written: &[u8]) -> Result<(), CompactLoss> {
        let input = [written, &PADDING].concat();
        self.with_copy(&mut |copy| {
            let mut deserializer = Deserializer::new(&input, self.context.limits(), None, copy.ty().size);
            let read = self.context.scope(|| copy.read_compact(&mut deserializer));
            let offset = input.len().saturating_sub(deserializer.finish());
            read.map_err(|fault| CompactLoss::Unreadable { fault, offset })?;
            if offset != written.len() {
                return Err(CompactLoss::Changed(
                    "its `Deserialize` reads less or more than its `Serialize` writes".into(),
                ));
            }
            let has_names = false;
            Ok(self.compare(copy, has_names)?)
        })
    }

    /// Returns the value with names, or why the human-readable dialect does not carry it.
    ///
    /// If no dialect carries it unchanged, `may_convert` accepts the first dialect in which only the type's own
    /// `Deserialize` has changed the value.
    ///
    /// The binary dialect is tried first, because its forms are those of the type's schema, by which gateways read it.
    pub(super) fn named(&self, may_convert: bool) -> Result<Bytes, String> {
        let mut why = String::new();
        let mut converted = None;
        for dialect in [Dialect::Binary, Dialect::Readable, Dialect::Json] {
            let loss = match self.in_dialect(dialect) {
                Ok(named) => return Ok(named),
                Err(loss) => loss,
            };
            converted = converted.or(loss.converted);
            if dialect == Dialect::Readable {
                why = loss.why;
            }
        }
        match converted {
            Some(named) if may_convert => Ok(named),
            _ => Err(why),
        }
    }

    /// Returns the value in the binary dialect, if its type fails to read that because a field is not written. Such a
    /// value is sent only to a gateway.
    pub(super) fn incomplete(&self) -> Option<Bytes> {
        let (dialect, Ok(form)) = self.forms.first()? else { return None };
        let bytes = marked(*dialect, &form.bytes);
        let mut log = ReadLog::default();
        (self.ty.with_slot)(&mut |copy| {
            let _ = named::read_back(copy, &bytes, &self.context, &mut log);
        });
        if log.lacks_field { Some(bytes) } else { None }
    }

    /// Returns the value in this dialect, if it comes back from that unchanged.
    fn in_dialect(&self, dialect: Dialect) -> Result<Bytes, Loss> {
        let made;
        let form = match self.forms.iter().find(|(known, _)| *known == dialect) {
            Some((_, form)) => form,
            None => {
                made = self.write(dialect);
                &made
            }
        };
        let form = form.as_ref().map_err(ToString::to_string)?;
        let bytes = marked(dialect, &form.bytes);
        let mut log = ReadLog::default();
        let mut is_converted = false;
        let verdict = self.with_copy(&mut |copy| {
            let left = named::read_back(copy, &bytes, &self.context, &mut log).map_err(|error| error.to_string())?;
            if left > 0 {
                return Err("its `Deserialize` reads less than its `Serialize` writes".into());
            }
            // The allowances below, for nonces and conversions, would hide this loss.
            if let Some(sent) = self.scopes()
                && write(Dialect::Readable, &|writer| copy.write(writer)).is_ok_and(|copy| count_scopes(&copy) < sent)
            {
                return Err("a `SocketAddr` loses its scope".into());
            }
            let has_names = true;
            self.compare(copy, has_names).inspect_err(|_| {
                // The dialect of JSON loses information by itself.
                is_converted = dialect != Dialect::Json
                    && write(dialect, &|writer| copy.write(writer)).is_ok_and(|again| {
                        difference(&form.bytes, &again.bytes).is_some()
                            && is_conversion(&form.bytes, &again.bytes, &log)
                    })
                    && (!self.has_scope() || self.is_like_binary_copy(copy));
            })
        });
        match verdict {
            Ok(()) => Ok(bytes),
            Err(why) if is_converted => Err(Loss { why, converted: Some(bytes) }),
            Err(why) => Err(Loss { why, converted: None }),
        }
    }

    /// Returns `false` if the binary dialect, which only lacks the scopes, gives another value than `copy`. The
    /// human-readable form has then lost something, which a conversion beside it must not excuse.
    fn is_like_binary_copy(&self, copy: &dyn Slot) -> bool {
        let Some((dialect, Ok(form))) = self.forms.first() else { return true };
        let bytes = marked(*dialect, &form.bytes);
        let mut log = ReadLog::default();
        let mut is_like = true;
        (self.ty.with_slot)(&mut |other| {
            if named::read_back(other, &bytes, &self.context, &mut log).is_ok()
                && let Ok(ours) = write(*dialect, &|writer| copy.write(writer))
                && let Ok(theirs) = write(*dialect, &|writer| other.write(writer))
            {
                is_like = difference(&ours.bytes, &theirs.bytes).is_none();
            }
        });
        is_like
    }

    /// Lets `check` read a copy of the value, and then checks that the copy is the same variant.
    fn with_copy<E: From<String>>(&self, check: &mut dyn FnMut(&mut dyn Slot) -> Result<(), E>) -> Result<(), E> {
        let mut verdict = Ok(());
        let is_same_variant = self.value.is_variant_of_copy(&mut |copy| verdict = check(copy));
        verdict?;
        // A `Cow` that is borrowed arrives owned, which is another variant.
        if is_same_variant || type_names::contains_cow(self.ty.name()) {
            return Ok(());
        }
        let sent = self.forms.iter().find_map(|(_, form)| form.as_ref().ok());
        Err(other_variant(&sent.map(Writer::describe).unwrap_or_default()).into())
    }

    /// Compares the value with its copy, in each form that it has: one of them may leave something out.
    ///
    /// A value that is written differently each time, with a nonce for example, cannot be compared. It passes if it
    /// `has_names`.
    fn compare(&self, copy: &dyn Slot, has_names: bool) -> Result<(), String> {
        // Becomes `Ok` once a form was compared. Until then, it holds the error of the first form that cannot be written.
        let mut result = Err(None);
        for (dialect, sent) in &self.forms {
            let sent = match sent {
                Ok(sent) => sent,
                Err(error) => {
                    result = result.map_err(|first| first.or(Some(error)));
                    continue;
                }
            };
            let mut again = Writer::for_length(sent.bytes.len(), *dialect);
            copy.write(&mut again).map_err(|error| error.to_string())?;
            let is_steady = || self.write(*dialect).is_ok_and(|twice| difference(&sent.bytes, &twice.bytes).is_none());
            match difference(&sent.bytes, &again.bytes) {
                Some(_) if has_names && !is_steady() => {}
                Some(path) if !path.is_empty() => {
                    return Err(format!("`{}` is read as another value", path.trim_start_matches('.')));
                }
                None if sent.types == again.types => {}
                _ => return Err(other_variant(&sent.describe())),
            }
            result = Ok(());
        }
        result.map_err(|error| error.map(ToString::to_string).unwrap_or_default())
    }

    fn write(&self, dialect: Dialect) -> Result<Writer, Unwritable> {
        write(dialect, &|writer| self.value.write(writer))
    }
}

fn write(dialect: Dialect, write: &dyn Fn(&mut Writer) -> Result<(), Unwritable>) -> Result<Writer, Unwritable> {
    let mut writer = Writer::new(dialect);
    write(&mut writer).map(|()| writer)
}

/// Counts the texts that end like `[fe80::1%3]:80`.
fn count_scopes(form: &Writer) -> usize {
    let is_scope = |rest: &&[u8]| {
        let digits = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
        digits > 0 && rest.get(digits..).is_some_and(|rest| rest.starts_with(b"]:"))
    };
    if form.bytes.contains(&b'%') { form.bytes.split(|byte| *byte == b'%').skip(1).filter(is_scope).count() } else { 0 }
}

/// Puts the mark and the dialect before the tokens of a value.
fn marked(dialect: Dialect, value: &[u8]) -> Bytes {
    [&MARK[..], &[dialect as u8], value].concat().into()
}

fn other_variant(value: &str) -> String {
    format!("{value} is read as another value or variant")
}
