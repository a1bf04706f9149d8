//! Single cases of the decisions, for input that the simulated source does not produce.

use bytes::Bytes;
use thalweg_harness::assert_caught;
use thalweg_protocol::batch::{
    Attributes, Batch, BatchBuilder, Compression, NO_HEADERS, offsets_only,
};
use thalweg_protocol::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};
use thalweg_safeguards::defects::Defect;

use super::*;

const NOW: TimestampMs = TimestampMs::new(1_000_000);

/// A planner whose invariants are checked after each step.
#[derive(Default)]
struct CheckedPlanner(Planner);

impl CheckedPlanner {
    fn step<T>(&mut self, call: impl FnOnce(&mut Planner) -> T) -> T {
        let result = call(&mut self.0);
        self.0.check_invariants().unwrap();
        result
    }

    fn poll_source(&mut self, now: TimestampMs) -> Option<(FetchId, SourceRequest)> {
        self.step(|planner| planner.poll_source(now))
    }

    fn poll_target(&mut self, now: TimestampMs) -> Option<TargetRequest> {
        self.step(|planner| planner.poll_target(now))
    }

    fn source_answered(&mut self, now: TimestampMs, id: FetchId, answer: SourceAnswer) {
        self.step(|planner| planner.source_answered(now, id, answer));
    }

    fn target_answered(&mut self, now: TimestampMs, answer: TargetAnswer) {
        self.step(|planner| planner.target_answered(now, answer));
    }
}

/// A batch with one record for each key. Upper case is a tombstone.
fn batch(base: i64, keys: &str) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    for key in keys.bytes() {
        let value = key.is_ascii_lowercase().then_some(&b"value"[..]);
        builder.try_append(NOW, Some(&[key.to_ascii_lowercase()]), value, NO_HEADERS);
    }
    let mut bytes = builder.build(ProducerId::NONE, ProducerEpoch::NONE, Sequence::NONE).to_vec();
    bytes[..8].copy_from_slice(&base.to_be_bytes());
    bytes
}

fn mirror(log_start: i64, end: i64) -> TargetAnswer {
    let log_start = Offset::new(log_start);
    let end = Offset::new(end);
    let state = MirrorState { log_start, high_watermark: end, last_stable: end, is_full: false };
    TargetAnswer::Appended(state)
}

/// A planner whose mirror has `batch(0, "ab")`.
fn located() -> CheckedPlanner {
    let mut planner = CheckedPlanner::default();
    assert_eq!(planner.poll_target(NOW), Some(TargetRequest::Confirm));
    planner.target_answered(NOW, mirror(0, 2));
    assert_eq!(planner.poll_target(NOW), Some(TargetRequest::Read { offset: Offset::new(1) }));
    planner.target_answered(NOW, TargetAnswer::Read(batch(0, "ab").into()));
    planner
}

/// Answers the next request to the source, and returns that request.
fn answer(planner: &mut CheckedPlanner, answer: SourceAnswer) -> SourceRequest {
    let (id, request) = planner.poll_source(NOW).unwrap();
    planner.source_answered(NOW, id, answer);
    request
}

fn fetched(batches: &[Vec<u8>], end: i64) -> SourceAnswer {
    let log_start = Offset::ZERO;
    let high_watermark = Offset::new(end);
    SourceAnswer::Fetched { batches: batches.concat().into(), log_start, high_watermark }
}

fn append(expected_end: i64, batches: &[Vec<u8>], end: i64) -> TargetRequest {
    let expected_end = Offset::new(expected_end);
    let end = Offset::new(end);
    TargetRequest::Append { expected_end, batches: batches.concat().into(), end }
}

#[test]
fn partial_batch_is_dropped_and_small_pieces_are_merged() {
    let mut planner = located();
    answer(&mut planner, fetched(&[batch(0, "ab"), batch(2, "c"), batch(3, "d")[..30].into()], 4));
    let next = answer(&mut planner, fetched(&[batch(3, "d")], 4));
    assert_eq!(next, SourceRequest::Fetch { offset: Offset::new(3) });
    assert_eq!(planner.poll_target(NOW), Some(append(2, &[batch(2, "c"), batch(3, "d")], 4)));
}

