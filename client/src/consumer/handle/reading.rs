//! Turns fetched bytes into batches and records. Each batch is checked when it is next, and
//! decompressed only if records are requested one by one.
//!
//! A *chunk* is one partition's data from one fetch response. A partition is named by its [buffer
//! slot](crate::consumer::fetch_buffer). Its *cursor* has the next offset to return. Records are
//! *done*, and may be committed automatically, once the application makes its next call, unless
//! their [progress](crate::consumer::progress) lists them as unfinished.

use std::task::{Context, Poll};

use thalweg_protocol::Offset;
use thalweg_protocol::batch::{AbortFilter, Batch, BatchReader};

use super::super::consumed::{ConsumedBatch, ConsumedRecord};
use super::super::fetch_buffer::{Activity, BufferedItem};
use super::super::options::OnCorrupt;
use super::{Chunk, Consumer, NO_STOP, OpenBatch, PartitionCursor};
use crate::error::{ConfigError, ConsumeError};

impl Consumer {
    pub(super) fn poll_record(
        &mut self,
        context: &Context<'_>,
    ) -> Poll<Option<Result<ConsumedRecord, ConsumeError>>> {
        if let Err(error) = self.finish_previous() {
            return Poll::Ready(Some(Err(error)));
        }
        loop {
            if let Some(outcome) = self.take_record() {
                return Poll::Ready(Some(outcome));
            }
            match self.poll_open(context) {
                Poll::Ready(Ok(true)) => {}
                Poll::Ready(Ok(false)) => return Poll::Ready(None),
                Poll::Ready(Err(error)) => return Poll::Ready(Some(Err(error))),
                Poll::Pending => return Poll::Pending,
            }
        }
    }

    /// Marks what the previous call returned as done, and releases revoked partitions.
    fn finish_previous(&mut self) -> Result<(), ConsumeError> {
        self.shared.polled();
        if self.committing.is_some() {
            self.apply_commit_outcome()?;
        }
        self.mark_current_done();
        if !self.releasing.is_empty() {
            let slots = std::mem::take(&mut self.releasing);
            self.shared.buffer().event_handled(&slots);
            self.shared.released.notify_one();
        }
        Ok(())
    }

    /// Marks the record or batch that was returned last as done.
    pub(crate) fn mark_current_done(&mut self) {
        if let Some(slot) = self.current_slot.take() {
            self.mark_done(slot);
        }
    }

    /// The next record of the open batch; `None` at its end.
    fn take_record(&mut self) -> Option<Result<ConsumedRecord, ConsumeError>> {
        let open = self.batch.as_mut()?;
        let cursor = self.cursors.get_mut(open.slot)?;
        if cursor.progress.is_over() {
            let slot = open.slot;
            self.drop_chunk_of(slot);
            return None;
        }
        loop {
            match open.records.next() {
                Some(Ok(record)) if record.offset < cursor.position => {}
                Some(Ok(record)) if record.offset >= cursor.stop => break,
                Some(Ok(record)) if !cursor.times.contains(record.timestamp) => {}
                Some(Ok(record)) => {
                    cursor.set_position(record.offset.next());
                    self.shared.counters.records.add(1);
                    self.current_slot = Some(open.slot);
                    return Some(Ok(ConsumedRecord {
                        topic: cursor.topic.clone(),
                        partition: cursor.partition,
                        offset: record.offset,
                        leader_epoch: open.epoch,
                        timestamp: record.timestamp,
                        key: record.key,
                        value: record.value,
                        headers: record.headers,
                    }));
                }
                Some(Err(error)) => {
                    let slot = open.slot;
                    let batch = open.batch.clone();
                    self.batch = None;
                    return self.corrupt(slot, &batch, &error.to_string()).map(Err);
                }
                None => break,
            }
        }
        self.finish_batch();
        None
    }

    pub(super) fn poll_batch(
        &mut self,
        context: &Context<'_>,
    ) -> Poll<Option<Result<ConsumedBatch, ConsumeError>>> {
        if let Err(error) = self.finish_previous() {
            return Poll::Ready(Some(Err(error)));
        }
        loop {
            if let Some(open) = self.batch.take()
                && let Some(rest) = self.consumed_batch(open.slot, open.batch)
            {
                return Poll::Ready(Some(Ok(rest)));
            }
            match self.poll_raw(context) {
                Poll::Ready(Ok(Some((slot, batch)))) => {
                    if let Some(consumed) = self.consumed_batch(slot, batch) {
                        return Poll::Ready(Some(Ok(consumed)));
                    }
                }
                Poll::Ready(Ok(None)) => return Poll::Ready(None),
                Poll::Ready(Err(error)) => return Poll::Ready(Some(Err(error))),
                Poll::Pending => return Poll::Pending,
            }
        }
    }

