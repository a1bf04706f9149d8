//! Decides which batches of a fetch response an application may see.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::header::BatchHeader;
use crate::{AbortedTransaction, ProducerId};

/// Skips control batches, and the batches of aborted transactions. Create one filter for each fetch
/// response, and show it every batch in order.
#[derive(Clone, Debug, Default)]
pub struct AbortFilter {
    /// The transactions that have not begun yet; the next one is last.
    ahead: Vec<AbortedTransaction>,
    /// The producers whose current transaction is aborted.
    aborted: BTreeSet<ProducerId>,
}

impl AbortFilter {
    /// A filter for the aborted transactions that the response lists, in any order.
    pub fn new(aborted: impl IntoIterator<Item = AbortedTransaction>) -> Self {
        let mut ahead: Vec<_> = aborted.into_iter().collect();
        ahead.sort_unstable_by_key(|transaction| Reverse(transaction.first_offset));
        Self { ahead, aborted: BTreeSet::new() }
    }

    /// Whether the records of this batch are for the application.
    pub fn admits(&mut self, header: &BatchHeader) -> bool {
        let last_offset = header.last_offset();
        while let Some(next) = self.ahead.last().filter(|next| next.first_offset <= last_offset) {
            self.aborted.insert(next.producer);
            self.ahead.pop();
        }
        if header.attributes.is_control() {
            self.aborted.remove(&header.producer);
            return false;
        }
        !(header.attributes.is_transactional() && self.aborted.contains(&header.producer))
    }
}

#[cfg(test)]
mod tests {
    use super::super::attributes::Attributes;
    use super::super::rewriter::offsets_only;
    use super::*;
    use crate::{LeaderEpoch, Offset};

    /// Returns the offsets that pass. Each letter of `log` is a batch with one offset: `a` and `b`
    /// are transactional, `A` and `B` are their markers, and `p` is a plain batch of producer `a`.
    fn admitted(log: &str, from: i64, aborted: &[(char, i64)]) -> Vec<i64> {
        let id = |letter: char| ProducerId::new(i64::from(letter.eq_ignore_ascii_case(&'b')));
        let mut filter = AbortFilter::new(aborted.iter().map(|&(letter, first)| {
            AbortedTransaction { producer: id(letter), first_offset: Offset::new(first) }
        }));
        let admits = |&(offset, letter): &(i64, char)| {
            let attributes = match letter {
                'p' => Attributes::default(),
                'a' | 'b' => Attributes::default().with_transactional(),
                _ => Attributes::default().with_transactional().with_control(),
            };
            let (header, _) = offsets_only(Offset::new(offset), 0, LeaderEpoch::FIRST, attributes);
            filter.admits(&BatchHeader { producer: id(letter), attributes, ..header })
        };
        (from..).zip(log.chars()).filter(admits).map(|(offset, _)| offset).collect()
    }

    #[test]
    fn markers_of_transactions_are_skipped() {
        assert_eq!(admitted("abAB", 0, &[]), [0, 1]);
    }

    #[test]
    fn aborted_transaction_ends_at_its_marker() {
        assert_eq!(admitted("aAabpaAaBA", 0, &[('a', 2)]), [0, 3, 4, 7]);
        assert_eq!(admitted("aAbaBAaA", 0, &[('a', 6), ('b', 2), ('a', 0)]), [3]);
    }

    #[test]
    fn aborted_transaction_may_begin_before_the_response() {
        assert_eq!(admitted("abAa", 10, &[('a', 4)]), [11, 13]);
    }
}
