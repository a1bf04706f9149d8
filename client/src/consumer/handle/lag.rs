//! Position, lag and log end of each partition.

use std::sync::Arc;

use futures_util::future::try_join_all;
use thalweg_protocol::native::OffsetQuery;
use thalweg_protocol::{Offset, PartitionIndex, TopicName};

use super::super::consumed::Lag;
use super::super::fetch_buffer::{Activity, PartitionState};
use super::super::start::consume_error;
use super::Consumer;
use crate::error::ConsumeError;
use crate::record::Partition;

impl Consumer {
    /// The offset of the next record to return; `None` when the partition is not assigned.
    pub fn position(&self, topic: &str, partition: impl Into<Partition>) -> Option<Offset> {
        let buffer = self.shared.buffer();
        let slot = buffer.find_assigned(topic, partition.into().0)?;
        Some(self.position_of(slot, buffer.partitions.get(slot)?))
    }

    /// Position and lag of each partition, as of its last fetch.
    pub fn lag(&self) -> Vec<Lag> {
        let buffer = self.shared.buffer();
        let partitions = buffer.partitions.iter().enumerate();
        let assigned = partitions.filter(|(_, state)| state.activity != Activity::Gone);
        let lag = assigned.map(|(slot, state)| {
            let position = self.position_of(slot, state);
            Lag {
                topic: state.topic.clone(),
                partition: state.partition,
                position,
                high_watermark: state.high_watermark,
                records: state.high_watermark.map(|end| end.since(position).max(0)),
            }
        });
        lag.collect()
    }

    /// The handle's position, or the partition's start offset if the handle has not reached it yet.
    fn position_of(&self, slot: usize, state: &PartitionState) -> Offset {
        let cursor = self.cursors.get(slot);
        let cursor = cursor.filter(|cursor| Arc::ptr_eq(&cursor.progress, &state.progress));
        cursor.map_or(state.begin, |cursor| cursor.position)
    }

    /// The size of the prefetched data, in bytes.
    pub fn prefetched_bytes(&self) -> usize {
        self.shared.buffer().buffered_bytes()
    }

    /// Asks the leaders for the offsets below which this consumer can read: the last stable
    /// offsets, or the high watermarks if it reads uncommitted records.
    pub async fn end_offsets(
        &self,
    ) -> Result<Vec<(TopicName, PartitionIndex, Offset)>, ConsumeError> {
        let assigned = self.cursors.iter().filter(|cursor| !cursor.progress.is_over());
        let asked = assigned.map(|cursor| async {
            let query = OffsetQuery::Latest;
            let isolation = self.options.isolation;
            let listed = self.router.list_offset(&cursor.topic, cursor.partition, query, isolation);
            let end = listed.await.map_err(consume_error)?.offset;
            Ok((cursor.topic.clone(), cursor.partition, end))
        });
        try_join_all(asked).await
    }
}
