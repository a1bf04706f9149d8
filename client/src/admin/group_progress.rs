//! How a group reads, as its coordinator has watched it.

use std::time::Duration;

use thalweg_protocol::native::{DescribedPartitionProgress, GroupUsage};
use thalweg_protocol::{PartitionIndex, TopicId};

/// How a group reads, as its coordinator has watched it since it took over the group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupProgress {
    /// The purpose of a classic group, such as `consumer` or `connect`; empty for other groups.
    pub protocol_type: String,
    /// The topics to which members subscribe, and which do not exist.
    pub missing_topics: Vec<String>,
    /// The usual time that a record waits for its commit; `None` until the group has shown it.
    pub commit_interval: Option<Duration>,
    /// The age up to which uncommitted records are normal for this group.
    pub delay_limit: Duration,
    /// The time for which the group has had no reader; `None` while it has a reader.
    pub absent_for: Option<Duration>,
    /// The usual time between two runs, while the group keeps to a schedule.
    pub usual_pause: Option<Duration>,
    /// The time since the last commit, delivery or acknowledgement of a reader that is no member;
    /// `None` if the group has had a member since.
    pub direct_age: Option<Duration>,
    /// The times in a row that all members were replaced without progress; 0 below three.
    pub restarts: u32,
    /// The time from the first to the last of these restarts.
    pub restarting_for: Duration,
    /// The steady growth of the lag in records an hour, which may be 0 or negative; `None` while it
    /// is not known.
    pub growth_per_hour: Option<i64>,
    /// The records that have arrived in partitions without an offset since the members joined.
    pub uncommitted_records: u64,
    /// The partitions that the group reads, without its former topics.
    pub partitions: Vec<PartitionProgress>,
}

/// How a group reads one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PartitionProgress {
    /// The topic's id.
    pub topic: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// The lag. Without an offset, it counts only the records that have certainly arrived after the
    /// reader began, and is `None` if there are none or the group has never committed.
    pub lag_records: Option<u64>,
    /// The age of the oldest of these records.
    pub lag_age: Option<Duration>,
    /// The time from the arrival of records to their commit, by the coordinator's clock.
    pub delay: Option<Duration>,
    /// The time without progress, if it is too long for this group.
    pub stuck_for: Option<Duration>,
    /// The recent writes, in records an hour.
    pub written_per_hour: u64,
}

impl GroupProgress {
    pub(super) fn of(usage: &GroupUsage) -> Option<Self> {
        let it = usage.progress.as_ref()?;
        Some(Self {
            protocol_type: usage.protocol_type.clone(),
            missing_topics: usage.missing_topics.clone(),
            commit_interval: it.commit_interval_ms.map(Duration::from_millis),
            delay_limit: Duration::from_millis(it.delay_limit_ms),
            absent_for: it.absent_ms.map(Duration::from_millis),
            usual_pause: it.usual_pause_ms.map(Duration::from_millis),
            direct_age: it.direct_age_ms.map(Duration::from_millis),
            restarts: it.restarts,
            restarting_for: Duration::from_millis(it.restarting_ms),
            growth_per_hour: it.growth_per_hour,
            uncommitted_records: it.uncommitted_records,
            partitions: it.partitions.iter().map(PartitionProgress::of).collect(),
        })
    }
}

impl PartitionProgress {
    fn of(it: &DescribedPartitionProgress) -> Self {
        Self {
            topic: it.topic,
            partition: it.partition,
            lag_records: it.lag_records,
            lag_age: it.lag_ms.map(Duration::from_millis),
            delay: it.delay_ms.map(Duration::from_millis),
            stuck_for: it.stuck_ms.map(Duration::from_millis),
            written_per_hour: it.written_per_hour,
        }
    }
}
