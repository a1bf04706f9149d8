//! Planted defects in the pure core. Each must be detected by a rule or the simulation, which pass without it.

use thalweg_foundation::defects::Defect;

use super::{rules, sim};
use crate::histories::{assert_caught, assert_caught_by_rule};

/// Checks that a random history fails with the defect.
fn assert_caught_by_simulation(defect: Defect) {
    assert_caught(defect, 0..150, sim::run);
}

#[test]
fn commits_in_an_old_epoch_are_caught() {
    assert_caught_by_rule(Defect::IgnoreMemberEpoch, rules::commit_in_an_old_epoch_can_be_retried);
}

#[test]
fn commits_by_a_non_owner_are_caught() {
    assert_caught_by_rule(Defect::CommitNotOwned, rules::member_commits_only_owned_partitions);
}

#[test]
fn offset_expiry_in_a_live_group_is_caught() {
    assert_caught_by_rule(Defect::ExpireLiveGroup, rules::offsets_expire_after_the_group_is_empty);
}

#[test]
fn takeover_of_a_live_instance_is_caught() {
    assert_caught_by_rule(Defect::TakeOverLiveInstance, rules::live_instance_cannot_be_taken_over);
}

#[test]
fn missing_drain_timeout_is_caught() {
    assert_caught_by_rule(Defect::WaitForDrainForEver, rules::drain_timeout_fences_the_member);
}

#[test]
fn two_owners_of_a_partition_are_caught() {
    assert_caught_by_simulation(Defect::AssignBeforeRelease);
}

#[test]
fn release_by_an_old_report_is_caught() {
    let rule = rules::old_report_does_not_confirm_a_revocation;
    assert_caught_by_rule(Defect::TrustStaleReport, rule);
}

#[test]
fn revocation_of_a_lost_assignment_is_caught() {
    let rule = rules::lost_assignment_is_repeated_before_its_revocation;
    assert_caught_by_rule(Defect::RevokeLostAssignment, rule);
}

#[test]
fn revocation_of_kept_partitions_is_caught() {
    assert_caught_by_simulation(Defect::RevokeWhatStays);
}

#[test]
fn missing_session_expiry_is_caught() {
    assert_caught_by_simulation(Defect::NeverFence);
}

#[test]
fn ignored_topic_growth_is_caught() {
    assert_caught_by_simulation(Defect::IgnoreTopicGrowth);
}

#[test]
fn different_replay_is_caught() {
    assert_caught_by_simulation(Defect::ReplaySkipsTombstones);
}
