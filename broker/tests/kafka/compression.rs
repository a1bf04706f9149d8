//! Compressed batches are stored and returned as the client sent them.

use thalweg_protocol::batch::{BatchBuilder, Compression, NO_HEADERS};
use thalweg_protocol::{ProducerEpoch, ProducerId, Sequence, TimestampMs};
use thalweg_test::internal::one_broker::{Fixture, create};

use crate::kafka::client::KafkaClient;
use crate::kafka::data::fetched_values;

/// Brokers write the base offset and the leader epoch before this position.
const MAGIC: usize = 16;

#[tokio::test]
async fn batch_of_every_codec_keeps_its_bytes() {
    let fixture = Fixture::start();
    let mut client = KafkaClient::connect(&fixture).await;
    let value = "compressible ".repeat(100);
    for codec in [
        Compression::None,
        Compression::Gzip,
        Compression::Snappy,
        Compression::Lz4,
        Compression::Zstd,
    ] {
        let mut builder = BatchBuilder::new(codec, 1 << 20);
        let time = TimestampMs::new(1);
        let value = value.as_bytes();
        builder.try_append(time, Some(b"key"), Some(value), NO_HEADERS).unwrap();
        let sent = builder.build(ProducerId::NONE, ProducerEpoch::NONE, Sequence::NONE);
        create(&fixture.client(), codec.name(), 1, &[]).await;
        client.produce(7, codec.name(), sent.clone()).await;
        let fetched = client.fetch(10, codec.name(), 0).await;
        assert_eq!(fetched_values(&fetched).len(), 1);
        let records = fetched.records.unwrap();
        assert_eq!((records.len(), &records[MAGIC..]), (sent.len(), &sent[MAGIC..]), "{codec:?}");
    }
}
