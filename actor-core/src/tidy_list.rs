//! Lists whose outdated items are removed when others are added.

/// Adds `item` to a list from which those that are no longer `needed` are removed, but only when it is full. Adding takes
/// constant time on average.
#[doc(hidden)]
pub fn push_and_tidy<T>(list: &mut Vec<T>, item: T, needed: fn(&T) -> bool) {
    if list.len() == list.capacity() {
        list.retain(needed);
        // Leave room for as many items as remain, so that the next pass over the list is that many pushes away.
        list.shrink_to(2 * list.len());
        list.reserve(list.len());
    }
    list.push(item);
}

#[cfg(all(test, not(loom)))]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn each_item_is_looked_at_a_few_times_and_outdated_ones_do_not_pile_up() {
        let looks = Cell::new(0);
        let mut list = Vec::new();
        for number in 0..100_000 {
            push_and_tidy(&mut list, (&looks, number % 10 == 0), |(looks, is_needed)| {
                looks.set(looks.get() + 1);
                *is_needed
            });
        }
        assert!(looks.get() <= 300_000 && list.len() <= 20_000, "{} looks, {} items", looks.get(), list.len());
    }
}
