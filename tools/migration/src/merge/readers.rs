//! Carries the positions of groups and queues over from the newer topic to the deleted topic.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use thalweg_client::admin::MissingShard;
use thalweg_operations::trash::RepeatingGroup;
use thalweg_operations::{Failure, values};
use thalweg_protocol::native::{GroupPosition, MergeGroupRequest, MergeGroupResponse};
use thalweg_protocol::{Offset, PartitionIndex};
use thalweg_queues::{ExportSummary, MergedQueue};
use thalweg_verdicts::table::merge;
use thalweg_verdicts::{Finding, Subject};
use tokio::time::{Instant, sleep};

use super::pair::{BothLogs, MergedPair, PARALLEL_MAX, end_of};

/// The interval at which a merge asks again while it waits.
pub(super) const POLL: Duration = Duration::from_millis(100);

/// The most that is read of one deleted partition to find the unfinished jobs of a queue.
const JOB_BYTES_MAX: usize = 128 << 20;

/// A group or a queue that has offsets in either topic, or members that read the newer topic.
pub(super) struct TopicReader<'a> {
    pair: &'a MergedPair<'a>,
    name: String,
    hold: u64,
    has_members: bool,
    /// The coordinator's last response.
    state: MergeGroupResponse,
}

/// The effect of a merge on one group or queue.
#[derive(Debug, Default)]
pub(super) struct ReaderChange {
    pub(super) positions: Vec<GroupPosition>,
    repeated: u64,
    /// The partitions without an offset in the deleted topic, and the number of their records.
    new_partitions: usize,
    new_records: u64,
    dead_jobs: u64,
}

impl<'a> TopicReader<'a> {
    pub(super) async fn find_all(
        pair: &'a MergedPair<'a>,
        hold: u64,
    ) -> Result<Vec<Self>, Failure> {
        let listing = pair.admin.list_groups(&[]).await?;
        if let Some(finding) = unlisted(&listing.missing) {
            return Err(pair.refusal([finding]));
        }
        let described = stream::iter(listing.groups).map(|listed| async move {
            let state = pair.admin.merge_group(request(pair, &listed.group, hold)).await?;
            let has_members = listed.members > 0;
            Ok::<_, Failure>(Self { pair, name: listed.group, hold, has_members, state })
        });
        let mut readers: Vec<Self> = described.buffered(4 * PARALLEL_MAX).try_collect().await?;
        readers.retain(|Self { state, .. }| {
            let has_offsets = !state.older.is_empty() || !state.newer.is_empty();
            has_offsets || state.has_pending_offsets || state.readers > 0
        });
        Ok(readers)
    }

    /// The reason why its positions cannot be moved now. The workers of a queue keep no position.
    pub(super) fn blocker(&self) -> Option<Finding> {
        if !self.state.is_queue && self.state.readers > 0 {
            let members = values::count(self.state.readers, "member");
            let activity = if self.has_members { members.as_str() } else { "recent commits" };
            let finding = Finding::new(merge::ACTIVE_GROUP, Subject::Group(self.name.clone()));
            return Some(
                finding.with("group", values::printable(&self.name)).with("activity", activity),
            );
        }
        let subject = Subject::Other(format!("the offsets of group {}", self.name));
        self.state.has_pending_offsets.then(|| Finding::new(merge::OPEN_TRANSACTION, subject))
    }

    /// Gives the workers of a queue time for their locked jobs, which would otherwise run again.
    pub(super) async fn await_jobs(&mut self, deadline: Instant) -> Result<(), Failure> {
        while self.state.newer.iter().any(|it| it.locked > 0) && Instant::now() < deadline {
            sleep(POLL).await;
            self.ask(request(self.pair, &self.name, self.hold)).await?;
        }
        Ok(())
    }

