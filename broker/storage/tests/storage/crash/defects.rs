//! Each planted defect of storage is detected by the same runs that pass without it.

use thalweg_foundation::defects::Defect;

use super::damage;
use super::world::World;
use crate::lives::{assert_caught, lives};

#[test]
fn skip_sync() {
    assert_caught(Defect::SkipSync, lives::<World>);
}

#[test]
fn publish_end_after_sync() {
    assert_caught(Defect::PublishEndAfterSync, lives::<World>);
}

#[test]
fn trust_cached_tail() {
    assert_caught(Defect::TrustCachedTail, lives::<World>);
}

#[test]
#[ignore = "slow: tries many cases"]
fn ignore_crc_on_recovery() {
    assert_caught(Defect::IgnoreCrcOnRecovery, lives::<World>);
}

#[test]
fn retry_failed_sync() {
    assert_caught(Defect::RetryFailedSync, lives::<World>);
}

#[test]
fn skip_folder_sync() {
    assert_caught(Defect::SkipFolderSync, lives::<World>);
}

#[test]
fn roll_passes_synced_end_early() {
    assert_caught(Defect::RollPassesSyncedEndEarly, lives::<World>);
}

#[test]
fn checkpoint_before_sync() {
    assert_caught(Defect::CheckpointBeforeSync, lives::<World>);
}

#[test]
fn keep_clean_mark() {
    assert_caught(Defect::KeepCleanMark, lives::<World>);
}

#[test]
fn forget_producer_state() {
    assert_caught(Defect::ForgetProducerState, lives::<World>);
}

#[test]
fn ignore_sequence_gap() {
    assert_caught(Defect::IgnoreSequenceGap, lives::<World>);
}

#[test]
fn cut_below_recovery_point() {
    assert_caught(Defect::CutBelowRecoveryPoint, damage::flip_below_the_recovery_point);
}

#[test]
fn recreate_missing_folder() {
    assert_caught(Defect::RecreateMissingFolder, damage::lose_a_folder);
}

#[test]
fn skip_journal_sync() {
    assert_caught(Defect::SkipJournalSync, lives::<World>);
}

#[test]
fn reuse_journal_early() {
    assert_caught(Defect::ReuseJournalEarly, lives::<World>);
}

#[test]
fn journal_after_roll() {
    assert_caught(Defect::JournalAfterRoll, lives::<World>);
}

#[test]
fn journal_raises_recovery_point() {
    assert_caught(Defect::JournalRaisesRecoveryPoint, lives::<World>);
}

#[test]
fn withdraw_without_sync() {
    assert_caught(Defect::WithdrawWithoutSync, lives::<World>);
}

#[test]
fn keep_journal_entries() {
    assert_caught(Defect::KeepJournalEntries, lives::<World>);
}

#[test]
fn replay_old_frames() {
    assert_caught(Defect::ReplayOldFrames, lives::<World>);
}

#[test]
fn skip_replay_sync() {
    assert_caught(Defect::SkipReplaySync, lives::<World>);
}
