//! Batches with valid checksums that this log has never written are damage, and are not read.

use std::cell::RefCell;

use thalweg_protocol::erasure::{BatchThinner, ErasedOffsets, ErasedRange};

use super::repair::{range, repair_from, repair_with};
use super::*;

const SECTOR: usize = 4096;
const BATCHES: i64 = 100;

/// A synced log in one segment. Each batch has one record of `value_bytes` bytes, filled with
/// `byte`.
fn written(byte: u8, value_bytes: usize) -> Fixture {
    let mut it = Fixture::with(LogOptions::default());
    (0..BATCHES).for_each(|_| append(&mut it, byte, value_bytes));
    it.reader().sync().unwrap();
    it
}

fn append(it: &mut Fixture, byte: u8, value_bytes: usize) {
    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    builder.try_append(NOW, None, Some(&vec![byte; value_bytes]), NO_HEADERS).unwrap();
    let bytes = builder.build_unsequenced();
    let batch = CheckedBatch::new(BatchHeader::decode(&bytes).unwrap(), bytes);
    it.log().append(&batch, LeaderEpoch::FIRST, NOW).unwrap();
}

fn own() -> Fixture {
    written(1, 100)
}

fn content(it: &Fixture, kind: FileKind) -> Vec<u8> {
    it.disk.read_small(&it.path(0, kind), usize::MAX).unwrap()
}

fn overwrite(it: &Fixture, kind: FileKind, position: usize, bytes: &[u8]) {
    it.disk.open(&it.path(0, kind)).unwrap().write_at(position as u64, &[bytes]).unwrap();
}

/// Restarts the log after the sector with this number of `sibling` has replaced its own.
fn misdirect(it: &mut Fixture, sibling: &Fixture, sector: usize) {
    let foreign = content(sibling, FileKind::Log);
    overwrite(it, FileKind::Log, sector * SECTOR, foreign.chunks(SECTOR).nth(sector).unwrap());
    it.reopen(BATCHES);
}

/// Like the log of release 0.3.0.
fn without_list(it: Fixture) -> Fixture {
    it.disk.remove(&it.path(0, FileKind::Checksums)).unwrap();
    it
}

/// The number of offsets at which a read returns another batch than `expected` has, and the number
/// of those at which it reports damage. Reads backwards, so that no read depends on an earlier one.
fn wrong_and_damaged(it: &Fixture, expected: &Fixture) -> (usize, usize) {
    let first = |it: &Fixture, at| it.reader().read(offset(at), 0, offset(BATCHES), true);
    let mut wrong = 0;
    let mut damaged = 0;
    for at in (0..BATCHES).rev() {
        match first(it, at) {
            Ok(read) => wrong += usize::from(read.bytes() != first(expected, at).unwrap().bytes()),
            Err(ReadError::Corrupt { .. }) => damaged += 1,
            Err(error) => panic!("{error}"),
        }
    }
    (wrong, damaged)
}

fn assert_repaired(it: &mut Fixture, other: &Fixture) {
    assert!(repair_from(it, other).unwrap() > 0);
    assert_eq!(content(it, FileKind::Log), content(other, FileKind::Log));
    assert_eq!(content(it, FileKind::Checksums), content(other, FileKind::Checksums));
}

/// The siblings have batches of the same size, smaller batches, and larger batches.
#[test]
fn foreign_sector_is_not_read_and_is_repaired() {
    let other = own();
    for sibling in [100, 97, 103].map(|value_bytes| written(2, value_bytes)) {
        for sector in 0..content(&other, FileKind::Log).len().div_ceil(SECTOR) {
            let mut it = own();
            misdirect(&mut it, &sibling, sector);
            let (wrong, damaged) = wrong_and_damaged(&it, &other);
            assert!(wrong == 0 && (1..=30).contains(&damaged), "{sector}: {wrong}, {damaged}");
            assert_eq!(it.reader().log_end(), offset(BATCHES));
            assert_repaired(&mut it, &other);
        }
    }
}

/// The control: only the list tells these batches from the log's own.
#[test]
fn aligned_sector_passes_all_other_checks() {
    let mut it = without_list(own());
    misdirect(&mut it, &written(2, 100), 1);
    assert!(wrong_and_damaged(&it, &own()).0 > 20);
}

