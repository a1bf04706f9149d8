//! Planted defects outside the pure core. Each must make a test of `shards` fail, in its own process.

use std::process::Command;

use thalweg_storage::defects::Defect;

fn assert_caught(defect: Defect, test: &str) {
    let mut child = Command::new(std::env::current_exe().unwrap());
    child.args(["--exact", test]).env("THALWEG_DEFECT", defect.name());
    let output = child.output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(said.contains("1 failed"), "{defect} was not caught:\n{said}");
}

#[test]
fn expiry_before_queued_heartbeats_is_caught() {
    let test = "coordinator::shards::suspended_broker_fences_no_member";
    assert_caught(Defect::ExpireDespiteQueuedHeartbeat, test);
}

#[test]
fn load_during_a_write_is_caught() {
    let test = "coordinator::shards::reload_waits_for_the_previous_writer";
    assert_caught(Defect::ReadBesideWriter, test);
}
