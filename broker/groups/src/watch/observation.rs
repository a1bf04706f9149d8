//! The state of a group and of its logs at one moment.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use thalweg_progress::GroupPosition;
use thalweg_protocol::{GroupEpoch, Offset, TimestampMs, TopicPartition};
use thalweg_runtime::Monotonic;

/// The signs of a group's readers that its shard has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupReaders {
    pub members: Vec<Arc<str>>,
    /// The member that owns each partition. May be empty unless the group has several members.
    pub owners: BTreeMap<TopicPartition, Arc<str>>,
    /// Also shows a member that has come and gone between two observations.
    pub epoch: GroupEpoch,
    /// The last commit, delivery or acknowledgement of a direct reader, if no member has been there
    /// since.
    pub direct_time: Option<TimestampMs>,
    /// The time of the last member or commit; `None` while the group has members.
    pub unused_since: Option<TimestampMs>,
    /// Whether the group was loaded with its shard, so that it may have had habits before.
    pub was_loaded: bool,
    /// The partitions without a commit in which a member begins at the log start.
    pub unread: BTreeSet<TopicPartition>,
}

impl GroupReaders {
    /// The readers of a group that does not exist.
    pub const NONE: Self = Self {
        members: Vec::new(),
        owners: BTreeMap::new(),
        epoch: GroupEpoch::new(0),
        direct_time: None,
        unused_since: None,
        was_loaded: false,
        unread: BTreeSet::new(),
    };
}

#[derive(Clone, Copy, Debug)]
pub struct GroupObservation<'a> {
    pub now: Monotonic,
    pub wall: TimestampMs,
    pub readers: &'a GroupReaders,
    pub partitions: &'a [ObservedPartition],
}

#[derive(Clone, Copy, Debug)]
pub struct ObservedPartition {
    pub partition: TopicPartition,
    pub committed: Offset,
    /// The time of the last commit, also of an unchanged offset. For a queue, the time at which it
    /// last finished a job in any partition.
    pub commit_time: TimestampMs,
    /// `None` while the ends of the log are not known.
    pub position: Option<GroupPosition>,
    /// The timestamp of the record at the position.
    pub next_time: Option<TimestampMs>,
    /// For a queue, its ready jobs.
    pub ready: Option<u64>,
}

impl GroupObservation<'_> {
    pub(super) fn is_queue(&self) -> bool {
        self.partitions.iter().any(|partition| partition.ready.is_some())
    }

    /// Whether the group has an offset in any partition.
    pub(super) fn has_offsets(&self) -> bool {
        self.partitions.iter().any(ObservedPartition::has_offset)
    }

    pub(super) fn age(&self, time: TimestampMs) -> Duration {
        Duration::from_millis(self.wall.since(time).max(0).unsigned_abs())
    }

    /// The time since the last commit in any partition.
    pub(super) fn commit_age(&self) -> Option<Duration> {
        self.partitions.iter().map(|it| it.commit_time).max().map(|time| self.age(time))
    }

    pub(super) fn direct_age(&self) -> Option<Duration> {
        self.readers.direct_time.map(|time| self.age(time))
    }
}

impl ObservedPartition {
    /// A queue always knows where it continues.
    pub(super) fn has_offset(&self) -> bool {
        self.ready.is_some() || self.committed >= Offset::ZERO
    }

    pub(super) fn has_empty_log(&self) -> bool {
        self.position.is_some_and(|position| position.high_watermark == position.log_start)
    }

    /// The offset after the last record that a reader can get.
    pub(super) fn end(&self) -> Option<Offset> {
        let position = self.position?;
        // The lag of a queue leaves out its finished jobs.
        let is_queue = self.ready.is_some();
        let records_end = position.next_offset().plus(position.lag_records);
        Some(if is_queue { records_end.max(position.high_watermark) } else { records_end })
    }
}
