//! Plays the copier of the mirror `t`, with batches that the test makes up.

use bytes::Bytes;
use thalweg_client::admin::{MirrorAppend, MirrorEnds, MirrorError};
use thalweg_client::{Client, NewTopic};
use thalweg_harness::{until_async, within};
use thalweg_protocol::batch::control::{ControlRecord, Marker};
use thalweg_protocol::batch::{BatchBuilder, Compression, NO_HEADERS, patched_head};
use thalweg_protocol::{
    LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, TimestampMs,
    TopicName,
};

/// The leader epoch of all batches at the source.
pub const SOURCE_EPOCH: LeaderEpoch = LeaderEpoch::new(7);

/// The epoch of the source's producers. It would fence ours.
const PRODUCER_EPOCH: ProducerEpoch = ProducerEpoch::new(5);

const TIME: TimestampMs = TimestampMs::new(1_000);

pub struct Copier {
    pub client: Client,
    pub empty: MirrorAppend,
}

pub fn mirror() -> NewTopic {
    NewTopic::new("t").partitions(1).mirror_of("source/t", SOURCE_EPOCH)
}

impl Copier {
    pub async fn create(client: Client, topic: NewTopic) -> Self {
        let id = within(client.admin().create_topic(topic)).await.unwrap().id;
        let empty = MirrorAppend::new(TopicName::new("t").unwrap(), id, PartitionIndex::new(0));
        let copier = Self { client, empty };
        copier.ends().await;
        copier
    }

    pub async fn send(&self, append: MirrorAppend) -> Result<MirrorEnds, MirrorError> {
        within(self.client.admin().append_mirrored(&[append])).await.remove(0)
    }

    /// Waits for a leader.
    pub async fn ends(&self) -> MirrorEnds {
        let ask = async || self.send(self.empty.clone()).await.map_err(|error| error.to_string());
        until_async("the mirror has a leader", ask).await
    }

    pub fn append(&self, at: i64, batches: &[Bytes]) -> MirrorAppend {
        self.empty.clone().at(Offset::new(at)).batches(batches.concat().into())
    }

    pub async fn copy(&self, at: i64, batches: &[Bytes]) -> MirrorEnds {
        self.send(self.append(at, batches)).await.unwrap()
    }

    pub async fn promote(&self) {
        within(self.client.admin().promote_topics(&["t"])).await.unwrap().remove(0).unwrap();
    }
}

pub fn at(offset: i64, batch: &[u8]) -> Bytes {
    let head = patched_head(batch, Offset::new(offset), SOURCE_EPOCH);
    [&head, &batch[head.len()..]].concat().into()
}

fn builder(value: &str) -> BatchBuilder {
    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    builder.try_append(TIME, Some(b"key"), Some(value.as_bytes()), NO_HEADERS).unwrap();
    builder
}

pub fn record(offset: i64, value: &str) -> Bytes {
    at(offset, &builder(value).build_unsequenced())
}

pub fn in_transaction(offset: i64, producer: ProducerId, value: &str) -> Bytes {
    at(offset, &builder(value).build_transactional(producer, PRODUCER_EPOCH, Sequence::new(40)))
}

/// Its coordinator epoch is above the numbers of our transactions.
pub fn marker(offset: i64, producer: ProducerId, marker: Marker) -> Bytes {
    let record = ControlRecord { marker, coordinator_epoch: 900 };
    at(offset, &record.to_batch(producer, PRODUCER_EPOCH, TIME))
}
