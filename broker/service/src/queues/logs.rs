//! Gives the state machine of a queue the offsets, epochs and records of the logs that this broker
//! leads.

use std::sync::Arc;

use thalweg_cluster::Image;
use thalweg_partition::{
    Fetched, Partition, PartitionError, PartitionTable, ReadFrom, ReadRequest,
};
use thalweg_protocol::native::ApiError;
use thalweg_protocol::{
    AbortedTransaction, ErrorCode, Isolation, LeaderEpoch, Offset, TopicPartition,
};
use thalweg_queues::{LogFacts, Logs, QueuePartitionId, Read, ReadBatches};

pub struct LedLogs<'a> {
    pub table: &'a PartitionTable,
    pub image: &'a Image,
    pub isolation: Isolation,
}

impl Logs for LedLogs<'_> {
    fn facts(&self, topic_partition: TopicPartition) -> Result<LogFacts, ApiError> {
        let topic = self.image.topic(topic_partition.topic);
        // The queue drops its state as after a change of leaders, and opens the saved state again
        // if the topic is restored.
        if topic.is_some_and(|topic| topic.is_trashed()) {
            let message = format!("there is no topic with id {}", topic_partition.topic);
            return Err(ApiError::new(ErrorCode::UnknownTopic, message));
        }
        let entry = self.image.partition(topic_partition);
        let leader_epoch = entry.map_or(LeaderEpoch::FIRST, |it| it.leader_epoch);
        let unclean_epoch = entry.map_or(LeaderEpoch::UNCHECKED, |it| it.unclean_epoch);
        let facts = |partition: &Arc<Partition>| {
            // Read first: the high watermark only rises once it is known.
            let knows_high_watermark = partition.knows_high_watermark();
            // Read before the log start, so that it is never the higher of both in a partition
            // without tiering.
            let local_start = partition.reader().local_start();
            let log_end = partition.reader().log_end();
            // A fetch of no bytes checks the leadership, and returns the readable range.
            let empty = partition.fetch(&read_request(leader_epoch, self.isolation, log_end, 0))?;
            let log_start = empty.log_start;
            let readable_end = empty.readable_end();
            Ok(LogFacts {
                leader_epoch,
                unclean_epoch,
                log_start,
                local_start,
                readable_end,
                knows_high_watermark,
                log_end,
                is_mirror: topic.is_some_and(|topic| topic.is_mirror()),
                is_held: partition.hold().is_some(),
                erasures: partition.erasure().changes(),
            })
        };
        let facts = self.table.ask(topic_partition, facts).map_err(|error| api_error(&error))?;
        // A queue saves its state to `__consumer_offsets`, so reading that topic would never end.
        if topic.is_some_and(|topic| topic.internal) {
            return Err(ApiError::new(
                ErrorCode::NotAuthorized,
                "a queue cannot read an internal topic",
            ));
        }
        if self.table.uncertain_leaderships().contains(topic_partition) {
            return Err(ApiError::new(
                ErrorCode::NotLeader,
                "another broker may lead the partition by now",
            ));
        }
        Ok(facts)
    }

    fn epoch_end(&self, topic_partition: TopicPartition, epoch: LeaderEpoch) -> Option<Offset> {
        Some(self.table.get(topic_partition).ok()?.reader().epoch_end(epoch)?.end)
    }

    fn epoch_at(&self, topic_partition: TopicPartition, offset: Offset) -> Option<LeaderEpoch> {
        self.table.get(topic_partition).ok()?.reader().epoch_at(offset)
    }
}

/// The result of a read of a queue.
#[derive(Debug)]
pub enum QueueRead {
    /// The batches, with their aborted transactions.
    Local(ReadBatches, Vec<AbortedTransaction>),
    /// A result that the store must [fill](Fetched::fill).
    Remote(Fetched),
}

/// May wait for the disk.
pub fn read_for_queue(
    table: &PartitionTable,
    id: QueuePartitionId,
    read: Read,
) -> Result<QueueRead, ApiError> {
    let request = read_request(id.leader_epoch, read.isolation, read.from, read.bytes_max);
    let copy = |partition: &Arc<Partition>| {
        let fetched = partition.fetch(&request)?;
        if fetched.remote().is_some() {
            return Ok(QueueRead::Remote(fetched));
        }
        let (batches, aborted) = batches_of(partition, fetched)?;
        Ok(QueueRead::Local(batches, aborted))
    };
    table.ask(id.topic_partition, copy).map_err(|error| api_error(&error))
}

pub(super) fn batches_of(
    partition: &Partition,
    mut fetched: Fetched,
) -> Result<(ReadBatches, Vec<AbortedTransaction>), PartitionError> {
    let aborted = std::mem::take(&mut fetched.aborted);
    // Local records lie in a map, which only the kernel may touch.
    let failed = |error| PartitionError::Read { name: partition.to_string(), error };
    let records = fetched.into_unsent_records();
    let batches = ReadBatches::read(records.len(), |range| records.copy_to_vec(range));
    Ok((batches.map_err(failed)?, aborted))
}

/// A request without bytes reads nothing, and so never waits for the disk.
const fn read_request(
    leader_epoch: LeaderEpoch,
    isolation: Isolation,
    offset: Offset,
    bytes_max: usize,
) -> ReadRequest {
    let from = ReadFrom::Leader;
    let last_epoch = LeaderEpoch::UNCHECKED;
    ReadRequest {
        from,
        isolation,
        leader_epoch,
        last_epoch,
        offset,
        bytes_max,
        at_least_one: bytes_max > 0,
    }
}

pub(super) fn api_error(error: &PartitionError) -> ApiError {
    ApiError::new(error.code(), error.to_string())
}
