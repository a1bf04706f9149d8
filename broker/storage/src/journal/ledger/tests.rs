use thalweg_protocol::{PartitionIndex, TopicId};

use super::*;
use crate::fs::BLOCK_BYTES;

fn partition(index: i32) -> TopicPartition {
    TopicPartition::new(TopicId::NONE, PartitionIndex::new(index))
}

/// A journal whose files hold two small frames each. The handle of a log is its index.
fn ledger(files_max: usize, logs_max: usize) -> Ledger<i32> {
    let mut ledger = Ledger::new(JournalId(1));
    let file_bytes = 2 * BLOCK_BYTES;
    ledger.set_limits(JournalLimits { file_bytes, files_max, tail_bytes_max: 1000, logs_max });
    ledger
}

/// Writes a frame with an entry of each log. Returns its file and block; `None` if the journal is
/// full.
fn write(ledger: &mut Ledger<i32>, logs: impl IntoIterator<Item = i32>) -> Option<(usize, usize)> {
    while let Some(file) = ledger.wanted_file() {
        ledger.file_created(file);
    }
    let place = ledger.begin_frame(100)?;
    for log in logs {
        ledger.add_entry(partition(log), log);
    }
    ledger.frame_synced(BLOCK_BYTES);
    ledger.check_invariants().unwrap();
    Some((place.file.0, place.position / BLOCK_BYTES))
}

fn sync(ledger: &mut Ledger<i32>, log: i32) {
    ledger.synced_in_place(partition(log), ledger.next_frame());
}

fn store(ledger: &mut Ledger<i32>) -> JournalCheckpoint {
    let checkpoint = ledger.checkpoint();
    ledger.checkpoint_stored(checkpoint.clone());
    ledger.check_invariants().unwrap();
    checkpoint
}

#[test]
fn file_is_reused_after_its_logs_and_a_checkpoint() {
    let mut ledger = ledger(2, 10);
    let places = [1, 2, 3, 3, 3].map(|log| write(&mut ledger, [log]));
    assert_eq!(places, [Some((0, 0)), Some((0, 1)), Some((1, 0)), Some((1, 1)), None]);
    sync(&mut ledger, 1);
    assert!(!ledger.is_checkpoint_due());
    store(&mut ledger);
    assert_eq!(write(&mut ledger, [3]), None, "log 2 needs the file");
    sync(&mut ledger, 2);
    assert!(ledger.is_checkpoint_due());
    assert_eq!(write(&mut ledger, [3]), None, "a replay would look for frame 1");
    assert_eq!(store(&mut ledger).start, FrameNumber(2));
    assert_eq!(write(&mut ledger, [3]), Some((0, 0)));
}

#[test]
fn entry_during_a_sync_in_place_stays_needed() {
    let mut ledger = ledger(4, 10);
    write(&mut ledger, [1, 2]);
    let covered = ledger.next_frame();
    write(&mut ledger, [1]);
    ledger.synced_in_place(partition(1), covered);
    assert_eq!(ledger.waiting().copied().collect::<Vec<_>>(), [2, 1]);
    sync(&mut ledger, 2);
    assert_eq!(store(&mut ledger).start, FrameNumber(1));
}

#[test]
fn void_covers_the_frame_in_flight_and_no_later_frame() {
    let mut ledger = ledger(4, 10);
    write(&mut ledger, [2]);
    let in_flight = ledger.begin_frame(100).unwrap().number;
    ledger.add_entry(partition(1), 1);
    assert!(ledger.void(partition(1)));
    assert!(ledger.void(partition(1)), "the checkpoint is not stored yet");
    let stored = store(&mut ledger);
    assert_eq!(stored.end, in_flight, "this frame may be torn");
    assert!(!stored.applies(partition(1), in_flight));
    assert!(stored.applies(partition(1), in_flight.next()));
    assert!(!ledger.void(partition(1)) && !ledger.void(partition(9)));
    ledger.frame_synced(BLOCK_BYTES);
    sync(&mut ledger, 2);
    assert!(store(&mut ledger).void_below.is_empty() && ledger.members.is_empty());
}

