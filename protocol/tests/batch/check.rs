//! Tests each rule for produced batches separately: the error names the broken rule and has the
//! right code.

use bytes::Bytes;
use thalweg_protocol::batch::{
    Attributes, Batch, BatchBuilder, BatchError, BatchHeader, BatchLimits, BriefCheck, Compression,
    HEADER_BYTES, NO_HEADERS, Recompressor, RecordFault, Scratch, check_briefly, check_produced,
    check_transactional,
};
use thalweg_protocol::{
    ErrorCode, LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs,
};

use super::sample::{self, Plain, varint_of};

fn check(batch: &[u8]) -> Result<BatchHeader, BatchError> {
    check_produced(batch, &sample::limits(), &mut Scratch::new())
}

/// Checks that `batch` is refused with this error and code, and that the message contains `words`.
fn refuse(batch: &[u8], error: &BatchError, code: ErrorCode, words: &[&str]) {
    let found = check(batch).unwrap_err();
    assert_eq!(found, *error);
    assert_eq!(found.code(), code);
    let text = found.to_string();
    for word in words {
        assert!(text.contains(word), "{text:?} lacks {word:?}");
    }
}

fn plain_batch() -> Vec<u8> {
    sample::batch_of(&sample::three(), Compression::None)
}

fn with_header(change: impl FnOnce(&mut BatchHeader)) -> Vec<u8> {
    sample::with_header(&plain_batch(), change)
}

#[test]
fn valid_batch_passes_with_every_codec() {
    for codec in Compression::ALL {
        let batch = sample::batch_of(&sample::three(), codec);
        let header = check(&batch).unwrap();
        assert_eq!(header, BatchHeader::decode(&batch).unwrap());
    }
}

/// Kafka's tools and clients cannot read linked blocks, so accepting them would cause errors later.
#[test]
fn lz4_with_linked_blocks_is_refused() {
    let linked = std::fs::read(crate::batch::golden::path("python-lz4-linked.batch")).unwrap();
    refuse(&linked, &BatchError::LinkedBlocks, ErrorCode::UnsupportedCodec, &["independent"]);
}

#[test]
fn several_gzip_members_pass() {
    let batch = sample::batch_of(&sample::three(), Compression::Gzip);
    let empty = [31, 139, 8, 0, 0, 0, 0, 0, 0, 3, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0];
    let with = |members: usize| {
        let data = [&batch[HEADER_BYTES..], &empty.repeat(members)].concat();
        sample::with_data(&batch, &data)
    };
    for members in [0, 1, 3] {
        check(&with(members)).unwrap();
    }
    let error = check(&with(1_000)).unwrap_err().to_string();
    assert!(error.contains("too many gzip members"), "{error}");
}

#[test]
fn leader_epoch_of_producer_is_ignored() {
    check(&with_header(|header| header.leader_epoch = LeaderEpoch::new(12))).unwrap();
}

#[test]
fn batch_above_size_limit_is_refused() {
    let batch = plain_batch();
    let mut limits = sample::limits();
    limits.batch_bytes_max = batch.len();
    check_produced(&batch, &limits, &mut Scratch::new()).unwrap();
    limits.batch_bytes_max = batch.len() - 1;
    let error = check_produced(&batch, &limits, &mut Scratch::new()).unwrap_err();
    let found = batch.len();
    let batch_bytes_max = batch.len() - 1;
    assert_eq!(error, BatchError::TooLarge { found, batch_bytes_max });
    assert_eq!(error.code(), ErrorCode::BatchTooLarge);
}

#[test]
fn unknown_format_is_refused() {
    for magic in [0, 1, 3, 255] {
        let error = BatchError::Magic { found: magic };
        let batch = with_header(|header| header.magic = 2);
        let mut other = batch.clone();
        other[16] = magic;
        refuse(&other, &error, ErrorCode::InvalidRecord, &["magic", &magic.to_string()]);
    }
}

#[test]
fn length_below_header_size_is_refused() {
    for length in [i32::MIN, -1, 0, 48] {
        let mut batch = plain_batch();
        batch[8..12].copy_from_slice(&length.to_be_bytes());
        let error = BatchError::Length { found: length };
        refuse(&batch, &error, ErrorCode::CorruptBatch, &[&length.to_string(), "49"]);
    }
}

