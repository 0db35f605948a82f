//! Sorting for cold code. The standard library's sort takes long to compile, and is compiled again for each closure.

use std::cmp::Ordering;

/// Sorts the items by a key. Equal ones keep their order.
pub fn sort_by_key<T, K: Ord>(items: &mut [T], key: impl Fn(&T) -> K) {
    sort_by(items, |one, other| key(one).cmp(&key(other)));
}

/// Sorts the items. Equal ones keep their order.
pub fn sort_by<T>(items: &mut [T], compare: impl Fn(&T, &T) -> Ordering) {
    let swaps = swaps(items.len(), &|one, other| compare(&items[one], &items[other]));
    for (place, other) in swaps.into_iter().enumerate() {
        items.swap(place, other);
    }
}

/// Returns for each position the one to swap it with. The swaps sort the items if they are made from first to last.
#[inline(never)]
fn swaps(length: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    let mut from: Vec<_> = (0..length).collect();
    from.sort_unstable_by(|one, other| compare(*one, *other).then(one.cmp(other)));
    for place in 0..length {
        // If the wanted item stood before this position, an earlier swap has moved it. This follows it there.
        while from[place] < place {
            from[place] = from[from[place]];
        }
    }
    from
}

#[cfg(test)]
mod tests {
    #[test]
    fn any_order_is_sorted_as_by_the_standard_library() {
        // All lists of six keys below four, each with its place.
        for seed in 0..4_usize.pow(6) {
            let mut items: Vec<_> = (0..6).map(|place| (seed >> (2 * place) & 3, place)).collect();
            let mut expected = items.clone();
            expected.sort_by_key(|(key, _)| *key);
            super::sort_by_key(&mut items, |(key, _)| *key);
            assert_eq!(items, expected);
        }
    }
}
