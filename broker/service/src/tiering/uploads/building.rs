//! The two accesses of uploads to a log: observing it, and building an object. Both may block on
//! the disk.
//!
//! The records below the *uploadable end* are synced, committed and outside of open transactions.
//! For offsets that no replica has, the object is a [lost range](crate::tiering::losses).

use std::ops::Range;

use thalweg_partition::Partition;
use thalweg_protocol::{DirectoryId, LeaderEpoch, Offset, TopicName, TopicPartition};
use thalweg_storage::object::{
    BuiltObject, ObjectLimits, ObjectList, ObjectRequest, PendingMarker, Thinning,
};
use thalweg_storage::{Head, ReadError};

use crate::tiering::led::{Led, leads_exactly};

/// The state of a partition that this broker leads.
#[derive(Clone, Debug)]
pub struct UploadFacts {
    pub partition: TopicPartition,
    pub directory: DirectoryId,
    pub epoch: LeaderEpoch,
    pub head: Head,
    pub pending_markers: Vec<PendingMarker>,
    /// The records that its objects leave out.
    pub thinning: Thinning,
    /// False if the topic has stopped its uploads.
    pub is_enabled: bool,
    pub local_start: Offset,
    pub uploadable_end: Offset,
    pub high_watermark: Offset,
    /// The size of the records from the remote end to the uploadable end.
    pub uploadable_bytes: u64,
    /// The size of all records from the remote end on.
    pub backlog_bytes: u64,
    /// See [`Partition::slack_bytes`].
    pub slack_bytes: u64,
}

impl UploadFacts {
    /// `None` until the partition has a head.
    pub fn of(led: &Led) -> Option<Self> {
        let facts = Self::without_sizes(led)?;
        let reader = led.partition.reader();
        let backlog_bytes = reader.bytes_from(facts.head.remote_end);
        let uploadable_bytes =
            backlog_bytes.saturating_sub(reader.bytes_from(facts.uploadable_end));
        Some(Self { uploadable_bytes, backlog_bytes, ..facts })
    }

    /// Like [`of`](Self::of), but never uses the disk. Both sizes are 0.
    pub(crate) fn without_sizes(led: &Led) -> Option<Self> {
        Some(Self {
            partition: led.partition.topic_partition(),
            directory: led.directory(),
            epoch: led.epoch,
            head: led.head?,
            pending_markers: led.pending_markers.clone(),
            thinning: led.thinning.clone(),
            is_enabled: led.settings.uploads,
            uploadable_end: led.partition.uploadable_end(),
            local_start: led.partition.reader().local_start(),
            high_watermark: led.partition.high_watermark(),
            uploadable_bytes: 0,
            backlog_bytes: 0,
            slack_bytes: led.partition.slack_bytes(),
        })
    }
}

/// The order for one object, which begins with `offsets` and may end earlier.
#[derive(Clone, Debug)]
pub struct BuildOrder {
    /// The epoch in which the offsets were uploadable.
    pub leader_epoch: LeaderEpoch,
    pub offsets: Range<Offset>,
    /// The leader epoch in the object's name, which is an earlier epoch if it is stored again.
    pub name_epoch: LeaderEpoch,
    /// The random number in its name.
    pub name_random: u64,
    pub earlier: ObjectList,
    /// Those of the previous object.
    pub pending_markers: Vec<PendingMarker>,
    /// The records that are left out.
    pub thinning: Thinning,
    pub limits: ObjectLimits,
}

impl BuildOrder {
    /// Builds the object. Offsets that no replica can read become a lost range. An error says why
    /// the partition has to wait.
    pub fn build(&self, partition: &Partition) -> Result<BuiltObject, String> {
        self.unless_deposed(partition, self.read(partition))
    }

    /// Builds an object for offsets that the store has lost. Never gives records up that the disk
    /// has.
    pub fn rebuild(&self, partition: &Partition) -> Result<BuiltObject, String> {
        let Range { start, end } = self.offsets;
        let reader = partition.reader();
        let topic = partition.public_name();
        let built = match reader.rebuild_object(&self.request(&topic, end)) {
            Ok(Some(built)) => Ok(built),
            Ok(None) => Err(format!("the disk has no batch for the missing offset {start}")),
            Err(error) => Err(error.to_string()),
        };
        self.unless_deposed(partition, built)
    }

    fn unless_deposed(
        &self,
        partition: &Partition,
        built: Result<BuiltObject, String>,
    ) -> Result<BuiltObject, String> {
        // Only a follower truncates. So if the epoch still holds, all records are from one history.
        if leads_exactly(partition, self.leader_epoch) {
            built
        } else {
            Err(format!("leader epoch {} is over", self.leader_epoch))
        }
    }

    fn request<'a>(&'a self, topic: &'a TopicName, end: Offset) -> ObjectRequest<'a> {
        ObjectRequest {
            topic_name: topic.as_str(),
            offsets: self.offsets.start..end,
            epoch: self.name_epoch,
            random: self.name_random,
            earlier: &self.earlier,
            pending_markers: &self.pending_markers,
            thinning: &self.thinning,
            limits: self.limits,
        }
    }

    fn read(&self, partition: &Partition) -> Result<BuiltObject, String> {
        let reader = partition.reader();
        let Range { start, end } = self.offsets;
        let topic = partition.public_name();
        let request = |end| self.request(&topic, end);
        let local_start = reader.local_start();
        if partition.head().is_some_and(|head| start < head.log_start) {
            return Err(format!("the records at offset {start} were deleted meanwhile"));
        }
        if start < local_start {
            return Ok(reader.build_lost_object(&request(local_start)));
        }
        let awaits_repair =
            || format!("damaged records from offset {start} on wait for their repair");
        match reader.build_object(&request(end)) {
            Ok(Some(built)) if built.has_unknown_outcomes && partition.may_repair_damage() => {
                Err(awaits_repair())
            }
            Ok(Some(built)) => Ok(built),
            Ok(None) => Err(format!("the batch at offset {start} is not committed yet")),
            Err(error) if partition.may_repair(&error) => Err(awaits_repair()),
            Err(ReadError::Corrupt { next_good, .. }) if next_good > start => {
                Ok(reader.build_lost_object(&request(next_good.min(end))))
            }
            Err(error) => Err(error.to_string()),
        }
    }
}