#[test]
fn batch_must_fill_its_bytes_exactly() {
    let batch = plain_batch();
    let announced = batch.len();
    let longer = [batch.as_slice(), &[0]].concat();
    let error = BatchError::Size { announced, found: announced + 1 };
    refuse(&longer, &error, ErrorCode::CorruptBatch, &[&announced.to_string()]);
    let error = BatchError::Size { announced, found: announced - 1 };
    refuse(&batch[..announced - 1], &error, ErrorCode::CorruptBatch, &[]);
    let twice = batch.repeat(2);
    let error = BatchError::Size { announced, found: 2 * announced };
    refuse(&twice, &error, ErrorCode::CorruptBatch, &[]);
    let error = BatchError::Short { needed: HEADER_BYTES, found: 60 };
    refuse(&batch[..60], &error, ErrorCode::CorruptBatch, &["61", "60"]);
}

#[test]
fn wrong_checksum_is_refused() {
    let mut batch = plain_batch();
    let expected = BatchHeader::decode(&batch).unwrap().crc;
    *batch.last_mut().unwrap() ^= 1;
    let found = thalweg_protocol::batch::checksum(&batch);
    let error = BatchError::Checksum { expected, found };
    refuse(&batch, &error, ErrorCode::CorruptBatch, &[&format!("{expected:#010x}")]);
}

#[test]
fn unknown_codec_is_refused() {
    for codec in 5..8 {
        let batch = with_header(|header| header.attributes = Attributes::new(codec));
        let error = BatchError::Codec { found: u8::try_from(codec).unwrap() };
        refuse(&batch, &error, ErrorCode::UnsupportedCodec, &["zstd"]);
    }
}

#[test]
fn control_batches_are_refused() {
    let batch = with_header(|header| header.attributes = header.attributes.with_control());
    refuse(&batch, &BatchError::Control, ErrorCode::InvalidRecord, &["control"]);
}

#[test]
fn transactional_batches_are_accepted_only_on_request() {
    let mut builder = BatchBuilder::new(Compression::Gzip, 1000);
    builder.try_append(TimestampMs::NONE, Some(b"key"), None, NO_HEADERS).unwrap();
    let batch =
        builder.build_transactional(ProducerId::new(7), ProducerEpoch::new(1), Sequence::FIRST);
    refuse(&batch, &BatchError::Transactional, ErrorCode::InvalidRequest, &["transactional id"]);
    let mut recompressor = Recompressor::new(Compression::None, None);
    let limits = sample::limits();
    assert_eq!(recompressor.recompress(&batch, &limits), Err(BatchError::Transactional));

    let header = check_transactional(&batch, &limits, &mut Scratch::new()).unwrap();
    let (recompressed, _) = recompressor.recompress_transactional(&batch, &limits).unwrap();
    assert!(header.attributes.is_transactional() && recompressed.attributes.is_transactional());
}

#[test]
fn transaction_needs_a_producer_and_no_control_batch() {
    let check = |batch: &[u8]| check_transactional(batch, &sample::limits(), &mut Scratch::new());
    let anonymous = with_header(|header| {
        header.attributes = header.attributes.with_transactional();
        header.producer = ProducerId::NONE;
    });
    assert!(matches!(check(&anonymous), Err(BatchError::Producer { producer: -1, .. })));
    let marker = with_header(|header| {
        header.attributes = header.attributes.with_transactional().with_control();
    });
    assert_eq!(check(&marker), Err(BatchError::Control));
}

#[test]
fn log_append_time_from_producer_is_refused() {
    let batch = with_header(|header| header.attributes = header.attributes.with_log_append_time());
    refuse(&batch, &BatchError::TimestampType, ErrorCode::InvalidTimestamp, &["LogAppendTime"]);
}

#[test]
fn broker_attribute_bits_are_refused() {
    for bit in 6..16 {
        let bits = 1_u16.rotate_left(bit).cast_signed();
        let batch = with_header(|header| header.attributes = Attributes::new(bits));
        refuse(&batch, &BatchError::Attributes { bits }, ErrorCode::InvalidRecord, &["producers"]);
    }
}

#[test]
fn base_offset_above_zero_is_refused() {
    for offset in [-1, 1, i64::MAX] {
        let batch = with_header(|header| header.base_offset = Offset::new(offset));
        let error = BatchError::BaseOffset { found: offset };
        refuse(&batch, &error, ErrorCode::InvalidRecord, &[&offset.to_string()]);
    }
}