#[test]
fn longer_foreign_file_adds_no_records() {
    let mut sibling = written(2, 100);
    (0..5).for_each(|_| append(&mut sibling, 2, 100));
    let mut it = own();
    overwrite(&it, FileKind::Log, 0, &content(&sibling, FileKind::Log));
    assert!(it.reopen(BATCHES).may_have_lost_suffix);
    assert_eq!(it.reader().log_end(), offset(BATCHES));
    assert_eq!(wrong_and_damaged(&it, &own()), (0, 100));
    assert_repaired(&mut it, &own());
}

#[test]
fn scrub_lists_only_batches_that_another_replica_confirms() {
    let mut it = without_list(own());
    overwrite(&it, FileKind::Log, 0, &content(&written(2, 100), FileKind::Log));
    it.reopen(BATCHES);
    let other = own();
    let scrub = |it: &Fixture, replicas: usize, is_incomplete: bool| {
        let ask = |from: Offset| {
            let records = vec![other.read(from.get()).unwrap(); replicas];
            OtherReplicas { records, is_incomplete }
        };
        it.reader().scrub_with(None, u64::MAX, &ask).unwrap()
    };
    for (replicas, is_incomplete) in [(0, true), (1, true), (1, false)] {
        let done = scrub(&it, replicas, is_incomplete);
        assert!(done.unconfirmed.is_some() && done.found.is_empty(), "{replicas} replicas");
        assert_eq!(done.disputed.is_some(), replicas == 1);
    }
    assert_eq!(scrub(&it, 2, false).found.len(), 1);
    assert_eq!(wrong_and_damaged(&it, &other).0, 0);
    assert!(!it.disk.exists(&it.path(0, FileKind::Checksums)));

    let mut intact = without_list(own());
    intact.reopen(BATCHES);
    assert_eq!(scrub(&intact, 1, true).unconfirmed, None);
    assert!(intact.disk.exists(&intact.path(0, FileKind::Checksums)));
}

#[test]
fn unlisted_batches_between_nearby_damage_are_damaged() {
    let mut it = without_list(own());
    let other = own();
    misdirect(&mut it, &written(2, 97), 1);
    it.reader().scrub(None, u64::MAX).unwrap();
    assert_eq!(it.reader().bad_ranges().len(), 1);
    assert_eq!(wrong_and_damaged(&it, &other).0, 0);
    assert!(!it.disk.exists(&it.path(0, FileKind::Checksums)), "nothing is listed on trust");
    assert_repaired(&mut it, &other);
}

/// The first sector has damage only at its end.
#[test]
fn repair_compares_unlisted_batches_with_the_other_log() {
    let mut it = without_list(own());
    misdirect(&mut it, &written(2, 97), 0);
    it.reader().scrub(None, u64::MAX).unwrap();
    let repaired = repair_from(&mut it, &own());
    assert!(matches!(repaired, Err(RepairError::Diverged { at, .. }) if at == offset(0)));
}

/// A log without a checksum list, whose batches 5 and 6 two other replicas have outvoted.
fn outvoted() -> Fixture {
    let mut it = without_list(own());
    let foreign = content(&written(2, 100), FileKind::Log);
    let batch_bytes = foreign.len() / usize::try_from(BATCHES).unwrap();
    overwrite(&it, FileKind::Log, 5 * batch_bytes, &foreign[5 * batch_bytes..7 * batch_bytes]);
    it.reopen(BATCHES);
    let other = own();
    let ask = |from: Offset| {
        let records = vec![other.read(from.get()).unwrap(); 2];
        OtherReplicas { records, is_incomplete: false }
    };
    assert_eq!(it.reader().scrub_with(None, u64::MAX, &ask).unwrap().found, [range(5, 7)]);
    it
}

fn erased(start: i64, end: i64) -> ErasedOffsets {
    ErasedOffsets::from_iter([ErasedRange {
        start: offset(start),
        end: offset(end),
        leader_epoch: LeaderEpoch::FIRST,
        includes_earlier_epochs: false,
    }])
}

