//! Finds out whether a method takes a stream. Such a method runs for as long as its stream does, and so gets more time.
//!
//! The schemas of the parameters decide. The spelling of a type is the last resort, where no schema shows its parts.

use std::{
    collections::BTreeMap,
    ptr,
    sync::{
        Mutex,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};

use actor_wire::lock;

use super::any_call::MethodFacts;
use crate::{ActorSystem, DecodeContext, MethodInfo, Schema, Shape};

/// Whether each method takes a stream, by the address of its facts.
static KNOWN: Mutex<BTreeMap<usize, bool>> = Mutex::new(BTreeMap::new());
/// The addresses of some methods that take none, so that most calls need no lock. Its length is a prime, to spread them.
static WITHOUT_STREAM: [AtomicUsize; 1021] = [const { AtomicUsize::new(0) }; 1021];

/// Returns `true` if a parameter of the method can hold a stream.
#[inline]
pub(crate) fn takes_stream(method: &'static MethodFacts, system: &impl ActorSystem) -> bool {
    // A stream has something to drop, and so has each value that holds one.
    if !method.arguments_need_drop {
        return false;
    }
    let address = ptr::from_ref(method).addr();
    let slot = &WITHOUT_STREAM[address % WITHOUT_STREAM.len()];
    if slot.load(Relaxed) == address {
        return false;
    }
    let takes_stream = look_up(method, &|| DecodeContext::new(system.unguarded()));
    if !takes_stream {
        slot.store(address, Relaxed);
    }
    takes_stream
}

/// Does what [`takes_stream`] does, for a call whose arguments are not encoded.
#[inline]
pub(super) fn takes_stream_here(method: &'static MethodFacts, system: &impl ActorSystem) -> bool {
    // A schema comes from made-up values, at which a `Deserialize` impl may panic. That must not end a program which
    // never decodes the type.
    if cfg!(panic = "unwind") {
        takes_stream(method, system)
    } else {
        method.arguments_need_drop && method.info().takes_stream()
    }
}

/// Returns the known answer, or finds it out. The lock is not held while user code runs.
#[cold]
fn look_up(method: &'static MethodFacts, context: &dyn Fn() -> DecodeContext) -> bool {
    let info = method.info();
    let Some(describe) = method.argument_schemas else { return info.takes_stream() };
    let address = ptr::from_ref(method).addr();
    if let Some(known) = lock(&KNOWN).get(&address) {
        return *known;
    }
    let with_defaults = false;
    let schemas = context().scope(|| describe(with_defaults));
    let takes_stream = schemas.iter().enumerate().any(|(position, schema)| can_hold_stream(info, position, schema));
    lock(&KNOWN).insert(address, takes_stream);
    takes_stream
}

/// Returns `true` if the parameter at `position`, which has this schema, can hold a stream.
fn can_hold_stream(method: &MethodInfo, position: usize, schema: &Schema) -> bool {
    schema.shapes().iter().any(|shape| match shape {
        Shape::Follows(_) => true,
        Shape::Opaque(name) => {
            let written = method.parameters().get(position).map_or("", |parameter| parameter.ty);
            method.takes_stream() && (written.contains("Streaming") || name.contains("Streaming"))
        }
        _ => false,
    })
}
