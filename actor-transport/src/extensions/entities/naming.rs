//! Tells a peer the names of the entities that a message refers to.

use std::collections::BTreeMap;

use actor_core::EntityNames;

use super::{
    names::look_up_name,
    search::Whereabouts,
    table::{Introduced, table_name},
};
use crate::{
    node::{PeerLink, actors::lent::KeepAlive, calls::passing::Passed},
    protocol::{ADDRESS_LENGTH_MAX, feature::ENTITY_NAMES},
};

/// A peer with the default limits closes the connection after so many introductions in a second.
const INTRODUCTIONS_MAX: usize = 10_000;

/// Takes the references to entities out of `references`, and adds their names to `names`, which follow the message. A
/// peer that may not expect them there is sent introductions instead.
///
/// # Errors
/// If the peer takes only introductions, and there are too many.
pub(crate) fn name_entities(
    link: &PeerLink,
    references: &mut Vec<Passed>,
    names: &mut EntityNames,
) -> Result<(), Box<str>> {
    // Entities are named, and never lent.
    let named = references.extract_if(.., |passed| matches!(passed, Passed::Actor { id, .. } if id.is_entity()));
    let known = named.filter_map(|passed| match passed {
        Passed::Actor { id, keep: Some(KeepAlive::Routed(kept)) } => {
            Some((id.node(), kept.downcast::<Whereabouts>().ok()?.id.clone()))
        }
        _ => None,
    });
    let entities: BTreeMap<_, _> = known.collect();
    if entities.is_empty() {
        return Ok(());
    }
    let appends = match link.features() {
        Some(features) => features & ENTITY_NAMES != 0,
        // The peer's version is not known yet, so names are appended only if introductions cannot carry them. An older
        // peer then refuses the message, instead of getting references that do not work.
        None => {
            entities.values().any(|id| look_up_name(id).len() > ADDRESS_LENGTH_MAX)
                || !link.state::<Introduced>().has_early_room(entities.len())
        }
    };
    if appends {
        for (node, id) in &entities {
            names.insert(*node, &table_name(id));
        }
    } else if entities.len() > INTRODUCTIONS_MAX {
        let peer = link.peer();
        return Err(format!(
            "node {peer} is of an older release, and takes at most {INTRODUCTIONS_MAX} references to entities at once"
        )
        .into());
    } else {
        for (node, id) in entities {
            link.with(|session| session.introduce(node, &[look_up_name(&id)]));
        }
    }
    Ok(())
}
