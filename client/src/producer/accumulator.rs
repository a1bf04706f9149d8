//! Collects records into batches until the sender takes them.
//!
//! Owns the open batch and the full ones of each partition, under one mutex per partition that is
//! held briefly. Callers of `send` append here on their own tasks; the sender's task takes the
//! batches. Never sends, never waits.
//!
//! Invariants: memory is reserved before bytes are copied; a partition's batches leave in the order
//! of their records; records for a topic are never sent to a later topic of the same name.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

use bytes::Bytes;
use thalweg_protocol::batch::{BatchBuilder, Compression};
use thalweg_protocol::native::KeyPartitioning;
use thalweg_protocol::{PartitionIndex, Sequence, TimestampMs, TopicId, TopicName};
use tokio::sync::Notify;

use super::buffer::{BufferedBatches, OpenBatch, PartitionBuffer};
use super::memory::Memory;
use super::options::ProducerOptions;
use super::receipt::{BatchOutcome, Receipt, Receipts};
use super::sequence::ProducerIdentity;
use super::stats::Counters;
use super::topics::{PartitionChoice, ProducerTopics, TopicBuffers};
use crate::clock::{now, wall_clock};
use crate::error::SendError;
use crate::metadata::CachedTopic;
use crate::record::Record;

/// A partition's buffer, locked for appending.
struct Locked<'q> {
    topic: &'q TopicBuffers,
    /// The target for which the partition was chosen.
    target: PartitionChoice,
    buffer: &'q Arc<PartitionBuffer>,
    batches: MutexGuard<'q, BufferedBatches>,
}

/// The reason why a record could not be appended at once.
#[derive(Debug)]
pub(crate) enum Blocked {
    /// The topic's metadata is not known yet.
    TopicUnknown,
    /// The memory limit is reached.
    MemoryFull,
}

/// The buffers of all topics.
#[derive(Debug)]
pub(crate) struct Accumulator {
    topics: RwLock<ProducerTopics>,
    buffer_count: AtomicUsize,
    /// Partitions that got their first batch or first full batch since the sender's last turn.
    changed: Mutex<Vec<Arc<PartitionBuffer>>>,
    /// Partitions of topics that were deleted and created again: the sender fails their records.
    replaced: Mutex<Vec<Arc<PartitionBuffer>>>,
    /// Wakes the sender.
    pub(crate) wake: Notify,
    /// Announces a new open batch. The sender does not listen while that batch would only linger.
    pub(crate) opened: Notify,
    pub(crate) memory: Memory,
    /// Delivery statistics.
    pub(super) counters: Arc<Counters>,
    /// Builders with buffers and codecs for later batches, least recently used first.
    spare: Mutex<VecDeque<BatchBuilder>>,
    /// The limit of `spare`: the builders hold no more memory than the records that may be
    /// buffered.
    spare_max: usize,
    /// The size of the last batch: the initial buffer size of a new builder.
    last_bytes: AtomicUsize,
    is_transactional: bool,
    compression: Compression,
    batch_bytes: usize,
    /// The limit for a batch with a single record; at least `batch_bytes`.
    record_bytes_max: usize,
    closed: AtomicBool,
}

/// The smallest and largest step in which a batch reserves memory as it grows.
const RESERVE_BYTES: std::ops::RangeInclusive<usize> = 4 * 1024..=64 * 1024;

/// The smallest and largest value of `spare_max`.
const SPARE_MAX: std::ops::RangeInclusive<usize> = 8..=4096;

/// The maximum size of a record without its key, value and headers, in bytes.
const RECORD_OVERHEAD_BYTES: usize = 64;

impl Accumulator {
    pub(crate) fn new(options: &ProducerOptions) -> Self {
        Self {
            topics: RwLock::default(),
            buffer_count: AtomicUsize::new(0),
            changed: Mutex::default(),
            replaced: Mutex::default(),
            wake: Notify::new(),
            opened: Notify::new(),
            memory: Memory::new(options.memory_bytes_max),
            counters: Arc::default(),
            spare: Mutex::default(),
            spare_max: (options.memory_bytes_max / options.batch_bytes)
                .clamp(*SPARE_MAX.start(), *SPARE_MAX.end()),
            last_bytes: AtomicUsize::new(0),
            is_transactional: options.is_transactional(),
            compression: options.compression,
            batch_bytes: options.batch_bytes,
            record_bytes_max: options.record_bytes_max.max(options.batch_bytes),
            closed: AtomicBool::new(false),
        }
    }

