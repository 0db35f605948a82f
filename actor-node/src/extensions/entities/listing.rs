//! Describes entities and their stores for tools.

use actor_entity::{EntityId, EntityReport, FailingPost};

use super::{placement::owner_of, table::Entities};
use crate::{
    node::{Inner, extension::Extension},
    snapshot::{EntitySnapshot, FailingPostSnapshot, Histogram, StoreSnapshot},
};

/// Describes the store of each type that this node hosts.
pub(crate) fn stores(inner: &Inner) -> Vec<StoreSnapshot> {
    let mut stores = Vec::new();
    for hosted in &*Entities::of(inner).hosts() {
        let report = hosted.host.store_report();
        stores.push(StoreSnapshot {
            entity_type: hosted.host.kind().into(),
            works: report.outage.is_none(),
            latency: Histogram::of(&report.latencies, report.seconds),
            errors: report.errors,
            last_error: report.last_error.or(report.outage).map(|error| error.to_string()).unwrap_or_default(),
            failing_posts: report.failing_posts.iter().map(describe_post).collect(),
        });
    }
    stores
}

/// Returns the loaded entities whose keys contain `text`. An entity with exactly that key comes first, and is listed
/// even if it is not loaded, provided that it would run here.
pub(crate) fn find_entities(inner: &Inner, text: &str, limit: usize) -> Vec<EntitySnapshot> {
    if limit == 0 {
        return Vec::new();
    }
    let mut found = Vec::new();
    for hosted in &*Entities::of(inner).hosts() {
        let id = EntityId::new(hosted.host.kind(), text);
        let loaded = hosted.host.search(text, limit);
        let is_loaded = loaded.first().is_some_and(|entity| entity.id == id);
        if !is_loaded && !text.is_empty() && owner_of(inner, &id).is_none_or(|owner| owner == inner.id) {
            found.push(EntitySnapshot { entity_type: id.kind().into(), key: text.into(), ..Default::default() });
        }
        found.extend(loaded.into_iter().map(describe));
    }
    found.sort_by_key(|entity| entity.key != text);
    found.truncate(limit);
    found
}

pub(crate) fn describe_post(post: &FailingPost) -> FailingPostSnapshot {
    FailingPostSnapshot {
        entity_type: post.sender.kind().into(),
        key: post.sender.key().into(),
        receiver: post.receiver.to_string(),
        method: post.method.to_string(),
        attempts: post.attempts,
        error: post.error.to_string(),
    }
}

fn describe(entity: EntityReport) -> EntitySnapshot {
    let (reminder, at) = entity.reminder.unzip();
    EntitySnapshot {
        entity_type: entity.id.kind().into(),
        key: entity.id.key().into(),
        loaded: true,
        bytes: entity.bytes,
        reminder: reminder.unwrap_or_default().into(),
        remind_at: at.map(|milliseconds| milliseconds as f64 / 1e3),
    }
}
