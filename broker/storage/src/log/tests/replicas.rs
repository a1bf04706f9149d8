//! Replication between a leader's and a follower's log, with and without compaction.

use thalweg_protocol::ErrorCode;
use thalweg_protocol::batch::without_records;

use super::reset::power_cut;
use super::*;

/// An empty batch for the offsets from `from` to below `next`, as compaction writes it.
fn empty_batch(from: i64, next: i64) -> Bytes {
    let header = BatchHeader {
        base_offset: offset(from),
        last_offset_delta: i32::try_from(next - from - 1).unwrap(),
        leader_epoch: LeaderEpoch::FIRST,
        ..*batch(1, 1).header()
    };
    Bytes::copy_from_slice(&without_records(&header).1)
}

fn first_of(bytes: &Bytes) -> BatchHeader {
    let first = Batch::decode(bytes).unwrap();
    first.verify_checksum().unwrap();
    first.header
}

impl Fixture {
    fn take(&mut self, batches: &Bytes) -> Result<usize, AppendError> {
        self.log().append_replicated(batches, NOW)
    }

    /// Fetches once from the leader's log.
    fn fetch(&mut self, leader: &Self) -> Bytes {
        let from = self.log().log_end();
        let read = leader.reader().read_replica(from, usize::MAX, true).unwrap().into_bytes();
        self.take(&read).unwrap();
        read
    }
}

/// While a follower was away, the leader merged neighbouring empty batches. The follower got a
/// batch that began below its log end, and rejected it forever.
#[test]
fn follower_ends_inside_empty_batch_of_leader() {
    let mut leader = Fixture::new();
    let mut follower = Fixture::new();
    leader.append(3);
    follower.fetch(&leader);
    follower.take(&empty_batch(3, 13)).unwrap();
    leader.take(&empty_batch(3, 23)).unwrap();
    leader.append(2);
    let header = first_of(&follower.fetch(&leader));
    assert_eq!((header.base_offset, header.next_offset()), (offset(13), offset(23)));
    follower.fetch(&leader);
    assert_eq!((follower.bases(), leader.bases()), (vec![0, 3, 13, 23], vec![0, 3, 23]));
    follower.reopen(25);
    assert_eq!(follower.bases(), [0, 3, 13, 23]);
    let plain = leader.reader().read(offset(13), usize::MAX, offset(99), true).unwrap();
    assert_eq!(first_of(plain.bytes()).base_offset, offset(3), "others get what is stored");
}

/// Records were deleted up to the middle of a batch. A follower that starts over there gets the
/// whole batch.
#[test]
fn follower_starts_over_inside_batch() {
    let mut leader = Fixture::new();
    let mut follower = Fixture::new();
    leader.append(10);
    leader.append(2);
    leader.log().delete_below(offset(7)).unwrap();
    follower.append(1);
    follower.log().reset(offset(7), NOW).unwrap();
    follower.fetch(&leader);
    let ends = |it: &Fixture| (it.reader().local_start(), it.reader().log_end(), it.bases());
    assert_eq!(ends(&follower), ends(&leader));
    assert_eq!(follower.reader().latest_epoch(), leader.reader().latest_epoch());
    follower.reader().sync().unwrap();
    follower.restart(12, |disk| disk.crash(Crash::seeded(1).leaving(Survivors::Nothing)));
    assert_eq!(follower.bases(), [0, 10]);
    // A follower with records cannot end inside this batch, so it must reject it.
    let whole = leader.reader().read_replica(offset(7), usize::MAX, true).unwrap().into_bytes();
    let refused = follower.take(&whole).unwrap_err();
    assert!(matches!(refused, AppendError::OutOfOrder { .. }), "{refused}");
}

/// The power failure removes the follower's unsynced records, but keeps its new log start.
#[test]
fn follower_continues_inside_batch_after_power_failure() {
    let mut leader = Fixture::new();
    let mut follower = Fixture::new();
    leader.append(10);
    leader.append(2);
    follower.fetch(&leader);
    for it in [&mut leader, &mut follower] {
        it.log().delete_below(offset(7)).unwrap();
    }
    follower.restart(0, |disk| disk.crash(Crash::seeded(1).leaving(Survivors::Nothing)));
    assert_eq!(
        (follower.reader().local_start(), follower.reader().log_end()),
        (offset(7), offset(7))
    );
    assert_eq!(follower.reader().segment_count(), 2, "vacuous: the old segment is gone");
    follower.fetch(&leader);
    assert_eq!(follower.bases(), leader.bases());
    follower.reader().sync().unwrap();
    follower.restart(12, |disk| disk.crash(Crash::seeded(1).leaving(Survivors::Nothing)));
    assert_eq!(follower.bases(), [0, 10]);
}

