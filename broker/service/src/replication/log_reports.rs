//! Builds the reports from which the controller learns, before it elects one of this broker's
//! replicas, where that log ends and whether it has lost records. Also lists the log directories
//! that do not work.
//!
//! A *recovering* replica was electable when its broker started, but its disk may have lost records
//! unnoticed. The controller compares the log ends of recovering and unclean replicas to choose a
//! leader.

use std::collections::BTreeSet;
use std::sync::Arc;

use thalweg_cluster::{
    Broker, FailingDirectories, Image, Partition as PartitionEntry, ReplicaReport, Topic,
};
use thalweg_partition::{Partition, PartitionTable};
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, TopicPartition};
use thalweg_storage::{DirState, LastStop};

/// The logs of this start of a broker.
#[derive(Debug)]
pub struct LogReports {
    broker: BrokerId,
    table: Arc<PartitionTable>,
    /// Replicas that lacked records when their logs were opened.
    lacking: BTreeSet<TopicPartition>,
}

impl LogReports {
    /// Checks logs that were just opened. Call it early: the checkpoints that describe their former
    /// content are soon replaced.
    pub fn of_opened(broker: BrokerId, table: Arc<PartitionTable>) -> Self {
        let opened = table.online();
        let lacking = opened.iter().filter(|partition| lacks_records(partition));
        let lacking = lacking.map(|partition| partition.topic_partition()).collect();
        Self { broker, table, lacking }
    }

    /// Reports replicas that are unclean or recovering, lack records, cannot be opened, or have
    /// reached or passed the image's leader epoch. If a log has passed that epoch, as after a
    /// restore of older metadata, the controller raises the epoch.
    ///
    /// Only the first report after a start (`is_first`) sets `lacks_records`, because a replica may
    /// have caught up since. A single broker is never fenced and leads with the records that it
    /// has, because no other replica has more.
    pub fn reports(&self, image: &Image, is_first: bool) -> Vec<ReplicaReport> {
        let is_fenced = image.broker(self.broker).is_some_and(|it| it.fenced);
        let report = |partition: Arc<Partition>| {
            let topic_partition = partition.topic_partition();
            let entry = image.partition(topic_partition)?;
            let log_end = partition.reader().log_end();
            let last_epoch = partition.reader().latest_epoch().unwrap_or(LeaderEpoch::UNCHECKED);
            let lacks_records = is_first && is_fenced && self.lacking.contains(&topic_partition);
            let is_needed =
                lacks_records || self.needs_comparison(entry) || last_epoch >= entry.leader_epoch;
            is_needed.then_some(ReplicaReport {
                partition: topic_partition,
                last_epoch,
                log_end,
                lacks_records,
            })
        };
        let mut reports: Vec<_> = self.table.online().into_iter().filter_map(report).collect();
        if is_first && is_fenced {
            reports.extend(self.unopened_reports(image));
        }
        reports
    }

    /// Reports logs that cannot be opened, for example because a folder is missing, so that they
    /// are not elected. The last electable replica is not reported, because its log may return. Nor
    /// is an unclean replica, which the controller already assumes to lack records.
    fn unopened_reports(&self, image: &Image) -> Vec<ReplicaReport> {
        let report = |(topic, entry): (&Arc<Topic>, &Arc<PartitionEntry>)| {
            let topic_partition = TopicPartition::new(topic.id, entry.index);
            let mut electable = entry.isr.iter().chain(&entry.eligible);
            let has_other_electable = electable.any(|one| *one != self.broker);
            let is_unopened =
                self.table.contains(topic_partition) && self.table.get(topic_partition).is_err();
            (is_unopened && has_other_electable && !entry.unclean.contains(&self.broker)).then_some(
                ReplicaReport {
                    partition: topic_partition,
                    last_epoch: LeaderEpoch::UNCHECKED,
                    log_end: Offset::ZERO,
                    lacks_records: true,
                },
            )
        };
        image.partitions().filter_map(report).collect()
    }

    fn needs_comparison(&self, entry: &PartitionEntry) -> bool {
        entry.unclean.contains(&self.broker) || entry.recovering.contains(&self.broker)
    }
}

/// The registered log directories that are missing or offline, and those that are full or hang.
/// With `all_hang`, the whole broker is stuck, so every directory counts as hanging.
pub fn failing_directories(
    table: &PartitionTable,
    known: &Broker,
    all_hang: bool,
) -> FailingDirectories {
    let mut offline = Vec::new();
    let mut troubled = Vec::new();
    for id in &known.directories {
        let found = table.directories().iter().find(|it| it.dir().directory_id() == *id);
        match found.map(|directory| (directory.dir().state(), all_hang || directory.hangs())) {
            None | Some((DirState::Offline { .. }, _)) => offline.push(*id),
            Some((DirState::ReadOnly { .. }, _) | (_, true)) => troubled.push(*id),
            Some(_) => {}
        }
    }
    FailingDirectories { offline, troubled }
}

/// Whether committed or synced records may be missing at the end of the log. The signs are:
///
/// - Recovery found the log incomplete, although the last stop cannot have lost any write.
/// - A lost frame of the journal may have held its last synced records.
/// - A damaged range reaches the log end. An *unexplained gap* is exempt: these records are missing
///   at the log start, where an earlier release may have deleted them on purpose.
/// - The log ends below the high watermark in the checkpoint.
///
/// Damage before the end does not count: it hides no records from a comparison, and is repaired
/// from other replicas.
fn lacks_records(partition: &Partition) -> bool {
    let dir = partition.dir();
    let reader = partition.reader();
    let is_truncated = !reader.was_complete() && dir.last_stop() != LastStop::Unclean;
    let committed = dir.high_watermark(partition.topic_partition());
    is_truncated
        || dir.has_lost_frame_of(partition.topic_partition())
        || reader.damaged_tail().is_some_and(|tail| Some(tail) != reader.unexplained_gap())
        || committed.is_some_and(|committed| reader.log_end() < committed)
}