#[test]
fn record_count_must_match_last_offset_delta() {
    for (count, delta) in [(0, -1), (0, 0), (-1, -2), (3, 3), (3, 1), (i32::MIN, i32::MAX), (1, -1)]
    {
        let batch = with_header(|header| {
            header.record_count = count;
            header.last_offset_delta = delta;
        });
        let error = BatchError::Count { record_count: count, last_offset_delta: delta };
        refuse(&batch, &error, ErrorCode::InvalidRecord, &[&count.to_string(), &delta.to_string()]);
    }
}

fn with_count(count: i32) -> Vec<u8> {
    with_header(|header| {
        header.record_count = count;
        header.last_offset_delta = count - 1;
    })
}

#[test]
fn missing_records_are_refused() {
    for count in [4, 5, 200_000_000, i32::MAX] {
        let error = BatchError::Missing { record_count: count, found: 3 };
        refuse(
            &with_count(count),
            &error,
            ErrorCode::InvalidRecord,
            &["after 3", &count.to_string()],
        );
    }
}

#[test]
fn extra_records_are_refused() {
    let found = check(&with_count(2)).unwrap_err();
    assert!(
        matches!(found, BatchError::Trailing { record_count: 2, left } if left > 300),
        "{found}"
    );
}

#[test]
fn extra_byte_after_last_record_is_refused() {
    let batch = plain_batch();
    let data = [&batch[HEADER_BYTES..], &[0]].concat();
    let error = BatchError::Trailing { record_count: 3, left: 1 };
    refuse(&sample::with_data(&batch, &data), &error, ErrorCode::InvalidRecord, &["1 bytes"]);
}

#[test]
fn offset_deltas_must_be_consecutive() {
    // Batches of three records with other offset deltas, assembled from one-record batches.
    let deltas = |deltas: [i64; 3]| {
        let mut data = Vec::new();
        for delta in deltas {
            let fields = [vec![0, 0], varint_of(delta), vec![1, 1, 0]].concat();
            data.extend(varint_of(i64::try_from(fields.len()).unwrap()));
            data.extend(fields);
        }
        let records = [(); 3].map(|()| Plain::new(5, None, None));
        sample::with_data(&sample::batch_of(&records, Compression::None), &data)
    };
    check(&deltas([0, 1, 2])).unwrap();
    let cases = [
        ([0, 1, 3], 2, 3),
        ([0, 0, 1], 1, 0),
        ([1, 2, 3], 0, 1),
        ([0, 2, 1], 1, 2),
        ([0, 1, -2], 2, -2),
    ];
    for (found, index, delta) in cases {
        let position = 7 * usize::try_from(index).unwrap();
        let fault = RecordFault::OffsetDelta { found: delta, expected: index };
        let error = BatchError::Record { index, position, fault };
        assert_eq!(error.record_indexes(), [index]);
        refuse(&deltas(found), &error, ErrorCode::InvalidRecord, &["offset delta"]);
    }
}

/// Sarama sent -1 until 2025.
#[test]
fn wrong_max_timestamp_is_corrected() {
    for codec in [Compression::None, Compression::Lz4] {
        let good = sample::batch_of(&sample::three(), codec);
        for wrong in [-1, 1_700_000_000_249, i64::MAX] {
            let sent = sample::with_header(&good, |header| {
                header.max_timestamp = TimestampMs::new(wrong);
            });
            assert_eq!(check(&sent), BatchHeader::decode(&good), "{wrong}");
        }
    }
}

#[test]
fn timestamps_outside_limits_are_refused() {
    let batch = plain_batch();
    let check = |min: i64, max: i64| {
        let timestamp_min = TimestampMs::new(min);
        let timestamp_max = TimestampMs::new(max);
        let limits = BatchLimits { timestamp_min, timestamp_max, ..sample::limits() };
        check_produced(&batch, &limits, &mut Scratch::new())
    };
    let min = 1_699_999_999_999;
    let max = 1_700_000_000_250;
    check(min, max).unwrap();
    let error = check(min, max - 1).unwrap_err();
    assert_eq!(
        error,
        BatchError::Timestamp { index: 1, found: max, timestamp_min: min, timestamp_max: max - 1 }
    );
    assert_eq!(error.code(), ErrorCode::InvalidTimestamp);
    let error = check(min + 1, max).unwrap_err();
    assert_eq!(
        error,
        BatchError::Timestamp { index: 2, found: min, timestamp_min: min + 1, timestamp_max: max }
    );
}