    pub(super) async fn store(&mut self, positions: &[GroupPosition]) -> Result<(), Failure> {
        // The entries of one partition may have a megabyte.
        for positions in positions.chunks(if self.state.is_queue { 1 } else { 256 }) {
            let request = request(self.pair, &self.name, self.hold);
            let positions = positions.to_vec();
            self.ask(MergeGroupRequest { positions, needs_no_members: true, ..request }).await?;
        }
        Ok(())
    }

    async fn ask(&mut self, request: MergeGroupRequest) -> Result<(), Failure> {
        self.state = self.pair.admin.merge_group(request).await?;
        Ok(())
    }

    /// Plans the positions in all partitions. A group that reads the newer topic must find an
    /// offset in each of them, or it might begin at the end.
    pub(super) async fn plan(&self, logs: &[BothLogs]) -> Result<ReaderChange, Failure> {
        let reads_newer =
            !self.state.is_queue && self.state.newer.iter().any(|it| it.offset >= Offset::ZERO);
        let mut change = ReaderChange::default();
        for (partition, logs) in self.pair.partitions.iter().zip(logs) {
            let older = position_in(&self.state.older, *partition);
            let newer = position_in(&self.state.newer, *partition);
            if older.offset < Offset::ZERO {
                if newer.offset < Offset::ZERO && !reads_newer {
                    continue;
                }
                let records = logs.older.records_end.since(logs.older.log_start).max(0);
                change.new_partitions += usize::from(records > 0);
                change.new_records += records.unsigned_abs();
            }
            let (position, repeated) = if self.state.is_queue && newer.offset >= Offset::ZERO {
                change.dead_jobs +=
                    ExportSummary::of_export(&newer.entries).map_or(0, |it| it.dead_jobs);
                self.plan_queue(logs, &older, &newer).await?
            } else {
                plan_group(logs, &older, &newer)
            };
            change.positions.extend(position);
            // Before the hold, the workers are likely to finish their jobs.
            change.repeated += repeated + if self.hold == 0 { 0 } else { newer.locked };
        }
        Ok(change)
    }

    /// The new position, unless the position stays, and the number of finished jobs that run again.
    async fn plan_queue(
        &self,
        logs: &BothLogs,
        older: &GroupPosition,
        newer: &GroupPosition,
    ) -> Result<(Option<GroupPosition>, u64), Failure> {
        let log = self.pair.log(self.pair.deleted, older.partition);
        let start = logs.older_position(older.offset);
        let mut queue = MergedQueue::new(
            (start, &older.entries),
            (newer.offset, &newer.entries),
            logs.older.own_end,
            self.state.orders_by_key,
        )
        .map_err(|error| {
            log.unreadable(format_args!("the state of queue {}: {error}", self.name))
        })?;
        let finished = queue.newer_finished(logs.newer.log_start);
        let unchanged =
            (older.offset < Offset::ZERO).then(|| GroupPosition { offset: start, ..older.clone() });
        if finished == 0 {
            return Ok((unchanged, 0));
        }
        let mut next = queue.first_needed().max(logs.older.log_start);
        let mut read_bytes = 0;
        while next < logs.older.records_end && !queue.is_too_large() && read_bytes < JOB_BYTES_MAX {
            let batches = log.read(next).await?;
            for batch in batches.iter().filter(|batch| !batch.header.attributes.is_control()) {
                read_bytes += batch.bytes().len();
                let records = batch.records().map_err(|error| log.unreadable(error))?;
                for record in &records {
                    let record = record.map_err(|error| log.unreadable(error))?;
                    if (next..logs.older.own_end).contains(&record.offset) {
                        queue.add_older(record.offset, record.key);
                    }
                }
            }
            next = end_of(&batches);
        }
        if next < logs.older.records_end || queue.is_too_large() {
            return Ok((unchanged, finished));
        }
        Ok((
            Some(GroupPosition {
                offset: start,
                entries: queue.finish(),
                locked: 0,
                ..older.clone()
            }),
            0,
        ))
    }