/// The other replicas do not answer while the leader changes, and an erasure does not ask them.
#[test]
fn outvoted_batch_stays_damaged_in_a_copy_without_a_witness() {
    let copies: [fn(&mut Fixture); 3] = [
        |it| assert_eq!(repair_with(it, &mut |_| None).unwrap(), 0),
        |it| {
            let end = content(it, FileKind::Log).len();
            it.disk.flip_bit(&it.path(0, FileKind::Log), end - 10, 0).unwrap();
            let last = own().read(BATCHES - 1).ok();
            let mut only_last = |it: BadRange| last.clone().filter(|_| it.from > offset(6));
            assert_eq!(repair_with(it, &mut only_last).unwrap(), 1);
        },
        |it| {
            let erased = Arc::new(erased(3, 9));
            let reader = it.reader();
            reader.set_erased(Some(Arc::clone(&erased)));
            let log = RefCell::new(it.log());
            let with_log = |with: &mut dyn FnMut(&mut Log)| {
                with(&mut log.borrow_mut());
                true
            };
            assert_eq!(erase(&reader, &with_log, offset(0), &mut |_| true).unwrap(), 4);
            let rest = reader.find_unerased(&erased, offset(0), &mut |_| true).unwrap();
            assert_eq!(rest, Some(Unerased::Damage(range(5, 7))), "it waits for the repair");
        },
    ];
    for (number, copy) in copies.into_iter().enumerate() {
        let mut it = outvoted();
        copy(&mut it);
        assert_eq!(it.reader().bad_ranges(), [range(5, 7)], "copy {number}");
        assert!(matches!(it.read(6), Err(ReadError::Corrupt { .. })), "copy {number}");
        let repaired = repair_from(&mut it, &own());
        assert!(matches!(repaired, Err(RepairError::Diverged { .. })), "copy {number}");
    }
}

/// Without a common record, the other replica can never confirm the batch.
#[test]
fn outvoted_batch_needs_a_new_copy_after_a_thinning() {
    let mut it = outvoted();
    let other = own();
    let mut find = |range: BadRange| {
        let batch = Batch::decode(&other.read(range.from.get()).ok()?).unwrap();
        let thinned = BatchThinner::default().thin(&batch, &erased(5, 7)).unwrap();
        Some(thinned.unwrap_or(batch).bytes().clone())
    };
    let repaired = repair_with(&mut it, &mut find);
    assert!(matches!(repaired, Err(RepairError::Diverged { at, .. }) if at == offset(5)));
}

#[test]
fn misread_unlisted_batch_is_intact_once_it_is_confirmed() {
    let mut it = without_list(own());
    it.reopen(BATCHES);
    let flip = |it: &Fixture| it.disk.flip_bit(&it.path(0, FileKind::Log), 100, 0).unwrap();
    flip(&it);
    assert_eq!(it.reader().scrub(None, u64::MAX).unwrap().found, [range(0, 1)]);
    flip(&it);
    repair_from(&mut it, &own()).unwrap();
    assert_eq!(wrong_and_damaged(&it, &own()), (0, 0));
}

#[test]
fn repair_takes_no_foreign_batch_from_the_other_log() {
    let mut it = own();
    misdirect(&mut it, &written(2, 97), 1);
    it.reader().scrub(None, u64::MAX).unwrap();
    assert!(matches!(repair_from(&mut it, &written(3, 100)), Err(RepairError::Diverged { .. })));
}

#[test]
fn foreign_bytes_that_a_repair_keeps_stay_damaged() {
    let mut it = own();
    let other = own();
    it.disk.flip_bit(&it.path(0, FileKind::Log), 100, 0).unwrap();
    misdirect(&mut it, &written(2, 100), 2);
    it.reader().scrub(None, u64::MAX).unwrap();
    let mut only_first =
        |range: BadRange| (range.from == offset(0)).then(|| other.read(0).unwrap());
    assert_eq!(repair_with(&mut it, &mut only_first).unwrap(), 1);
    it.reopen(BATCHES);
    assert_eq!(wrong_and_damaged(&it, &other).0, 0);
}