#[test]
fn merged_empty_batch_is_cut_at_the_mirrors_end() {
    let empty = |base, delta| {
        offsets_only(Offset::new(base), delta, LeaderEpoch::FIRST, Attributes::default()).1.to_vec()
    };
    let mut planner = located();
    planner.step(|planner| planner.set_tombstone_retention(Some(1_000)));
    planner.step(|planner| planner.keys_compared(Checked { end: Offset::new(2), at: NOW }));
    answer(&mut planner, fetched(&[empty(0, 4), batch(5, "a")], 6));
    assert_eq!(planner.poll_target(NOW), Some(append(2, &[empty(2, 2), batch(5, "a")], 6)));
    assert!(planner.0.progress(NOW).is_unverified, "the overlap is compacted away");
}

/// A planner whose source has deleted all records of the mirror, and ends at `end`.
fn overtaken(start: i64, end: i64) -> CheckedPlanner {
    let log_start = Offset::new(start);
    let high_watermark = Offset::new(end);
    let mut planner = CheckedPlanner::default();
    assert_eq!(planner.poll_target(NOW), Some(TargetRequest::Confirm));
    planner.target_answered(NOW, mirror(2, 2));
    answer(&mut planner, SourceAnswer::OutOfRange);
    answer(&mut planner, SourceAnswer::Bounds { log_start, high_watermark });
    planner
}

/// Confirms and deletes as the planner asks, and returns its next append.
fn next_append(planner: &mut CheckedPlanner) -> Option<TargetRequest> {
    loop {
        match planner.poll_target(NOW)? {
            TargetRequest::Confirm => planner.target_answered(NOW, mirror(2, 2)),
            TargetRequest::Delete { .. } => planner.target_answered(NOW, TargetAnswer::Deleted),
            request => return Some(request),
        }
    }
}

#[test]
fn cut_empty_batch_belongs_to_no_transaction() {
    let empty = |base, delta, attributes| {
        offsets_only(Offset::new(base), delta, LeaderEpoch::FIRST, attributes).1.to_vec()
    };
    let plain = Attributes::default();
    let mut planner = overtaken(5, 7);
    answer(&mut planner, fetched(&[empty(4, 2, plain.with_transactional())], 7));
    assert_eq!(next_append(&mut planner), Some(append(2, &[empty(5, 1, plain)], 7)));
}

#[test]
fn gap_without_a_batch_needs_a_lookup_of_the_end() {
    let mut planner = overtaken(5, 5);
    answer(&mut planner, fetched(&[], 5));
    assert_eq!(next_append(&mut planner), Some(append(2, &[], 5)));

    let mut planner = overtaken(5, 7);
    answer(&mut planner, fetched(&[], 5));
    assert_eq!(next_append(&mut planner), None);
    let log_start = Offset::new(5);
    let high_watermark = Offset::new(7);
    let lookup = answer(&mut planner, SourceAnswer::Bounds { log_start, high_watermark });
    assert_eq!(lookup, SourceRequest::Bounds);
    answer(&mut planner, fetched(&[batch(4, "abc")], 7));
    assert_eq!(next_append(&mut planner), Some(append(2, &[batch(4, "abc")], 7)));
}

#[test]
fn gap_is_damage_if_the_next_batch_contradicts_it() {
    let mut planner = located();
    answer(&mut planner, fetched(&[batch(0, "ab")], 9));
    answer(&mut planner, fetched(&[batch(6, "c"), batch(3, "d")], 9));
    assert_eq!(planner.0.progress(NOW).stop, Some(CopyStop::Damaged { offset: Offset::new(2) }));
    assert_eq!(planner.poll_target(NOW), None);
}

#[test]
fn raised_offset_of_the_last_whole_batch_is_damage() {
    let partial = batch(3, "d")[..65].to_vec();
    for response in [fetched(&[batch(6, "c"), partial], 9), fetched(&[batch(3, "cd")], 4)] {
        let mut planner = located();
        answer(&mut planner, fetched(&[batch(0, "ab")], 4));
        answer(&mut planner, response);
        assert_eq!(
            planner.0.progress(NOW).stop,
            Some(CopyStop::Damaged { offset: Offset::new(2) })
        );
        assert_eq!(planner.poll_target(NOW), None);
    }
}

