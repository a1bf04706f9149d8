//! The handle of a consumer.

mod committing;
mod positions;
mod processing;
mod reading;
mod transaction;

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_core::Stream;
use futures_util::future::BoxFuture;
use thalweg_protocol::batch::{AbortFilter, Batch, BatchReader, OwnedRecords, Scratch};
use thalweg_protocol::{
    LeaderEpoch, Offset, PartitionIndex, TimeRange, TopicId, TopicName, TopicPartition,
};
use tokio_util::sync::{CancellationToken, DropGuard};

pub(crate) use transaction::{CommitOutcome, Positions};

use super::consumed::{ConsumedBatch, ConsumedRecord};
use super::fetcher::Fetcher;
use super::group::{CommitItem, GroupHandle, GroupStart};
use super::group_event::GroupEvent;
use super::log_ends::watch_log_ends;
use super::metrics::ConsumerMetrics;
use super::options::ConsumerOptions;
use super::progress::ConsumerProgress;
use super::shared::ConsumerShared;
use super::start::assigned_partitions;
use crate::client::Client;
use crate::error::ConsumeError;
use crate::router::Router;

/// Reads records of the partitions assigned to it, in order for each partition.
///
/// [`Self::process`] runs a handler for each record, concurrently if wanted. [`Self::next`] returns
/// one record at a time, and [`Self::next_batch`] is faster. Reading ends when no partition is
/// left: all have reached their requested end or stopped after an error. An error stops only its
/// own partition ([`ConsumeError::Unreachable`] stops none); [`Self::seek`] restarts it.
///
/// The consumer is also a [`Stream`]. A combinator may take many records before it has finished
/// one, so **a group commits a record of the stream only once it is marked as done**: by
/// [`Work::finish`](crate::Work::finish), or by an explicit commit. A warning is logged when an
/// unmarked record stops the automatic commits. If a partition's unmarked records form more than
/// 65,536 separate ranges of offsets, only an explicit commit can mark the further ones.
///
/// ```no_run
/// # async fn example(client: thalweg_client::Client) -> Result<(), thalweg_client::ConsumeError> {
/// use thalweg_client::StartAt;
///
/// let mut consumer =
///     client.consumer().topic("events", StartAt::Earliest).stop_at_end().build().await?;
/// while let Some(record) = consumer.next().await {
///     let record = record?;
///     println!("{}/{}: {:?}", record.partition, record.offset, record.value);
/// }
/// # Ok(())
/// # }
/// ```
pub struct Consumer {
    client: Client,
    router: Arc<Router>,
    options: Arc<ConsumerOptions>,
    shared: Arc<ConsumerShared>,
    /// By slot: the position of the handle in each partition.
    cursors: Vec<PartitionCursor>,
    chunk: Option<Chunk>,
    batch: Option<OpenBatch>,
    scratch: Scratch,
    /// The partition of the record or batch that was returned last. The next call marks it as done.
    current_slot: Option<usize>,
    /// Whether the current call returns events, too.
    takes_events: bool,
    /// An event to return, and the slots that are released once the application has handled it.
    pending_event: Option<(Box<GroupEvent>, Vec<usize>)>,
    /// Slots that the next call releases: the application is handling their event.
    releasing: Vec<usize>,
    group: Option<GroupHandle>,
    /// Whether a partition was assigned again while it had returned records that were not
    /// committed.
    has_lost_records: bool,
    /// The positions in a transaction whose commit was requested, until its outcome is applied.
    committing: Option<(Vec<CommitItem>, CommitOutcome)>,
    /// Ends the fetcher and the group's task when this handle is dropped.
    stop: DropGuard,
}

/// The handle's copy of a partition's position, so that returning a record takes no lock.
struct PartitionCursor {
    topic: TopicName,
    partition: PartitionIndex,
    position: Offset,
    stop: Offset,
    times: TimeRange,
    progress: Arc<ConsumerProgress>,
}

impl PartitionCursor {
    fn set_position(&mut self, next: Offset) {
        self.position = next;
        self.progress.set_position(next);
    }

    fn commit_item(&self, topic: TopicId, offset: Offset) -> CommitItem {
        CommitItem {
            topic_partition: TopicPartition::new(topic, self.partition),
            topic: self.topic.clone(),
            offset,
            leader_epoch: self.progress.epoch_at(offset),
            metadata: String::new(),
            progress: Some(self.progress.clone()),
        }
    }

