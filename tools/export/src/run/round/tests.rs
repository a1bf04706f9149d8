//! Rounds over one partition whose table ends at offset 12, with its last record at offset 10.

use thalweg_client::{HeadersRef, Offset, TimestampMs};
use thalweg_verdicts::Code;

use super::*;

const EXPORT: RoundPurpose = RoundPurpose::Export { skips_damage: false };
const SKIP: RoundPurpose = RoundPurpose::Export { skips_damage: true };
const EPOCH: i32 = 3;

fn record(offset: i64, value: &'static str) -> RecordRef<'static> {
    RecordRef {
        offset: Offset::new(offset),
        timestamp: TimestampMs::new(0),
        key: None,
        value: Some(value.as_bytes()),
        headers: HeadersRef::default(),
    }
}

fn log(offsets: Range<i64>, epoch_end: Option<(i32, i64)>) -> PartitionLog {
    PartitionLog { partition: 0, stop: offsets.end, offsets, epoch_end }
}

fn healthy() -> PartitionLog {
    log(0..20, Some((EPOCH, 20)))
}

/// The round and the offsets that it reads.
fn plan(
    id: &str,
    purpose: RoundPurpose,
    log: PartitionLog,
) -> Result<(ExportRound, Option<Range<i64>>), &'static Code> {
    let mut positions = Positions::new("ours".to_owned(), [(0, 0)]);
    let position = positions.partitions.get_mut(&0).unwrap();
    position.next = 12;
    position.last = Some(LastRecord::of(&record(10, "last"), EPOCH));
    let planned = ExportRound::plan("orders", id, purpose, positions, &[log]);
    planned.map(|(round, mut reads)| (round, reads.remove(&0))).map_err(|finding| finding.code)
}

/// Runs a round over these records, and returns the offsets of its rows.
fn run(
    id: &str,
    purpose: RoundPurpose,
    log: PartitionLog,
    records: &[RecordRef<'_>],
) -> Result<Vec<i64>, &'static Code> {
    let (mut round, read) = plan(id, purpose, log)?;
    let code = |finding: Finding| finding.code;
    let new = round.admit(0, records).map_err(code)?;
    if let Some(last) = new.last() {
        round.exported(0, LastRecord::of(last, EPOCH));
    }
    round.passed(0, read.map_or(0, |read| read.end)).map_err(code)?;
    round.finish().map_err(code)?;
    Ok(new.iter().map(|record| record.offset.get()).collect())
}

fn gaps(round: &ExportRound) -> Vec<(Range<i64>, &'static Code)> {
    let gaps = round.positions().gaps.iter();
    gaps.map(|gap| (gap.start..gap.end, gap.finding("orders").unwrap().code)).collect()
}

#[test]
fn round_begins_at_the_last_record() {
    let read = |purpose, log| plan("ours", purpose, log).unwrap().1;
    assert_eq!(read(EXPORT, healthy()), Some(10..20));
    assert_eq!(read(RoundPurpose::Check, healthy()), Some(10..12));
    assert_eq!(read(EXPORT, log(0..12, None)), None);
    assert_eq!(read(EXPORT, log(11..20, None)), Some(12..20));
}

#[test]
fn checksum_decides_whatever_the_epochs_are() {
    let other_epochs = log(0..20, Some((EPOCH - 1, 5)));
    let same = [record(10, "last"), record(12, "new")];
    assert_eq!(run("ours", EXPORT, other_epochs, &same), Ok(vec![12]));
    for other in [[record(10, "other"), record(12, "new")], [record(10, "last"), record(11, "new")]]
    {
        assert_eq!(run("ours", EXPORT, healthy(), &other), Err(export::OTHER_HISTORY));
    }
}

#[test]
fn epoch_decides_if_the_last_record_is_gone() {
    for (log, continues) in [
        (healthy(), true),
        (log(0..20, Some((EPOCH, 10))), false),
        (log(0..20, Some((EPOCH - 1, 15))), false),
        (log(0..20, None), false),
        (log(11..20, None), true),
        (log(11..20, Some((EPOCH - 1, 15))), false),
    ] {
        let expected = if continues { Ok(vec![]) } else { Err(export::OTHER_HISTORY) };
        assert_eq!(run("ours", EXPORT, log.clone(), &[]), expected, "{log:?}");
        let with_row = run("ours", EXPORT, log, &[record(13, "new")]);
        assert_eq!(with_row, expected.map(|_| vec![13]));
    }
}

#[test]
fn shorter_log_has_another_history() {
    assert_eq!(run("ours", EXPORT, log(0..11, None), &[]), Err(export::OTHER_HISTORY));
}

#[test]
fn other_topic_needs_an_equal_checksum() {
    let check = |log, records: &[_]| run("theirs", RoundPurpose::Check, log, records);
    assert_eq!(check(healthy(), &[record(10, "last")]), Ok(vec![]));
    assert_eq!(check(healthy(), &[record(10, "other")]), Err(export::OTHER_TOPIC));
    for log in [healthy(), log(0..3, None), log(15..20, None)] {
        assert_eq!(check(log, &[]), Err(export::OTHER_TOPIC));
    }
}

#[test]
fn mirror_may_have_deleted_one_of_the_last_records() {
    let mut positions = plan("ours", EXPORT, healthy()).unwrap().0.positions().clone();
    positions.partitions.insert(1, positions.position(0));
    let logs = [healthy(), PartitionLog { partition: 1, ..log(12..12, None) }];
    let (mut round, _) =
        ExportRound::plan("orders", "theirs", RoundPurpose::Check, positions, &logs).unwrap();
    round.admit(0, &[record(10, "last")]).unwrap();
    assert_eq!(round.finish(), Ok(vec![]));
}

#[test]
fn deleted_offsets_become_gaps() {
    let (mut round, read) = plan("ours", EXPORT, log(15..20, None)).unwrap();
    assert_eq!(read, Some(15..20));
    round.passed(0, 16).unwrap();
    assert_eq!(round.deleted(0, 18), Ok(18));
    let deleted = export::DELETED_RECORDS;
    assert_eq!(gaps(&round), [(12..15, deleted), (16..18, deleted)]);
    let (checked, _) = plan("ours", RoundPurpose::Check, log(15..20, None)).unwrap();
    assert_eq!(gaps(&checked), []);
}

#[test]
fn damage_halts_its_partition() {
    for (purpose, end) in [(EXPORT, 15), (SKIP, -1)] {
        let (mut round, _) = plan("ours", purpose, healthy()).unwrap();
        assert_eq!(round.damaged(0, Range { start: 12, end }), Ok(None));
        round.passed(0, 20).unwrap();
        assert_eq!(round.positions().position(0).next, 12);
        assert_eq!(round.finish().unwrap()[0].code, export::DAMAGED_LOG);
    }
}

#[test]
fn skipped_damage_costs_only_new_offsets() {
    let (mut round, _) = plan("ours", SKIP, healthy()).unwrap();
    assert_eq!(round.damaged(0, 8..11), Ok(Some(12)));
    assert_eq!(round.damaged(0, 11..15), Ok(Some(15)));
    assert_eq!(gaps(&round), [(12..15, export::SKIPPED_DAMAGE)]);
}
