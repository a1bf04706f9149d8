//! Batches that are refused. The error decides what a client does: send the batch again, or tell
//! its user.

use bytes::Bytes;
use thalweg_protocol::batch::{BatchBuilder, Compression, NO_HEADERS, checksum};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::{ProducerEpoch, ProducerId, Sequence, TimestampMs};
use thalweg_test::internal::one_broker::{Fixture, create};

use crate::kafka::client::KafkaClient;
use crate::kafka::data::{batch, fetched_values};

/// The positions of fields in a batch.
const LENGTH: usize = 8;
const MAGIC: usize = 16;
const CHECKSUM: usize = 17;
const ATTRIBUTES: usize = 22;
const LAST_OFFSET_DELTA: usize = 26;

/// A batch with another byte at this position, and the right checksum.
fn with(position: usize, byte: u8) -> Bytes {
    let mut bytes = batch(&["v"]).to_vec();
    bytes[position] = byte;
    let sum = checksum(&bytes).to_be_bytes();
    bytes[CHECKSUM..CHECKSUM + 4].copy_from_slice(&sum);
    bytes.into()
}

/// A batch with this time.
fn at(time: i64) -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    builder.try_append(TimestampMs::new(time), None, Some(b"v"), NO_HEADERS).unwrap();
    builder.build(ProducerId::NONE, ProducerEpoch::NONE, Sequence::NONE)
}

/// A message in the format before batches: offset, size, checksum, magic, attributes, time, no key,
/// and a value.
fn old_message(magic: u8) -> Bytes {
    let time: &[u8] = if magic == 0 { &[] } else { &[0; 8] };
    let content = [&[magic, 0], time, &[0xff; 4], &[0, 0, 0, 1], b"v"].concat();
    let size = u32::try_from(4 + content.len()).unwrap().to_be_bytes();
    [&[0; 8][..], &size, &[0; 4], &content].concat().into()
}

#[tokio::test]
pub async fn each_invalid_batch_has_its_error() {
    let fixture = Fixture::start();
    create(&fixture.client(), "events", 1, &[("max.message.bytes", "2000")]).await;
    let mut client = KafkaClient::connect(&fixture).await;
    let mut damaged = batch(&["v"]).to_vec();
    damaged[CHECKSUM] ^= 1;
    for (what, records, expected) in [
        ("format 0", old_message(0), ErrorCode::INVALID_RECORD),
        ("format 1", old_message(1), ErrorCode::INVALID_RECORD),
        ("format 1 in a long batch", with(MAGIC, 1), ErrorCode::INVALID_RECORD),
        ("control", with(ATTRIBUTES, 0b10_0000), ErrorCode::INVALID_RECORD),
        ("transactional", with(ATTRIBUTES, 0b1_0000), ErrorCode::INVALID_RECORD),
        ("another count", with(LAST_OFFSET_DELTA, 7), ErrorCode::INVALID_RECORD),
        ("unknown codec", with(ATTRIBUTES, 5), ErrorCode::UNSUPPORTED_COMPRESSION_TYPE),
        ("too late", at(i64::MAX / 2), ErrorCode::INVALID_TIMESTAMP),
        ("too large", batch(&[&"v".repeat(2_000)]), ErrorCode::MESSAGE_TOO_LARGE),
        // Clients send these again.
        ("damaged", damaged.into(), ErrorCode::CORRUPT_MESSAGE),
        ("truncated", batch(&["v"]).slice(..LENGTH), ErrorCode::INVALID_RECORD),
    ] {
        let produced = client.produce(8, "events", records).await;
        assert_eq!(produced.error_code, expected, "the error for {what}: {produced:?}");
        assert!(produced.error_message.is_some(), "{what}");
    }
    client.produce(8, "events", batch(&["valid"])).await;
    assert_eq!(fetched_values(&client.fetch(11, "events", 0).await), ["valid"]);
}
