//! Notices that producers keep sending batches which their topics refuse. No retry helps such a
//! batch. Some producers split it, but many only log the error, so its records go missing
//! unnoticed. Pure: the caller passes the time in.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_protocol::{ErrorCode, TopicPartition};
use thalweg_runtime::Monotonic;

/// The errors that a setting of the topic can cause. The alert `ThalwegWritesRefused` has the same
/// list.
pub(super) const REFUSAL_CODES: [ErrorCode; 3] =
    [ErrorCode::BatchTooLarge, ErrorCode::InvalidRecord, ErrorCode::InvalidTimestamp];

/// Refusals are reported once they have gone on for this long, so a single mistake is not.
const LASTING_MIN: Duration = Duration::from_mins(1);

/// Refusals have ended after this time without a further refusal.
const QUIET_MIN: Duration = Duration::from_mins(5);

/// The most partitions that are remembered.
const PARTITIONS_MAX: usize = 1_000;

#[derive(Clone, Debug)]
pub(in crate::api) struct RefusedBatch {
    pub topic_partition: TopicPartition,
    pub client_id: Box<str>,
    /// The message that the producer got.
    pub message: String,
    pub at: Monotonic,
}

/// Refusals that have gone on for some time, and have not ended.
#[derive(Debug)]
pub(in crate::api) struct LastingRefusals {
    pub partitions: Vec<TopicPartition>,
    pub latest: RefusedBatch,
}

#[derive(Debug, Default)]
pub(super) struct RefusedWrites {
    /// The first refusal after the last quiet time.
    began: Monotonic,
    latest: Option<RefusedBatch>,
    /// The time of the latest refusal in each partition.
    partitions: BTreeMap<TopicPartition, Monotonic>,
}

impl RefusedWrites {
    pub(super) fn add(&mut self, batch: RefusedBatch) {
        if self.latest.as_ref().is_none_or(|latest| batch.at.since(latest.at) >= QUIET_MIN) {
            self.began = batch.at;
        }
        self.partitions.insert(batch.topic_partition, batch.at);
        if self.partitions.len() > PARTITIONS_MAX
            && let Some((&oldest, _)) = self.partitions.iter().min_by_key(|(_, at)| **at)
        {
            self.partitions.remove(&oldest);
        }
        self.latest = Some(batch);
    }

    pub(super) fn lasting(&self, now: Monotonic) -> Option<LastingRefusals> {
        let is_recent = |at: Monotonic| now.since(at) < QUIET_MIN;
        let latest = self.latest.as_ref()?;
        let is_lasting = is_recent(latest.at) && latest.at.since(self.began) >= LASTING_MIN;
        let recent = self.partitions.iter().filter(|(_, at)| is_recent(**at));
        is_lasting.then(|| LastingRefusals {
            partitions: recent.map(|(topic_partition, _)| *topic_partition).collect(),
            latest: latest.clone(),
        })
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::{PartitionIndex, TopicId};

    use super::*;

    fn at(seconds: u64) -> Monotonic {
        Monotonic::new(Duration::from_secs(seconds))
    }

    /// The partitions that are reported at the second `now`, after refusals that are given by their
    /// partition and their second.
    fn reported(refusals: &[(i32, u64)], now: u64) -> Vec<i32> {
        let mut writes = RefusedWrites::default();
        for &(partition, seconds) in refusals {
            writes.add(RefusedBatch {
                topic_partition: TopicPartition::new(TopicId::NONE, PartitionIndex::new(partition)),
                client_id: "shop".into(),
                message: String::new(),
                at: at(seconds),
            });
        }
        let partitions = writes.lasting(at(now)).map_or_default(|it| it.partitions);
        partitions.iter().map(|it| it.partition.get()).collect()
    }

    #[test]
    fn short_and_rare_mistakes_are_not_reported() {
        assert!(reported(&[(0, 100)], 200).is_empty());
        assert!(reported(&[(0, 100), (1, 130), (0, 159)], 200).is_empty());
        assert!(reported(&[(0, 100), (0, 400), (0, 700)], 700).is_empty());
    }

    #[test]
    fn lasting_refusals_are_reported_until_they_end() {
        let refusals = [(0, 100), (1, 160)];
        assert_eq!(reported(&refusals, 160), [0, 1]);
        assert_eq!(reported(&refusals, 400), [1]);
        assert!(reported(&refusals, 460).is_empty());
    }

    #[test]
    fn newest_partitions_are_remembered() {
        let mut refusals: Vec<_> = (0..2_000).map(|partition| (partition, 0)).collect();
        refusals.push((5_000, 60));
        let partitions = reported(&refusals, 60);
        assert_eq!(partitions.len(), PARTITIONS_MAX);
        assert_eq!(partitions.last(), Some(&5_000));
    }
}
