//! Finds what an update takes out of a backup although it has not expired. A command must have
//! deleted it, perhaps by mistake.
//!
//! A cluster does not say why its log start has risen. So records count as expired if the topic's
//! former retention would have deleted them by now, or nearly so. The [time of their
//! copy](super::copy_times) stands in for their append, and errs towards keeping a state.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use thalweg_client::admin::{BatchPosition, StoredBatches};
use thalweg_client::{LeaderEpoch, Offset, TopicId, TopicName};
use thalweg_config::restrictions;
use thalweg_operations::failure::Failure;
use thalweg_operations::values::count;
use thalweg_protocol::batch::BatchHeader;
use thalweg_safeguards::{RetainedRecord, RetentionLimits};
use thalweg_verdicts::table::backup;
use thalweg_verdicts::{Finding, Verdict, shortened_list};

use super::copy::Run;
use super::manifest::{
    BackedUpGroup, BackedUpPartition, BackedUpTopic, GroupOffset, Manifest, PartitionRef,
};
use super::segment::{headers, read_segment};
use super::verdict::PartitionName;

/// The loss of records that are due by their timestamps, but were copied too recently for a proof.
/// That is routine in a young backup. All topics share this loss, so that it keeps few states.
const PERHAPS_EXPIRED: &str = "records that may have expired";

/// The reason why records have left the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DropCause {
    Retention,
    Unknown,
    Command,
}

/// The facts about dropped records, besides their timestamps.
#[derive(Clone, Copy)]
struct DropFacts {
    limits: RetentionLimits,
    /// The time by which the backup had the records.
    copied_at: i64,
    bytes_after: u64,
    now: i64,
}

/// Records that leave the backup because the log start has risen.
struct DroppedRecords<'a> {
    former: PartitionRef<'a>,
    current: PartitionRef<'a>,
    offsets: Range<i64>,
}

/// Names all records that leave the backup because the log start has risen, expired or not. Leaves
/// out the records that Kafka Streams has processed and deleted.
pub(super) fn verdict(former: &Manifest, manifest: &Manifest) -> Verdict {
    let dropped = dropped_records(former, manifest);
    let partitions = count(dropped.len(), "partition");
    let ranges = shortened_list(dropped.iter().map(|records| {
        let Range { start, end } = records.offsets;
        format!("{} (offsets {start} to {})", records.name().subject(), end - 1)
    }));
    let mut verdict = Verdict::default();
    for records in &dropped {
        let subject = records.name().subject_of(records.offsets.clone());
        let finding = Finding::new(backup::DROPPED_RECORDS, subject);
        verdict.add(finding.with("partitions", &partitions).with("ranges", &ranges));
    }
    verdict
}

fn dropped_records<'a>(former: &'a Manifest, manifest: &'a Manifest) -> Vec<DroppedRecords<'a>> {
    let mut before: BTreeMap<_, _> =
        former.partitions().map(|entry| (entry.topic_partition, entry)).collect();
    let mut dropped = Vec::new();
    for current in manifest.partitions() {
        let Some(former) = before.remove(&current.topic_partition) else { continue };
        let log_start = current.partition.cluster_start();
        let offsets = former.partition.log_start..log_start.min(former.partition.log_end);
        if !offsets.is_empty() && !manifest.is_emptied_by_streams(&current) {
            dropped.push(DroppedRecords { former, current, offsets });
        }
    }
    dropped
}

/// Names all that `former` has and `manifest` lacks, or will lack soon, unless it has expired.
pub(super) fn find(
    run: &Run<'_>,
    former: &Manifest,
    manifest: &Manifest,
    now: i64,
) -> Result<Vec<String>, Failure> {
    let dropped = dropped_records(former, manifest);
    let early = run.progress.each(&dropped, |records| {
        let copied_at =
            former.copy_times.copied_by(records.former.topic_partition, records.offsets.end);
        Ok(match records.cause(run, copied_at.unwrap_or(now), now)? {
            DropCause::Retention => None,
            DropCause::Unknown => Some(PERHAPS_EXPIRED.to_owned()),
            DropCause::Command => Some(format!("records of {}", records.former.topic.name)),
        })
    })?;
    let mut losses: BTreeSet<String> = early.into_iter().flatten().collect();
    losses.extend(of_erasures(former, manifest));
    losses.extend(of_topics(former, manifest));
    losses.extend(of_groups(former, manifest));
    Ok(losses.into_iter().collect())
}