/// The log starts inside a batch, which was not synced yet. After a power loss that passed for
/// damage, because the batch begins below the recovery point.
#[test]
fn unsynced_batch_at_the_log_start_is_a_torn_tail() {
    let mut leader = Fixture::new();
    for _ in 0..4 {
        leader.append(10);
    }
    leader.log().delete_below(offset(7)).unwrap();
    let mut ends = Vec::new();
    for seed in 0..30 {
        let mut follower = Fixture::new();
        follower.log().reset(offset(7), NOW).unwrap();
        follower.fetch(&leader);
        follower.restart(7, |disk| disk.crash(Crash::seeded(seed)));
        assert_eq!(follower.reader().bad_ranges(), [], "seed {seed}");
        ends.push(follower.reader().log_end().get());
    }
    assert!(ends.contains(&7) && ends.iter().any(|end| *end > 7), "vacuous: {ends:?}");
}

/// Regression: a former leader had batches that no other replica had received, and all of them were
/// deleted before it returned. It then rejected the batch at the new log start forever, because its
/// own log ended inside that batch.
#[test]
fn deleted_log_continues_within_a_batch_of_another_leader() {
    let mut leader = Fixture::new();
    let mut follower = Fixture::new();
    leader.log().append(&batch(10, 100), LeaderEpoch::new(2), NOW).unwrap();
    for epoch in [0, 1] {
        follower.log().append(&batch(4, 100), LeaderEpoch::new(epoch), NOW).unwrap();
    }
    for it in [&mut leader, &mut follower] {
        it.log().delete_below(offset(8)).unwrap();
    }
    follower.fetch(&leader);
    assert_eq!(follower.read(8).unwrap(), leader.read(8).unwrap());
    assert_eq!(follower.reader().latest_epoch(), leader.reader().latest_epoch());
    follower.reader().sync().unwrap();
    // Nobody but the log knows that it starts inside the batch.
    follower.restart_by_checkpoints(power_cut);
    assert_eq!((follower.ends(), follower.bases()), ([8, 10, 10], vec![0]));
}

#[test]
fn replicated_batches_share_a_write() {
    let options = LogOptions { preallocate: false, ..LogOptions::default() };
    let mut leader = Fixture::with(options.clone());
    let mut follower = Fixture::with(options);
    for epoch in 0..40 {
        leader.log().append(&batch(2, 100), LeaderEpoch::new(epoch / 7), NOW).unwrap();
    }
    let before = follower.disk.writes();
    follower.fetch(&leader);
    assert_eq!(follower.disk.writes() - before, 1);
    assert_eq!(follower.reader().epochs(), leader.reader().epochs());
    assert_eq!(follower.read(0).unwrap(), leader.read(0).unwrap());
}

#[test]
fn rejected_replicated_batch_reports_offset() {
    let mut leader = Fixture::new();
    let mut follower = Fixture::new();
    for _ in 0..5 {
        leader.append(2);
    }
    let all = leader.read(0).unwrap();
    let one = all.len() / 5;
    let gap = Bytes::from([&all[..2 * one], &all[3 * one..]].concat());
    let refused = follower.take(&gap).unwrap_err();
    let expected = offset(4);
    let found = offset(6);
    assert!(
        matches!(refused, AppendError::OutOfOrder { expected: e, found: f } if (e, f) == (expected, found)),
        "{refused}"
    );
    assert_eq!(follower.bases(), [0, 2], "those before are appended");
    let mut damaged = all[2 * one..].to_vec();
    damaged[one + 70] ^= 1;
    let refused = follower.take(&damaged.into()).unwrap_err();
    assert_eq!(refused.code(), ErrorCode::CorruptBatch);
    assert_eq!(follower.bases(), [0, 2, 4]);
}

/// A batch with the same header fields, but another last byte.
fn altered(sent: &CheckedBatch) -> CheckedBatch {
    let mut bytes = sent.bytes().to_vec();
    *bytes.last_mut().unwrap() ^= 1;
    let crc = thalweg_protocol::batch::checksum(&bytes);
    bytes[17..21].copy_from_slice(&crc.to_be_bytes());
    CheckedBatch::new(BatchHeader::decode(&bytes).unwrap(), bytes.into())
}

#[test]
fn checksum_of_last_batch_detects_different_bytes() {
    let mut one = Fixture::new();
    let mut other = Fixture::new();
    let sent = batch(2, 10);
    for it in [&mut one, &mut other] {
        it.append(3);
    }
    one.log().append(&sent, LeaderEpoch::FIRST, NOW).unwrap();
    other.log().append(&altered(&sent), LeaderEpoch::FIRST, NOW).unwrap();
    let checksum = |it: &Fixture, end| it.reader().checksum_before(offset(end)).unwrap();
    for life in ["the first", "the second"] {
        assert_eq!(checksum(&one, 3), checksum(&other, 3), "{life} life");
        assert_eq!(checksum(&one, 5), Some(sent.header().crc), "{life} life");
        assert_ne!(checksum(&one, 5), checksum(&other, 5), "{life} life");
        one.reopen(5);
        other.reopen(0);
    }
    one.take(&empty_batch(5, 9)).unwrap();
    assert_eq!([0, 4, 9, 10].map(|end| checksum(&one, end)), [None; 4]);
}

