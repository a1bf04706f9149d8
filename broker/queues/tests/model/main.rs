//! Random histories of one queue partition, with the real [`thalweg_queues::Queue`] and the real
//! shard.
//!
//! A history has a tiny cache, few entries and few slots. Reads, calls and letters are late, lost
//! and repeated. The shard is compacted, torn between two records and loaded again. Leaders are
//! replaced and keep running. Retention, compaction, erasures and the loss of the log's tail remove
//! records. The first leader gets the settings late. The queue is reset, and its ordering is
//! switched. An operator retries, skips, redrives and pauses. A leader steps only after an event or
//! at the time that it has named. `judge` sees only what workers and the operator see. In the end
//! the faults stop, and every record must get finished.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    unreachable_pub,
    reason = "tests fail by panicking"
)]

mod bad_jobs;
mod commands;
mod driver;
mod elections;
mod erasures;
mod idle;
mod judge;
mod limits;
mod log;
mod operator;
mod scripts;
mod shard;
mod tiering;
mod windows;
mod world;

use thalweg_harness::assert_caught_by_any;
use thalweg_harness::histories::run_all;
use thalweg_safeguards::defects::Defect;
use thalweg_safeguards::invariants::panic_on_this_thread;

#[test]
fn first_histories_keep_the_guarantees() {
    run_all(100, world::run);
}

#[test]
#[ignore = "slow: tries many cases"]
fn random_histories_keep_the_guarantees() {
    run_all(500, world::run);
}

#[test]
fn planted_defects_are_caught() {
    panic_on_this_thread();
    let defects = [
        (Defect::StoreAnySave, "is delivered after it was finished"),
        (Defect::RespondBeforeSave, "is delivered after it was finished"),
        (Defect::IgnoreLostTail, "is never finished"),
        (Defect::DropCursor, "overtakes an earlier record"),
        (Defect::FinishBeforeLetter, "is never finished"),
    ];
    assert_caught_by_any(&defects, 0..300, |seed, _| {
        world::run(seed, &mut world::Totals::default())
    });
}
