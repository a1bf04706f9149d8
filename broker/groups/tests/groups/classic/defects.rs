//! Planted defects in classic groups. Each must be detected by a rule or the simulation, which pass without it.

use thalweg_foundation::defects::Defect;

use super::{rules, sim};
use crate::histories::{assert_caught, assert_caught_by_rule};

/// Checks that a random history fails with the defect.
fn assert_caught_by_simulation(defect: Defect) {
    assert_caught(defect, 0..1_000, sim::run);
}

#[test]
fn commits_of_an_old_generation_are_caught() {
    let rule = rules::heartbeats_commits_and_syncs_in_each_state;
    assert_caught_by_rule(Defect::IgnoreGeneration, rule);
}

#[test]
fn assignment_of_an_old_generation_is_caught() {
    assert_caught_by_simulation(Defect::ReturnOldAssignment);
}

#[test]
fn generation_without_some_members_is_caught() {
    assert_caught_by_simulation(Defect::StartWithoutMembers);
}

#[test]
fn lost_response_is_caught() {
    assert_caught_by_simulation(Defect::LoseSyncs);
}

#[test]
fn half_of_an_assignment_is_caught() {
    assert_caught_by_rule(Defect::KeepTornAssignment, rules::half_of_an_assignment_is_replaced);
}

#[test]
#[ignore = "slow: tries many cases"]
fn forgotten_rebalance_is_caught() {
    assert_caught_by_simulation(Defect::ForgetRebalance);
}

#[test]
fn missing_expiry_of_classic_members_is_caught() {
    assert_caught_by_simulation(Defect::NeverFence);
}
