//! Tests that a scan returns the offsets of the complete response, as early as possible and for any
//! size of reads.

use super::*;
use crate::batch::{BatchBuilder, Compression, patched_head};
use crate::frame::{LENGTH_BYTES, response_frame};
use crate::native::{FetchResponse, FetchedPartition, FetchedTopic};
use crate::{ErrorCode, TimestampMs};

/// A batch with one record of `bytes` at `offset`.
fn batch(offset: i64, bytes: usize) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Compression::None, 1 << 24);
    builder.try_append(TimestampMs::new(1), None, Some(&vec![7; bytes]), &[]).unwrap();
    let mut batch = builder.build_unsequenced().to_vec();
    let head = patched_head(&batch, Offset::new(offset), LeaderEpoch::new(3));
    batch[..head.len()].copy_from_slice(&head);
    batch
}

fn partition(number: i32, records: Vec<u8>) -> FetchedPartition {
    FetchedPartition {
        partition: PartitionIndex::new(number),
        error: None,
        high_watermark: Offset::new(100),
        log_start: Offset::ZERO,
        next_good: Offset::NONE,
        diverging: None,
        leader: None,
        preferred_replica: None,
        last_stable: None,
        aborted: Vec::new(),
        records: records.into(),
    }
}

fn refused(number: i32, message: &str) -> FetchedPartition {
    let error = Some(ApiError::new(ErrorCode::LogTruncated, message));
    let diverging = Some(EpochEnd { epoch: LeaderEpoch::new(1), end: Offset::new(9) });
    FetchedPartition { error, diverging, ..partition(number, Vec::new()) }
}

/// The frame of a response without its length.
fn answer(topics: Vec<Vec<FetchedPartition>>) -> (Vec<u8>, Vec<TopicId>) {
    let ids: Vec<TopicId> = topics.iter().map(|_| TopicId::random()).collect();
    let topics = ids.iter().zip(topics);
    let topics = topics.map(|(topic, partitions)| FetchedTopic { topic: *topic, partitions });
    let body = FetchResponse { topics: topics.collect() };
    let frame = response_frame(&ResponseHeader::ok(7), Some(&body)).concat();
    (frame[LENGTH_BYTES..].to_vec(), ids)
}

/// Receives the frame in pieces of `step` bytes; returns the number of received bytes at the first
/// result, and the result.
fn scan_in_pieces(frame: &[u8], step: usize) -> (usize, FetchScan) {
    let mut scanner = FetchScanner::default();
    let ends = (step..frame.len()).step_by(step).chain([frame.len()]);
    for end in ends {
        let result = scanner.scan(&frame[..end], frame.len());
        if result != FetchScan::TooEarly {
            return (end, result);
        }
    }
    (frame.len(), FetchScan::TooEarly)
}

fn next_offset(topic: TopicId, number: i32, next: i64) -> NextOffset {
    NextOffset {
        topic,
        partition: PartitionIndex::new(number),
        next: Offset::new(next),
        epoch: LeaderEpoch::new(3),
    }
}

#[test]
fn next_offset_is_known_with_last_batch_header() {
    let last = batch(42, 100_000);
    let records = [batch(40, 300), batch(41, 9_000), last.clone()].concat();
    let (frame, ids) = answer(vec![vec![partition(5, records)]]);
    let head_end = frame.len() - last.len() + HEADER_BYTES;
    for step in [1, 7, 61, 1000, 50_000] {
        let (seen_at, result) = scan_in_pieces(&frame, step);
        assert_eq!(result, FetchScan::Known(vec![next_offset(ids[0], 5, 43)]), "pieces of {step}");
        assert_eq!(seen_at, head_end.next_multiple_of(step).min(frame.len()));
    }
}