    /// Adds buffers for a topic's partitions. A topic with the same name and another id is replaced
    /// as a whole.
    pub(crate) fn update_topic(&self, known: &CachedTopic) {
        let topic = &known.name;
        let id = known.id;
        let mut topics = self.topics.write().unwrap_or_else(PoisonError::into_inner);
        let replaced = topics.remove(topic, |known| known != id);
        if !replaced.is_empty() {
            lock(&self.replaced).extend(replaced);
            self.wake.notify_one();
        }
        let Some(buffers) = topics.get_or_add(topic, id) else {
            return;
        };
        buffers.partitioning = known.partitioning;
        // Fewer partitions come from outdated metadata: a topic never loses any.
        while buffers.partitions.len() < known.partitions.len() {
            let partition = i32::try_from(buffers.partitions.len()).unwrap_or(i32::MAX);
            buffers.partitions.push(Arc::new(PartitionBuffer {
                index: self.buffer_count.fetch_add(1, Ordering::Relaxed),
                topic: topic.clone(),
                topic_id: id,
                partition: PartitionIndex::new(partition),
                batch_limit: buffers.batch_limit.clone(),
                batches: Mutex::default(),
                backlog: AtomicUsize::new(0),
            }));
        }
    }

    /// Limits the batches of a topic to `bytes` before compression.
    pub(crate) fn limit_batches(&self, topic: &TopicName, bytes: usize) {
        let topics = self.topics.read().unwrap_or_else(PoisonError::into_inner);
        if let Some(buffers) = topics.get(topic.as_str()) {
            buffers.batch_limit.lower(bytes);
        }
    }

    /// All known topics.
    pub(crate) fn known_topics(&self) -> Vec<(TopicName, TopicId)> {
        let topics = self.topics.read().unwrap_or_else(PoisonError::into_inner);
        topics.list.iter().map(|buffers| (buffers.name.clone(), buffers.id)).collect()
    }

    /// Removes a deleted topic, so that the next record for it looks it up again. Returns its
    /// partitions, to which nothing is appended any more; none if it was removed or replaced
    /// before.
    pub(crate) fn remove_topic(&self, topic: &TopicName, id: TopicId) -> Vec<Arc<PartitionBuffer>> {
        let mut topics = self.topics.write().unwrap_or_else(PoisonError::into_inner);
        topics.remove(topic, |known| known == id)
    }

    pub(crate) fn take_replaced(&self) -> Vec<Arc<PartitionBuffer>> {
        std::mem::take(&mut *lock(&self.replaced))
    }

    /// Appends a record, unless that would have to wait.
    pub(crate) fn try_append(
        &self,
        record: &Record<'_>,
    ) -> Result<Result<Receipt, Blocked>, SendError> {
        if self.closed.load(Ordering::Acquire) {
            return Err(SendError::Closed);
        }
        let topics = self.topics.read().unwrap_or_else(PoisonError::into_inner);
        let Some(buffers) = topics.get(record.topic) else {
            return Ok(Err(Blocked::TopicUnknown));
        };
        let bytes = self.check(buffers, record)?;
        self.append(buffers, record, bytes)
    }

    /// An upper bound of the record's size in a batch, in bytes. An error if no batch can hold it,
    /// or if this client does not know the topic's rule for partitioning keys.
    #[inline]
    fn check(&self, buffers: &TopicBuffers, record: &Record<'_>) -> Result<usize, SendError> {
        if let KeyPartitioning::Unknown(rule) = buffers.partitioning
            && record.key.is_some()
            && record.partition.is_none()
        {
            return Err(SendError::UnknownPartitioning { topic: record.topic.to_owned(), rule });
        }
        let length = |field: Option<&[u8]>| field.map_or(0, <[u8]>::len);
        let headers = record.headers.iter();
        let headers = headers.map(|header| header.key.len() + length(header.value) + 20);
        let bytes = length(record.key) + length(record.value) + headers.sum::<usize>();
        let bytes = bytes + RECORD_OVERHEAD_BYTES;
        if bytes + thalweg_protocol::batch::HEADER_BYTES > self.record_bytes_max {
            return Err(SendError::RecordTooLarge {
                topic: record.topic.to_owned(),
                bytes,
                bytes_max: self.record_bytes_max,
            });
        }
        Ok(bytes)
    }

