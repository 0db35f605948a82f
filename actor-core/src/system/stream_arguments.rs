//! Finds out whether a method takes a stream. Such a method runs for as long as its stream does, and so gets more time.
//!
//! The structure of the parameters decides. The spelling of a type is the last resort, where its structure is hidden.

use std::{
    collections::BTreeMap,
    mem::needs_drop,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};

use actor_wire::{ParameterType, lock};

use crate::{Arguments, MethodInfo};

/// For each parameter, whether it can hold a stream. `None` if its structure does not show that.
type Findings = Arc<[Option<bool>]>;

/// The findings, by the address of the list of types.
static KNOWN: Mutex<BTreeMap<usize, Findings>> = Mutex::new(BTreeMap::new());
/// Some addresses at which no stream was found, so that most calls need no lock. The length is a prime, to spread them.
static WITHOUT_STREAM: [AtomicUsize; 1021] = [const { AtomicUsize::new(0) }; 1021];

/// The types of a method's parameters. `None` if they have nothing to drop, which rules out a stream.
#[derive(Clone, Copy)]
pub(crate) struct Parameters(Option<&'static [ParameterType]>);

impl Parameters {
    pub(crate) const fn of<Q, Args: Arguments<Q>>() -> Self {
        Self(if needs_drop::<Args>() { Some(Args::__PARAMETERS) } else { None })
    }

    /// Returns `true` if one of these parameters of `method` can hold a stream.
    #[inline]
    pub(crate) fn can_hold_stream(self, method: &MethodInfo) -> bool {
        let Some(types) = self.0 else { return false };
        if types.is_empty() {
            return method.takes_stream();
        }
        let address = types.as_ptr().addr();
        let is_ruled_out = !method.takes_stream() && slot_of(address).load(Relaxed) == address;
        !is_ruled_out && decide(types, method)
    }
}

#[cold]
fn decide(types: &'static [ParameterType], method: &MethodInfo) -> bool {
    let findings = findings_of(types);
    if findings.contains(&Some(true)) {
        return true;
    }
    let address = types.as_ptr().addr();
    slot_of(address).store(address, Relaxed);
    let mut hidden = method.parameters().iter().zip(&*findings).filter(|(_, found)| found.is_none());
    // The name of a generic protocol's method includes the generic arguments.
    method.takes_stream()
        && hidden.any(|(written, _)| written.ty.contains("Streaming") || method.name().contains("Streaming<"))
}

/// Searches the types the first time. The lock is not held while user code runs.
fn findings_of(types: &'static [ParameterType]) -> Findings {
    let address = types.as_ptr().addr();
    if let Some(known) = lock(&KNOWN).get(&address) {
        return known.clone();
    }
    let findings: Findings = types.iter().map(|ty| ty.can_hold_stream()).collect();
    lock(&KNOWN).insert(address, findings.clone());
    findings
}

#[inline]
fn slot_of(address: usize) -> &'static AtomicUsize {
    &WITHOUT_STREAM[address % WITHOUT_STREAM.len()]
}