    /// The repetitions of a change, and its warnings.
    pub(super) fn explain(&self, change: &ReaderChange) -> (Option<RepeatingGroup>, Vec<Finding>) {
        let ReaderChange { repeated, new_partitions, new_records, dead_jobs, .. } = *change;
        let (kind, item) = if self.state.is_queue { ("queue", "job") } else { ("group", "record") };
        let finding = |code| {
            Finding::new(code, Subject::Group(self.name.clone()))
                .with("reader", format_args!("{kind} {}", self.name))
        };
        let mut findings = Vec::new();
        if repeated > 0 {
            findings.push(finding(merge::REPEATS).with("repeated", values::count(repeated, item)));
        }
        if new_partitions > 0 {
            let finding =
                finding(merge::STARTS_OVER).with("older", values::count(new_records, item));
            findings.push(finding.with("partitions", values::count(new_partitions, "partition")));
        }
        if dead_jobs > 0 {
            findings.push(
                finding(merge::DEAD_LETTERS).with("dead", values::count(dead_jobs, "dead job")),
            );
        }
        let repeating = RepeatingGroup { group: self.name.clone(), records: repeated };
        ((repeated > 0).then_some(repeating), findings)
    }
}

/// The new position, unless the position stays, and the number of repeated records.
fn plan_group(
    logs: &BothLogs,
    older: &GroupPosition,
    newer: &GroupPosition,
) -> (Option<GroupPosition>, u64) {
    let merged = logs.merged_offset(older.offset, newer.offset);
    let source = if merged.offset > logs.older.own_end { newer } else { older };
    let position = GroupPosition { offset: merged.offset, entries: Bytes::new(), ..source.clone() };
    ((merged.offset != older.offset).then_some(position), merged.repeated)
}

/// The position in a partition, with the offset -1 if the sorted list has none.
fn position_in(positions: &[GroupPosition], partition: PartitionIndex) -> GroupPosition {
    match positions.binary_search_by_key(&partition, |position| position.partition) {
        Ok(index) => positions[index].clone(),
        Err(_) => GroupPosition {
            partition,
            offset: Offset::NONE,
            metadata: String::new(),
            entries: Bytes::new(),
            locked: 0,
        },
    }
}

/// A request that changes nothing.
fn request(pair: &MergedPair<'_>, group: &str, hold: u64) -> MergeGroupRequest {
    MergeGroupRequest {
        group: group.to_owned(),
        topic: pair.deleted,
        newer: pair.newer,
        hold,
        needs_no_members: false,
        positions: Vec::new(),
    }
}

/// Names the clients of the connections that read the newer topic.
pub(super) fn assigning_consumers(client_ids: impl Iterator<Item = String>) -> Vec<Finding> {
    let finding = |client: String| {
        let finding = Finding::new(merge::ASSIGNING_CONSUMER, Subject::Everything);
        finding.with("client", format_args!("{client:?}"))
    };
    client_ids.collect::<BTreeSet<_>>().into_iter().map(finding).collect()
}

fn unlisted(missing: &[MissingShard]) -> Option<Finding> {
    let finding = Finding::new(merge::UNLISTED_GROUPS, Subject::Everything);
    Some(finding.with("cause", &missing.first()?.error))
}

#[cfg(test)]
mod tests {
    use thalweg_client::{ApiError, ErrorCode};

    use super::*;
    use crate::tests::assert_codes;

    #[test]
    fn each_connected_client_is_named_once() {
        let findings = assigning_consumers(["a", "a"].map(str::to_owned).into_iter());
        assert_eq!(findings.len(), 1);
        assert_codes(findings, &[merge::ASSIGNING_CONSUMER]);
    }

    #[test]
    fn missing_shard_refuses_the_merge() {
        let error = ApiError::new(ErrorCode::CoordinatorLoading, "shard 3: loading");
        let missing = MissingShard { shard: PartitionIndex::new(3), error };
        assert_codes(unlisted(&[missing]), &[merge::UNLISTED_GROUPS]);
        assert_codes(unlisted(&[]), &[]);
    }
}