#[test]
fn gaps_above_the_log_start_are_counted() {
    let mut planner = located();
    answer(&mut planner, fetched(&[batch(0, "ab"), batch(2, "c")], 8));
    answer(&mut planner, fetched(&[batch(6, "d"), batch(7, "e")], 8));
    assert!(planner.poll_target(NOW).is_some());
    planner.target_answered(NOW, mirror(0, 8));
    assert_eq!(planner.0.progress(NOW).copied.gaps, 1);
}

fn fetch_at(offset: i64) -> SourceRequest {
    SourceRequest::Fetch { offset: Offset::new(offset) }
}

#[test]
fn last_batch_behind_a_gap_waits_for_its_probe() {
    let mut planner = located();
    answer(&mut planner, fetched(&[batch(0, "ab"), batch(2, "c"), batch(6, "de")], 9));
    assert_eq!(planner.poll_target(NOW), Some(append(2, &[batch(2, "c")], 3)));
    planner.target_answered(NOW, mirror(0, 3));
    // A response without room for the batch decides nothing.
    assert_eq!(answer(&mut planner, fetched(&[], 9)), fetch_at(7));
    assert_eq!(planner.poll_target(NOW), None);
    assert_eq!(answer(&mut planner, fetched(&[batch(6, "de")], 9)), fetch_at(7));
    assert_eq!(planner.poll_target(NOW), Some(append(3, &[batch(6, "de")], 8)));
}

#[test]
fn raised_offset_at_the_end_of_a_segment_is_damage() {
    // The batch belongs at offset 2, and the next segment has a batch for each later offset.
    for raised in 3..9 {
        let mut planner = located();
        answer(&mut planner, fetched(&[batch(0, "ab")], 9));
        for _ in 0..2 {
            assert_eq!(answer(&mut planner, fetched(&[batch(raised, "c")], 9)), fetch_at(2));
            assert_eq!(answer(&mut planner, fetched(&[batch(raised, "d")], 9)), fetch_at(raised));
        }
        let stop = CopyStop::Damaged { offset: Offset::new(2) };
        assert_eq!(planner.0.progress(NOW).stop, Some(stop));
        assert_eq!(planner.poll_target(NOW), None);
    }
}

#[test]
fn compaction_during_a_probe_is_no_damage() {
    let mut planner = located();
    answer(&mut planner, fetched(&[batch(0, "ab"), batch(4, "c")], 9));
    let compacted = [batch(7, "d"), batch(8, "c")];
    assert_eq!(answer(&mut planner, fetched(&compacted, 9)), fetch_at(4));
    assert_eq!(planner.0.progress(NOW).stop, None);
    assert_eq!(answer(&mut planner, fetched(&compacted, 9)), fetch_at(2));
    assert_eq!(planner.poll_target(NOW), Some(append(2, &compacted, 9)));
}

#[test]
fn bad_batch_stops_behind_the_good_batches() {
    let changed = |position: usize, byte| {
        let mut bytes = batch(3, "d");
        bytes[position] = byte;
        bytes
    };
    let offset = Offset::new(3);
    for (bad, stop) in [
        (changed(65, 0xff), CopyStop::Damaged { offset }),
        (changed(2, 1), CopyStop::Damaged { offset }),
        (changed(16, 1)[..40].to_vec(), CopyStop::Ancient { offset }),
    ] {
        let mut planner = located();
        answer(&mut planner, fetched(&[batch(0, "ab"), batch(2, "c"), bad.clone()], 4));
        answer(&mut planner, fetched(&[bad], 4));
        assert_eq!(planner.0.progress(NOW).stop, Some(stop));
        assert_eq!(planner.poll_target(NOW), Some(append(2, &[batch(2, "c")], 3)));
        let later = NOW.plus(5_000);
        let (id, _) = planner.poll_source(later).unwrap();
        planner.source_answered(later, id, fetched(&[batch(3, "d")], 4));
        assert_eq!(planner.0.progress(later).stop, None);
    }
}

#[test]
fn batch_across_the_mirrors_end_is_a_divergence() {
    let mut planner = located();
    answer(&mut planner, fetched(&[batch(0, "abc")], 3));
    assert_eq!(
        planner.0.progress(NOW).stop,
        Some(CopyStop::Straddles { mirror_end: Offset::new(2) })
    );
    assert_eq!((planner.poll_target(NOW), planner.poll_source(NOW)), (None, None));
}

