//! The users to whom ranges of producer ids belong.
//!
//! An id never changes its owner. An id without an owner may be used by anybody, so forgetting a
//! range never stops a producer.
//!
//! Beyond 10,000 ranges, the user with the most ranges loses its oldest. Ids that were assigned
//! before metadata version 5, or while the controller did not answer, have no owner.

use std::collections::HashMap;
use std::sync::Arc;

use thalweg_protocol::ProducerId;

/// The number of ranges that are remembered. A user needs one for each broker and every four
/// minutes in which it starts producers, unless no other block lies in between.
const RANGES_MAX: usize = 10_000;

/// Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ProducerOwners {
    /// In ascending order, without overlaps.
    ranges: Arc<Vec<OwnedRange>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct OwnedRange {
    pub(super) first: ProducerId,
    /// The first id after the range.
    pub(super) end: ProducerId,
    pub(super) user: Arc<str>,
}

impl ProducerOwners {
    pub(crate) fn owner(&self, id: ProducerId) -> Option<&str> {
        let range = self.ranges.get(self.ranges.partition_point(|range| range.end <= id))?;
        (range.first <= id).then_some(&*range.user)
    }

    /// The first id after all ranges.
    pub(super) fn end(&self) -> ProducerId {
        self.ranges.last().map_or(ProducerId::new(0), |range| range.end)
    }

    /// Adds a range that begins at or above [`end`](Self::end).
    pub(super) fn grant(&mut self, user: &str, first: ProducerId, end: ProducerId) {
        let ranges = Arc::make_mut(&mut self.ranges);
        match ranges.last_mut() {
            Some(last) if last.end == first && *last.user == *user => last.end = end,
            _ => ranges.push(OwnedRange { first, end, user: user.into() }),
        }
        if ranges.len() > RANGES_MAX
            && let Some(index) = next_to_forget(ranges)
        {
            ranges.remove(index);
        }
    }

    pub(super) fn ranges(&self) -> impl Iterator<Item = &OwnedRange> {
        self.ranges.iter()
    }
}

/// The index of the oldest range of the user who has the most, so that a user who requests ids
/// without end displaces only its own ranges.
fn next_to_forget(ranges: &[OwnedRange]) -> Option<usize> {
    let mut counts: HashMap<&str, usize> = HashMap::new();
    for range in ranges {
        *counts.entry(&*range.user).or_default() += 1;
    }
    let most = counts.values().max();
    ranges.iter().position(|range| counts.get(&*range.user) == most)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grant(owners: &mut ProducerOwners, user: &str, first: i64, end: i64) {
        let first = ProducerId::new(first);
        let end = ProducerId::new(end);
        owners.grant(user, first, end);
    }

    #[test]
    fn only_granted_ids_have_an_owner() {
        let mut owners = ProducerOwners::default();
        for (user, first, end) in [("a", 2, 4), ("a", 4, 5), ("b", 5, 6), ("b", 7, 8)] {
            grant(&mut owners, user, first, end);
        }
        let found: String =
            (-1..9).map(|id| owners.owner(ProducerId::new(id)).unwrap_or("-")).collect();
        assert_eq!(found, "---aaab-b-");
        assert_eq!(owners.ranges().count(), 3, "adjacent ranges of a user are merged");
    }

    #[test]
    fn greedy_user_displaces_only_its_own_ranges() {
        let mut owners = ProducerOwners::default();
        grant(&mut owners, "modest", 0, 1);
        for number in 1..=i64::try_from(RANGES_MAX).unwrap() {
            grant(&mut owners, "greedy", 2 * number, 2 * number + 1);
        }
        let found = [0, 2, 4].map(|id| owners.owner(ProducerId::new(id)));
        assert_eq!(found, [Some("modest"), None, Some("greedy")]);
        assert_eq!(owners.ranges().count(), RANGES_MAX);
    }
}
