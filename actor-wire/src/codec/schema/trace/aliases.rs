//! Finds out which names of an enum belong to which variant. serde lists the aliases among the variants.

use std::collections::BTreeMap;

use crate::codec::{
    named::Piece,
    schema::{Quirk, Shape},
};

/// The variant that an enum's `Deserialize` has returned for each position and each name that it was given. A variant
/// is known only by a hash, so equal numbers stand for equal variants.
#[derive(Default)]
pub(super) struct Aliases {
    pub(super) names: &'static [&'static str],
    by_position: BTreeMap<usize, u64>,
    by_name: Vec<u64>,
}

impl Aliases {
    /// Notes the variant that the enum has returned for this position.
    pub(super) fn chosen(&mut self, position: usize, variant: u64) {
        self.by_position.insert(position, variant);
    }

    /// Notes the variant that the enum has returned for the next of its names. They are tried in order.
    pub(super) fn tried(&mut self, variant: u64) {
        self.by_name.push(variant);
    }

    /// Returns `true` if there are more names than variants. An enum with `#[serde(other)]` refuses no position, but reads
    /// several positions as one variant.
    pub(super) fn are_suspected(&self, shape: Option<&Shape>) -> bool {
        let Some(Shape::Enum(_, variants)) = shape else { return false };
        let mut last = self.by_position.values().rev();
        let repeats = last.next().is_some_and(|variant| last.next() == Some(variant));
        !self.by_position.is_empty() && (repeats || variants.len() < self.names.len())
    }

    /// Returns the next name to try.
    pub(super) fn untried(&self, shape: &Shape) -> Option<&'static str> {
        if self.are_suspected(Some(shape)) { self.names.get(self.by_name.len()).copied() } else { None }
    }

    /// Returns the variant of each name, and marks the names that `Serialize` has written in `samples`: those are the
    /// variants' own names, and not aliases. Returns nothing unless the variant of every name is known.
    pub(super) fn quirks(&self, samples: &[Vec<u8>]) -> Vec<Quirk> {
        let variants = self.names.iter().zip(&self.by_name).map(|(name, variant)| {
            let (position, _) = self.by_position.iter().find(|(_, known)| *known == variant)?;
            Some(Quirk::Variant(*position, name))
        });
        let variants: Option<Vec<_>> = variants.collect();
        let Some(mut quirks) = variants.filter(|all| all.len() == self.names.len()) else { return Vec::new() };
        let is_written = |name: &str| {
            samples.iter().any(|sample| {
                let mut rest = &sample[..];
                std::iter::from_fn(|| Piece::take(&mut rest)).any(|piece| piece == Piece::Text(name))
            })
        };
        quirks.extend(self.names.iter().filter(|name| is_written(name)).map(|name| Quirk::OwnName(name)));
        quirks
    }
}
