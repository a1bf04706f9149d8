//! The registry of one leader epoch, which follows the committed records of its log.

use std::sync::Arc;

use thalweg_foundation::MutexExt;
use thalweg_protocol::batch::{AbortFilter, Batch, BatchReader};
use thalweg_protocol::{LeaderEpoch, Offset};
use thalweg_registry::Registry;
use thalweg_storage::{Read, ReadError};
use tokio::sync::Mutex;

use super::error::RegistryError;
use crate::base::ReadPool;
use crate::metrics::{SchemaMetrics, amount};
use crate::partition::{Partition, Reader};

/// The number of bytes read at a time.
const READ_BYTES: usize = 1024 * 1024;

/// The partition of `_schemas`, and the epoch in which this broker leads it.
#[derive(Clone, Debug)]
pub(crate) struct Leadership {
    pub(crate) partition: Arc<Partition>,
    pub(crate) epoch: LeaderEpoch,
}

#[derive(Debug)]
pub(super) struct Led {
    pub(super) leadership: Leadership,
    /// Locked during a replay. Each call works on a snapshot, so a replay copies the state only if it meets a call.
    state: Arc<Mutex<Arc<Registry>>>,
    /// Why the last replay has failed, if it has.
    failure: std::sync::Mutex<Option<String>>,
    reads: ReadPool,
    pub(super) metrics: Arc<SchemaMetrics>,
}

impl Leadership {
    pub(super) fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.partition, &other.partition) && self.epoch == other.epoch
    }

    fn check(&self) -> Result<(), RegistryError> {
        self.partition.check_leads(self.epoch)?;
        Ok(())
    }
}

impl Led {
    pub(super) fn new(
        leadership: Leadership,
        reads: ReadPool,
        metrics: Arc<SchemaMetrics>,
    ) -> Self {
        Self {
            leadership,
            state: Arc::default(),
            failure: std::sync::Mutex::default(),
            reads,
            metrics,
        }
    }

    pub(super) fn failure(&self) -> Option<String> {
        self.failure.locked().clone()
    }

    fn set_failure(&self, error: Option<&RegistryError>) {
        self.metrics.load_failed.set(u8::from(error.is_some()));
        *self.failure.locked() = error.map(ToString::to_string);
    }

    /// Replays each commit until the leadership ends. An idle registry would otherwise miss the tombstones that a mirror
    /// receives and compacts.
    pub(super) async fn follow(&self) {
        let reader = Reader::new(vec![Arc::clone(&self.leadership.partition)]);
        while self.leadership.check().is_ok() {
            // Calls report the errors.
            drop(self.catch_up().await);
            reader.changed().await;
        }
        self.set_failure(None);
        self.metrics.versions.set(0);
        self.metrics.memory_bytes.set(0);
    }

    /// Waits until `wanted` finds something in a state with all committed records. The caller has to set a deadline.
    pub(super) async fn until<T>(
        &self,
        wanted: impl Fn(Arc<Registry>) -> Option<T>,
    ) -> Result<T, RegistryError> {
        // Most calls need not wait, and then do not register as a reader.
        let mut reader = None;
        loop {
            if let Some(found) = self.catch_up().await?.and_then(&wanted) {
                return Ok(found);
            }
            match &reader {
                None => reader = Some(Reader::new(vec![Arc::clone(&self.leadership.partition)])),
                Some(reader) => reader.changed().await,
            }
        }
    }

    /// `None` while a new leader does not know which records are committed.
    async fn catch_up(&self) -> Result<Option<Arc<Registry>>, RegistryError> {
        let partition = &self.leadership.partition;
        self.leadership.check()?;
        if !partition.knows_high_watermark() {
            return Ok(None);
        }
        let end = partition.last_stable_offset();
        let mut state = Arc::clone(&self.state).lock_owned().await;
        let registry = if state.end() >= end {
            Arc::clone(&state)
        } else {
            let (partition, metrics) = (Arc::clone(partition), Arc::clone(&self.metrics));
            // The replay keeps the lock and goes on if its call times out, so even a long load ends.
            let replay = move || {
                let registry = Arc::make_mut(&mut state);
                let replayed = replay(&partition, registry, end, &metrics);
                if let Err(violation) = registry.check_invariants() {
                    *registry = Registry::default();
                    return Err(violation.into());
                }
                replayed.map(|()| Arc::clone(&state))
            };
            let replayed = self.reads.run(replay).await;
            self.set_failure(replayed.as_ref().err());
            replayed?
        };
        // A follower's log may have another history.
        self.leadership.check()?;
        Ok(Some(registry))
    }
}

/// The records that a replay has skipped.
#[derive(Default)]
struct Skipped {
    count: u64,
    first: Option<(Offset, String)>,
}

impl Skipped {
    fn add(&mut self, offset: Offset, reason: String) {
        self.count += 1;
        self.first.get_or_insert((offset, reason));
    }
}

/// Replays the records below `end`. Waits for the disk.
fn replay(
    partition: &Partition,
    registry: &mut Registry,
    end: Offset,
    metrics: &SchemaMetrics,
) -> Result<(), RegistryError> {
    let (mut skipped, mut result) = (Skipped::default(), Ok(()));
    while registry.end() < end && result.is_ok() {
        let (at, log_start) = (registry.end(), partition.reader().local_start());
        if at < log_start {
            registry.lose(log_start);
            continue;
        }
        match partition.reader().read_committed(at, READ_BYTES, end, true) {
            Ok(read) => result = replay_read(registry, read, &mut skipped),
            Err(ReadError::Corrupt { from, next_good, is_lost: true, .. }) => {
                tracing::warn!(%from, %next_good, "records of _schemas are lost; their schemas are missing");
                registry.lose(next_good.max(at.next()));
            }
            Err(error) => result = Err(error.into()),
        }
    }
    if let Skipped { count, first: Some((first_offset, reason)) } = skipped {
        metrics.skipped_records.increment(count);
        tracing::warn!(count, %first_offset, reason, "the schema registry skips records of _schemas");
    }
    metrics.versions.set(amount(registry.version_count() as u64));
    metrics.memory_bytes.set(amount(registry.bytes() as u64));
    result
}

fn replay_read(
    registry: &mut Registry,
    read: Read,
    skipped: &mut Skipped,
) -> Result<(), RegistryError> {
    let (at, next) = (registry.end(), read.next());
    if next <= at {
        return Err(RegistryError::Gap(at));
    }
    let mut filter = AbortFilter::new(read.aborted().to_vec());
    for batch in BatchReader::new(read.into_bytes()) {
        let batch = batch.and_then(|batch| batch.verify_checksum().map(|()| batch));
        let batch = batch.map_err(|error| RegistryError::Batch(registry.end(), error))?;
        if filter.admits(&batch.header) {
            replay_batch(registry, &batch, skipped);
        }
        registry.pass(batch.header.next_offset());
    }
    registry.pass(next);
    Ok(())
}

/// The checksum is right, so malformed records were written like that, and no repair would help.
fn replay_batch(registry: &mut Registry, batch: &Batch, skipped: &mut Skipped) {
    let header = &batch.header;
    let records = match batch.records() {
        Ok(records) => records,
        Err(error) => return skipped.add(header.base_offset, error.to_string()),
    };
    for record in records {
        let record = match record {
            Ok(record) if record.offset < registry.end() => continue,
            Ok(record) => record,
            Err(error) => return skipped.add(registry.end(), error.to_string()),
        };
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        if let Err(reason) = registry.replay(record.offset, header.leader_epoch, key, value) {
            skipped.add(record.offset, reason);
        }
    }
}
