//! Erased and deleted records leave a backup.

use serde_json::json;
use thalweg_harness::Broker;

use super::{ErasureSite, missing};

/// The offsets below 30 that a restore of the backup lacks.
fn missing_in_backup(site: &ErasureSite, options: &str, name: &str) -> Vec<i64> {
    site.run(&format!("backup restore backup {options} --data-dir {name}")).good();
    missing(&Broker::start(&site.path(name)), "orders")
}

#[test]
fn update_drops_erased_records_and_keeps_a_state() {
    let site = ErasureSite::start();
    site.create("orders", "");
    site.run("backup create backup").good();
    site.erase("orders --key anna");
    site.run("backup create backup").good();
    let states = site.run("backup list backup --output json").good().json();
    assert_eq!(states[0]["losses"], json!(["erased records of orders"]));
    assert_eq!(missing_in_backup(&site, "", "current"), [3, 4]);
    assert_eq!(site.traces("backup").len(), 1);

    let update = site.run("backup create backup --drop-earlier --output json").good().json();
    assert_eq!((&update["copied_bytes"], site.traces("backup")), (&0.into(), Vec::new()));
}

#[test]
fn deleted_records_leave_with_the_earlier_states() {
    let site = ErasureSite::start();
    site.create("orders", "");
    site.run("backup create backup").good();
    site.run("topic delete-records orders --before 5 --yes").good();
    site.run("backup create backup").good();
    assert_eq!(site.traces("backup").len(), 1);
    // The log start lies inside a batch, which a first run gets whole.
    for backup in ["backup", "backup", "first"] {
        site.run(&format!("backup create {backup} --drop-earlier")).good();
        assert_eq!(site.traces(backup).len(), 0, "{backup}");
        site.run(&format!("backup verify {backup}")).good();
    }
    assert_eq!(missing_in_backup(&site, "", "restored"), [0, 1, 2, 3, 4]);
}

#[cfg(feature = "defects")]
#[test]
#[ignore = "slow: runs real processes"]
fn erasure_during_a_copy_is_noticed_unless_defective() {
    use thalweg_harness::{assert_caught, run};

    use super::SECRET;
    use crate::cli::backup::store::{BackupTestBucket, Gate};
    use crate::marks::has_trace;

    assert_caught(&[("count-erasures-after-copy", "the backup keeps erased records")], |defect| {
        let site = ErasureSite::start();
        site.create("orders", "");
        let bucket = BackupTestBucket::mocked();
        let request = format!("PUT /{}/backup/run-", thalweg_harness::s3::BUCKET);
        let gate = Gate::start(&bucket, &request, 0);
        let line = format!("backup create {}", gate.at);
        let mut first = site.broker.command(&line.split(' ').collect::<Vec<_>>());
        first.envs(defect.map(|defect| ("THALWEG_DEFECT", defect)));
        std::thread::scope(|scope| {
            scope.spawn(|| run(&mut first, b"").good());
            gate.wait_for_request();
            site.erase("orders --key anna");
            gate.open();
        });
        site.run(&format!("backup create {} --drop-earlier", bucket.at("backup"))).good();
        let is_kept = bucket.objects("backup").values().any(|object| has_trace(object, SECRET));
        assert!(!is_kept, "the backup keeps erased records");
    });
}
