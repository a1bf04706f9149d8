//! A copy that somebody orders is refused if its target lacks the room, or pauses before it fills
//! that disk. Other topics go on, and the copy succeeds once its hint is followed.

use std::fs;
use std::path::Path;

use thalweg_harness::{Broker, Ran, run, thalweg, until_blocking};
use thalweg_launcher::process::{self, ANY_PORT};
use thalweg_shutdown::MountedImage;

/// About 25 MiB of it are left for records.
const DISK_BYTES: u64 = 40 << 20;

pub(super) fn line(broker: &Broker, line: &str) -> Ran {
    broker.run(&line.split(' ').collect::<Vec<_>>())
}

pub(super) fn publish(broker: &Broker, target: &str, kibibytes: usize) -> Ran {
    let records = format!("{}\n", "x".repeat(1023)).repeat(kibibytes);
    let line = format!("produce {target} --compression none");
    broker.run_with(&line.split(' ').collect::<Vec<_>>(), records.as_bytes())
}

/// A broker with these folders, whose log is beside `log`.
pub(super) fn start(folders: &[&Path], log: &Path, settings: &[&str]) -> Broker {
    let usual = ["storage.free_bytes_min=2MiB", "storage.journal_bytes_max=0"];
    let mut command = thalweg();
    process::serve(&mut command, folders[0], ANY_PORT, ANY_PORT, &[&usual, settings].concat());
    command.args(folders[1..].iter().flat_map(|folder| [Path::new("--data-dir"), folder]));
    Broker::spawn(&mut command, log)
}

pub(super) struct SmallDisk(pub(super) MountedImage);

impl SmallDisk {
    pub(super) fn new() -> Self {
        Self(MountedImage::with_bytes(DISK_BYTES).unwrap())
    }

    fn start(&self, settings: &[&str]) -> Broker {
        start(&[&self.0.mount_point().join("data")], &self.0.beside("small"), settings)
    }

    /// Lets a file of another program take this much of the disk.
    fn occupy(&self, mebibytes: usize) {
        fs::write(self.0.mount_point().join("other"), vec![1; mebibytes << 20]).unwrap();
    }
}

/// Broker 1 has `clicks` with 14 MiB. Broker 2 has the small disk, and `payments`.
fn large_and_small(disk: &SmallDisk) -> [Broker; 2] {
    let data = disk.0.beside("large");
    let large = start(&[&data], &data, &["initial_balance=off"]);
    line(&large, "topic create clicks payments -p 1 -r 1 -c preallocate=false").good();
    publish(&large, "clicks", 14 << 10).good();
    let small = disk.start(&[&format!("join={}", large.address)]);
    line(&large, "cluster move payments:0 --to 2 --wait").good();
    publish(&large, "payments", 1).good();
    [large, small]
}

/// The brokers report their sizes every few seconds.
fn await_refusal(broker: &Broker, command: &str, reason: &str) {
    until_blocking(reason, || {
        let ran = line(broker, command);
        if ran.code == 1 && ran.stderr.contains(reason) { Ok(()) } else { Err(ran.stderr) }
    });
}

#[test]
#[ignore = "needs root"]
fn move_and_further_replica_are_refused_without_room() {
    let disk = SmallDisk::new();
    disk.occupy(14);
    let [broker, _small] = large_and_small(&disk);
    let moving = "cluster move clicks:0 --to 2";
    await_refusal(&broker, &format!("{moving} --dry-run"), "free space there");
    line(&broker, moving).failed(1, &["on broker 2", "85 %"]);
    line(&broker, "topic alter clicks --replication-factor 2").failed(1, &["free space there"]);

    disk.occupy(0);
    line(&broker, "cluster set space_limit.clicks=50%").good();
    await_refusal(&broker, &format!("{moving} --dry-run"), "raise that limit");
    line(&broker, "cluster set space_limit.clicks=80%").good();
    line(&broker, &format!("{moving} --wait")).good();
    publish(&broker, "payments", 1).good();
}

