//! The verdict on a drawn change of a type is what two real nodes do.

use std::hash::{DefaultHasher, Hash, Hasher};

use actor_testkit::{Network, seeds};
use serde_json::Value;

use super::{
    verdict,
    versions::{ALL, Version},
};

/// Returns `true` if each value of the old version gets through, and the new version can send such values, too. An old client
/// also has to read all that a new server can return.
async fn nodes_work_together(seed: u64, old: &Version, new: &Version) -> bool {
    let [old_node, new_node] = Network::seeded(seed).nodes().await;
    (old.serve)(&old_node);
    (new.serve)(&new_node);
    let Value::Array(values) = (old.samples)() else { panic!("{} has no list of samples", old.name) };
    // A new program decides when it sends what is new, so it sends what the old one could.
    let of_new: Vec<_> = values.iter().map(|value| as_json_of(new, value.clone())).collect();
    (old.call)(&old_node, &new_node, &values).await
        && (new.call)(&new_node, &old_node, &of_new).await
        && (old.fetch)(&old_node, &new_node).await
}

/// Writes a sample of another version as this one reads it from JSON.
fn as_json_of(version: &Version, mut value: Value) -> Value {
    let samples = (version.samples)();
    // The first variant has either name.
    if value == "Open" || value == "New" {
        return samples[0].clone();
    }
    // The content of `Paid` stands alone, or in a tuple.
    let own = samples.as_array().unwrap().iter().find_map(|sample| sample.get("Paid"));
    if let (Some(content), Some(own)) = (value.get_mut("Paid"), own) {
        *content = own.clone();
    }
    // Only one version refuses unknown fields in JSON. Nodes pass over them all the same.
    if version.name == "with_default"
        && let Some(fields) = value.as_object_mut()
    {
        fields.retain(|name, _| ["id", "name", "tags"].contains(&name.as_str()));
    }
    value
}

#[tokio::test(start_paused = true)]
async fn the_verdict_agrees_with_two_nodes() {
    let mut compatible = 0;
    let mut incompatible = 0;
    for seed in seeds(3000) {
        let mut hasher = DefaultHasher::new();
        seed.hash(&mut hasher);
        let drawn = hasher.finish() as usize;
        let first = drawn % ALL.len();
        let old = &ALL[first];
        // The versions of one type stand together, so most draws are small changes.
        let new = &ALL[(first + ALL.len() + drawn / ALL.len() % 11 - 5) % ALL.len()];
        let verdict = verdict(old.check, new.check);
        let works = nodes_work_together(seed, old, new).await;
        let suits_nodes = verdict.as_ref().err().is_none_or(|why| why.contains("although nodes can call each other"));
        assert_eq!(suits_nodes, works, "seed {seed}, from {} to {}: {verdict:?}", old.name, new.name);
        *if works { &mut compatible } else { &mut incompatible } += 1;
    }
    assert!(compatible > 20 && incompatible > 20, "{compatible} and {incompatible}");
}
