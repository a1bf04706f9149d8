//! Planted defects outside the pure core. Each must make a test of `shards` fail, in its own process.

use thalweg_harness::assert_fails_with;
use thalweg_storage::defects::Defect;

#[test]
fn expiry_before_queued_heartbeats_is_caught() {
    let test = "coordinator::shards::suspended_broker_fences_no_member";
    assert_fails_with(Defect::ExpireDespiteQueuedHeartbeat, test);
}

#[test]
fn load_during_a_write_is_caught() {
    let test = "coordinator::shards::reload_waits_for_the_previous_writer";
    assert_fails_with(Defect::ReadBesideWriter, test);
}
