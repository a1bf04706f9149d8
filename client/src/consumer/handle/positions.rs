//! The position of a consumer in each partition: seek, pause and resume; its lag and the log ends.

use futures_util::future::try_join_all;
use thalweg_protocol::native::OffsetQuery;
use thalweg_protocol::{Offset, PartitionIndex, TopicName};

use super::super::commit::GroupPartition;
use super::super::consumed::Lag;
use super::super::fetch_buffer::Activity;
use super::super::start::{consume_error, resolve};
use super::super::start_at::StartAt;
use super::Consumer;
use crate::error::ConsumeError;
use crate::record::Partition;

impl Consumer {
    /// Moves a partition to another position and resumes it after an error. Discards prefetched
    /// data. A paused partition stays paused. After a step back, a start at a time no longer leaves
    /// out older records.
    pub async fn seek(
        &mut self,
        topic: &str,
        partition: impl Into<Partition>,
        at: StartAt,
    ) -> Result<(), ConsumeError> {
        let partition = partition.into().0;
        let slot = self.slot_of(topic, partition)?;
        let name = TopicName::new(topic).map_err(crate::ConfigError::from)?;
        let offset = match at {
            StartAt::Committed => self.committed_offset(&name, partition).await?,
            at => resolve(&self.router, &name, partition, at, self.options.isolation).await?,
        };
        let is_paused = self.activity(slot) == Some(Activity::Paused);
        if let Some(cursor) = self.cursors.get_mut(slot).filter(|cursor| offset < cursor.position) {
            cursor.times = cursor.times.without_start();
        }
        self.restart_cursor(slot, offset);
        self.restart(slot, offset, is_paused);
        Ok(())
    }

    /// Continues at `offset`. Does not mark the last returned record as done: the application may
    /// pause because that record failed.
    pub(super) fn restart(&mut self, slot: usize, offset: Offset, is_paused: bool) {
        self.drop_chunk_of(slot);
        let Some(cursor) = self.cursors.get_mut(slot) else {
            return;
        };
        cursor.set_position(offset);
        let activity = match is_paused {
            _ if offset >= cursor.stop => Activity::Finished,
            true => Activity::Paused,
            false => Activity::Reading,
        };
        let mut buffer = self.shared.buffer();
        // The group's task revokes a partition under this lock.
        if !cursor.progress.is_over() {
            buffer.restart(slot, offset, activity);
        }
        drop(buffer);
        self.shared.wake.notify_one();
    }

    /// Waits until the consumer is [assigned](Self::assigned), and moves all its partitions. In a
    /// group, the partitions of other members keep their offsets.
    pub async fn seek_all(&mut self, at: StartAt) -> Result<(), ConsumeError> {
        let at = at.fixed();
        for GroupPartition { topic, partition } in self.assigned().await {
            self.seek(topic.as_str(), partition, at).await?;
        }
        Ok(())
    }

    /// Stops returning records of a partition until [`Self::resume`]. Discards its prefetched data
    /// to free memory for other partitions.
    pub fn pause(
        &mut self,
        topic: &str,
        partition: impl Into<Partition>,
    ) -> Result<(), ConsumeError> {
        let slot = self.slot_of(topic, partition.into().0)?;
        self.set_paused(slot, true);
        Ok(())
    }

    /// Resumes a paused partition at its position.
    pub fn resume(
        &mut self,
        topic: &str,
        partition: impl Into<Partition>,
    ) -> Result<(), ConsumeError> {
        let slot = self.slot_of(topic, partition.into().0)?;
        self.set_paused(slot, false);
        Ok(())
    }

    pub(crate) fn set_paused(&mut self, slot: usize, is_paused: bool) {
        let before = if is_paused { Activity::Reading } else { Activity::Paused };
        if self.activity(slot) == Some(before) {
            let position = self.cursors.get(slot).map(|cursor| cursor.position);
            self.restart(slot, position.unwrap_or(Offset::ZERO), is_paused);
        }
    }

    pub(super) fn activity(&self, slot: usize) -> Option<Activity> {
        let buffer = self.shared.buffer();
        buffer.partitions.get(slot).map(|state| state.activity)
    }

    fn slot_of(&mut self, topic: &str, partition: PartitionIndex) -> Result<usize, ConsumeError> {
        let found = self.shared.buffer().find_assigned(topic, partition);
        // After the lookup, because the group may assign the partition at any moment.
        self.add_cursors();
        let slot = found
            .ok_or_else(|| ConsumeError::NotAssigned { topic: topic.to_owned(), partition })?;
        // A restart discards the queued item that would take the cursor to a new assignment.
        let unseen = self.shared.buffer().unseen_start(slot);
        if let Some(start) = unseen {
            self.restart_cursor(slot, start);
        }
        Ok(slot)
    }

    /// The offset of the next record to return; `None` when the partition is not assigned.
    pub fn position(&self, topic: &str, partition: impl Into<Partition>) -> Option<Offset> {
        let buffer = self.shared.buffer();
        let slot = buffer.find_assigned(topic, partition.into().0)?;
        Some(buffer.partitions.get(slot)?.progress.position())
    }

    /// Position and lag of each partition, also of a paused one.
    pub fn lag(&self) -> Vec<Lag> {
        self.metrics().lag()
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