#[test]
fn trailing_partitions_without_records_are_not_awaited() {
    let (frame, ids) = answer(vec![
        vec![refused(0, "cut"), partition(1, batch(10, 80_000)), partition(2, Vec::new())],
        vec![partition(0, batch(20, 90_000)), refused(1, "cut"), partition(2, Vec::new())],
    ]);
    let (seen_at, result) = scan_in_pieces(&frame, 1);
    assert_eq!(
        result,
        FetchScan::Known(vec![next_offset(ids[0], 1, 11), next_offset(ids[1], 0, 21)])
    );
    assert!(seen_at < 80_000 + 2_000, "at {seen_at} of {}", frame.len());
}

#[test]
fn incomplete_batch_at_end_is_ignored() {
    let mut records = [batch(40, 70_000), batch(41, 200)].concat();
    records.truncate(records.len() - 1);
    let (frame, ids) = answer(vec![vec![partition(0, records)]]);
    let (_, result) = scan_in_pieces(&frame, 10);
    assert_eq!(result, FetchScan::Known(vec![next_offset(ids[0], 0, 41)]));
}

#[test]
fn responses_without_records_are_unusable() {
    for topics in [
        vec![],
        vec![vec![]],
        vec![vec![partition(0, Vec::new()), refused(1, "cut")]],
        vec![vec![refused(0, &"long".repeat(200)), partition(1, batch(0, 100))]],
        vec![vec![partition(0, vec![1; 40])]],
    ] {
        let (frame, _) = answer(topics);
        let (_, result) = scan_in_pieces(&frame, 1);
        assert!(matches!(result, FetchScan::Unusable | FetchScan::TooEarly), "{result:?}");
    }
    let error = ApiError::new(ErrorCode::Overloaded, "later");
    let frame = crate::frame::error_frame(&ResponseHeader::failed(7, error)).concat();
    assert_eq!(scan_in_pieces(&frame[LENGTH_BYTES..], 1).1, FetchScan::Unusable);
}

/// Sets every byte of a valid response to several values: a faulty broker may send anything.
#[test]
fn corrupt_responses_do_no_harm() {
    let records = [batch(40, 300), batch(41, 200)].concat();
    let (good, _) = answer(vec![vec![refused(0, "cut"), partition(1, records)]]);
    for place in 0..good.len() {
        for value in [0, 1, 0x7f, 0xff] {
            let mut frame = good.clone();
            frame[place] = value;
            let (_, all_at_once) = scan_in_pieces(&frame, frame.len());
            let (_, in_pieces) = scan_in_pieces(&frame, 9);
            // An incomplete header cannot be told from one that has not arrived.
            if in_pieces != FetchScan::TooEarly {
                assert_eq!(all_at_once, in_pieces, "byte {place} set to {value}");
            }
        }
    }
}

#[test]
fn preferred_replica_is_skipped() {
    let preferred_replica = Some(BrokerId::new(2));
    let redirected = FetchedPartition { preferred_replica, ..partition(0, Vec::new()) };
    let topic = TopicId::random();
    let partitions = vec![redirected, partition(1, batch(40, 300))];
    let body = FetchResponse { topics: vec![FetchedTopic { topic, partitions }] };
    let frame = response_frame(&ResponseHeader::ok(7), Some(&body)).concat();
    let frame = &frame[LENGTH_BYTES..];
    let scanned = FetchScanner::default().scan(frame, frame.len());
    assert_eq!(scanned, FetchScan::Known(vec![next_offset(topic, 1, 41)]));
}

#[test]
fn aborted_transactions_are_skipped() {
    let producer = crate::ProducerId::new(4000);
    let aborted = vec![AbortedTransaction { producer, first_offset: Offset::new(40) }; 3];
    let last_stable = Some(Offset::new(900));
    let partitions =
        vec![FetchedPartition { last_stable, aborted, ..partition(1, batch(40, 300)) }];
    let (frame, ids) = answer(vec![partitions]);
    let (_, scanned) = scan_in_pieces(&frame, frame.len());
    assert_eq!(scanned, FetchScan::Known(vec![next_offset(ids[0], 1, 41)]));
}