#[test]
fn damaged_list_costs_no_records_and_is_completed() {
    let whole = content(&own(), FileKind::Checksums);
    let changes: [fn(&Fixture); 4] = [
        |it| it.disk.remove(&it.path(0, FileKind::Checksums)).unwrap(),
        |it| it.disk.open(&it.path(0, FileKind::Checksums)).unwrap().set_length(805).unwrap(),
        |it| overwrite(it, FileKind::Checksums, 512, &[0; 512]),
        |it| it.disk.flip_bit(&it.path(0, FileKind::Checksums), 1595, 3).unwrap(),
    ];
    for change in changes {
        let mut it = own();
        change(&it);
        it.reopen(BATCHES);
        assert_eq!(wrong_and_damaged(&it, &own()), (0, 0));
        // Entries for later batches, in the file and in memory, survive the completion.
        append(&mut it, 1, 100);
        it.reader().sync().unwrap();
        append(&mut it, 1, 100);
        assert_eq!(it.reader().scrub(None, u64::MAX).unwrap().found, []);
        it.reader().sync().unwrap();
        let completed = content(&it, FileKind::Checksums);
        assert!(completed.starts_with(&whole) && completed.len() == whole.len() + 32);
    }
}

/// Thousands of entries of very different spans, so that lookups search among many blocks.
#[test]
fn every_batch_of_a_long_list_is_found() {
    let mut it = Fixture::with(LogOptions::default());
    for number in 0..3000 {
        it.log()
            .append(&batch(if number < 300 { 9 } else { 1 }, 1), LeaderEpoch::FIRST, NOW)
            .unwrap();
        if number == 2500 {
            it.reader().sync().unwrap();
        }
    }
    let segments = it.reader().shared.segments.load_full();
    let list = segments.active().unwrap().checksums();
    let mut reused = index::ChecksumReader::new(list);
    let log_end = it.reader().log_end().get();
    for at in (0..log_end).step_by(7).chain((0..log_end).rev().step_by(101)).map(offset) {
        let expected = it.reader().batch_at(at).unwrap().as_ref().map(ListedBatch::of);
        assert_eq!(index::ChecksumReader::new(list).entry_at(at).unwrap(), expected);
        assert_eq!(reused.entry_at(at).unwrap(), expected);
    }
    assert_eq!(reused.entry_at(offset(log_end)).unwrap(), None);
}

/// The list shows that synced batches are gone, and must not contradict their successors.
#[test]
fn start_forgets_the_entries_of_lost_batches() {
    let mut it = own();
    let half = content(&it, FileKind::Log).len() as u64 / 2;
    it.disk.open(&it.path(0, FileKind::Log)).unwrap().set_length(half).unwrap();
    assert!(it.reopen(0).may_have_lost_suffix);
    (0..BATCHES / 2).for_each(|_| append(&mut it, 2, 100));
    it.reader().sync().unwrap();
    it.restart(BATCHES, |disk| disk.crash(Crash::seeded(1)));
    assert_eq!(it.bases().len(), 100);
}

/// Equal batches have equal checksums, whatever their epochs are.
#[test]
fn foreign_sector_does_not_replace_the_epochs() {
    let filled = |epoch, later_records| {
        let mut it = Fixture::new();
        for records in [1, 1, 1, later_records, later_records, later_records] {
            it.log().append(&batch(records, 40), LeaderEpoch::new(epoch), NOW).unwrap();
        }
        it.reader().sync().unwrap();
        it
    };
    let mut it = filled(4, 9);
    let other = filled(2, 8);
    let mut sector = [0; 512];
    other.disk.open(&other.path(0, FileKind::Log)).unwrap().read_at(0, &mut sector).unwrap();
    it.disk.open(&it.path(0, FileKind::Log)).unwrap().write_at(0, &[&sector]).unwrap();

    let report = it.reopen(30);
    assert!(!report.has_corrected_epochs, "{report:?}");
    for number in 0..4 {
        assert_eq!(it.reader().epoch_at(offset(number)), Some(LeaderEpoch::new(4)));
        assert!(matches!(it.read(number), Err(ReadError::Corrupt { .. })), "offset {number}");
    }
}
