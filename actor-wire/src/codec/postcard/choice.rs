//! Finds an encoding for a value that was not written as its `Deserialize` is known to expect.
//!
//! The sender reads each candidate itself. The value *comes back* in a candidate if the result equals it. The compact
//! bytes are tried first, if the type's schema describes them: without that, another version of the type could misread
//! them. Then come the dialects of the encoding with names. If the value comes back in none, it is refused. Nothing is
//! learned from one value for another.

use std::ptr;

use bytes::Bytes;

use super::{
    plan::Plan,
    serializer::{Serializer, WrittenKind, is_as_planned},
    verifier::{CompactLoss, Verifier},
};
use crate::{
    catch_panic,
    codec::{
        CodecError, EncodeBuffer,
        erased::{Subject, UserType},
        named::{Dialect, MARK, Writer},
        substitute::Substitutes,
        trial::Trial,
    },
};

/// A longer message would not fit the default limit together with its header, so its values are packed at once. The
/// session cannot pack those of a message that travels inside another one.
const PLAIN_LENGTH_MAX: usize = 4 * 1024 * 1024 - 16 * 1024;

/// Replaces what `out` has from `start` on with an encoding in which `value` comes back.
///
/// `first` is the result of writing the compact encoding there, by `plan`. `wants_names` rules that encoding out.
#[cold]
pub(super) fn choose(
    value: &dyn Subject,
    ty: UserType,
    first: WrittenKind,
    plan: &Plan,
    wants_names: bool,
    out: &mut EncodeBuffer,
    start: usize,
) -> Result<(), CodecError> {
    let was_planned = is_as_planned(&first, plan, out);
    let written = out.split_off(start);
    let failure = first.err().map(CodecError::new);
    if wants_names && let Some(error) = failure {
        return Err(error);
    }
    Trial::run(|| {
        let check = Verifier::new(value, ty);
        // Compact bytes that begin with the mark would be taken for a value with names.
        let is_candidate = failure.is_none() && !wants_names && !written.starts_with(&MARK);
        if is_candidate && (was_planned || fits_completed_plan(value, ty, plan)) && !check.has_scope() {
            out.put_slice(&written);
            return Ok(());
        }
        let compact = if is_candidate { Some(catch_panic(|| check.compact(&written))) } else { None };
        let comes_back = matches!(compact, Some(Ok(Ok(()))));
        if comes_back && Plan::schema(ty).describes(&written) {
            out.put_slice(&written);
            return Ok(());
        }
        // The outer result is that of a panic. The inner one has the value with names, or `None` if it takes no bytes.
        let named = catch_panic(|| {
            // The reader would take the mark for the beginning of the next value.
            if !wants_names && Plan::takes_no_bytes(ty) {
                return check.compact(&[]).map(|()| None).map_err(CompactLoss::into_text);
            }
            let may_convert = !comes_back;
            match check.named(may_convert) {
                Err(why) if out.is_for_gateway && !comes_back => check.incomplete().ok_or(why).map(Some),
                named => named.map(Some),
            }
        });
        match (named, failure) {
            // The first attempt may not have reached all references and streams.
            (Ok(Ok(_)), Some(error)) if Trial::has_met_any() => return Err(error),
            // The value takes no bytes.
            (Ok(Ok(None)), _) => {}
            (Ok(Ok(Some(named))), _) => {
                Trial::choose_names();
                put_named(named, out);
            }
            (_, Some(error)) => return Err(error),
            // No dialect with names carries the value, but its compact bytes do.
            _ if comes_back => out.put_slice(&written),
            // A panic says nothing about the encoding. The receiver reports it.
            (Err(_), _) if matches!(compact, Some(Err(_))) => out.put_slice(&written),
            (named, _) => {
                let why = named.ok().and_then(Result::err).unwrap_or_else(|| "its serde impls panicked".into());
                let name = ty.name();
                return Err(CodecError::new(format_args!("this `{name}` would not arrive as it is sent: {why}")));
            }
        }
        Ok(())
    })
}

/// Returns `true` if the plan of the type has been completed since `first`, and expects the value. The first value with
/// references completes it, and must travel like the later ones.
fn fits_completed_plan(value: &dyn Subject, ty: UserType, first: &Plan) -> bool {
    let plan = Plan::of(ty);
    if ptr::eq(plan, first) {
        return false;
    }
    let mut out = EncodeBuffer::new();
    let written = value.write_compact(Serializer::new(&mut out, plan));
    is_as_planned(&written, plan, &out)
}

/// Appends a `serde_json::Value` with names, without reading it back. Appends nothing and returns `false` if the value
/// is not certain to come back.
#[inline(never)]
pub(super) fn put_json_value(value: &dyn Subject, out: &mut EncodeBuffer) -> bool {
    let mut writer = Writer::new(Dialect::Binary);
    writer.bytes.extend(MARK);
    writer.bytes.push(Dialect::Binary as u8);
    let is_written = value.write(&mut writer).is_ok() && writer.is_plain_json();
    if is_written {
        put_named(writer.bytes.into(), out);
    }
    is_written
}

/// Appends a value with names, and packs it if the message grows too long.
fn put_named(named: Bytes, out: &mut EncodeBuffer) {
    let is_too_long = out.len().saturating_add(named.len()) > PLAIN_LENGTH_MAX;
    Substitutes::put_named(out, named, is_too_long);
}

/// Appends the pieces of a value's JSON. Nothing reads them as this type again, so they need no check.
#[inline(never)]
pub(super) fn write_json(value: &dyn Subject, out: &mut EncodeBuffer) -> Result<(), CodecError> {
    let mut writer = Writer::appending(std::mem::take(out.copied_mut()), Dialect::Gateway);
    let written = value.write(&mut writer);
    *out.copied_mut() = writer.bytes;
    written.map_err(CodecError::new)
}
