//! Power failures and restarts of a whole broker, compared with its acknowledgements.

use thalweg_foundation::defects::Defect;
use thalweg_storage::fs::FileSystem;
use thalweg_storage::fs::sim::{Crash, SimDisk, Survivors};

use crate::machine::Machine;
use crate::verdict::{Verdict, assert_caught_in_process, demand};

#[test]
fn acknowledged_records_survive_a_power_cut() {
    fn scenario() -> Verdict {
        let mut machine = Machine::start();
        machine.create_topic(1, &[]);
        machine.publish(0, "before");
        machine.wait_for_syncs();
        machine.disk.crash_at_sync(1);
        // The power fails during the sync of this record.
        machine.publish_into(0, "at the cut", SimDisk::is_down);
        machine.lose_power(Crash::seeded(1).leaving(Survivors::Nothing));
        machine.start_broker();
        machine.check_acknowledged()
    }
    let test = "whole::acknowledged_records_survive_a_power_cut";
    assert_caught_in_process(Defect::AckBeforeSync, test, scenario);
}

#[test]
fn failed_sync_is_never_acknowledged_later() {
    fn scenario() -> Verdict {
        let mut machine = Machine::start();
        machine.create_topic(1, &[]);
        machine.publish(0, "before");
        machine.disk.fail_sync(1);
        machine.publish_into(0, "at the failure", |disk| disk.stats().syncs_failed == 1);
        // Keep everything except the data that the failed sync has lost.
        machine.lose_power(Crash::seeded(1).leaving(Survivors::Everything));
        machine.start_broker();
        machine.check_acknowledged()
    }
    let test = "whole::failed_sync_is_never_acknowledged_later";
    assert_caught_in_process(Defect::RetryFailedSync, test, scenario);
}

#[test]
#[ignore = "slow: takes seconds"]
fn producer_ids_stay_unique_after_a_restart() {
    fn scenario() -> Verdict {
        let mut machine = Machine::start();
        machine.create_topic(1, &[]);
        machine.publish(0, "first life");
        machine.lose_power(Crash::seeded(1).leaving(Survivors::Nothing));
        machine.start_broker();
        // If it got the id of the previous producer, its first batch would be dropped as a duplicate.
        machine.publish(0, "second life");
        machine.check_acknowledged()
    }
    let test = "whole::producer_ids_stay_unique_after_a_restart";
    assert_caught_in_process(Defect::ProducerIdTwice, test, scenario);
}

#[test]
fn partition_without_its_folder_is_offline() {
    fn scenario() -> Verdict {
        let mut machine = Machine::start();
        machine.create_topic(2, &[]);
        machine.publish(0, "on the lost disk");
        machine.publish(1, "on the other");
        let folder = machine.folder(0);
        machine.stop_broker();
        machine.disk.remove_folder(&folder).unwrap();
        machine.start_broker();
        let offline = machine.broker().offline_partitions();
        demand(offline.len() == 1, format!("offline are {offline:?}"))?;
        demand(!machine.disk.exists(&folder), "the folder was created again")?;
        demand(machine.try_publish(0, "into the void").is_err(), "a lost partition accepts records")
    }
    let test = "whole::partition_without_its_folder_is_offline";
    assert_caught_in_process(Defect::RecreateMissingFolder, test, scenario);
}
