//! Fixed schedules of rare failures, for which there is no planted defect.

use std::path::Path;

use thalweg_protocol::Offset;
use thalweg_protocol::batch::BatchHeader;
use thalweg_storage::fs::FileSystem;
use thalweg_test::history::RecordId;

use super::calls::Copied;
use super::script::{ABORT, COMMIT, COORDINATOR, LEADER, Protocol, TransactionScript};
use super::session::{Step, fetched_offset};
use crate::machine::write_file;
use crate::script::{Script, WHILE};
use crate::world::Event;

#[test]
fn coordinator_is_lost_before_an_enlistment_commits() {
    let mut script = TransactionScript::new(Protocol::New, Script::setup());
    script.stall(COORDINATOR);
    script.expect_silence(LEADER, &script.write(1));
    assert_eq!(script.log_end(LEADER), 0, "a permit was released");
    script.lose(COORDINATOR);
    script.succeed(&script.write(1));
    script.succeed(&COMMIT);
    script.finish(&[1]);
}

#[test]
fn coordinator_is_lost_before_its_markers_arrive() {
    let mut script = TransactionScript::new(Protocol::New, Script::setup());
    script.succeed(&script.write(1));
    script.succeed(&Step::CommitOffset(Offset::new(7)));
    script.hold_markers();
    script.succeed(&COMMIT);
    script.lose(COORDINATOR);
    assert_eq!(fetched_offset(&script.succeed(&Step::FetchOffset)), Some(7));
    script.finish(&[1]);
}

#[test]
fn replica_starts_over_inside_a_transactional_batch() {
    let mut script = TransactionScript::new(Protocol::New, Script::setup());
    script.kill(COORDINATOR);
    let records = [1, 2].map(|number| Copied { key: number, id: RecordId { producer: 1, number } });
    script.succeed(&Step::Write(script.at, records.to_vec()));
    script.succeed(&COMMIT);
    script.finish(&[1, 2]);
    let log_start = script.replica(LEADER).delete_below(Some(Offset::new(1))).unwrap();
    let at = script.at;
    script.world.invariants.deleted(at, log_start);
    let now = script.world.now;
    script.world.add(now, Event::Start(COORDINATOR));
    script.run_until("the replica starts over", |script| script.log_end(COORDINATOR) == 1);
    script.heal();
    script.world.judge_transactions().unwrap();
}

#[test]
fn replica_restarts_with_its_high_watermark_inside_a_batch() {
    let mut script = TransactionScript::with_compacted_output();
    let path = Path::new("/data/high-watermark.checkpoint");
    script.write_all(0..5);
    script.run_for(2 * WHILE);
    let checkpoint = script.world.machines[LEADER].disk.read_small(path, usize::MAX).unwrap();
    let high_watermark = script.replica(LEADER).high_watermark();
    script.write_all(5..10);
    script.succeed(&ABORT);
    script.write_all(10..40);
    script.succeed(&COMMIT);
    script.run_until("compaction merges the aborted batches", |script| {
        let replica = script.replica(LEADER);
        let read = replica.reader().read(Offset::ZERO, 1, replica.high_watermark(), true).unwrap();
        BatchHeader::decode(read.bytes()).unwrap().next_offset() > high_watermark
    });
    // As if the compaction and the kill had happened before the next checkpoint.
    script.kill(LEADER);
    let disk = &script.world.machines[LEADER].disk;
    disk.remove(path).unwrap();
    write_file(disk, path, &checkpoint);
    script.starve(LEADER);
    script.start(LEADER);
    assert_eq!(script.replica(LEADER).high_watermark(), high_watermark);
    script.release();
    script.heal();
    script.world.judge_transactions().unwrap();
}