    /// Prepares a batch for the application, from the partition's position on. `None` if the
    /// partition was revoked.
    fn consumed_batch(&mut self, slot: usize, batch: Batch) -> Option<ConsumedBatch> {
        let cursor = self.cursors.get(slot).filter(|cursor| !cursor.progress.is_over())?;
        let next = batch.header.next_offset();
        self.shared.counters.records.add(u64::try_from(batch.header.record_count).unwrap_or(0));
        let consumed_batch = ConsumedBatch {
            topic: cursor.topic.clone(),
            partition: cursor.partition,
            batch,
            from: cursor.position,
            below: cursor.stop,
            times: cursor.times,
            uncompressed_bytes_max: self.options.uncompressed_bytes_max,
        };
        cursor.progress.set_epoch(consumed_batch.leader_epoch());
        self.move_to(slot, next);
        self.current_slot = Some(slot);
        Some(consumed_batch)
    }

    /// Opens the next batch for [`Self::take_record`]; false when nothing is left to read.
    fn poll_open(&mut self, context: &Context<'_>) -> Poll<Result<bool, ConsumeError>> {
        loop {
            let Some((slot, batch)) = std::task::ready!(self.poll_raw(context))? else {
                return Poll::Ready(Ok(false));
            };
            let bytes_max = self.options.uncompressed_bytes_max;
            match batch.records_within(bytes_max, &mut self.scratch) {
                Ok(records) => {
                    if let Some(cursor) = self.cursors.get(slot) {
                        cursor.progress.set_epoch(batch.header.leader_epoch);
                    }
                    self.batch = Some(OpenBatch {
                        slot,
                        epoch: batch.header.leader_epoch,
                        records: records.into_iter(),
                        batch,
                    });
                    return Poll::Ready(Ok(true));
                }
                Err(error) => {
                    if let Some(error) = self.corrupt(slot, &batch, &error.to_string()) {
                        return Poll::Ready(Err(error));
                    }
                }
            }
        }
    }

    /// The next batch with records to return, verified but still compressed; `None` when nothing is
    /// left.
    fn poll_raw(
        &mut self,
        context: &Context<'_>,
    ) -> Poll<Result<Option<(usize, Batch)>, ConsumeError>> {
        loop {
            let Some(chunk) = &mut self.chunk else {
                match std::task::ready!(self.poll_item(context)) {
                    Some(Ok(())) => continue,
                    Some(Err(error)) => return Poll::Ready(Err(error)),
                    None => return Poll::Ready(Ok(None)),
                }
            };
            let slot = chunk.slot;
            if self.cursors.get(slot).is_some_and(|cursor| cursor.progress.is_over()) {
                self.release_chunk();
                continue;
            }
            let Some(batch) = chunk.batches.next() else {
                self.release_chunk();
                continue;
            };
            // The fetcher has decoded all headers, so this cannot fail.
            let Ok(batch) = batch else {
                self.release_chunk();
                continue;
            };
            let header = &batch.header;
            let position = self.cursors.get(slot).map(|cursor| cursor.position);
            // Markers, aborted batches, and empty batches left by compaction have no records to
            // return. The filter comes first, because it has to see every batch.
            if !chunk.filter.admits(header)
                || header.record_count == 0
                || position.is_some_and(|at| header.next_offset() <= at)
            {
                self.move_to(slot, batch.header.next_offset());
                self.mark_done(slot);
                continue;
            }
            if self.options.check_crcs
                && let Err(error) = batch.verify_checksum()
            {
                match self.corrupt(slot, &batch, &error.to_string()) {
                    Some(error) => return Poll::Ready(Err(error)),
                    None => continue,
                }
            }
            return Poll::Ready(Ok(Some((slot, batch))));
        }
    }

