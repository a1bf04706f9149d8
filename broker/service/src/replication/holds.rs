//! Ends the holds and leases of merges whose command has stopped, so that producers can write and
//! consumers can join again.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_cluster::request::ChangeMerge;
use thalweg_cluster::{Image, MergeChange, TopicMerge};
use tokio::time::Instant;

/// Java's producer gives a record up after two minutes.
const HOLD_MAX: Duration = Duration::from_secs(90);

/// The times since which this broker knows the current holds and leases, by their numbers.
#[derive(Debug, Default)]
pub(super) struct HoldAges(BTreeMap<u64, Instant>);

impl HoldAges {
    /// The requests that release the holds and leases which have lasted too long.
    pub(super) fn overdue(&mut self, image: &Image, now: Instant) -> Vec<ChangeMerge> {
        let merges = image.trash().filter_map(|(topic, trashed)| Some((topic.id, trashed.merge?)));
        let releases = merges.flat_map(|(topic, TopicMerge { newer, hold, lease, .. })| {
            hold.into_iter().chain(lease).map(move |hold| {
                let change = MergeChange::Release { hold };
                (hold, ChangeMerge { topic, newer, change, validate_only: false })
            })
        });
        self.select(releases.collect(), now)
    }

    /// The values of the overdue holds among all current holds.
    fn select<T>(&mut self, mut holds: BTreeMap<u64, T>, now: Instant) -> Vec<T> {
        self.0.retain(|hold, _| holds.contains_key(hold));
        holds.retain(|hold, _| now >= *self.0.entry(*hold).or_insert(now) + HOLD_MAX);
        holds.into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_hold_has_its_own_time() {
        let start = Instant::now();
        let mut ages = HoldAges::default();
        let mut overdue = |holds: &[u64], seconds| {
            let holds = holds.iter().map(|hold| (*hold, *hold)).collect();
            ages.select(holds, start + Duration::from_secs(seconds))
        };
        assert!(overdue(&[1], 0).is_empty());
        assert!(overdue(&[1, 2], 89).is_empty());
        assert_eq!(overdue(&[1, 2], 90), [1]);
        assert_eq!(overdue(&[2, 3], 179), [2]);
    }
}
