//! Compares an edited value with its original, to find the items that cannot have moved.

use std::collections::HashSet;
use std::ptr;

use crate::value::Json;

/// The arrays and objects of an edited value whose items have kept their positions. They are known
/// by their addresses, because paths can be long.
#[derive(Default)]
pub(super) struct Unmoved(HashSet<usize>);

impl Unmoved {
    pub(super) fn contains(&self, value: &Json) -> bool {
        self.0.contains(&ptr::from_ref(value).addr())
    }

    pub(super) fn compare(&mut self, original: &Json, edited: &Json) {
        let (pairs, count): (Vec<(&Json, &Json)>, usize) = match (original, edited) {
            (Json::Array(old), Json::Array(new)) => {
                (old.iter().zip(new).collect(), old.len().max(new.len()))
            }
            (Json::Object(old), Json::Object(new)) => {
                let pairs = old.iter().filter_map(|(name, item)| Some((item, new.get(&**name)?)));
                (pairs.collect(), old.len().max(new.len()))
            }
            _ => return,
        };
        if pairs.len() == count && is_edited_in_place(&pairs) {
            self.0.insert(ptr::from_ref(edited).addr());
        }
        for (old, new) in pairs {
            self.compare(old, new);
        }
    }
}

/// Whether at most one item has changed, which no other item equals before or after the change.
fn is_edited_in_place(pairs: &[(&Json, &Json)]) -> bool {
    let mut changed = pairs.iter().filter(|(old, new)| !is_same(old, new));
    let Some((before, after)) = changed.next() else { return true };
    let alike = pairs.iter().filter(|(old, _)| is_same(old, before) || is_same(old, after));
    changed.next().is_none() && alike.count() == 1
}

fn is_same(original: &Json, edited: &Json) -> bool {
    match (original, edited) {
        (Json::Null, Json::Null) => true,
        (Json::Bool(old), Json::Bool(new)) => old == new,
        (Json::Number(old), Json::Number(new)) | (Json::String(old), Json::String(new)) => {
            old == new
        }
        (Json::Array(old), Json::Array(new)) => {
            old.len() == new.len() && old.iter().zip(new).all(|(old, new)| is_same(old, new))
        }
        (Json::Object(old), Json::Object(new)) => {
            old.keys().eq(new.keys())
                && old.values().zip(new.values()).all(|(old, new)| is_same(old, new))
        }
        _ => false,
    }
}
