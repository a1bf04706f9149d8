//! Compares two versions of a map without visiting the subtrees that they share.

use std::cmp::Ordering;
use std::{iter, ptr};

use super::{LARGER, Node, SMALLER, SharedMap};

/// A key whose value differs between two versions of a map. At least one of them has the key.
pub(crate) struct ChangedKey<'a, K, V> {
    pub(crate) key: &'a K,
    pub(crate) old: Option<&'a V>,
    pub(crate) new: Option<&'a V>,
}

/// The parts of a map that are not compared yet. The part with the smallest keys is the last.
struct Remainder<'a, K, V>(Vec<Part<'a, K, V>>);

struct Part<'a, K, V> {
    node: &'a Node<K, V>,
    /// The height of the node's tree, or 0 if the part is only the node's own entry.
    height: u8,
}

impl<K: Ord, V: PartialEq> SharedMap<K, V> {
    /// Each key whose value differs, with its value in `old` and here, in the order of the keys.
    pub(crate) fn differences<'a>(
        &'a self,
        old: &'a Self,
    ) -> impl Iterator<Item = ChangedKey<'a, K, V>> {
        let mut old = Remainder::of(old);
        let mut new = Remainder::of(self);
        let unshared = iter::from_fn(move || {
            let order = skip_shared(&mut old, &mut new)?;
            let before = old.0.pop_if(|_| order.is_le()).map(|part| part.node);
            let after = new.0.pop_if(|_| order.is_ge()).map(|part| part.node);
            let key = &before.or(after)?.key;
            Some(ChangedKey {
                key,
                old: before.map(|node| &node.value),
                new: after.map(|node| &node.value),
            })
        });
        unshared.filter(|changed| changed.old != changed.new)
    }
}

/// Advances to the next single entries, and compares their keys. `None` at the end of both maps.
fn skip_shared<'a, K: Ord, V>(
    old: &mut Remainder<'a, K, V>,
    new: &mut Remainder<'a, K, V>,
) -> Option<Ordering> {
    loop {
        match (old.0.last(), new.0.last()) {
            _ if old.next_height() > new.next_height() => old.split_next(),
            _ if old.next_height() < new.next_height() => new.split_next(),
            (None, None) => return None,
            (Some(_), None) => return Some(Ordering::Less),
            (None, Some(_)) => return Some(Ordering::Greater),
            (Some(before), Some(after)) if ptr::eq(before.node, after.node) => {
                old.0.pop();
                new.0.pop();
            }
            (Some(before), Some(after)) if before.height == 0 => {
                return Some(before.node.key.cmp(&after.node.key));
            }
            (Some(_), Some(_)) => {
                old.split_next();
                new.split_next();
            }
        }
    }
}

impl<'a, K, V> Remainder<'a, K, V> {
    fn of(map: &'a SharedMap<K, V>) -> Self {
        let mut remainder = Self(Vec::new());
        remainder.push_tree(map);
        remainder
    }

    fn push_tree(&mut self, tree: &'a SharedMap<K, V>) {
        self.0.extend(tree.0.as_deref().map(|node| Part { node, height: node.height }));
    }

    fn next_height(&self) -> u8 {
        self.0.last().map_or(0, |part| part.height)
    }

    /// Replaces the next part, a tree, with its entry and its two subtrees.
    fn split_next(&mut self) {
        let Some(Part { node, .. }) = self.0.pop() else { return };
        self.push_tree(node.child(LARGER));
        self.0.push(Part { node, height: 0 });
        self.push_tree(node.child(SMALLER));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differences_equal_a_comparison_of_all_keys() {
        let mut rng = fastrand::Rng::with_seed(1);
        let mut map = SharedMap::default();
        let mut versions = vec![map.clone()];
        for _ in 0..1_000 {
            map.update(rng.u8(..60), |_| rng.u8(..3).checked_sub(1));
            let age = rng.usize(..30).min(versions.len() - 1);
            let old = &versions[versions.len() - 1 - age];
            let all = (0..60_u8).map(|key| (key, old.get(&key), map.get(&key)));
            let expected = all.filter(|(_, before, after)| before != after);
            let found =
                map.differences(old).map(|changed| (*changed.key, changed.old, changed.new));
            assert!(found.eq(expected), "{old:?} {map:?}");
            versions.push(map.clone());
        }
    }

    #[test]
    fn one_change_compares_few_entries() {
        // This value differs from itself, so each compared entry is returned.
        let value = Some(f32::NAN);
        let mut old = SharedMap::default();
        for key in 0..5_000 {
            old.update(2 * key, |_| value);
        }
        for key in (0..10_000).step_by(37) {
            let mut new = old.clone();
            new.update(key, |found| found.xor(value));
            let compared = new.differences(&old).count();
            assert!((1..50).contains(&compared), "{compared} entries for key {key}");
        }
    }
}