    fn has_uncommitted(&self) -> bool {
        self.position != self.progress.stable()
    }
}

/// Fetched bytes whose batches are being returned.
struct Chunk {
    slot: usize,
    batches: BatchReader,
    filter: AbortFilter,
    bytes: usize,
}

/// The batch whose records are being returned.
struct OpenBatch {
    slot: usize,
    batch: Batch,
    records: OwnedRecords,
    epoch: LeaderEpoch,
}

/// Stands for "no end was requested".
const NO_STOP: Offset = Offset::new(i64::MAX);

impl Consumer {
    pub(super) fn start(
        client: &Client,
        options: ConsumerOptions,
    ) -> BoxFuture<'_, Result<Self, ConsumeError>> {
        Box::pin(async move {
            let router = client.router().clone();
            let options = Arc::new(options);
            let shared =
                Arc::new(ConsumerShared::new(assigned_partitions(&router, &options).await?));
            let stop = CancellationToken::new();
            let fetcher =
                Fetcher::new(router.clone(), options.clone(), shared.clone(), stop.clone());
            let group = GroupStart {
                router: router.clone(),
                options: options.clone(),
                shared: shared.clone(),
                stop: stop.clone(),
                initial_partitions: None,
            };
            let log_ends = watch_log_ends(router.clone(), shared.clone());
            tokio::spawn(stop.clone().run_until_cancelled_owned(log_ends));
            let mut consumer = Self {
                client: client.clone(),
                router,
                options,
                shared,
                cursors: Vec::new(),
                chunk: None,
                batch: None,
                scratch: Scratch::new(),
                current_slot: None,
                takes_events: false,
                pending_event: None,
                releasing: Vec::new(),
                group: None,
                has_lost_records: false,
                committing: None,
                stop: stop.drop_guard(),
            };
            consumer.add_cursors();
            tokio::spawn(fetcher.run());
            if consumer.options.group.group.is_some() {
                consumer.join(group).await?;
            }
            Ok(consumer)
        })
    }

    /// Waits for the next record; `None` when nothing is left to read.
    ///
    /// Cancel safe, so it can be used in a timeout or `select!` without losing a record. In a
    /// group, each call marks the previous record as done, even if the call is cancelled. So before
    /// you pass a record to another task, register it with
    /// [`Committer::begin`](crate::Committer::begin).
    pub async fn next(&mut self) -> Option<Result<ConsumedRecord, ConsumeError>> {
        std::future::poll_fn(|context| self.poll_record(context)).await
    }

    /// Like [`Self::next`], with the error outside.
    pub async fn try_next(&mut self) -> Result<Option<ConsumedRecord>, ConsumeError> {
        self.next().await.transpose()
    }

    /// Waits for the next batch as it is stored, or returns the rest of the batch that
    /// [`Self::next`] is reading.
    pub async fn next_batch(&mut self) -> Option<Result<ConsumedBatch, ConsumeError>> {
        std::future::poll_fn(|context| self.poll_batch(context)).await
    }

    /// Returns a handle with which any task can read the lag and other figures.
    pub fn metrics(&self) -> ConsumerMetrics {
        ConsumerMetrics {
            options: Arc::clone(&self.options),
            shared: Arc::clone(&self.shared),
            stop: self.stop.token().clone(),
        }
    }

    /// Keeps commits before the record that was just returned, until the application marks it.
    fn leave_unmarked(&self, record: &ConsumedRecord) {
        if self.options.group.group.is_some()
            && let Some(cursor) = self.current_slot.and_then(|slot| self.cursors.get(slot))
        {
            cursor.progress.unfinished().add_unmarked(record.offset);
            self.shared.note_stream();
        }
    }
}

impl Stream for Consumer {
    type Item = Result<ConsumedRecord, ConsumeError>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let polled = self.poll_record(context);
        if let Poll::Ready(Some(Ok(record))) = &polled {
            self.leave_unmarked(record);
        }
        polled
    }
}

impl fmt::Debug for Consumer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Consumer")
            .field("options", &self.options)
            .field("lag", &self.lag())
            .finish_non_exhaustive()
    }
}
