//! A broker with several data folders: folders on one file system share its space, and the mount
//! point of a missing disk gets no replica.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::json;
use thalweg_harness::{Broker, run, until_blocking};

use super::brokers::folder_of;
use super::room::{SmallDisk, line, publish, start};

fn start_in<const N: usize>(folders: &[PathBuf; N], log: &Path) -> Broker {
    start(&folders.each_ref().map(PathBuf::as_path), log, &[])
}

fn move_disk(broker: &Broker, partition: &str, folder: &Path) {
    line(broker, &format!("cluster move-disk {partition} --on 1 --to {}", folder.display())).good();
}

fn replicas_in(folder: &Path) -> usize {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    entries.filter(|path| path.join("partition.metadata").exists()).count()
}

/// Publishes to the partitions in turn until a record is refused, but at most 40 MiB. Returns the
/// published MiB.
fn flood(broker: &Broker, topic: &str, partitions: usize) -> usize {
    let takes = |step: &usize| {
        let target = format!("{topic} --partition {} --delivery-timeout 5s", step % partitions);
        publish(broker, &target, 256).code == 0
    };
    (0..160).take_while(takes).count() / 4
}

#[test]
#[ignore = "slow: waits for a refusal"]
fn folders_on_one_disk_share_a_limit() {
    let parent = tempfile::tempdir().unwrap();
    let folders = ["a", "b", "c", "d"].map(|name| parent.path().join(name));
    let broker = start_in(&folders, &folders[0]);
    line(&broker, "cluster set space_limit.clicks=3MiB").good();
    line(&broker, "topic create clicks -p 4").good();
    assert_eq!(flood(&broker, "clicks", 4), 3);
    assert_eq!(folders.each_ref().map(|folder| replicas_in(folder)), [1; 4]);
    line(&broker, "cluster set space_limit.clicks=5MiB").good();
    publish(&broker, "clicks --partition 3", 1).good();
}

#[test]
#[ignore = "needs root"]
fn flood_in_other_folders_leaves_the_last_space() {
    let disk = SmallDisk::new();
    let folders = ["a", "b", "c"].map(|name| disk.0.mount_point().join(name));
    let broker = start_in(&folders, &disk.0.beside("broker"));
    line(&broker, "topic create clicks -p 2 -c preallocate=false").good();
    line(&broker, "topic create payments -p 1 -c preallocate=false").good();
    for (partition, folder) in ["clicks:0", "clicks:1", "payments:0"].iter().zip(&folders) {
        move_disk(&broker, partition, folder);
    }
    publish(&broker, "payments", 1).good();
    flood(&broker, "clicks", 2);
    publish(&broker, "payments --delivery-timeout 20s", 900).good();
    let check = line(&broker, "cluster check").stdout;
    assert_eq!(check.matches("clicks takes no records").count(), 1, "{check}");
}

#[test]
fn mount_point_of_a_missing_disk_gets_only_orders() {
    let parent = tempfile::tempdir().unwrap();
    let folders = ["first", "second"].map(|name| parent.path().join(name));
    let second = &folders[1];
    let mut broker = start_in(&folders, &folders[0]);
    line(&broker, "topic create old -p 2").good();
    publish(&broker, "old --partition 0", 1).good();
    publish(&broker, "old --partition 1", 1).good();
    broker.stop();
    fs::rename(second, parent.path().join("unmounted")).unwrap();
    // At the second start, the mount point is no longer new.
    for topic in ["one", "two"] {
        broker = start_in(&folders, &folders[0]);
        line(&broker, &format!("topic create {topic} -p 4")).good();
        publish(&broker, topic, 1).good();
        assert_eq!(replicas_in(second), 0);
        broker.stop();
    }
    broker = start_in(&folders, &folders[0]);
    let warns = |broker: &Broker| line(broker, "cluster check").stdout.contains("the empty folder");
    until_blocking("the check warns", || warns(&broker));
    move_disk(&broker, "one:0", second);
    assert!(replicas_in(second) == 1 && !warns(&broker));
}

#[test]
fn rebuild_gives_the_missing_disk_up() {
    let parent = tempfile::tempdir().unwrap();
    let folders = ["first", "second"].map(|name| parent.path().join(name));
    let mut broker = start_in(&folders, &folders[0]);
    line(&broker, "topic create old -p 2").good();
    broker.stop();
    fs::remove_dir_all(&folders[1]).unwrap();
    broker = start_in(&folders, &folders[0]);
    let warns = || line(&broker, "cluster check").stdout.contains("`thalweg cluster rebuild 1`");
    line(&broker, "topic delete old --purge --yes").good();
    until_blocking("the check warns", warns);
    line(&broker, "cluster rebuild 1").good();
    line(&broker, "topic create new -p 2").good();
    until_blocking("the new disk is used", || replicas_in(&folders[1]) == 1);
    assert!(!warns());
}

#[test]
fn reassignment_file_moves_replicas_into_its_folders() {
    let parent = tempfile::tempdir().unwrap();
    let own = parent.path().join("own");
    let broker = Broker::start(&own);
    line(&broker, "cluster set balance=off").good();
    line(&broker, "topic create events -p 2").good();
    publish(&broker, "events", 10).good();
    let [first, second] = ["first", "second"].map(|name| parent.path().join(name));
    let _other = start(&[&first, &second], &first, &[&format!("join={}", broker.address)]);
    let apply = |id: i32, folder: &Path| {
        let entry = |partition| json!({"topic": "events", "partition": partition, "replicas": [id], "log_dirs": [folder]});
        let file = json!({"version": 1, "partitions": [entry(0), entry(1)]}).to_string();
        broker.run_with(&["cluster", "move", "--file", "-", "--wait"], file.as_bytes())
    };
    assert!(apply(1, &own).good().stdout.contains("the moves have ended"));
    apply(2, &own).failed(1, &["broker 2 shows no folder", "nothing was changed"]);
    apply(2, &second).good();
    until_blocking("both are there", || [replicas_in(&first), replicas_in(&second)] == [0, 2]);
    assert_eq!(broker.records("events"), 10);
}

/// A source disk that fails at the end of a move keeps the old folder.
#[test]
fn leftover_of_a_move_is_not_called_missing_records() {
    let parent = tempfile::tempdir().unwrap();
    let folders = ["first", "second"].map(|name| parent.path().join(name));
    let mut broker = start_in(&folders, &folders[0]);
    line(&broker, "topic create events -p 1").good();
    move_disk(&broker, "events:0", &folders[1]);
    publish(&broker, "events", 10).good();
    broker.stop();
    let log = folder_of(&folders[1], "events");
    run(Command::new("cp").arg("-r").arg(log).arg(&folders[0]), b"").good();
    broker = start_in(&folders, &folders[0]);
    let note = until_blocking("the folder is listed", || {
        let listed = line(&broker, "cluster stray");
        listed.stdout.contains("set aside").then_some(listed.stderr)
    });
    assert!(note.contains("an older copy") && !note.contains("without these records"), "{note}");
}
