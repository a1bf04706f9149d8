//! A stable sort whose algorithm is compiled once, for the lists that people read.
//!
//! The standard library compiles several kilobytes for each closure that orders a slice. This sort
//! pays with an indirect call for each comparison and with two indexes for each item, so lists
//! that grow with the number of records keep the standard sort.

use std::cmp::Ordering;

/// Has the result of [`slice::sort_by_key`].
pub fn sort_by_key<T, K: Ord>(items: &mut [T], key: impl Fn(&T) -> K) {
    sort_by(items, |one, other| key(one).cmp(&key(other)));
}

/// Has the result of [`slice::sort_by`].
pub fn sort_by<T>(items: &mut [T], compare: impl Fn(&T, &T) -> Ordering) {
    let mut targets = targets(items.len(), &|one, other| compare(&items[one], &items[other]));
    for index in 0..items.len() {
        // Each swap brings one item to its final index.
        while targets[index] != index {
            let target = targets[index];
            items.swap(index, target);
            targets.swap(index, target);
        }
    }
}

/// The index that each item has after the sort.
fn targets(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    let mut sources: Vec<usize> = (0..count).collect();
    sources.sort_by(|one, other| compare(*one, *other));
    let mut targets = vec![0; count];
    for (target, source) in sources.into_iter().enumerate() {
        targets[source] = target;
    }
    targets
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_is_that_of_the_standard_stable_sort() {
        let mut random = fastrand::Rng::with_seed(1);
        for count in 0..100 {
            let mut items: Vec<(u8, u32)> = (0..count).map(|id| (random.u8(..8), id)).collect();
            let mut expected = items.clone();
            expected.sort_by_key(|(key, _)| *key);
            sort_by_key(&mut items, |(key, _)| *key);
            assert_eq!(items, expected);
        }
    }
}
