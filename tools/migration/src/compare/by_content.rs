//! Looks up the records of one log in another log, whatever their offsets.

use std::collections::HashMap;
use std::ops::Range;

use thalweg_protocol::Offset;

use super::digest::Digest;

/// The wanted records that the other log has not shown yet. The caller limits their number.
#[derive(Debug, Default)]
pub(crate) struct ByContent {
    /// By hash, the offsets from the first to the last wanted record with that hash.
    wanted: HashMap<u64, Range<Offset>>,
}

impl ByContent {
    /// Takes the wanted records in the order of their offsets.
    pub(crate) fn want(&mut self, digest: Digest) {
        let offsets = self.wanted.entry(digest.hash).or_insert(digest.offset..digest.offset);
        offsets.end = digest.offset.next();
    }

    /// Takes a record of the other log. If records like it are wanted, returns their offsets, and
    /// wants them no longer.
    pub(crate) fn find(&mut self, digest: Digest) -> Option<Range<Offset>> {
        self.wanted.remove(&digest.hash)
    }

    /// The number of different contents.
    pub(crate) fn len(&self) -> usize {
        self.wanted.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.wanted.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest(offset: i64, hash: u64) -> Digest {
        Digest { offset: Offset::new(offset), key: None, hash, is_tombstone: false }
    }

    #[test]
    fn equal_records_are_found_together_and_once() {
        let mut contents = ByContent::default();
        for (offset, hash) in [(3, 7), (4, 8), (5, 7)] {
            contents.want(digest(offset, hash));
        }
        assert_eq!(contents.find(digest(3, 9)), None);
        assert_eq!(contents.find(digest(40, 7)), Some(Offset::new(3)..Offset::new(6)));
        assert_eq!(contents.find(digest(41, 7)), None);
        assert_eq!(contents.len(), 1);
    }
}