/// An erasure is a kind of its own, so that routine erasures do not displace the state before a
/// wrong deletion.
fn of_erasures(former: &Manifest, manifest: &Manifest) -> Vec<String> {
    let before: BTreeMap<_, _> =
        former.partitions().map(|it| (it.topic_partition, it.partition.erasure)).collect();
    let erased = manifest.partitions().filter(|current| {
        before.get(&current.topic_partition).is_some_and(|it| *it != current.partition.erasure)
    });
    erased.map(|current| format!("erased records of {}", current.topic.name)).collect()
}

/// Settings that keep less count at once. By the time at which they have deleted records, they may
/// be the former settings.
fn of_topics(former: &Manifest, manifest: &Manifest) -> Vec<String> {
    let current: BTreeMap<_, _> = manifest.topics.iter().map(|topic| (topic.id, topic)).collect();
    let loss = |topic: &BackedUpTopic| {
        let Some(later) = current.get(&topic.id) else {
            return Some(format!("topic {}", topic.name));
        };
        let keeps_less = !restrictions(&topic.config(), &later.config()).is_empty();
        keeps_less.then(|| format!("retention of {}", topic.name))
    };
    former.topics.iter().filter(|topic| topic.has_records()).filter_map(loss).collect()
}

/// The groups that have lost their offsets in a topic which has records, and which the backup still
/// has. Offsets last as long as their topic, so their age does not explain a loss.
fn of_groups(former: &Manifest, manifest: &Manifest) -> Vec<String> {
    let names: BTreeMap<TopicId, _> = manifest.topics.iter().map(|it| (it.id, &it.name)).collect();
    let with_records = former.topics.iter().filter(|topic| topic.has_records());
    let current_names: BTreeMap<&TopicName, &TopicName> =
        with_records.filter_map(|topic| Some((&topic.name, *names.get(&topic.id)?))).collect();
    let groups: BTreeMap<_, _> = manifest.groups.iter().map(|it| (it.name.as_str(), it)).collect();
    let loss = |group: &BackedUpGroup| {
        let current = groups.get(group.name.as_str());
        let offsets = current.into_iter().flat_map(|current| &current.offsets);
        let kept: BTreeSet<&TopicName> = offsets.map(|offset| &offset.topic).collect();
        let is_lost = |offset: &GroupOffset| {
            current_names.get(&offset.topic).is_some_and(|name| !kept.contains(name))
        };
        let kind = if group.queue.is_some() { "queue" } else { "group" };
        group.offsets.iter().any(is_lost).then(|| format!("{kind} {}", group.name))
    };
    former.groups.iter().filter_map(loss).collect()
}

impl DroppedRecords<'_> {
    fn name(&self) -> PartitionName<'_> {
        PartitionName::new(self.former.topic, self.former.topic_partition.partition)
    }

    fn cause(&self, run: &Run<'_>, copied_at: i64, now: i64) -> Result<DropCause, Failure> {
        let limits = nearly(self.former.topic.config().retention_limits());
        let bytes_after = live_bytes(self.current.partition);
        let facts = DropFacts { limits, copied_at, bytes_after, now };
        let of_new_records = facts.cause(now);
        if of_new_records == DropCause::Retention || limits.ms.is_none() {
            return Ok(of_new_records);
        }
        // On a busy topic, the next record is about as old, which spares the read of a large file.
        let by_next_record = self.next_time(run).map(|timestamp| facts.cause(timestamp));
        if let Some(cause @ (DropCause::Retention | DropCause::Unknown)) = by_next_record {
            return Ok(cause);
        }
        Ok(self.last_time(run)?.map_or(DropCause::Retention, |timestamp| facts.cause(timestamp)))
    }

    /// The timestamp of the first batch that stays, if the cluster returns that batch.
    fn next_time(&self, run: &Run<'_>) -> Option<i64> {
        let PartitionRef { topic, topic_partition, partition } = self.current;
        if partition.log_start == partition.log_end {
            return None;
        }
        let from = BatchPosition {
            topic: topic_partition.topic,
            partition: topic_partition.partition,
            offset: Offset::new(partition.log_start),
            last_epoch: LeaderEpoch::UNCHECKED,
        };
        let read = run.runtime.block_on(run.admin.read_batches(topic.name.as_str(), from, 1));
        let Ok(StoredBatches::Read(batches)) = read else { return None };
        let header = BatchHeader::decode(&batches).ok().filter(|header| header.record_count > 0)?;
        Some(header.max_timestamp.get())
    }

    /// The latest timestamp among the dropped records of their last file. `None` if that file is
    /// damaged, so that it could not be restored.
    fn last_time(&self, run: &Run<'_>) -> Result<Option<i64>, Failure> {
        let end = self.offsets.end;
        let mut files = self.former.partition.segments.iter();
        let Some(last) = files.rfind(|file| file.base_offset < end && !file.is_gap()) else {
            return Ok(None);
        };
        let mut latest = None;
        let read = read_segment(run.folder, self.former.topic_partition, last, &mut |batches| {
            let dropped = headers(batches).filter(|header| header.base_offset.get() < end);
            latest = latest.max(dropped.map(|header| header.max_timestamp.get()).max());
            Ok(())
        });
        match read {
            Ok(()) => Ok(latest),
            Err(error) => error.damage().map(|_| None),
        }
    }
}

