//! Finds what keeps two versions of a program from working together, and says how to cure it.

use actor_wire::{Cure, InterfaceText, Mismatch, StoredState};

const MOVE_FIELD: &str = "give the field `#[serde(default)]`, and declare it before the fields of opaque types";

/// Returns a description of each change that breaks a rolling upgrade from `old` to `new`. `earlier` are the states before
/// that of `old`, the latest last.
pub(super) fn breaks(earlier: &[StoredState], old: &InterfaceText, new: &InterfaceText) -> Vec<String> {
    let mut breaks = Vec::new();
    if let Some(state) = &old.state {
        breaks.extend(of_state(earlier, state, new.state.as_ref()));
    }
    for (id, before) in &old.methods {
        let Some(after) = new.methods.get(id) else {
            breaks.push(format!(
                "old clients cannot call `{id}` on new servers, which have no such method; keep it until no client calls \
                 it; if it has a new name, keep its id with `#[distributed(name = {id:?})]`, or the path of its actor or \
                 protocol with `#[distributed_actor(name = ..)]`"
            ));
            continue;
        };
        let count = breaks.len();
        if let Err(mismatch) = InterfaceText::check_old_caller(before, after) {
            breaks.push(format!("old clients cannot call `{id}` on new servers: {}", with_cure(&mismatch)));
        }
        if let Err(mismatch) = InterfaceText::check_new_caller(before, after) {
            breaks.push(format!("new clients cannot call `{id}` on old servers: {}", with_cure(&mismatch)));
        }
        if breaks.len() == count
            && let Err(mismatch) = InterfaceText::check_gateway_caller(before, after)
        {
            breaks.push(format!(
                "old gRPC and HTTP clients of `{id}` would read other values, although nodes can call each other: \
                 {mismatch}; keep the length of the tuple, and use a struct for what may change"
            ));
        }
    }
    breaks
}

fn of_state(earlier: &[StoredState], old: &StoredState, new: Option<&StoredState>) -> Option<String> {
    let kind = &old.kind;
    let Some(new) = new else {
        return Some(format!(
            "the states of the entity `{kind}` cannot be loaded, because the type lacks serde's traits"
        ));
    };
    if new.kind != *kind {
        return Some(format!(
            "the states of the entity `{kind}` are not found, because the type is now stored as `{}`; keep its name with \
             `#[distributed_actor(name = {:?})]`",
            new.kind,
            kind.split('<').next().unwrap_or_default()
        ));
    }
    let names: Vec<_> = earlier.iter().chain([old]).map(StoredState::names).collect();
    if let Err(why) = new.names().check_follows(&Vec::from_iter(&names), &|_| false) {
        return Some(format!("a host of the entity `{kind}` would not start: {why}"));
    }
    let (which, mismatch) = match new.check_reads(old) {
        Err(mismatch) => ("the stored states", mismatch),
        Ok(()) => ("the states of an earlier form", earlier.iter().rev().find_map(|form| new.check_loads(form).err())?),
    };
    let cure = match mismatch.cure() {
        Cure::Default => "give the field `#[serde(default)]`",
        Cure::MoveField => MOVE_FIELD,
        Cure::KeepField => "otherwise raise the entity's version, and add a migration",
        Cure::KeepVariant => "keep it, or raise the entity's version, and add a migration",
        _ => "keep the type, or raise the entity's version, and add a migration",
    };
    Some(format!("{which} of the entity `{kind}` would not load whole: {mismatch}; {cure}"))
}

fn with_cure(mismatch: &Mismatch) -> String {
    let cure = match mismatch.cure() {
        Cure::KeepField => return mismatch.to_string(),
        Cure::Default => {
            "give a new field `#[serde(default)]`; remove a field only after a release in which it has that; keep the name of \
             a renamed field with `#[serde(rename)]`"
        }
        Cure::OptionalParameter => {
            "make a new parameter an `Option`; remove one only after a release in which it is that"
        }
        Cure::KeepVariant => "keep the variant, or its former name with `#[serde(rename)]`",
        Cure::OpenEnum => {
            "an old client fails at each such value, after the method has run, because its enum has no variant with \
             `#[serde(other)]`; add such a variant for the future, and send new ones only when all clients are upgraded; \
             keep the name of a renamed variant with `#[serde(rename)]`"
        }
        Cure::MoveField => MOVE_FIELD,
        Cure::KeepOrder => "keep the parameters in their order, and add new ones at the end",
        Cure::KeepType => "keep the type, and add a new field or a new method for the other one",
    };
    format!("{mismatch}; {cure}")
}
