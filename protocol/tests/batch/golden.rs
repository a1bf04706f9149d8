//! Golden files that must stay readable forever, written by Kafka's Java client, by Python with the
//! codecs' C libraries, and by our first release. The programs that wrote them are in the same
//! folder.
//!
//! `THALWEG_BLESS=1` writes our own files again; that needs a decision to change the disk format.

use std::fs;
use std::path::PathBuf;

use bytes::Bytes;
use thalweg_protocol::batch::control::{ControlRecord, Marker};
use thalweg_protocol::batch::{
    Batch, BatchBuilder, BatchError, BatchHeader, BatchReader, Compression, HEADER_BYTES,
    NO_HEADERS, Scratch, TimestampType, check_produced, patched_head,
};
use thalweg_protocol::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};

use super::sample::{self, Plain};

pub(crate) fn path(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden/batch").join(name)
}

fn golden(name: &str) -> Bytes {
    let path = path(name);
    let bytes = fs::read(&path);
    bytes.unwrap_or_else(|error| panic!("{}: {error}", path.display())).into()
}

/// The single batch in a golden file, after verifying its checksum.
fn batch(name: &str) -> Batch {
    let bytes = golden(name);
    let mut reader = BatchReader::new(bytes.clone());
    let batch = reader.next().unwrap().unwrap();
    assert_eq!(batch.bytes(), &bytes, "{name} holds exactly one batch");
    batch.verify_checksum().unwrap();
    batch
}

fn records(batch: &Batch) -> Vec<Plain> {
    batch.records().unwrap().into_iter().map(|record| record.unwrap().into()).collect()
}

/// The records of the `-large` files.
fn many() -> Vec<Plain> {
    let value = |index: i64| format!("value {index} of many that are alike");
    let key = |index: i64| format!("key{}", index % 7);
    (0..3000).map(|index| Plain::new(index, Some(&key(index)), Some(&value(index)))).collect()
}

fn assert_holds(name: &str, codec: Compression, expected: &[Plain]) -> BatchHeader {
    let batch = batch(name);
    assert_eq!(batch.header.attributes.compression(), Ok(codec), "{name}");
    assert_eq!(records(&batch), expected, "{name}");
    let checked = check_produced(batch.bytes(), &sample::limits(), &mut Scratch::new());
    // Stored batches with linked blocks can be read, but producers must not send them.
    let is_linked = codec == Compression::Lz4 && batch.bytes()[HEADER_BYTES + 4] & 0x20 == 0;
    let expected = if is_linked { Err(BatchError::LinkedBlocks) } else { Ok(batch.header) };
    assert_eq!(checked, expected, "{name}");
    batch.header
}

#[test]
fn java_client_batches_are_readable() {
    for codec in Compression::ALL {
        let header = assert_holds(&format!("java-{codec}.batch"), codec, &sample::three());
        assert_eq!(header.producer, ProducerId::new(9));
        assert_eq!(header.producer_epoch, ProducerEpoch::new(1));
        assert_eq!(header.base_sequence, Sequence::new(40));
        assert_eq!(header.leader_epoch, LeaderEpoch::UNCHECKED);
        assert_eq!(header.base_timestamp, TimestampMs::new(1_700_000_000_000));
        assert_eq!(header.max_timestamp, TimestampMs::new(1_700_000_000_250));
        if codec != Compression::None {
            assert_holds(&format!("java-{codec}-large.batch"), codec, &many());
        }
    }
}

#[test]
fn python_batches_are_readable() {
    for codec in [Compression::None, Compression::Gzip, Compression::Lz4, Compression::Zstd] {
        let header = assert_holds(&format!("python-{codec}.batch"), codec, &sample::three());
        assert!(!header.is_idempotent());
        assert_eq!(header.last_sequence(), Sequence::NONE);
    }
    for (name, codec) in [
        ("gzip-large", Compression::Gzip),
        ("snappy-raw", Compression::Snappy),
        ("lz4-linked", Compression::Lz4),
        ("lz4-4mb", Compression::Lz4),
        ("zstd-stream", Compression::Zstd),
        ("zstd-frames", Compression::Zstd),
    ] {
        assert_holds(&format!("python-{name}.batch"), codec, &many());
    }
}

