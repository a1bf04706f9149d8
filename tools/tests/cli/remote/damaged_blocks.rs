//! Changed bytes within objects: the disks keep their good copies, and the damage stays known.

use std::fs;

use thalweg_harness::{Broker, thalweg, until_blocking};

use super::{CREATE, Site, await_status, json, run, store};

const TAKE_OVER: &str = "remote attach --take-over --yes";
const EXPIRE: &str = "topic alter history --config local.retention.ms=1 --yes";

/// A broker that applies local retention at once.
fn start(site: &Site, name: &str, others: &[&str]) -> Broker {
    let url = format!("tiering.url=file://{}", site.path("store").display());
    let settings = [url.as_str(), "storage.retention_check_interval_ms=50ms"];
    site.broker_with(name, &[&settings[..], others].concat())
}

/// Changes a bit of `text` in the first object.
fn flip(site: &Site, text: &str) {
    let object = site.objects().remove(0);
    let mut bytes = fs::read(&object).unwrap();
    let position = bytes.windows(text.len()).position(|it| it == text.as_bytes()).unwrap();
    bytes[position] ^= 1;
    fs::write(object, bytes).unwrap();
}

/// The first cluster, whose only record is intact on the disk and damaged in the store.
fn damaged_original(site: &Site, settings: &[&str]) -> Broker {
    let original = start(site, "original", settings);
    run(&original, CREATE).good();
    store(&original, "needle");
    flip(site, "needle");
    original
}

fn back_up(site: &Site, broker: &Broker) {
    broker.run(&["backup", "create", site.path("backup").to_str().unwrap()]).good();
}

fn restore(site: &Site) -> Broker {
    let mut command = thalweg();
    command.args(["backup", "restore"]).arg(site.path("backup"));
    thalweg_harness::run(command.arg("--data-dir").arg(site.path("restored")), b"").good();
    start(site, "restored", &[])
}

fn await_offset(broker: &Broker, field: &str, offset: i64) {
    until_blocking(&format!("{field} is {offset}"), || {
        json(broker, "topic describe history")["partitions"][0][field] == offset
    });
}

/// A cluster whose three records are only in the store, each in an object of its own.
fn without_local_copies(site: &Site, settings: &[&str]) -> Broker {
    let broker = start(site, "data", settings);
    run(&broker, CREATE).good();
    for line in ["one", "two", "three"] {
        store(&broker, line);
    }
    run(&broker, EXPIRE).good();
    await_offset(&broker, "local_start", 3);
    broker
}

fn check_damage_survives_a_restart(site: &Site, name: &str, mut broker: Broker) {
    until_blocking("the damage has a mark", || {
        site.objects().iter().any(|path| path.to_string_lossy().ends_with(&u64::MAX.to_string()))
    });
    assert_eq!(broker.stop(), 0);
    await_status(&site.broker(name), "are damaged or missing");
}

#[test]
fn take_over_repairs_blocks_before_local_retention() {
    let site = Site::new();
    let mut original = damaged_original(&site, &[]);
    back_up(&site, &original);
    original.kill();
    let restored = restore(&site);
    run(&restored, TAKE_OVER).good();
    run(&restored, EXPIRE).good();
    await_offset(&restored, "local_start", 1);
    assert_eq!(run(&restored, "consume history").good().stdout, "needle\n");
}

#[test]
fn damage_from_a_drill_is_marked_after_the_take_over() {
    let site = Site::new();
    damaged_original(&site, &[]).kill();
    let drill = site.broker("drill");
    run(&drill, "remote attach --yes").good();
    until_blocking("the check says that its finding is not kept", || {
        run(&drill, "remote verify --records").stdout.contains("a restart forgets damaged blocks")
    });
    run(&drill, TAKE_OVER).good();
    check_damage_survives_a_restart(&site, "drill", drill);
}

#[test]
fn damage_that_an_attach_has_found_stays_known() {
    let site = Site::new();
    let mut original = damaged_original(&site, &[]);
    back_up(&site, &original);
    store(&original, "later");
    original.kill();
    let restored = restore(&site);
    run(&restored, TAKE_OVER).failed(1, &["last copy"]);
    run(&restored, &format!("{TAKE_OVER} --discard-local")).good();
    check_damage_survives_a_restart(&site, "restored", restored);
}

#[test]
fn leader_learns_the_damage_that_a_sweep_has_found() {
    let site = Site::new();
    let broker = without_local_copies(&site, &["tiering.sweep_delay_ms=10ms"]);
    fs::write(&site.objects()[1], "truncated").unwrap();
    check_damage_survives_a_restart(&site, "data", broker);
}

#[test]
fn partial_repair_does_not_end_the_report() {
    let site = Site::new();
    let broker = without_local_copies(&site, &[]);
    let objects = site.objects();
    fs::rename(&objects[1], site.path("copy")).unwrap();
    run(&broker, "remote verify").failed(1, &[]);
    fs::write(&objects[0], "truncated").unwrap();
    fs::rename(site.path("copy"), &objects[1]).unwrap();
    check_damage_survives_a_restart(&site, "data", broker);
}

#[test]
fn drill_reports_the_damage_that_local_retention_finds() {
    let site = Site::new();
    let mut original = damaged_original(&site, &[]);
    back_up(&site, &original);
    original.kill();
    let drill = restore(&site);
    run(&drill, "remote attach --yes").good();
    until_blocking("the leader has searched the store", || {
        let is_led = run(&drill, "remote verify").code == 0;
        is_led && !run(&drill, "cluster check").stdout.contains("has not searched")
    });
    fs::remove_file(&site.objects()[0]).unwrap();
    run(&drill, EXPIRE).good();
    until_blocking("the check reports the damage", || {
        run(&drill, "cluster check --output json").stdout.contains("so it repairs nothing")
    });
}

#[test]
fn verify_names_all_damaged_blocks_of_an_object() {
    let site = Site::new();
    let broker = site.broker("data");
    run(&broker, &format!("{CREATE} --config remote.log.copy.disable=true")).good();
    let filler = ("x".repeat(1_000) + "\n").repeat(3_000);
    let lines = format!("needle\n{filler}thread\n");
    broker.run_with(&["produce", "history", "--compression", "none"], lines.as_bytes()).good();
    run(&broker, "topic alter history --reset remote.log.copy.disable --yes").good();
    await_offset(&broker, "saved_end", 3_002);
    flip(&site, "needle");
    flip(&site, "thread");
    let text = run(&broker, "remote verify --records").failed(1, &[]).stdout;
    assert_eq!(text.matches("cannot be read").count(), 2, "{text}");
    assert!(text.contains("1 damaged or missing"), "{text}");
}
