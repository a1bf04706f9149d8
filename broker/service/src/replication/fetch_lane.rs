//! Spreads the partitions that a broker follows on one leader over several lanes. Each lane has its
//! own fetcher, session and connection, so that the lanes use different cores on both brokers.
//!
//! Invariant: while a broker runs, it fetches a partition from a given leader in one lane only. The
//! leader relies on the order of a follower's fetches and reports, and lanes overtake each other.

use thalweg_protocol::TopicPartition;

/// The lane is the highest byte of a session's number.
const SESSION_BITS: u32 = 56;

/// The most lanes without a setting: enough for a link of 40 Gbit/s.
const AUTOMATIC_LANES_MAX: usize = 4;

/// A lane receives in one task and appends in another.
const CORES_PER_LANE: usize = 2;

/// Divided among the other brokers, because a leader limits its sessions and connections.
const ALL_LANES_MAX: usize = 128;

/// One of the lanes between a follower's broker and a leader's broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FetchLane(u8);

impl FetchLane {
    pub const FIRST: Self = Self(0);
    pub(super) const LAST: Self = Self(u8::MAX);

    /// The lane of a partition among `count` lanes.
    pub(super) fn of_partition(topic_partition: TopicPartition, count: u8) -> Self {
        // A leader often has every second or third partition, so a remainder would not spread them.
        const GOLDEN_RATIO: u32 = 0x9E37_79B9;
        // Fibonacci hashing: the product is a fraction of 2^32, which is scaled to `count`.
        let [.., topic] = *topic_partition.topic.as_bytes();
        let number = topic_partition.partition.get().cast_unsigned().wrapping_add(topic.into());
        let fraction = u64::from(number.wrapping_mul(GOLDEN_RATIO));
        Self(u8::try_from((fraction * u64::from(count)) >> u32::BITS).unwrap_or_default())
    }

    pub(super) const fn of_session(session: u64) -> Self {
        Self((session >> SESSION_BITS) as u8)
    }

    pub(super) fn first_session(self) -> u64 {
        (u64::from(self.0) << SESSION_BITS) + 1
    }
}

/// Decides how many lanes lead to one broker.
#[derive(Clone, Copy, Debug)]
pub(super) struct LanePolicy {
    /// The setting `replica_fetchers`; 0 follows the cores.
    pub(super) configured: u32,
    pub(super) cores: usize,
}

impl LanePolicy {
    /// Many leaders keep the cores busy with one lane each, and fewer lanes need fewer messages.
    pub(super) fn count(self, brokers: usize) -> u8 {
        let leaders = brokers.saturating_sub(1).max(1);
        let wanted = match self.configured {
            0 => (self.cores / CORES_PER_LANE / leaders).min(AUTOMATIC_LANES_MAX),
            configured => configured as usize,
        };
        u8::try_from(wanted.min(ALL_LANES_MAX / leaders).max(1)).unwrap_or(1)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use thalweg_protocol::{PartitionIndex, TopicId};

    use super::*;

    #[test]
    fn lanes_follow_cores_brokers_and_setting() {
        let count = |configured, cores, brokers| LanePolicy { configured, cores }.count(brokers);
        assert_eq!([2, 8, 32].map(|cores| count(0, cores, 3)), [1, 2, 4]);
        assert_eq!([1, 9, 100].map(|brokers| count(0, 32, brokers)), [4, 2, 1]);
        assert_eq!([3, 60, 200].map(|brokers| count(8, 2, brokers)), [8, 2, 1]);
    }

    #[test]
    fn partitions_of_one_leader_use_all_lanes() {
        let topic = TopicId::from_bytes([7; 16]);
        for brokers in 1..=6 {
            let led = (0..12).map(|index| PartitionIndex::new(index * brokers));
            let lane = |index| FetchLane::of_partition(TopicPartition::new(topic, index), 4);
            let lanes: BTreeSet<_> = led.map(lane).collect();
            assert_eq!(lanes, (0..4).map(FetchLane).collect(), "{brokers} brokers");
        }
    }
}