/// Appends a batch, and compares it with a stored one if necessary.
fn append_compared(it: &mut Fixture, batch: &CheckedBatch) -> Result<Appended, AppendError> {
    let epoch = LeaderEpoch::new(1);
    let outcome = match it.log().append(batch, epoch, NOW)? {
        AppendOutcome::NeedsComparison(repetition) => {
            it.log().append(&repetition.compare()?, epoch, NOW)?
        }
        outcome => outcome,
    };
    Ok(outcome.appended().unwrap())
}

/// Other producers write while the records are compared, and a new leader may have truncated the
/// stored batch.
#[test]
fn log_changes_while_repeated_batch_is_compared() {
    let producer = ProducerId::new(9);
    let epoch = ProducerEpoch::new(0);
    let encode = |codec, value: &[u8]| {
        let mut builder = BatchBuilder::new(codec, 1 << 20);
        builder.try_append(NOW, None, Some(value), NO_HEADERS).unwrap();
        let bytes = builder.build(producer, epoch, Sequence::FIRST);
        CheckedBatch::new(BatchHeader::decode(&bytes).unwrap(), bytes)
    };
    let repetition = |it: &mut Fixture| {
        let sent = encode(Compression::Gzip, b"once");
        match it.log().append(&sent, LeaderEpoch::FIRST, NOW) {
            Ok(AppendOutcome::NeedsComparison(repetition)) => repetition,
            other => panic!("{other:?}"),
        }
    };
    let mut it = Fixture::new();
    it.log().append(&encode(Compression::None, b"once"), LeaderEpoch::FIRST, NOW).unwrap();
    let first = repetition(&mut it);
    it.append(2);
    let compared = first.compare().unwrap();
    let appended = it.log().append(&compared, LeaderEpoch::FIRST, NOW).unwrap().appended().unwrap();
    assert!(appended.duplicate && appended.base_offset == Offset::ZERO, "{appended:?}");

    // Truncated before the comparison: the batch is new.
    let second = repetition(&mut it);
    it.log().truncate(Offset::ZERO, NOW).unwrap();
    let compared = second.compare().unwrap();
    // Replaced before the append: the records are others.
    it.log().append(&encode(Compression::None, b"else"), LeaderEpoch::FIRST, NOW).unwrap();
    for sent in [compared, encode(Compression::Gzip, b"once")] {
        let refused = append_compared(&mut it, &sent).unwrap_err();
        assert_eq!(refused.code(), ErrorCode::InvalidRequest, "{refused}");
    }
    it.log().truncate(Offset::ZERO, NOW).unwrap();
    assert!(!append_compared(&mut it, &encode(Compression::Gzip, b"once")).unwrap().duplicate);
}

/// Two processes with one producer id may send equal values. Only some of Kafka's clients repeat a
/// batch with another time.
#[test]
fn repeated_sequence_with_other_times_is_rejected() {
    let encode = |codec, time| {
        let mut builder = BatchBuilder::new(codec, 1 << 20);
        builder.try_append(time, None, Some(b"equal"), NO_HEADERS).unwrap();
        let bytes = builder.build(ProducerId::new(9), ProducerEpoch::new(0), Sequence::FIRST);
        CheckedBatch::new(BatchHeader::decode(&bytes).unwrap(), bytes)
    };
    for timestamp_type in [TimestampType::CreateTime, TimestampType::LogAppendTime] {
        let mut it = Fixture::with(LogOptions { timestamp_type, ..LogOptions::default() });
        let mut append = |batch: &CheckedBatch| append_compared(&mut it, batch);
        assert!(!append(&encode(Compression::None, NOW)).unwrap().duplicate);
        // The topic's codec has changed since.
        assert!(append(&encode(Compression::Gzip, NOW)).unwrap().duplicate, "{timestamp_type}");
        let later = encode(Compression::None, NOW.plus(1));
        let refused = append(&later).map_err(|error| error.code());
        assert_eq!(refused, Err(ErrorCode::InvalidRequest), "{timestamp_type}");
        assert!(append(&later.continuing()).unwrap().duplicate, "{timestamp_type}");
    }
}

/// A producer that reused a sequence for other records got the response that they were stored.
#[test]
fn repeated_sequence_with_other_bytes_is_rejected() {
    for timestamp_type in [TimestampType::CreateTime, TimestampType::LogAppendTime] {
        let mut it = Fixture::with(LogOptions { timestamp_type, ..LogOptions::default() });
        let producer = ProducerId::new(9);
        let epoch = ProducerEpoch::new(0);
        let sent = sequenced(3, 10, producer, epoch, Sequence::FIRST);
        it.log().append(&sent, LeaderEpoch::FIRST, NOW).unwrap();
        for life in ["the first", "the second"] {
            let later = NOW.plus(9);
            let again =
                it.log().append(&sent, LeaderEpoch::new(1), later).unwrap().appended().unwrap();
            assert!(again.duplicate, "{life} life");
            let other = append_compared(&mut it, &altered(&sent)).unwrap_err();
            assert!(
                matches!(other, AppendError::Sequence(SequenceError::OtherBytes { .. })),
                "{life} life: {other}"
            );
            it.reopen(3);
        }
    }
}
