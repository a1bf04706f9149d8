//! Exports the latest commits of transactions, so that a backup can match the offsets of groups
//! with the transactions that it has.
//!
//! The offsets come from the logs of the shards, so a change of leader loses none. A marker writes
//! each offset followed by the remaining pending offsets of that partition, and then the producer's
//! last marker, all with the same time.

use thalweg_cluster::OFFSETS_TOPIC;
use thalweg_groups::{CommittedOffset, Name, ShardRecord, TransactionFilter, TransactionState};
use thalweg_partition::Partition;
use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::native::{
    ExportCommitsRequest, ExportCommitsResponse, MissingShard, ShardPosition, TransactionalOffset,
    UnfinishedCommit,
};
use thalweg_protocol::{ErrorCode, LeaderEpoch, Offset, TopicPartition};

use crate::api::groups::led_shards;
use crate::api::native_fields::{count, error};
use crate::api::{
    Authorized, Call, Checked, Failure, Guard, Operation, Permit, Resource, Services, Started, Wait,
};

/// The bytes of the logs that one request may read.
const READ_BYTES_MAX: usize = 64 << 20;

/// The size of one read.
const READ_BYTES: usize = 1 << 20;

type KeyedOffset = (Name, TopicPartition, CommittedOffset);

/// Finds the offsets of transactions among the records of one shard.
#[derive(Default)]
struct OffsetFinder {
    /// The latest offset, until the next records show whether a marker has written it.
    last: Option<KeyedOffset>,
    /// The offsets that wait for the record of their marker.
    resolved: Vec<KeyedOffset>,
    found: Vec<TransactionalOffset>,
}

impl Call for ExportCommitsRequest {
    type Response = ExportCommitsResponse;
    const WAIT: Wait<Self> = Wait::ForLeadership(led_shards);

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        let view = guard.view();
        Ok(Permit::whole().amended(move |response: &mut Self::Response| {
            response.offsets.retain(|offset| {
                view.allows(Operation::Describe, Resource::Group(&offset.group))
                    && view.shows_id(offset.topic)
            });
        }))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        let led = led_shards(&self, &services);
        // A shard that has answered is loaded, so its high watermark is up to date.
        let states = vec![TransactionState::Ongoing, TransactionState::PrepareCommit];
        let filter = TransactionFilter { states, ..TransactionFilter::default() };
        let listing = services.groups.list_transactions(filter, context.timeout);
        Started::pending(async move {
            let listing = listing.await;
            let unfinished = listing.entries.into_iter();
            let unfinished = unfinished
                .filter(|it| it.ending == Some(TransactionState::PrepareCommit))
                .map(|it| UnfinishedCommit { producer: it.pair.id, start_time: it.started });
            let missing = listing.missing.into_iter();
            let missing =
                missing.map(|(shard, cause)| MissingShard { shard, error: error(cause.into()) });
            let image = services.metadata.image();
            let shards = image.topic_named(OFFSETS_TOPIC).map_or(0, |topic| topic.partitions.len());
            let response = ExportCommitsResponse {
                shards: count(shards),
                ends: Vec::new(),
                unfinished: unfinished.collect(),
                offsets: Vec::new(),
                is_complete: true,
                missing: missing.collect(),
            };
            let pool = services.reads.clone();
            pool.run(move || read_shards(&services, &led, &self.from, response)).await
        })
    }
}

/// Adds the ends and the offsets of the `led` shards. Waits for the disk.
fn read_shards(
    services: &Services,
    led: &[TopicPartition],
    from: &[ShardPosition],
    mut response: ExportCommitsResponse,
) -> Result<ExportCommitsResponse, Failure> {
    let mut bytes_left = READ_BYTES_MAX;
    for topic_partition in led {
        let shard = topic_partition.partition;
        let has_answered = response.missing.iter().all(|missing| missing.shard != shard);
        let log = services.table.get(*topic_partition).ok();
        let Some(log) = log.filter(|log| has_answered && log.leads_in(LeaderEpoch::FIRST)) else {
            continue;
        };
        let end = ShardPosition { shard, offset: log.high_watermark() };
        if let Some(start) = from.iter().find(|start| start.shard == shard) {
            let found = read_offsets(&log, start.offset, &end, &mut bytes_left)?;
            response.is_complete &= found.is_some();
            response.offsets.extend(found.into_iter().flatten());
        }
        response.ends.push(end);
    }
    Ok(response)
}

/// `None` if the log lacks some of these records, or if they exceed `bytes_left`.
fn read_offsets(
    log: &Partition,
    mut next: Offset,
    end: &ShardPosition,
    bytes_left: &mut usize,
) -> Result<Option<Vec<TransactionalOffset>>, Failure> {
    let unreadable = |cause: &dyn std::error::Error| {
        Failure::new(ErrorCode::Corrupt, format!("{log} cannot be read: {cause}"))
    };
    let mut finder = OffsetFinder::default();
    while next < end.offset {
        if next < log.reader().local_start() || *bytes_left == 0 {
            return Ok(None);
        }
        let read = log.reader().read(next, READ_BYTES, end.offset, true);
        let read = read.map_err(|cause| unreadable(&cause))?;
        let read_end = read.next();
        let start = next;
        let batches = read.into_bytes();
        *bytes_left = bytes_left.saturating_sub(batches.len());
        for batch in BatchReader::new(batches) {
            let records = batch.and_then(|batch| batch.records());
            for record in records.map_err(|cause| unreadable(&cause))? {
                let record = record.map_err(|cause| unreadable(&cause))?;
                let Some(key) = record.key.filter(|_| record.offset == next) else { continue };
                let decoded = ShardRecord::decode(key, record.value);
                if let Some(decoded) = decoded.map_err(|cause| unreadable(&cause))? {
                    finder.add(decoded, &ShardPosition { shard: end.shard, offset: next });
                }
                next = next.next();
            }
        }
        if next < read_end || next == start {
            return Ok(None);
        }
    }
    Ok(Some(finder.found))
}

impl OffsetFinder {
    fn add(&mut self, record: ShardRecord, position: &ShardPosition) {
        match record {
            ShardRecord::Offset(group, topic_partition, offset) => {
                self.last = offset.map(|offset| (group, topic_partition, offset));
            }
            ShardRecord::PendingOffsets(group, topic_partition, _) => {
                let last = self.last.take();
                self.resolved.extend(last.filter(|it| it.0 == group && it.1 == topic_partition));
            }
            ShardRecord::LastMarker(producer, Some(marker)) => {
                self.resolved.retain(|(_, _, committed)| committed.commit_time == marker.time);
                for (group, topic_partition, committed) in self.resolved.drain(..) {
                    self.found.push(TransactionalOffset {
                        marker: position.clone(),
                        producer,
                        number: marker.number,
                        group: group.to_string(),
                        topic: topic_partition.topic,
                        partition: topic_partition.partition,
                        offset: committed.offset,
                        leader_epoch: committed.leader_epoch,
                        metadata: committed.metadata,
                        commit_time: committed.commit_time,
                    });
                }
            }
            _ => {}
        }
    }
}
