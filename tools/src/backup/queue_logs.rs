//! Checks that the state of each queue in a backup belongs to the copied records.
//!
//! That state names jobs by their offsets. An unclean election or an attachment of the store may
//! put other records at those offsets, and a restored queue would skip them. So a run
//!
//! 1. notes the last committed record of each log, before it exports the queues;
//! 2. counts all later jobs as unfinished;
//! 3. requires that record in its copy of the log.
//!
//! Two logs with the same leader epoch at an offset are equal up to there. An ordinary change of
//! the leader keeps all committed records, and so passes the check.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use futures_util::future::join_all;
use thalweg_client::admin::{BatchPosition, StoredBatches};
use thalweg_client::{
    Admin, AdminError, ErrorCode, LeaderEpoch, ListedOffset, Offset, OffsetQuery, TopicId,
};
use thalweg_operations::failure::Failure;
use thalweg_operations::remote::is_tiered;
use thalweg_operations::values::printable;
use thalweg_protocol::TopicPartition;
use thalweg_service::queues::truncate_export;
use thalweg_verdicts::table::backup;
use thalweg_verdicts::{Finding, Verdict};

use super::copy::{PartitionToCopy, Run};
use super::manifest::BackedUpPartition;
use super::segment::headers;
use super::verdict::PartitionName;

/// The number of last batches that are read at a time.
const READS_AT_ONCE: usize = 16;

pub(super) type QueueLogs = BTreeMap<TopicPartition, QueueLog>;

/// A log that queues read, as it was before their exports.
pub(super) struct QueueLog {
    last: Position,
    /// Whether the last record was deleted or damaged, so that nothing can be compared with it.
    lacks_last_record: bool,
    /// By queue, the start offsets that no leader has compared with this log.
    uncompared: BTreeMap<String, Position>,
}

/// The offset after a record, and the leader epoch of that record or -1.
#[derive(Clone, Copy)]
struct Position {
    end: i64,
    epoch: i32,
}

/// The result of comparing a [`QueueLog`] with the log after its copy.
#[derive(Default)]
struct Compared<'a> {
    is_replaced: bool,
    /// The queues whose start offsets are proven to belong to the copied records.
    confirmed: BTreeSet<&'a str>,
}

/// Notes the logs of a topic. Waits for their leaders, because only a leader can correct the state
/// of a queue whose log was replaced earlier.
pub(super) async fn note_logs(
    admin: &Admin,
    topic: TopicId,
    name: &str,
) -> Result<QueueLogs, AdminError> {
    let ends = list_offsets(admin, name, OffsetQuery::Latest).await?;
    let starts = list_offsets(admin, name, OffsetQuery::Earliest).await?;
    let starts: BTreeMap<_, _> = starts.iter().map(|it| (it.partition, it.offset)).collect();
    let described = admin.describe_topic_metadata(name).await.ok();
    let may_be_tiered = described.as_ref().is_none_or(is_tiered);
    let mut logs = QueueLogs::new();
    for chunk in ends.chunks(READS_AT_ONCE) {
        let reads = chunk.iter().map(|end| {
            let is_empty = starts.get(&end.partition).is_none_or(|start| *start >= end.offset);
            async move {
                let epoch = if is_empty {
                    None
                } else if may_be_tiered && is_only_in_store(admin, name, end).await {
                    // Such records never change, and `--without-remote` must not need the store.
                    Some(LeaderEpoch::UNCHECKED)
                } else {
                    last_epoch(admin, topic, name, end).await
                };
                (TopicPartition::new(topic, end.partition), QueueLog::new(end.offset, epoch))
            }
        });
        logs.extend(join_all(reads).await);
    }
    Ok(logs)
}

/// A deleted topic has no offsets.
pub(super) async fn list_offsets(
    admin: &Admin,
    topic: &str,
    query: OffsetQuery,
) -> Result<Vec<ListedOffset>, AdminError> {
    match admin.list_offsets(topic, query).await {
        Err(error) if error.code() == Some(ErrorCode::UnknownTopic) => Ok(Vec::new()),
        listed => listed,
    }
}

/// Whether the record before `end` has left the leader's disk.
async fn is_only_in_store(admin: &Admin, topic: &str, end: &ListedOffset) -> bool {
    admin.local_start(topic, end.partition).await.is_ok_and(|start| start >= end.offset)
}

/// The epoch of the record before `end`; `None` if that record is deleted or damaged.
async fn last_epoch(
    admin: &Admin,
    topic: TopicId,
    name: &str,
    end: &ListedOffset,
) -> Option<LeaderEpoch> {
    // The listed epoch may belong to an uncommitted record, which any election may truncate.
    let from = BatchPosition {
        topic,
        partition: end.partition,
        offset: end.offset.plus(-1),
        last_epoch: LeaderEpoch::UNCHECKED,
    };
    match admin.read_batches(name, from, 1).await {
        Ok(StoredBatches::Read(batches)) => headers(&batches).next().map(|it| it.leader_epoch),
        Ok(StoredBatches::Gone | StoredBatches::Damaged { .. }) => None,
        // A batch that waits for its repair must not keep other records out of the backup.
        Err(_) => Some(end.leader_epoch),
    }
}

impl QueueLog {
    fn new(end: Offset, last_epoch: Option<LeaderEpoch>) -> Self {
        Self {
            last: Position { end: end.get(), epoch: last_epoch.map_or(-1, LeaderEpoch::get) },
            lacks_last_record: last_epoch.is_none(),
            uncompared: BTreeMap::new(),
        }
    }