#[test]
fn missing_timestamp_is_allowed() {
    let batch = sample::batch_of(&[Plain::new(-1, None, Some("v"))], Compression::None);
    let limits = BatchLimits {
        timestamp_min: TimestampMs::new(1_000),
        timestamp_max: TimestampMs::new(2_000),
        ..sample::limits()
    };
    check_produced(&batch, &limits, &mut Scratch::new()).unwrap();
}

#[test]
fn timestamp_overflow_is_refused() {
    for (base, delta) in [(i64::MAX, 1), (-1, i64::MIN), (i64::MIN, -1)] {
        let fields = [vec![0], varint_of(delta), vec![0, 1, 1, 0]].concat();
        let batch = sample::with_header(&sample::with_one_record(&fields), |header| {
            header.base_timestamp = TimestampMs::new(base);
        });
        let fault = RecordFault::TimestampDelta { found: delta };
        let error = BatchError::Record { index: 0, position: 0, fault };
        refuse(&batch, &error, ErrorCode::InvalidRecord, &["timestamp delta"]);
    }
}

#[test]
fn required_key_must_be_present() {
    for codec in [Compression::None, Compression::Lz4] {
        let batch = sample::batch_of(&sample::three(), codec);
        let limits = BatchLimits { keys_required: true, ..sample::limits() };
        let error = check_produced(&batch, &limits, &mut Scratch::new()).unwrap_err();
        assert_eq!(error, BatchError::KeyMissing { indexes: vec![1] });
        assert_eq!(error.code(), ErrorCode::InvalidRecord);
        let keyed = sample::batch_of(&sample::three()[2..], codec);
        check_produced(&keyed, &limits, &mut Scratch::new()).unwrap();
    }
}

#[test]
fn producer_id_needs_epoch_and_sequence() {
    let with = |producer, epoch, sequence| {
        with_header(|header| {
            header.producer = ProducerId::new(producer);
            header.producer_epoch = ProducerEpoch::new(epoch);
            header.base_sequence = Sequence::new(sequence);
        })
    };
    // Without an id, kafkajs sends 0 for both, and sarama and franz-go for the sequence.
    for (producer, epoch, sequence) in
        [(-1, -1, -1), (-1, 0, 0), (-1, -1, 0), (0, 0, 0), (i64::MAX, i16::MAX, i32::MAX)]
    {
        let header = check(&with(producer, epoch, sequence)).unwrap();
        assert_eq!(header.is_idempotent(), producer >= 0);
    }
    let broken =
        [(0, -1, -1), (0, -1, 0), (0, 0, -1), (-2, 0, 0), (0, -2, 0), (0, 0, -2), (-2, -2, -2)];
    for (producer, epoch, sequence) in broken {
        let error = BatchError::Producer { producer, epoch, sequence };
        refuse(&with(producer, epoch, sequence), &error, ErrorCode::InvalidRecord, &["producer"]);
    }
}

#[test]
fn records_in_compressed_batches_are_checked() {
    for codec in Compression::ALL {
        let batch = sample::batch_of(&sample::three(), codec);
        let batch = sample::with_header(&batch, |header| {
            header.record_count = 4;
            header.last_offset_delta = 3;
        });
        let error = BatchError::Missing { record_count: 4, found: 3 };
        refuse(&batch, &error, ErrorCode::InvalidRecord, &[]);
    }
}

#[test]
fn codec_must_match_data() {
    for written in Compression::ALL {
        for named in Compression::ALL {
            if written == named {
                continue;
            }
            let batch = sample::batch_of(&sample::three(), written);
            let batch = sample::with_header(&batch, |header| {
                header.attributes = header.attributes.with_compression(named);
            });
            let error = check(&batch).unwrap_err();
            assert_eq!(error.code(), ErrorCode::InvalidRecord, "{written} as {named}: {error}");
        }
    }
}

#[test]
fn scratch_survives_damaged_data() {
    let mut scratch = Scratch::new();
    for codec in Compression::ALL.into_iter().skip(1) {
        let good = sample::batch_of(&sample::three(), codec);
        let bad = sample::with_data(&good, b"this is not what the codec writes");
        let error = check_produced(&bad, &sample::limits(), &mut scratch).unwrap_err();
        assert!(
            matches!(error, BatchError::Compressed { codec: found, compressed: 33, .. } if found == codec),
            "{error}"
        );
        check_produced(&good, &sample::limits(), &mut scratch).unwrap();
    }
}

