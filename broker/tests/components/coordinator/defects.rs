//! Planted defects outside the pure core. Each must make a test of `shards` or `transactions` fail, in its own process.

use thalweg_foundation::defects::Defect;
use thalweg_harness::assert_fails_with;

#[test]
fn expiry_before_queued_heartbeats_is_caught() {
    let test = "coordinator::shards::suspended_broker_fences_no_member";
    assert_fails_with(Defect::ExpireDespiteQueuedHeartbeat, test);
}

#[test]
fn load_during_a_write_is_caught() {
    let test = "coordinator::shards::reload_waits_for_the_previous_writer";
    let reason = assert_fails_with(Defect::ReadBesideWriter, test);
    assert!(reason.contains("the previous writer could still append"), "{reason}");
}

#[test]
fn marker_before_its_transaction_is_decided_is_caught() {
    let test = "coordinator::transactions::lost_decision_releases_no_marker";
    assert_fails_with(Defect::MarkBeforeDecision, test);
}

#[test]
fn marker_of_a_deposed_transaction_coordinator_is_caught() {
    let test = "coordinator::transactions::markers_of_an_earlier_epoch_are_refused";
    assert_fails_with(Defect::AcceptDeposedMarkers, test);
}