#[test]
fn first_release_batches_are_readable() {
    for codec in Compression::ALL {
        for (name, records) in [("", sample::three()), ("-large", many())] {
            let name = format!("thalweg-{codec}{name}.batch");
            if std::env::var_os("THALWEG_BLESS").is_some() {
                fs::write(path(&name), sample::batch_of(&records, codec)).unwrap();
            }
            assert_holds(&name, codec, &records);
        }
    }
}

#[test]
fn batches_equal_those_of_java_client() {
    let ours = sample::batch_of(&sample::three(), Compression::None);
    assert_eq!(ours, golden("thalweg-none.batch"));
    assert_eq!(ours, golden("java-none.batch"));
    let mut builder = BatchBuilder::new(Compression::None, usize::MAX);
    sample::append_all(&mut builder, &sample::three());
    let ours = builder.build_unsequenced();
    // The Java client writes leader epoch 0 instead of -1, which is not under the checksum.
    let head = patched_head(&ours, Offset::ZERO, LeaderEpoch::FIRST);
    assert_eq!([&head, &ours[16..]].concat(), golden("python-none.batch"));
}

#[test]
fn log_append_time_batch_is_readable() {
    let batch = batch("java-append-time.batch");
    assert_eq!(batch.header.attributes.timestamp_type(), TimestampType::LogAppendTime);
    assert_eq!(batch.header.base_offset, Offset::new(77));
    assert_eq!(batch.header.next_offset(), Offset::new(80));
    let expected: Vec<Plain> = sample::three()
        .into_iter()
        .map(|record| Plain { timestamp: 1_800_000_000_000, ..record })
        .collect();
    assert_eq!(records(&batch), expected);
}

#[test]
fn control_batches_round_trip() {
    for (name, marker) in [("abort", Marker::Abort), ("commit", Marker::Commit)] {
        let batch = batch(&format!("java-{name}.batch"));
        assert!(batch.header.attributes.is_control() && batch.header.attributes.is_transactional());
        let read = batch.records().unwrap();
        let record = read.iter().next().unwrap().unwrap();
        let control = ControlRecord { marker, coordinator_epoch: 3 };
        assert_eq!(ControlRecord::decode(record.key, record.value), Ok(Some(control)));

        let time = TimestampMs::new(1_700_000_000_000);
        let ours = control.to_batch(ProducerId::new(9), ProducerEpoch::new(1), time);
        let head = patched_head(&ours, Offset::new(77), LeaderEpoch::new(5));
        assert_eq!([&head, &ours[16..]].concat(), *batch.bytes());
    }
}

#[test]
fn header_fields_are_at_documented_positions() {
    let mut builder = BatchBuilder::new(Compression::None, usize::MAX);
    builder.try_append(TimestampMs::new(7), Some(b"k"), None, NO_HEADERS).unwrap();
    builder.try_append(TimestampMs::new(9), None, Some(b"v"), &[("h", Some(b"x"))]).unwrap();
    let batch = builder.build(ProducerId::new(1), ProducerEpoch::new(2), Sequence::new(3));
    let crc = BatchHeader::decode(&batch).unwrap().crc.to_be_bytes();
    #[rustfmt::skip]
    let expected: [&[u8]; 15] = [
        &[0, 0, 0, 0, 0, 0, 0, 0], &[0, 0, 0, 69], &[0xff, 0xff, 0xff, 0xff], &[2], &crc,
        &[0, 0], &[0, 0, 0, 1], &[0, 0, 0, 0, 0, 0, 0, 7], &[0, 0, 0, 0, 0, 0, 0, 9],
        &[0, 0, 0, 0, 0, 0, 0, 1], &[0, 2], &[0, 0, 0, 3], &[0, 0, 0, 2],
        &[14, 0, 0, 0, 2, b'k', 1, 0],
        &[22, 0, 4, 2, 1, 2, b'v', 2, 2, b'h', 2, b'x'],
    ];
    assert_eq!(batch, expected.concat());
}