impl DropFacts {
    /// The cause for records with this timestamp.
    fn cause(self, timestamp_ms: i64) -> DropCause {
        let is_due = |appended_ms, now_ms| {
            let record =
                RetainedRecord { timestamp_ms, appended_ms, bytes_after: self.bytes_after };
            self.limits.exceeded_by(record, Some(now_ms)).is_some()
        };
        // A record that was overdue by a whole retention when it was copied must be an import.
        let long_before_copy = self.copied_at.saturating_sub(self.limits.ms.unwrap_or(0));
        let is_imported = is_due(timestamp_ms, long_before_copy);
        if is_due(self.copied_at, self.now) {
            DropCause::Retention
        } else if is_due(timestamp_ms, self.now) && !is_imported {
            DropCause::Unknown
        } else {
            DropCause::Command
        }
    }
}

/// Nine tenths of the limits, which allows for different clocks and for estimated sizes.
fn nearly(RetentionLimits { ms, bytes }: RetentionLimits) -> RetentionLimits {
    RetentionLimits { ms: ms.map(|ms| ms - ms / 10), bytes: bytes.map(|bytes| bytes - bytes / 10) }
}

/// The size of the records from the log start on. Within a file, it is estimated by offsets.
fn live_bytes(partition: &BackedUpPartition) -> u64 {
    let mut bytes: u64 = 0;
    for file in &partition.segments {
        let offsets = file.end_offset.abs_diff(file.base_offset).max(1);
        let live = file.end_offset.abs_diff(file.base_offset.max(partition.log_start));
        bytes = bytes.saturating_add(file.bytes.saturating_mul(live) / offsets);
    }
    bytes
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const NOW: i64 = 1_800_000_000_000;

    /// A backup of the topic `t` with these groups.
    fn backup(groups: &Value) -> Manifest {
        let id = "00010203-0405-0607-0809-0a0b0c0d0e0f";
        let partition = json!({
            "log_start": 0, "log_end": 1, "leader_epoch": 0, "last_epoch": 0, "segments": [],
        });
        let topic = json!({
            "name": "t", "id": id, "replication_factor": 1, "is_automatic": true,
            "settings": {}, "defaults": {}, "partitions": [partition],
        });
        let backup = json!({
            "cluster": id, "run": 1, "started_at": NOW, "topics": [topic], "groups": groups,
        });
        serde_json::from_value(backup).unwrap()
    }

    #[test]
    fn offsets_of_any_age_are_a_loss() {
        let offsets = |topic: &str, age_ms: i64| {
            json!([{
                "topic": topic, "partition": 0, "offset": 1, "leader_epoch": 0, "metadata": "",
                "commit_time": NOW - age_ms,
            }])
        };
        let former = backup(&json!([
            { "name": "monthly", "offsets": offsets("t", 30 * 24 * 60 * 60 * 1000) },
            { "name": "deleted", "offsets": offsets("t", 0) },
            { "name": "of a deleted topic", "offsets": offsets("u", 0) },
            { "name": "idle", "offsets": offsets("t", NOW), "queue": { "settings": {} } },
        ]));
        let lost = ["group monthly", "group deleted", "queue idle"];
        assert_eq!(of_groups(&former, &backup(&json!([]))), lost);
        assert_eq!(of_groups(&former, &former), [""; 0]);

        let mut empty = former;
        empty.topics[0].partitions[0].log_start = 1;
        assert_eq!(of_groups(&empty, &backup(&json!([]))), [""; 0]);
    }

    #[test]
    fn only_an_old_copy_proves_an_expiry() {
        let limits = RetentionLimits { ms: Some(100), bytes: None };
        for (age_ms, copy_age_ms, expected) in [
            (150, 101, DropCause::Retention),
            (9_000, 101, DropCause::Retention),
            (150, 100, DropCause::Unknown),
            (9_000, 100, DropCause::Command),
            (100, 101, DropCause::Command),
        ] {
            let facts =
                DropFacts { limits, copied_at: NOW - copy_age_ms, bytes_after: 0, now: NOW };
            assert_eq!(facts.cause(NOW - age_ms), expected, "{age_ms}, {copy_age_ms}");
        }
    }
}
