//! Each planted defect of compaction is detected by the same runs that pass without it.

use thalweg_foundation::defects::Defect;

use super::world::World;
use crate::lives::{assert_caught, lives};

#[test]
fn drop_tombstone_early() {
    assert_caught(Defect::DropTombstoneEarly, lives::<World>);
}

#[test]
fn horizon_from_file_time() {
    assert_caught(Defect::HorizonFromFileTime, lives::<World>);
}

#[test]
fn swap_without_sync() {
    assert_caught(Defect::SwapWithoutSync, lives::<World>);
}

#[test]
fn remove_before_swap() {
    assert_caught(Defect::RemoveBeforeSwap, lives::<World>);
}

#[test]
fn lose_emptied_producers() {
    assert_caught(Defect::LoseEmptiedProducers, lives::<World>);
}

#[test]
fn compact_above_stable_end() {
    assert_caught(Defect::CompactAboveStableEnd, lives::<World>);
}

#[test]
fn short_key_hash() {
    assert_caught(Defect::ShortKeyHash, lives::<World>);
}

#[test]
fn empty_batch_across_epochs() {
    assert_caught(Defect::EmptyBatchAcrossEpochs, lives::<World>);
}

#[test]
fn keep_journal_entries() {
    assert_caught(Defect::KeepJournalEntries, lives::<World>);
}