#[test]
fn uncompressed_limit_is_exact() {
    let records = [Plain::new(0, None, Some(&"x".repeat(10_000)))];
    for codec in Compression::ALL.into_iter().skip(1) {
        let batch = sample::batch_of(&records, codec);
        let raw = sample::batch_of(&records, Compression::None).len() - HEADER_BYTES;
        let at = |inflated_bytes_max| {
            let limits = BatchLimits { inflated_bytes_max, ..sample::limits() };
            check_produced(&batch, &limits, &mut Scratch::new())
        };
        at(raw).unwrap();
        let error = at(raw - 1).unwrap_err();
        let compressed = batch.len() - HEADER_BYTES;
        assert_eq!(error, BatchError::Inflated { codec, compressed, inflated_bytes_max: raw - 1 });
        assert_eq!(error.code(), ErrorCode::BatchTooLarge);
    }
}

#[test]
fn brief_check_tells_its_budget_from_the_limit() {
    let records = [Plain::new(0, None, Some(&"x".repeat(10_000)))];
    let batch = sample::batch_of(&records, Compression::Gzip);
    let raw = sample::batch_of(&records, Compression::None).len() - HEADER_BYTES;
    let briefly = |inflated_bytes_max, budget_bytes| {
        let limits = BatchLimits { inflated_bytes_max, ..sample::limits() };
        check_briefly(&batch, &limits, budget_bytes, &mut Scratch::new())
    };
    let Ok(BriefCheck::Valid(valid)) = briefly(raw + 1, raw) else { unreachable!("it fits") };
    assert_eq!(Ok(valid.header), check(&batch));
    assert_eq!(briefly(raw, raw - 1), Ok(BriefCheck::Unfinished));
    assert!(matches!(briefly(raw - 1, raw - 1), Err(BatchError::Inflated { .. })));
}

#[test]
fn largest_sequence_wraps() {
    let mut builder = BatchBuilder::new(Compression::None, 4096);
    for _ in 0..3 {
        builder.try_append(TimestampMs::new(0), None, None, NO_HEADERS).unwrap();
    }
    let batch =
        builder.build(ProducerId::new(1), ProducerEpoch::new(0), Sequence::new(i32::MAX - 1));
    assert_eq!(check(&batch).unwrap().last_sequence(), Sequence::new(0));
}

/// Offsets, times, keys, headers and the producer stay. Only the size, the codec and the checksum
/// may change.
#[test]
fn recompressed_batch_has_the_same_records() {
    let records = |batch: &[u8]| {
        let records = Batch::decode(&Bytes::copy_from_slice(batch)).unwrap().records().unwrap();
        records.iter().map(|record| Plain::from(record.unwrap())).collect::<Vec<_>>()
    };
    for source in Compression::ALL {
        let batch = sample::batch_of(&sample::three(), source);
        let sent = check(&batch).unwrap();
        for target in Compression::ALL {
            let mut recompressor = Recompressor::new(target, None);
            let (header, bytes) = recompressor.recompress(&batch, &sample::limits()).unwrap();
            assert_eq!(header, check(&bytes).unwrap(), "{source} to {target}");
            assert_eq!(header.attributes.compression(), Ok(target));
            let BatchHeader { length, crc, attributes, .. } = header;
            assert_eq!(header, BatchHeader { length, crc, attributes, ..sent });
            assert_eq!(records(&bytes), sample::three());
        }
    }
}

#[test]
fn recompressed_batch_obeys_the_limits() {
    let zeros = Plain::new(1, None, Some(&"0".repeat(10_000)));
    let batch = sample::batch_of(&[zeros], Compression::Zstd);
    let limits = BatchLimits { batch_bytes_max: 5_000, ..sample::limits() };
    let mut recompressor = Recompressor::new(Compression::None, None);
    let error = recompressor.recompress(&batch, &limits).unwrap_err();
    assert!(matches!(error, BatchError::TooLarge { found: 10_000.., .. }), "{error}");
    Recompressor::new(Compression::Gzip, Some(9)).recompress(&batch, &limits).unwrap();
    let mut damaged = batch;
    *damaged.last_mut().unwrap() ^= 1;
    let error = recompressor.recompress(&damaged, &limits).unwrap_err();
    assert!(matches!(error, BatchError::Checksum { .. }), "{error}");
}