#[test]
fn tails_are_refused_by_size_number_and_withdrawal() {
    let mut ledger = ledger(4, 2);
    assert!(ledger.accepts(partition(1), 1000) && !ledger.accepts(partition(1), 1001));
    write(&mut ledger, [1, 2]);
    assert!(ledger.accepts(partition(2), 1) && !ledger.accepts(partition(3), 1));
    ledger.withdraw(partition(1));
    ledger.withdraw(partition(1));
    ledger.readmit(partition(1));
    assert!(!ledger.accepts(partition(1), 1));
    ledger.readmit(partition(1));
    assert!(ledger.accepts(partition(1), 1));
}

#[test]
fn write_back_speeds_up_as_the_journal_fills() {
    let mut ledger = ledger(8, 100_000);
    assert_eq!(ledger.write_back_pause(), None);
    let pauses = [(); 6].map(|()| {
        write(&mut ledger, 0..1000);
        write(&mut ledger, 0..1000);
        ledger.write_back_pause().unwrap().as_millis()
    });
    assert_eq!(pauses, [173, 88, 37, 11, 1, 0]);
}

/// A nearly full disk may leave the journal with a single file.
#[test]
fn only_file_is_reused() {
    let mut ledger = ledger(1, 10);
    assert_eq!([1, 1, 1].map(|log| write(&mut ledger, [log])), [Some((0, 0)), Some((0, 1)), None]);
    sync(&mut ledger, 1);
    store(&mut ledger);
    assert_eq!(write(&mut ledger, [1]), Some((0, 0)));
}

#[test]
fn write_back_speeds_up_on_a_nearly_full_disk() {
    let mut ledger = ledger(100, 100_000);
    write(&mut ledger, 0..1000);
    let pauses = [1000, 4, 0].map(|files| {
        ledger.set_affordable(files * 2 * BLOCK_BYTES as u64);
        ledger.write_back_pause().unwrap().as_millis()
    });
    assert_eq!(pauses, [288, 88, 0]);
}

#[test]
fn file_takes_no_frame_while_it_is_erased() {
    let mut ledger = ledger(1, 10);
    write(&mut ledger, [1]);
    (0..9).for_each(|_| ledger.tick());
    assert_eq!(ledger.begin_erasure(), None, "log 1 needs the frame");
    sync(&mut ledger, 1);
    store(&mut ledger);
    (0..TICKS_MAX).for_each(|_| ledger.tick());
    for erased in [None, Some(0..BLOCK_BYTES)] {
        assert_eq!(ledger.begin_erasure(), Some((FileNumber(0), 0..BLOCK_BYTES)));
        assert_eq!(write(&mut ledger, [1]), None);
        ledger.end_erasure(erased);
    }
    assert!(!ledger.work().has_records);
    assert_eq!(write(&mut ledger, [1]), Some((0, 0)));
}

#[test]
fn awaited_frames_are_erased_without_ticks() {
    let mut ledger = ledger(4, 10);
    for log in [1, 2, 1] {
        write(&mut ledger, [log]);
    }
    let mark = ledger.mark(partition(1));
    assert!(ledger.erase_below(ledger.mark(partition(9))));
    for log in [1, 2] {
        assert!(!ledger.erase_below(mark) && ledger.begin_erasure().is_none());
        sync(&mut ledger, log);
        store(&mut ledger);
    }
    assert_eq!(ledger.mark(partition(1)), mark, "a former member keeps its mark");
    while let Some((_, bytes)) = ledger.begin_erasure() {
        assert!(!ledger.erase_below(mark));
        ledger.end_erasure(Some(bytes));
    }
    assert!(ledger.erase_below(mark));
    ledger.check_invariants().unwrap();
}
