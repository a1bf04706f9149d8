//! The log of the partition, as one leader has it.

use bytes::Bytes;
use thalweg_protocol::batch::{BatchBuilder, Compression};
use thalweg_protocol::native::ApiError;
use thalweg_protocol::{
    DELIVER_AT_HEADER, ErrorCode, LeaderEpoch, Offset, TimestampMs, TopicPartition,
};
use thalweg_queues::{Chunk, LogFacts, Logs, Read};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueRecord {
    /// Its value, which is unique even if the offset is used again.
    pub name: u64,
    pub key: Option<u8>,
    pub due: Option<TimestampMs>,
}

#[derive(Clone, Debug)]
struct Batch {
    base: i64,
    epoch: LeaderEpoch,
    records: Vec<QueueRecord>,
    /// `None` after compaction.
    bytes: Option<Bytes>,
}

#[derive(Clone, Debug)]
pub struct ModelQueueLog {
    pub epoch: LeaderEpoch,
    pub unclean_epoch: LeaderEpoch,
    pub start: i64,
    /// Earlier records are only in the store.
    pub local_start: i64,
    /// The error of each read from the store.
    pub store_error: Option<ErrorCode>,
    /// Reads from the offsets below it find damage.
    pub damaged_end: i64,
    pub is_mirror: bool,
    erasures: u64,
    batches: Vec<Batch>,
}

impl Batch {
    fn end(&self) -> i64 {
        self.base + i64::try_from(self.records.len()).unwrap()
    }
}

impl ModelQueueLog {
    pub const fn new() -> Self {
        Self {
            epoch: LeaderEpoch::FIRST,
            unclean_epoch: LeaderEpoch::UNCHECKED,
            start: 0,
            local_start: 0,
            store_error: None,
            damaged_end: 0,
            is_mirror: false,
            erasures: 0,
            batches: Vec::new(),
        }
    }

    pub fn end(&self) -> i64 {
        self.batches.last().map_or(0, Batch::end)
    }

    pub fn append(&mut self, records: Vec<QueueRecord>) {
        let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
        for QueueRecord { name, key, due } in &records {
            let due = due.map(thalweg_units::timestamp::print);
            let headers: Vec<_> =
                due.iter().map(|it| (DELIVER_AT_HEADER, Some(it.as_bytes()))).collect();
            let key = key.as_ref().map(std::slice::from_ref);
            builder
                .try_append(TimestampMs::new(1), key, Some(&name.to_be_bytes()), &headers)
                .unwrap();
        }
        let base = self.end();
        let mut bytes = builder.build_unsequenced().to_vec();
        bytes[..8].copy_from_slice(&base.to_be_bytes());
        bytes[12..16].copy_from_slice(&self.epoch.get().to_be_bytes());
        self.batches.push(Batch { base, epoch: self.epoch, records, bytes: Some(bytes.into()) });
    }

    /// The records that still exist, with their offsets.
    pub fn records(&self) -> impl Iterator<Item = (i64, QueueRecord)> {
        let batches = self.batches.iter().filter(|batch| batch.bytes.is_some());
        let records = batches.flat_map(|batch| (batch.base..).zip(batch.records.iter().copied()));
        records.filter(|(offset, _)| *offset >= self.start)
    }

    pub fn has(&self, name: u64) -> bool {
        self.records().any(|(_, record)| record.name == name)
    }

    /// Moves the start, or compacts or erases a batch other than the last.
    pub fn remove_records(&mut self, random: &mut fastrand::Rng) {
        if random.bool() {
            self.start = (self.start + random.i64(0..3)).min(self.end());
        } else if self.batches.len() > 1 {
            let index = random.usize(..self.batches.len() - 1);
            self.batches[index].bytes = None;
            self.erasures += u64::from(index.is_multiple_of(2));
        }
    }

    pub fn erase_batch(&mut self, index: usize) {
        self.batches[index].bytes = None;
        self.erasures += 1;
    }

    pub fn lose_tail(&mut self, batches: usize) {
        for _ in 0..batches {
            self.batches.pop_if(|batch| batch.base >= self.start.max(self.local_start));
        }
    }

    pub fn read(&self, Read { from, bytes_max, .. }: Read) -> Result<Chunk, ApiError> {
        if from.get() < self.start {
            return Err(ApiError::new(ErrorCode::OffsetOutOfRange, "retention has removed it"));
        }
        if from.get() < self.damaged_end {
            return Err(ApiError::new(ErrorCode::Corrupt, "the object is damaged"));
        }
        if let Some(code) = self.store_error.filter(|_| from.get() < self.local_start) {
            return Err(ApiError::new(code, "the store fails"));
        }
        let mut bytes = Vec::new();
        let later = self.batches.iter().filter(|it| it.end() > from.get());
        for batch in later.filter_map(|batch| batch.bytes.as_ref()) {
            if !bytes.is_empty() && bytes.len() + batch.len() > bytes_max {
                break;
            }
            bytes.extend_from_slice(batch);
        }
        Ok(Chunk::decode(from, Bytes::from(bytes).into(), &[], 1 << 20).unwrap())
    }
}

impl Logs for ModelQueueLog {
    fn facts(&self, _: TopicPartition) -> Result<LogFacts, ApiError> {
        Ok(LogFacts {
            leader_epoch: self.epoch,
            unclean_epoch: self.unclean_epoch,
            log_start: Offset::new(self.start),
            local_start: Offset::new(self.local_start),
            readable_end: Offset::new(self.end()),
            knows_high_watermark: true,
            log_end: Offset::new(self.end()),
            is_mirror: self.is_mirror,
            is_held: false,
            erasures: self.erasures,
        })
    }

    fn epoch_end(&self, _: TopicPartition, epoch: LeaderEpoch) -> Option<Offset> {
        let later = self.batches.iter().find(|batch| batch.epoch > epoch);
        Some(Offset::new(
            later.map_or_else(|| self.end(), |batch| batch.base.max(self.local_start)),
        ))
    }

    fn epoch_at(&self, _: TopicPartition, offset: Offset) -> Option<LeaderEpoch> {
        let batch = self.batches.iter().find(|batch| batch.end() > offset.get());
        batch.filter(|_| offset.get() >= self.start.max(self.local_start)).map(|batch| batch.epoch)
    }
}