    /// Takes the next item from the fetch buffer; `None` when nothing is left to read.
    fn poll_item(&mut self, context: &Context<'_>) -> Poll<Option<Result<(), ConsumeError>>> {
        let item = {
            let mut buffer = self.shared.buffer();
            match buffer.pop(context.waker()) {
                Some(item) => item,
                None if buffer.is_over() => return Poll::Ready(None),
                None => return Poll::Pending,
            }
        };
        match item {
            BufferedItem::Data { slot, records, aborted } => {
                if slot >= self.cursors.len() {
                    self.add_cursors();
                }
                let bytes = records.len();
                let filter = AbortFilter::new(aborted);
                self.chunk =
                    Some(Chunk { slot, batches: BatchReader::new(records), filter, bytes });
                Poll::Ready(Some(Ok(())))
            }
            BufferedItem::Moved { slot, to } => {
                self.add_cursors();
                self.restart_cursor(slot, to);
                // Finishes the partition if it was moved to its end.
                self.move_to(slot, to);
                Poll::Ready(Some(Ok(())))
            }
            BufferedItem::Event { event, slots } if self.takes_events => {
                self.pending_event = Some((event, slots));
                // `poll_event` returns the pending event, so no waker is needed here.
                Poll::Pending
            }
            BufferedItem::Event { slots, .. } => {
                if !slots.is_empty() {
                    self.shared.buffer().event_handled(&slots);
                    self.shared.released.notify_one();
                }
                Poll::Ready(Some(Ok(())))
            }
            BufferedItem::Error { error, .. } => Poll::Ready(Some(Err(error))),
        }
    }

    /// Continues a partition at another offset; it may be new to this handle.
    pub(super) fn restart_cursor(&mut self, slot: usize, to: Offset) {
        let mut buffer = self.shared.buffer();
        let (Some(cursor), Some(state)) =
            (self.cursors.get_mut(slot), buffer.partitions.get_mut(slot))
        else {
            return;
        };
        self.has_lost_records |= state.former_progress.take().is_some() && cursor.has_uncommitted();
        cursor.position = to;
        cursor.stop = state.stop.unwrap_or(NO_STOP);
        cursor.progress = state.progress.clone();
        cursor.progress.restart(to);
    }

    /// Marks all records below the partition's position as done.
    fn mark_done(&self, slot: usize) {
        if let Some(cursor) = self.cursors.get(slot) {
            cursor.progress.set_done(cursor.position);
        }
    }

    /// Adds cursors for partitions that were added to the fetch buffer.
    pub(super) fn add_cursors(&mut self) {
        let buffer = self.shared.buffer();
        for state in buffer.partitions.iter().skip(self.cursors.len()) {
            self.cursors.push(PartitionCursor {
                topic: state.topic.clone(),
                partition: state.partition,
                position: state.begin,
                stop: state.stop.unwrap_or(NO_STOP),
                times: state.times,
                progress: state.progress.clone(),
            });
        }
    }

    fn finish_batch(&mut self) {
        if let Some(open) = self.batch.take() {
            self.move_to(open.slot, open.batch.header.next_offset());
            self.mark_done(open.slot);
        }
    }

    /// Advances the position to `next`, and finishes the partition at its end.
    fn move_to(&mut self, slot: usize, next: Offset) {
        let Some(cursor) = self.cursors.get_mut(slot) else {
            return;
        };
        cursor.set_position(cursor.position.max(next.min(cursor.stop)));
        if cursor.position >= cursor.stop {
            self.end_partition(slot, Activity::Finished);
        }
    }

    /// Stops reading a partition, unless the group has revoked it meanwhile.
    fn end_partition(&mut self, slot: usize, activity: Activity) {
        self.drop_chunk_of(slot);
        let mut buffer = self.shared.buffer();
        if self.cursors.get(slot).is_some_and(|cursor| !cursor.progress.is_over()) {
            buffer.end(slot, activity);
        }
        drop(buffer);
        self.shared.wake.notify_one();
    }

    fn release_chunk(&mut self) {
        if let Some(chunk) = self.chunk.take() {
            self.shared.buffer().release(chunk.slot, chunk.bytes);
            self.shared.wake.notify_one();
            if self.cursors.get(chunk.slot).is_some_and(|cursor| cursor.progress.is_over()) {
                self.shared.released.notify_one();
            }
        }
    }

    pub(super) fn drop_chunk_of(&mut self, slot: usize) {
        if self.chunk.as_ref().is_some_and(|chunk| chunk.slot == slot) {
            self.release_chunk();
        }
        if self.batch.as_ref().is_some_and(|open| open.slot == slot) {
            self.batch = None;
        }
    }

