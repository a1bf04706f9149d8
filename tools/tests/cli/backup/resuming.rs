//! A run uses the complete files of a failed run, unless they are damaged or the cluster has other
//! records.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;

use thalweg_harness::{Broker, copy_folder};

use super::{Site, describe, files, records};

/// One more than are copied at a time, so that a partition is complete before the last partition
/// begins.
const PARTITIONS: usize = 5;

fn site_with_topic() -> Site {
    let site = Site::start();
    site.run(&format!("topic create events --partitions {PARTITIONS}")).good();
    site
}

fn produce_to_each(site: &Site, value: &str) {
    for partition in 0..PARTITIONS {
        site.produce(&format!("events --partition {partition}"), &format!("{value}\n"));
    }
}

/// Lets the first run fail at the last partition, and returns the files that it leaves.
fn fail_first_run(site: &Site) -> Vec<PathBuf> {
    let run = site.path("backup/run-000001");
    fs::create_dir_all(&run).unwrap();
    for name in ["backup.lock", "journal-000000"] {
        fs::write(site.path("backup").join(name), "").unwrap();
    }
    let id = describe(&site.broker, "events")["topic_id"].as_str().unwrap().to_owned();
    let blocker = run.join(format!("{id}-{}", PARTITIONS - 1));
    symlink("nowhere", &blocker).unwrap();
    site.run("backup create backup").failed(1, &["cannot create", "the next run continues"]);
    fs::remove_file(blocker).unwrap();
    site.segments()
}

#[test]
fn next_run_continues_after_complete_files() {
    let site = site_with_topic();
    produce_to_each(&site, "one");
    let kept = fail_first_run(&site);
    site.run("backup verify backup").failed(1, &["was interrupted"]);
    let journal = site.path("backup/journal-000000");
    fs::write(&journal, fs::read_to_string(&journal).unwrap() + "{\"torn").unwrap();
    site.produce("events --partition 0", "two\n");

    let created = site.run("backup create backup --output json").good().json();
    let kept_bytes: u64 = kept.iter().map(|file| file.metadata().unwrap().len()).sum();
    assert!(kept_bytes > 0);
    assert_eq!(created["copied_bytes"], created["bytes"].as_u64().unwrap() - kept_bytes);
    assert!(!files(&site.path("backup")).contains(&journal));
    assert_eq!(records(&site.restored("copy"), "events"), records(&site.broker, "events"));
}

#[test]
#[ignore = "slow: runs real processes"]
fn damaged_files_of_a_failed_run_are_copied_again() {
    let site = site_with_topic();
    produce_to_each(&site, "one");
    for file in fail_first_run(&site) {
        let mut bytes = fs::read(&file).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        fs::write(file, bytes).unwrap();
    }
    site.run("backup create backup").good();
    site.run("backup verify backup").good();
}

#[test]
#[ignore = "slow: runs real processes"]
fn truncated_records_of_a_failed_run_are_not_used() {
    let mut site = site_with_topic();
    assert_eq!(site.broker.stop(), 0);
    copy_folder(&site.path("data"), &site.path("older"));
    site.broker = site.broker.restart();
    produce_to_each(&site, "lost");
    fail_first_run(&site);
    assert_eq!(site.broker.stop(), 0);

    // The second start gives the older copy a leader epoch that the failed run does not have.
    assert_eq!(Broker::start(&site.path("older")).stop(), 0);
    site.broker = Broker::start(&site.path("older"));
    produce_to_each(&site, "kept");
    site.run("backup create backup").good();
    assert_eq!(records(&site.restored("copy"), "events"), records(&site.broker, "events"));
}