    /// Appends records in order until one would have to wait, and returns that record. Consecutive
    /// records for one partition are appended under one lock.
    ///
    /// Not generic, so that the loop is compiled with this package and can inline its steps.
    pub(crate) fn try_append_all<'r>(
        &self,
        records: &mut dyn Iterator<Item = Record<'r>>,
        receipts: &mut Receipts,
    ) -> Result<Option<Record<'r>>, SendError> {
        if self.closed.load(Ordering::Acquire) {
            return Err(SendError::Closed);
        }
        let topics = self.topics.read().unwrap_or_else(PoisonError::into_inner);
        let mut name = "";
        let mut topic = None;
        let mut locked: Option<Locked<'_>> = None;
        loop {
            // Borrow the record: a move would copy all its fields.
            let next = records.next();
            let Some(record) = &next else {
                return Ok(None);
            };
            // Records usually borrow the same text, which saves comparing names.
            if !std::ptr::eq(name, record.topic) {
                name = record.topic;
                topic = topics.get(name);
            }
            let Some(buffers) = topic else {
                return Ok(next);
            };
            let bytes = self.check(buffers, record)?;
            let target = buffers.target(record);
            if !locked.as_ref().is_some_and(|locked| self.stays(locked, buffers, target, bytes)) {
                // Unlock first: the next partition may be the same.
                drop(locked.take());
                locked = self.lock_target(buffers, target, bytes)?;
            }
            let Some(Locked { buffer, batches, .. }) = &mut locked else {
                return Ok(next);
            };
            if self.append_to(buffer, batches, record, bytes).is_err() {
                return Ok(next);
            }
            if let Some((outcome, delta)) = batches.last_record() {
                receipts.add(outcome, delta);
            }
        }
    }

    /// Whether a record of `bytes` for this topic and target goes to the locked partition.
    #[inline]
    fn stays(
        &self,
        locked: &Locked<'_>,
        topic: &TopicBuffers,
        target: PartitionChoice,
        bytes: usize,
    ) -> bool {
        std::ptr::eq(locked.topic, topic)
            && locked.target == target
            && (!target.moves_on(topic) || self.has_room(locked.buffer, &locked.batches, bytes))
    }

    fn append(
        &self,
        buffers: &TopicBuffers,
        record: &Record<'_>,
        bytes: usize,
    ) -> Result<Result<Receipt, Blocked>, SendError> {
        let target = buffers.target(record);
        let Some(Locked { buffer, mut batches, .. }) = self.lock_target(buffers, target, bytes)?
        else {
            return Ok(Err(Blocked::TopicUnknown));
        };
        if let Err(blocked) = self.append_to(buffer, &mut batches, record, bytes) {
            return Ok(Err(blocked));
        }
        Ok(Ok(batches.receipt().expect("the appended record is the last of the open batch")))
    }

    /// Locks the partition for a record of `bytes`; `None` if the topic has no such partition.
    fn lock_target<'q>(
        &self,
        buffers: &'q TopicBuffers,
        target: PartitionChoice,
        bytes: usize,
    ) -> Result<Option<Locked<'q>>, SendError> {
        let count = buffers.partitions.len();
        let chosen = match target {
            PartitionChoice::Partition(chosen) => chosen,
            PartitionChoice::Sticky => buffers.sticky.current(count),
        };
        let Some(mut buffer) = buffers.partitions.get(chosen) else {
            return Ok(None);
        };
        let mut batches = buffer.lock();
        if target.moves_on(buffers) && !self.has_room(buffer, &batches, bytes) {
            // The batch is full: continue with another partition.
            if let Some(full) = batches.open.take() {
                batches.full.push_back(full);
                self.notify_sender(buffer, &batches);
            }
            drop(batches);
            let backlog = |index: usize| {
                let buffer = buffers.partitions.get(index);
                buffer.map_or(0, |buffer| buffer.backlog.load(Ordering::Relaxed))
            };
            let next = buffers.sticky.switch(count, backlog);
            buffer = buffers.partitions.get(next).unwrap_or(buffer);
            batches = buffer.lock();
        }
        if batches.closed {
            return Err(SendError::Closed);
        }
        Ok(Some(Locked { topic: buffers, target, buffer, batches }))
    }

    /// Whether the open batch can take `bytes` more.
    #[inline]
    fn has_room(&self, buffer: &PartitionBuffer, batches: &BufferedBatches, bytes: usize) -> bool {
        let bytes_max = self.batch_bytes.min(buffer.batch_limit.bytes());
        let open = batches.open.as_ref();
        open.is_some_and(|open| open.builder.bytes() + bytes <= bytes_max)
    }

    /// Appends a record to the open batch, where it is the last one afterwards.
    #[inline]
    fn append_to(
        &self,
        buffer: &Arc<PartitionBuffer>,
        batches: &mut BufferedBatches,
        record: &Record<'_>,
        bytes: usize,
    ) -> Result<(), Blocked> {
        let timestamp = record.timestamp.unwrap_or_else(wall_clock);
        if self.has_room(buffer, batches, bytes)
            && let Some(open) = &mut batches.open
        {
            let needed = open.builder.bytes() + bytes;
            if needed > open.reserved_bytes && !self.reserve(open, needed) {
                return Err(Blocked::MemoryFull);
            }
            let taken =
                open.builder.try_append_with(timestamp, record.key, record.value, &record.headers);
            if taken.is_some() {
                return Ok(());
            }
        }
        self.begin(buffer, batches, record, bytes, timestamp)
    }

    /// Closes the open batch and starts the next one with this record. Outlined, because it runs
    /// only once a batch.
    #[cold]
    #[inline(never)]
    fn begin(
        &self,
        buffer: &Arc<PartitionBuffer>,
        batches: &mut BufferedBatches,
        record: &Record<'_>,
        bytes: usize,
        timestamp: TimestampMs,
    ) -> Result<(), Blocked> {
        // Reserve memory first, so that a failure changes nothing.
        let reserved_bytes = bytes.max(*RESERVE_BYTES.start());
        if !self.memory.try_take(reserved_bytes) {
            return Err(Blocked::MemoryFull);
        }
        if let Some(full) = batches.open.take() {
            batches.full.push_back(full);
        }
        let open = batches.open.insert(OpenBatch {
            builder: self.builder(),
            outcome: BatchOutcome::new(),
            started_at: now(),
            reserved_bytes,
        });
        open.builder
            .try_append_with(timestamp, record.key, record.value, &record.headers)
            .expect("an empty batch holds any record within the limit");
        buffer.backlog.fetch_add(1, Ordering::Relaxed);
        self.notify_sender(buffer, batches);
        Ok(())
    }

    /// Tells the sender that the partition has its first batch or its first full one. With more
    /// full batches, the sender knows of it already.
    fn notify_sender(&self, buffer: &Arc<PartitionBuffer>, batches: &BufferedBatches) {
        if batches.full.len() <= 1 {
            lock(&self.changed).push(buffer.clone());
            // While a task waits for memory, no batch lingers.
            let may_linger = batches.full.is_empty() && !self.memory.has_waiters();
            if may_linger { &self.opened } else { &self.wake }.notify_one();
        }
    }

    /// Raises the batch's reservation to at least `needed` bytes, in steps that grow with it.
    #[cold]
    fn reserve(&self, open: &mut OpenBatch, needed: usize) -> bool {
        let step = open.reserved_bytes.clamp(*RESERVE_BYTES.start(), *RESERVE_BYTES.end());
        let left = self.batch_bytes.saturating_sub(open.reserved_bytes);
        let step = step.min(left).max(needed - open.reserved_bytes);
        let taken = self.memory.try_take(step);
        if taken {
            open.reserved_bytes += step;
        }
        taken
    }

    /// A builder whose buffer is free. If the oldest spare builder still shares its buffer with a
    /// batch in flight, a new one is created. Thus there are as many builders as needed, and reused
    /// ones do not allocate.
    fn builder(&self) -> BatchBuilder {
        let mut spare = lock(&self.spare);
        if spare.front_mut().is_some_and(BatchBuilder::is_reusable)
            && let Some(builder) = spare.pop_front()
        {
            return builder;
        }
        drop(spare);
        BatchBuilder::new(self.compression, self.batch_bytes)
            .expecting(self.last_bytes.load(Ordering::Relaxed))
    }

    /// A builder for the parts of a split batch.
    pub(crate) fn builder_of_parts(&self, bytes_max: usize) -> BatchBuilder {
        BatchBuilder::new(self.compression, bytes_max)
    }

    /// Encodes the records of `builder` as a batch of this producer.
    pub(crate) fn build(
        &self,
        builder: &mut BatchBuilder,
        identity: ProducerIdentity,
        first: Sequence,
    ) -> Bytes {
        if self.is_transactional {
            builder.build_transactional(identity.producer, identity.epoch, first)
        } else {
            builder.build(identity.producer, identity.epoch, first)
        }
    }

    /// Keeps the builder of a batch of `bytes` for later use.
    pub(crate) fn recycle(&self, builder: BatchBuilder, bytes: usize) {
        // The buffer of a single large record would break the bound on the memory of spare
        // builders.
        if bytes > 2 * self.batch_bytes {
            return;
        }
        self.last_bytes.store(bytes, Ordering::Relaxed);
        let mut spare = lock(&self.spare);
        if spare.len() < self.spare_max {
            spare.push_back(builder);
        }
    }

    pub(crate) fn take_changed(&self) -> Vec<Arc<PartitionBuffer>> {
        std::mem::take(&mut *lock(&self.changed))
    }

    /// Refuses further records. Returns all partitions, including those of replaced topics.
    pub(crate) fn close(&self) -> Vec<Arc<PartitionBuffer>> {
        self.closed.store(true, Ordering::Release);
        let topics = self.topics.read().unwrap_or_else(PoisonError::into_inner);
        let buffers = topics.list.iter().flat_map(|topic| &topic.partitions);
        let buffers: Vec<_> = buffers.chain(&*lock(&self.replaced)).cloned().collect();
        for buffer in &buffers {
            buffer.close();
        }
        buffers
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // Every change leaves the data consistent, so a panic elsewhere does no harm.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
