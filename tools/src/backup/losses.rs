//! Finds what an update takes out of a backup although it has not expired. A command must have
//! deleted it, perhaps by mistake.
//!
//! A cluster does not say why its log start has risen. So records count as expired if the topic's
//! former retention would have deleted them by now, or nearly so.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use thalweg_broker::config::restrictions;
use thalweg_client::{BatchPosition, LeaderEpoch, Offset, StoredBatches, TopicName};
use thalweg_operations::failure::Failure;
use thalweg_operations::values::count;
use thalweg_protocol::batch::BatchHeader;
use thalweg_verdicts::table::backup;
use thalweg_verdicts::{Finding, Verdict, shortened_list};

use super::copy::Run;
use super::manifest::{Group, GroupOffset, Manifest, Partition, PartitionRef, Topic};
use super::segment::{headers, read_segment};
use super::verdict::PartitionName;

/// The default of `groups.offsets_retention_ms`, which a backup's user need not be able to read.
const OFFSETS_RETENTION_MS: i64 = 7 * 24 * 60 * 60 * 1000;

/// Records that leave the backup because the log start has risen.
struct DroppedRecords<'a> {
    former: PartitionRef<'a>,
    current: PartitionRef<'a>,
    offsets: Range<i64>,
}

/// Names all records that leave the backup because the log start has risen, expired or not.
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
    let mut before: BTreeMap<_, _> = former.partitions().map(|entry| (entry.at, entry)).collect();
    let mut dropped = Vec::new();
    for current in manifest.partitions() {
        let Some(former) = before.remove(&current.at) else { continue };
        let log_start = current.partition.remote_start.unwrap_or(current.partition.log_start);
        let offsets = former.partition.log_start..log_start.min(former.partition.log_end);
        if !offsets.is_empty() {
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
        let name = &records.former.topic.name;
        Ok((!records.have_expired(run, now)?).then(|| format!("records of {name}")))
    })?;
    let mut losses: BTreeSet<String> = early.into_iter().flatten().collect();
    losses.extend(of_topics(former, manifest));
    losses.extend(of_groups(former, manifest, now));
    Ok(losses.into_iter().collect())
}

/// Settings that keep less count at once. By the time at which they have deleted records, they may
/// be the former settings.
fn of_topics(former: &Manifest, manifest: &Manifest) -> Vec<String> {
    let current: BTreeMap<_, _> = manifest.topics.iter().map(|topic| (topic.id, topic)).collect();
    let loss = |topic: &Topic| {
        let Some(later) = current.get(&topic.id) else {
            return Some(format!("topic {}", topic.name));
        };
        let has_records = topic.partitions.iter().any(|it| it.log_start < it.log_end);
        let keeps_less = !restrictions(&topic.config(), &later.config()).is_empty();
        (has_records && keeps_less).then(|| format!("retention of {}", topic.name))
    };
    former.topics.iter().filter_map(loss).collect()
}

/// The groups that have lost their offsets in a topic which the backup still has.
fn of_groups(former: &Manifest, manifest: &Manifest, now: i64) -> Vec<String> {
    let topics: BTreeSet<&TopicName> = manifest.topics.iter().map(|topic| &topic.name).collect();
    let groups: BTreeMap<_, _> = manifest.groups.iter().map(|it| (it.name.as_str(), it)).collect();
    let loss = |group: &Group| {
        let current = groups.get(group.name.as_str());
        let offsets = current.into_iter().flat_map(|current| &current.offsets);
        let kept: BTreeSet<&TopicName> = offsets.map(|offset| &offset.topic).collect();
        // A queue never expires.
        let is_lost = |offset: &GroupOffset| {
            let is_recent = now.saturating_sub(offset.commit_time) < OFFSETS_RETENTION_MS;
            topics.contains(&offset.topic)
                && !kept.contains(&offset.topic)
                && (is_recent || group.queue.is_some())
        };
        let kind = if group.queue.is_some() { "queue" } else { "group" };
        group.offsets.iter().any(is_lost).then(|| format!("{kind} {}", group.name))
    };
    former.groups.iter().filter_map(loss).collect()
}

impl DroppedRecords<'_> {
    fn name(&self) -> PartitionName<'_> {
        PartitionName::new(self.former.topic, self.former.at.partition)
    }

    fn have_expired(&self, run: &Run<'_>, now: i64) -> Result<bool, Failure> {
        let config = self.former.topic.config();
        if !config.cleanup_policy.deletes() {
            return Ok(false);
        }
        let bytes_min = u64::try_from(nearly(config.retention_bytes)).ok();
        if bytes_min.is_some_and(|bytes_min| live_bytes(self.current.partition) >= bytes_min) {
            return Ok(true);
        }
        if config.retention_ms < 0 {
            return Ok(false);
        }
        let is_old = |time: i64| now.saturating_sub(time) >= nearly(config.retention_ms);
        // On a busy topic, the next record is about as old, which spares the read of a large file.
        Ok(self.next_time(run).is_some_and(is_old) || self.last_time(run)?.is_none_or(is_old))
    }

    /// The timestamp of the first batch that stays, if the cluster returns that batch.
    fn next_time(&self, run: &Run<'_>) -> Option<i64> {
        let PartitionRef { topic, at, partition } = self.current;
        if partition.log_start == partition.log_end {
            return None;
        }
        let from = BatchPosition {
            topic: at.topic,
            partition: at.partition,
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
        let read = read_segment(run.folder, self.former.at, last, &mut |batches| {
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

/// Nine tenths of a limit, which allows for different clocks and for estimated sizes. A negative
/// number stays negative.
const fn nearly(limit: i64) -> i64 {
    limit - limit / 10
}

/// The size of the records from the log start on. Within a file, it is estimated by offsets.
fn live_bytes(partition: &Partition) -> u64 {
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
        let topic = json!({
            "name": "t", "id": id, "replication_factor": 1, "is_automatic": true,
            "settings": {}, "defaults": {}, "partitions": [],
        });
        let backup = json!({
            "cluster": id, "run": 1, "started_at": NOW, "topics": [topic], "groups": groups,
        });
        serde_json::from_value(backup).unwrap()
    }

    #[test]
    fn expired_groups_are_no_loss() {
        let offsets = |topic: &str, age_ms: i64| {
            json!([{
                "topic": topic, "partition": 0, "offset": 1, "leader_epoch": 0, "metadata": "",
                "commit_time": NOW - age_ms,
            }])
        };
        let former = backup(&json!([
            { "name": "expired", "offsets": offsets("t", OFFSETS_RETENTION_MS) },
            { "name": "deleted", "offsets": offsets("t", OFFSETS_RETENTION_MS - 1) },
            { "name": "of a deleted topic", "offsets": offsets("u", 0) },
            { "name": "idle", "offsets": offsets("t", NOW), "queue": { "settings": {} } },
        ]));
        assert_eq!(of_groups(&former, &backup(&json!([])), NOW), ["group deleted", "queue idle"]);
        assert_eq!(of_groups(&former, &former, NOW), [""; 0]);
    }
}