    /// Handles a damaged batch: skips it if [`OnCorrupt::Skip`] is set, otherwise stops the
    /// partition.
    fn corrupt(&mut self, slot: usize, batch: &Batch, message: &str) -> Option<ConsumeError> {
        // A batch in a codec that this program lacks is not damaged, so it is never skipped.
        if let Ok(Err(error)) = batch.header.attributes.compression().map(ConfigError::check_codec)
        {
            self.end_partition(slot, Activity::Stopped);
            return Some(error.into());
        }
        let cursor = self.cursors.get(slot)?;
        let next_good = batch.header.next_offset();
        let error = ConsumeError::Corrupt {
            topic: cursor.topic.to_string(),
            partition: cursor.partition,
            offset: batch.header.base_offset,
            next_good,
            message: message.to_owned(),
        };
        if self.options.on_corrupt == OnCorrupt::Skip {
            tracing::warn!(%error, "skipping a damaged batch");
            self.move_to(slot, next_good);
            return None;
        }
        self.end_partition(slot, Activity::Stopped);
        Some(error)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use thalweg_protocol::batch::{BatchBuilder, Compression};
    use thalweg_protocol::{
        LeaderEpoch, PartitionIndex, ProducerEpoch, ProducerId, Sequence, TimestampMs, TopicId,
        TopicName,
    };

    use super::super::super::fetch_buffer::PartitionStart;
    use super::super::super::options::ConsumerOptions;
    use super::*;
    use crate::client::Client;
    use crate::consumer::CommitError;

    const STOP: Offset = Offset::new(2);

    /// A consumer whose partition was revoked after the first of two records in a batch. The
    /// fetcher never runs, because the tests never yield.
    fn revoked_within_a_batch() -> Consumer {
        let client = Client::builder().bootstrap("127.0.0.1:9000").build().unwrap();
        let starting = Consumer::start(&client, ConsumerOptions::default());
        let mut consumer = starting.now_or_never().unwrap().unwrap();
        let slot = consumer.shared.buffer().begin(&PartitionStart {
            topic: TopicName::new("events").unwrap(),
            id: TopicId::from_bytes([7; 16]),
            partition: PartitionIndex::new(0),
            at: Offset::ZERO,
            last_epoch: LeaderEpoch::UNCHECKED,
            origin: None,
            stop: Some(STOP),
            committed: None,
        });
        let mut builder = BatchBuilder::new(Compression::None, 1024);
        for _ in 0..STOP.get() {
            builder.try_append(TimestampMs::new(5), None, None, &[]).unwrap();
        }
        let records = builder.build(ProducerId::NONE, ProducerEpoch::new(-1), Sequence::new(-1));
        consumer.shared.buffer().fetched(slot, &records, Vec::new()).unwrap();
        let first = consumer.next().now_or_never().flatten().unwrap().unwrap();
        assert_eq!(first.offset, Offset::ZERO);
        consumer.shared.buffer().drop_partitions(&[slot]);
        consumer
    }

    #[tokio::test]
    async fn open_batch_of_a_revoked_partition_is_not_returned() {
        let mut consumer = revoked_within_a_batch();
        let rest = consumer.next_batch().now_or_never().flatten();
        assert!(rest.is_none(), "{rest:?}");
    }

    /// The group's task may revoke the partition just after the handle has checked for a
    /// revocation.
    #[tokio::test]
    async fn revoked_partition_stays_revoked_at_its_end() {
        let mut consumer = revoked_within_a_batch();
        consumer.finish_batch();
        assert_eq!(consumer.activity(0), Some(Activity::Gone));
    }

    #[tokio::test]
    async fn transaction_covers_no_open_work() {
        let consumer = revoked_within_a_batch();
        let work = consumer.committer().begin(&ConsumedRecord::new("events").unwrap());
        let refused = consumer.positions();
        assert!(matches!(refused, Err(CommitError::Unfinished { .. })), "{refused:?}");
        work.finish();
        assert!(!consumer.positions().unwrap().is_empty());
    }

    #[tokio::test]
    async fn revoked_partition_stays_revoked_after_damage() {
        let mut consumer = revoked_within_a_batch();
        let open = consumer.batch.take().unwrap();
        consumer.corrupt(open.slot, &open.batch, "damaged");
        assert_eq!(consumer.activity(0), Some(Activity::Gone));
    }
}
