//! A log, and its objects in a simulated store.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt;
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::batch::{BatchBuilder, BatchHeader, Compression, NO_HEADERS};
use thalweg_protocol::{
    BrokerId, Isolation, LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId,
    ProducerPair, Sequence, TimestampMs, TopicId, TopicPartition, TransactionNumber,
};
use thalweg_storage::fs::sim::SimDisk;
use thalweg_storage::object::{
    AttachPoints, BlockRead, BuiltObject, ObjectLimits, ObjectList, ObjectRequest, Thinning,
};
use thalweg_storage::{
    CheckedBatch, DirectoryOwner, Log, LogDir, LogDirOptions, LogOptions, OpenFiles,
    PartitionMetadata, ReadError,
};
use tokio::runtime::Handle;

use crate::{Cache, Chain, Objects, SimStore, StoreClient, StoreTimeouts};

pub(super) const NOW: TimestampMs = TimestampMs::new(1_700_000_000_000);

pub(super) struct Fixture {
    pub(super) disk: SimDisk,
    pub(super) log: Log,
    /// The leader epoch of the next batches.
    pub(super) epoch: LeaderEpoch,
    pub(super) store: SimStore,
    pub(super) objects: Objects,
    pub(super) built: Vec<BuiltObject>,
}

pub(super) fn now<T>(future: impl Future<Output = T>) -> T {
    future.now_or_never().expect("the simulated store replies at once")
}

pub(super) fn read_from(from: i64) -> BlockRead {
    let from = Offset::new(from);
    let below = Offset::new(i64::MAX);
    BlockRead {
        from,
        bytes_max: usize::MAX,
        below,
        at_least_one: true,
        isolation: Isolation::ReadCommitted,
    }
}

pub(super) fn next_good(error: &ReadError) -> Option<i64> {
    match error {
        ReadError::Corrupt { next_good, .. } => Some(next_good.get()),
        _ => None,
    }
}

impl Fixture {
    pub(super) fn new() -> Self {
        let disk = SimDisk::new(1);
        let store = SimStore::new(1);
        let owner = DirectoryOwner { node: BrokerId::new(1), cluster: None };
        let options =
            LogDirOptions { free_bytes_min: 0, reserve_bytes: 0, open_files: OpenFiles::new(4) };
        let dir =
            LogDir::open(Arc::new(disk.clone()), Path::new("/data"), &owner, options).unwrap();
        let partition = TopicPartition::new(TopicId::from_bytes([7; 16]), PartitionIndex::new(3));
        let metadata = PartitionMetadata { topic: partition.topic, name: "events".to_owned() };
        let options = LogOptions { segment_bytes: 10_000, ..LogOptions::default() };
        let log = Log::create(&dir, partition, &metadata, options, NOW).unwrap();
        store.set_object("catalog/1", Some(Bytes::new()));
        Self {
            disk,
            log,
            epoch: LeaderEpoch::FIRST,
            objects: Objects::new(Arc::new(store.clone()), 0),
            store,
            built: Vec::new(),
        }
    }

    /// A batch of two records. Their times jump, and their key is the offset of the batch
    /// modulo 10.
    pub(super) fn append(&mut self, value_bytes: usize, transaction: Option<(i64, i32)>) {
        let base = self.log.reader().log_end().get();
        let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
        for offset in [base, base + 1] {
            let time = NOW.plus(offset + offset * 37 % 50 - 100);
            let key = (base % 10).to_string();
            builder
                .try_append(time, Some(key.as_bytes()), Some(&vec![1; value_bytes]), NO_HEADERS)
                .unwrap();
        }
        let bytes = match transaction {
            Some((id, first)) => builder.build_transactional(
                ProducerId::new(id),
                ProducerEpoch::new(0),
                Sequence::new(first),
            ),
            None => builder.build_unsequenced(),
        };
        let mut batch = CheckedBatch::new(BatchHeader::decode(&bytes).unwrap(), bytes);
        if transaction.is_some() {
            batch = batch.permitted(TransactionNumber::new(1));
        }
        self.log.append(&batch, self.epoch, NOW).unwrap().appended().unwrap();
    }

    /// Interleaves an aborted and a committed transaction with other records, in 14 offsets.
    pub(super) fn append_transactions(&mut self, aborted: i64) {
        for sequence in [0, 2] {
            for transaction in [Some((aborted, sequence)), None, Some((aborted + 1, sequence))] {
                self.append(5, transaction);
            }
        }
        self.end_transactions(aborted);
    }

    /// Aborts the transaction of this producer, and commits that of the next producer.
    pub(super) fn end_transactions(&mut self, aborted: i64) {
        for (id, marker) in [(aborted, Marker::Abort), (aborted + 1, Marker::Commit)] {
            let pair = ProducerPair { id: ProducerId::new(id), epoch: ProducerEpoch::new(0) };
            self.log
                .append_marker(pair, TransactionNumber::new(1), marker, self.epoch, NOW)
                .unwrap();
        }
    }

    pub(super) fn with_request<T>(
        &self,
        bytes_max: usize,
        block_bytes: usize,
        build: impl FnOnce(ObjectRequest<'_>) -> T,
    ) -> T {
        let last = self.built.last();
        let empty = ObjectList::default();
        build(ObjectRequest {
            topic_name: "events",
            offsets: last.map_or(Offset::ZERO, |it| it.object.name.end)
                ..self.log.reader().log_end(),
            epoch: LeaderEpoch::new(2),
            random: 42,
            earlier: last.map_or(&empty, |it| &it.list),
            pending_markers: last.map_or(&[], |it| &it.pending_markers),
            thinning: &Thinning::below(Offset::ZERO),
            limits: ObjectLimits { bytes_max, block_bytes, indexes_keys: true },
        })
    }

    /// Uploads the rest of the log.
    pub(super) fn upload(&mut self, bytes_max: usize, block_bytes: usize) -> Result<(), ReadError> {
        let reader = self.log.reader();
        while let Some(built) =
            self.with_request(bytes_max, block_bytes, |it| reader.build_object(&it))?
        {
            self.keep(built);
        }
        Ok(())
    }

    pub(super) fn keep(&mut self, built: BuiltObject) {
        now(self.objects.writer().upload(&built)).unwrap();
        self.built.push(built);
    }

    pub(super) fn chain(&self, log_start: i64) -> Chain {
        let last = self.built.last().unwrap();
        Chain {
            partition: last.partition,
            log_start: Offset::new(log_start),
            last: last.object,
            attach_points: AttachPoints::NONE,
        }
    }

    /// A cache on the runtime of the test.
    pub(super) fn cache(&self, bytes_max: usize) -> Cache {
        let store = Arc::new(self.store.clone());
        Cache::new(
            StoreClient::on(Handle::current(), store, StoreTimeouts::default(), None),
            bytes_max,
        )
    }

    pub(super) fn key(&self, index: usize) -> String {
        self.built[index].object.name.key(self.built[index].partition)
    }

    pub(super) fn flip(&self, index: usize, position: usize) {
        let mut bytes = self.built[index].bytes.to_vec();
        bytes[position] ^= 1 << (position % 8);
        self.store.set_object(&self.key(index), Some(bytes.into()));
    }
}
