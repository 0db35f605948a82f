//! Tells a peer the names of the entities that a message refers to.

use actor_core::EntityNames;

use super::{search::Whereabouts, table::table_name};
use crate::{actors::lent::KeepAlive, message::passing::Passed};

/// Takes the references to entities out of `references`, and adds their names to `names`, which follow the message.
pub(crate) fn name_entities(references: &mut Vec<Passed>, names: &mut EntityNames) {
    // Entities are named, and never lent.
    for passed in references.extract_if(.., |passed| matches!(passed, Passed::Actor { id, .. } if id.is_entity())) {
        if let Passed::Actor { id, keep: Some(KeepAlive::Routed(kept)) } = passed
            && let Some(whereabouts) = kept.downcast_ref::<Whereabouts>()
        {
            names.insert(id.node(), &table_name(&whereabouts.id));
        }
    }
}