#[test]
#[ignore = "needs root"]
fn move_pauses_when_its_room_is_gone() {
    let disk = SmallDisk::new();
    let [broker, small] = large_and_small(&disk);
    line(&broker, "cluster set replica_catch_up_bytes_per_second_max=1").good();
    line(&broker, "cluster move clicks:0 --to 2").good();
    disk.occupy(16);
    until_blocking("the list names the cause", || {
        line(&broker, "cluster moves").stdout.contains("broker 2 lacks the room")
    });
    line(&broker, "cluster set replica_catch_up_bytes_per_second_max=0").good();
    small.log_until("the copy would take the last space");
    publish(&broker, "payments", 100).good();

    disk.occupy(0);
    line(&broker, "cluster moves --wait").good();
    assert_eq!(broker.records("clicks"), 14 << 10);
}

#[test]
#[ignore = "needs root"]
fn move_between_disks_leaves_the_last_space() {
    let disk = SmallDisk::new();
    let large = disk.0.beside("large");
    let small = disk.0.mount_point().join("data");
    let broker = start(&[&large, &small], &large, &[]);
    line(&broker, "topic create clicks -p 1").good();
    let listed = line(&broker, "cluster disks --output json").good().json();
    let mut disks = listed["disks"].as_array().unwrap().iter();
    let target = disks.find(|disk| disk["path"] == small.to_str().unwrap()).unwrap();
    let room = usize::try_from(target["free_bytes"].as_u64().unwrap()).unwrap() - (2 << 20);
    let move_to = |folder: &Path| {
        line(&broker, &format!("cluster move-disk clicks:0 --on 1 --to {}", folder.display()))
    };
    move_to(&large).good();
    publish(&broker, "clicks", (room >> 10) * 9 / 10).good();
    move_to(&small).failed(1, &["before it passes 85 %"]);
}

#[test]
#[ignore = "needs root"]
fn merge_is_refused_without_room_on_the_disk_or_in_a_limit() {
    let disk = SmallDisk::new();
    let broker = disk.start(&[]);
    let create = "topic create a.orders -p 2 -c preallocate=false";
    line(&broker, create).good();
    publish(&broker, "a.orders", 3 << 10).good();
    line(&broker, "topic delete a.orders --yes").good();
    line(&broker, create).good();
    publish(&broker, "a.orders", 6 << 10).good();
    disk.occupy(12);
    let merge = "trash restore a.orders --merge";
    await_refusal(&broker, &format!("{merge} --dry-run"), "free space there");
    line(&broker, merge).failed(1, &["on broker 1", "85 %"]);

    disk.occupy(0);
    line(&broker, "cluster set space_limit.a.*=8MiB").good();
    await_refusal(&broker, &format!("{merge} --dry-run"), "raise that limit");
    line(&broker, "cluster set space_limit.a.*=10MiB").good();
    line(&broker, merge).good();
    assert_eq!(broker.records("a.orders"), 9 << 10);
    publish(&broker, "a.orders", 1).good();
}

#[test]
#[ignore = "needs root"]
fn restore_is_refused_before_it_copies() {
    let disk = SmallDisk::new();
    let source = Broker::start(&disk.0.beside("source"));
    line(&source, "topic create clicks -p 1").good();
    publish(&source, "clicks", 14 << 10).good();
    let backup = disk.0.beside("backup");
    line(&source, &format!("backup create {}", backup.display())).good();
    let restore = || {
        let mut command = thalweg();
        command.args(["backup", "restore"]).arg(&backup).arg("--data-dir");
        run(command.arg(disk.0.mount_point().join("data")), b"")
    };
    disk.occupy(14);
    restore().failed(1, &["a broker can store", "free space there"]);
    disk.occupy(0);
    restore().good();
}

/// No other topic was written, so no stop of a flood protects the disk.
#[test]
#[ignore = "needs root"]
fn mirror_pauses_before_the_disk_is_full() {
    let disk = SmallDisk::new();
    disk.occupy(16);
    let source = Broker::start(&disk.0.beside("source"));
    line(&source, "topic create clicks -p 1").good();
    publish(&source, "clicks", 14 << 10).good();
    let target = disk.start(&[]);
    line(&target, "topic create payments -p 1").good();
    let copy = format!("migrate --from {} --once --timeout", source.address);
    let paused = line(&target, &format!("{copy} 10s"));
    assert!(paused.stderr.contains("the copy would take the last space"), "{paused:?}");
    publish(&target, "payments", 100).good();

    disk.occupy(0);
    line(&target, &format!("{copy} 2m")).good();
    assert_eq!(target.records("clicks"), 14 << 10);
}