#[test]
fn lower_high_watermark_is_no_divergence() {
    let mut planner = located();
    answer(&mut planner, fetched(&[], 0));
    let probe = answer(&mut planner, fetched(&[], 0));
    assert_eq!(probe, SourceRequest::Fetch { offset: Offset::new(2) });
    answer(&mut planner, fetched(&[batch(0, "ab")], 2));
    assert!(planner.0.is_following());
}

#[test]
fn long_silence_repeats_the_comparison() {
    let mut planner = located();
    answer(&mut planner, fetched(&[batch(0, "ab")], 2));
    let (id, _) = planner.poll_source(NOW).unwrap();
    let later = NOW.plus(10_001);
    planner.source_answered(later, id, fetched(&[batch(2, "c")], 3));
    assert_eq!(planner.poll_target(later), Some(TargetRequest::Confirm));
}

#[test]
fn throttle_is_no_silence() {
    let mut planner = located();
    answer(&mut planner, fetched(&[batch(0, "ab")], 2));
    let (id, _) = planner.poll_source(NOW).unwrap();
    let later = NOW.plus(30_000);
    planner.step(|planner| planner.excuse_silence(later, 29_000));
    planner.source_answered(later, id, fetched(&[batch(2, "c")], 3));
    assert_eq!(planner.poll_target(later), Some(append(2, &[batch(2, "c")], 3)));
}

#[test]
fn full_mirror_pauses_until_it_has_room_unless_defective() {
    assert_caught(&[(Defect::IgnoreFullMirror, "a full mirror is still copied")], |_| {
        let log_start = Offset::ZERO;
        let end = Offset::new(3);
        let full = MirrorState { log_start, high_watermark: end, last_stable: end, is_full: true };
        let mut planner = located();
        answer(&mut planner, fetched(&[batch(0, "ab"), batch(2, "c")], 4));
        assert_eq!(planner.poll_target(NOW), Some(append(2, &[batch(2, "c")], 3)));
        planner.target_answered(NOW, TargetAnswer::Appended(full));
        assert_eq!(planner.poll_source(NOW), None, "a full mirror is still copied");
        assert_eq!(planner.poll_target(NOW), None);

        let later = NOW.plus(5_000);
        assert_eq!(planner.poll_target(later), Some(TargetRequest::Confirm));
        planner.target_answered(later, mirror(0, 3));
        let read = TargetRequest::Read { offset: Offset::new(2) };
        assert_eq!(planner.poll_target(later), Some(read));
    });
}

/// Compares logs of one batch each, in as many passes as four entries need.
fn compare_keys(source: &str, mirror: &str, end: i64) -> (Result<u64, KeyDifference>, usize) {
    let mut slices = vec![KeySlice::default()];
    let mut equal = 0;
    let mut passes = 0;
    while let Some(slice) = slices.pop() {
        passes += 1;
        let mut comparison = KeyComparison::new(Offset::new(end), slice, 4);
        for (side, keys) in [(Side::Source, source), (Side::Mirror, mirror)] {
            comparison.feed(side, &Batch::decode(&Bytes::from(batch(0, keys))).unwrap()).unwrap();
            comparison.check_invariants().unwrap();
        }
        match comparison.finish(Offset::ZERO) {
            Ok((keys, postponed)) => {
                equal += keys;
                slices.extend(postponed);
            }
            Err(difference) => return (Err(difference), passes),
        }
    }
    (Ok(equal), passes)
}

#[test]
fn many_keys_are_compared_in_several_passes() {
    let (equal, passes) = compare_keys("abcdefghij", "abcdefghij", 10);
    assert!(equal == Ok(10) && passes >= 5, "{equal:?} in {passes} passes");
    let difference = KeyDifference { offset: Offset::new(9), side: Side::Mirror, is_open: false };
    assert_eq!(compare_keys("abcdefghiJ", "abcdefghij", 10).0, Err(difference));
}

#[test]
fn key_that_is_written_during_the_comparison_is_ignored() {
    assert_eq!(compare_keys("aBb", "ab", 2).0, Ok(1));
}