    /// Lowers the start offset of a queue to the noted end.
    pub(super) fn limit_start(&self, start: i64) -> i64 {
        start.min(self.last.end)
    }

    /// Lowers the scanned end of an export to the noted end.
    pub(super) fn limit_entries(&self, exported: &Bytes) -> Bytes {
        truncate_export(exported, Offset::new(self.last.end))
    }

    pub(super) fn add_uncompared(&mut self, queue: &str, start: i64, epoch: i32) {
        self.uncompared.insert(queue.to_owned(), Position { end: start, epoch });
    }

    /// Fails if the log was replaced before `copy` was complete. Warns where that cannot be known.
    pub(super) fn check(
        &self,
        run: &Run<'_>,
        source: &PartitionToCopy<'_>,
        copy: &BackedUpPartition,
    ) -> Result<(), Failure> {
        let is_replaced = |position: Position| match position.is_replaced_in(copy) {
            Some(known) => Ok(known),
            None => run.has_diverged(source, position.epoch, position.end, copy.log_end),
        };
        let mut compared = Compared { is_replaced: is_replaced(self.last)?, ..Compared::default() };
        for (queue, start) in &self.uncompared {
            // The commit has only one epoch, which does not tell where two logs diverge.
            if matches!(is_replaced(*start), Ok(false)) {
                compared.confirmed.insert(queue.as_str());
            }
        }
        run.enforce(&self.verdict(source.name(), copy, &compared))
    }

    fn verdict(
        &self,
        name: PartitionName<'_>,
        copy: &BackedUpPartition,
        compared: &Compared<'_>,
    ) -> Verdict {
        let mut verdict = Verdict::default();
        if compared.is_replaced {
            verdict.add(Finding::new(backup::REPLACED_JOBS, name.subject()));
        } else if self.lacks_last_record && !self.last.is_deleted_in(copy) {
            verdict.add(Finding::new(backup::UNCOMPARED_JOBS, name.subject()));
        }
        for queue in self.uncompared.keys() {
            if !compared.confirmed.contains(queue.as_str()) {
                let finding = Finding::new(backup::UNCOMPARED_QUEUE, name.subject());
                verdict.add(finding.with("queue", printable(queue)));
            }
        }
        verdict
    }
}

impl Position {
    fn is_deleted_in(self, copy: &BackedUpPartition) -> bool {
        self.end <= copy.cluster_start()
    }

    /// `None` if only the leader can tell.
    fn is_replaced_in(self, copy: &BackedUpPartition) -> Option<bool> {
        if copy.log_end < self.end {
            return Some(true);
        }
        (self.is_deleted_in(copy) || copy.last_epoch == self.epoch).then_some(false)
    }
}

#[cfg(test)]
mod tests {
    use thalweg_progress::ExportHeader;
    use thalweg_protocol::codec::Writer;

    use super::*;
    use crate::backup::verdict::tests::{name, topic};

    #[test]
    fn only_another_last_epoch_needs_the_leader() {
        let copy =
            BackedUpPartition { log_end: 9, last_epoch: 3, ..BackedUpPartition::empty(4, 3) };
        let check = |end, epoch| Position { end, epoch }.is_replaced_in(&copy);
        assert_eq!(check(9, 3), Some(false));
        assert_eq!(check(4, 1), Some(false));
        assert_eq!(check(10, 3), Some(true));
        assert_eq!(check(7, 2), None);
        assert_eq!(check(7, 5), None);
    }

    #[test]
    fn only_a_compared_record_proves_the_jobs() {
        let topic = topic(1, Vec::new());
        let codes = |last_epoch, log_start, is_replaced| {
            let log = QueueLog::new(Offset::new(5), last_epoch);
            let copy = BackedUpPartition { log_end: 9, ..BackedUpPartition::empty(log_start, 0) };
            let compared = Compared { is_replaced, ..Compared::default() };
            log.verdict(name(&topic), &copy, &compared).codes()
        };
        assert!(codes(Some(LeaderEpoch::FIRST), 0, false).is_empty());
        assert_eq!(codes(Some(LeaderEpoch::FIRST), 0, true), [backup::REPLACED_JOBS]);
        assert_eq!(codes(None, 4, false), [backup::UNCOMPARED_JOBS]);
        assert!(codes(None, 5, false).is_empty(), "the backup has none of the exported jobs");
    }

    #[test]
    fn each_unconfirmed_queue_is_named() {
        let mut log = QueueLog::new(Offset::new(5), Some(LeaderEpoch::FIRST));
        log.add_uncompared("bills", 3, 0);
        log.add_uncompared("mails", 3, 0);
        let topic = topic(1, Vec::new());
        let compared = Compared { is_replaced: false, confirmed: BTreeSet::from(["bills"]) };
        let verdict = log.verdict(name(&topic), &BackedUpPartition::empty(0, 0), &compared);
        assert_eq!(verdict.codes(), [backup::UNCOMPARED_QUEUE]);
        assert!(verdict.findings()[0].message().contains("queue mails may skip jobs"));
    }

    #[test]
    fn jobs_after_the_noted_end_count_as_unfinished() {
        let export = |end| {
            let mut writer = Writer::new();
            ExportHeader { end: Offset::new(end), waiting: 2 }.write(&mut writer);
            writer.put(b"entries");
            writer.into_bytes()
        };
        let log = QueueLog::new(Offset::new(5), Some(LeaderEpoch::FIRST));
        assert_eq!(log.limit_start(7), 5);
        assert_eq!(log.limit_entries(&export(7)), export(5));
        assert_eq!(log.limit_entries(&export(3)), export(3));
        assert!(log.limit_entries(&Bytes::new()).is_empty());
    }
}
