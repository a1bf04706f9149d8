//! Handles the logs that may lack synced records because their directory's journal has lost a
//! frame, one of its synced writes. The loss must be remembered for each log until the controller
//! knows of it.
//!
//! Only the first report of a start tells the controller that a log lacks records. That report
//! leaves out the last electable replica if its log cannot be opened. Such a log stays offline, and
//! the next start that opens it reports it.

use thalweg_cluster::Image;
use thalweg_protocol::{Offset, TopicPartition};
use thalweg_storage::{LogDir, RecoveryReport};

use super::Assignment;
use super::plan::{Local, WantedReplica};

/// Logs the damaged ranges of a log that was just opened, as far as the journal should have
/// restored them.
pub(super) fn log_lost_records(wanted: &WantedReplica, dir: &LogDir, report: &RecoveryReport) {
    let recovery_point = dir.recovery_point(wanted.topic_partition).unwrap_or(Offset::ZERO);
    let synced_end = dir.synced_end(wanted.topic_partition);
    for range in &report.bad_ranges {
        if range.from.max(recovery_point) < range.next_good.min(synced_end) {
            tracing::error!(
                partition = wanted.name(),
                from = %range.from,
                next_good = %range.next_good,
                "synced records are lost: the journal is damaged, or the segment has lost them. They are copied from other \
                 replicas if there are any; otherwise readers get an error there, so send them again. Check the disk",
            );
        }
    }
}

impl Assignment {
    /// The logs in `dir` that could not be opened, but may still be elected.
    pub(super) fn unreported(&self, dir: &LogDir, image: &Image) -> Vec<TopicPartition> {
        let me = self.options.broker;
        let here = image.partitions().filter(|(_, entry)| {
            entry.is_listed(me)
                && entry.replica(me).is_some_and(|replica| replica.directory == dir.directory_id())
        });
        let here = here.map(|(topic, entry)| TopicPartition::new(topic.id, entry.index));
        here.filter(|topic_partition| self.has_failed_to_open(*topic_partition)).collect()
    }

    /// Whether the log must not be opened in this start any more. A single broker reports nothing,
    /// because no other replica can have more records.
    pub(super) fn awaits_restart(&self, wanted: &WantedReplica) -> bool {
        let directory = self.options.directory(wanted.directory);
        !wanted.is_only_copy
            && self.has_failed_to_open(wanted.topic_partition)
            && directory
                .is_some_and(|directory| directory.dir().has_lost_frame_of(wanted.topic_partition))
    }

    fn has_failed_to_open(&self, topic_partition: TopicPartition) -> bool {
        self.local(topic_partition) == Local::Offline
    }
}
