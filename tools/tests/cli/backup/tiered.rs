//! Backups of tiered topics, with their whole history or `--without-remote`, and their restores
//! with and without a store.

use std::fs;

use serde_json::{Value, json};
use thalweg_harness::{Broker, Ran, copy_folder, until_blocking};

use super::{Site, describe, values};
use crate::cli::groups::worker::Worker;
use crate::cli::transactions::OpenProduce;

pub const CREATE: &str = "topic create events --partitions 1 --config remote.storage.enable=true";

pub const QUICK: [&str; 4] = [
    "tiering.upload_delay_ms=0",
    "tiering.interval_ms=50ms",
    "storage.retention_check_interval_ms=100ms",
    "groups.offsets_partitions=1",
];

/// Waits until a field of the partition of `events` has a value. `run` runs a command.
pub fn wait_for(run: &impl Fn(&str) -> Ran, field: &str, value: i64) {
    until_blocking(&format!("{field} is {value}"), || {
        let ran = run("topic describe events --output json");
        let has_value = ran.code == 0 && ran.json()["partitions"][0][field] == value;
        has_value.then_some(()).ok_or(ran)
    });
}

/// Lets the records of `events` below `end`, which are all its records, leave the disk.
pub fn move_to_store(run: &impl Fn(&str) -> Ran, end: i64) {
    run("topic alter events --config local.retention.ms=1 --yes").good();
    wait_for(run, "local_start", end);
    run("topic alter events --config local.retention.ms=-2").good();
}

fn start(site: &Site, data: &str, store: &str) -> Broker {
    fs::create_dir_all(site.path(store)).unwrap();
    let url = format!("tiering.url=file://{}", site.path(store).display());
    Broker::start_set(&site.path(data), &[&QUICK[..], &[&url]].concat(), &[])
}

fn line(broker: &Broker, words: &str) -> Ran {
    broker.run(&words.split(' ').collect::<Vec<_>>())
}

/// `one` and `two` are only in the store, and `three` is on the disk.
fn started() -> Site {
    let mut site = Site::start();
    site.broker = start(&site, "tiered", "store");
    site.run(CREATE).good();
    site.produce("events", "one\ntwo\n");
    move_to_store(&|it| site.run(it), 2);
    site.produce("events", "three\n");
    site
}

fn restart(site: &mut Site) {
    assert_eq!(site.broker.stop(), 0);
    site.broker = start(site, "tiered", "store");
}

fn create(site: &Site, options: &str) -> Value {
    site.run(&format!("backup create backup --output json {options}")).good().json()
}

/// The records of `events` that the backup has.
fn backed_up_values(site: &Site) -> String {
    site.run("backup restore backup --data-dir copy --without-tiering").good();
    values(&Broker::start(&site.path("copy")), "events")
}

#[test]
fn whole_history_is_restored_without_a_store() {
    let site = started();
    assert_eq!(create(&site, "")["without_remote"], json!([]));
    assert_eq!(site.manifest()["format"], 2);
    let restore = site.run("backup restore backup --data-dir plain --without-tiering").good();
    assert!(!restore.stderr.contains("store"), "{restore:?}");
    assert!(restore.stdout.contains("empty folders and `--join"), "{restore:?}");
    let plain = Broker::start(&site.path("plain"));
    plain.run_with(&["produce", "events"], b"new\n").good();
    assert_eq!(values(&plain, "events"), "one\ntwo\nthree\nnew\n");
    assert!(!line(&plain, "topic describe events").good().stdout.contains("remote.storage.enable"));
}

#[test]
fn update_does_not_read_the_remote_history_again() {
    let site = started();
    site.produce("events", &"old\n".repeat(500));
    site.produce("events", &"new\n".repeat(20));
    move_to_store(&|it| site.run(it), 523);
    create(&site, "");
    let fetched = || site.broker.metrics().sum("thalweg_fetched_records_total", "topic=\"events\"");
    let before = fetched();
    create(&site, "");
    let compared = fetched() - before;
    assert!((16.0..500.0).contains(&compared), "{compared}");
}

#[test]
fn whole_history_is_uploaded_to_a_new_store() {
    let site = started();
    create(&site, "");
    let restore = site.run("backup restore backup --data-dir copy").good();
    assert!(restore.stderr.contains("--take-over --ignore-catalog"), "{restore:?}");
    let copy = start(&site, "copy", "new-store");
    line(&copy, "remote attach --take-over --ignore-catalog --yes").good();
    move_to_store(&|it| line(&copy, it), 3);
    assert_eq!(values(&copy, "events"), "one\ntwo\nthree\n");
}

#[test]
#[ignore = "slow: runs real processes"]
fn update_continues_below_the_local_start() {
    let mut site = started();
    let first = create(&site, "");
    for value in ["four\n", "five\n"] {
        restart(&mut site);
        site.produce("events", value);
    }
    move_to_store(&|it| site.run(it), 5);
    restart(&mut site);
    let second = create(&site, "");
    let added = second["bytes"].as_u64().unwrap() - first["bytes"].as_u64().unwrap();
    assert_eq!(second["copied_bytes"], added);
    assert_eq!(backed_up_values(&site), "one\ntwo\nthree\nfour\nfive\n");
}

/// Flips a bit of this value in the store, and empties the broker's cache.
fn damage(site: &mut Site, data: &str, value: &str) {
    assert_eq!(site.broker.stop(), 0);
    let topics = fs::read_dir(site.path("store")).unwrap().map(|it| it.unwrap().path());
    let objects = topics.filter_map(|topic| fs::read_dir(topic.join("0")).ok()).flatten();
    for path in objects.map(|it| it.unwrap().path()) {
        let mut bytes = fs::read(&path).unwrap();
        if let Some(position) = bytes.windows(value.len()).position(|it| it == value.as_bytes()) {
            bytes[position] ^= 1;
            fs::write(&path, bytes).unwrap();
        }
    }
    site.broker = start(site, data, "store");
    let found = site.run("remote verify events --records").failed(1, &[]).stdout;
    assert!(found.contains("cannot be read"), "{found}");
}

#[test]
#[ignore = "slow: runs real processes"]
fn later_batch_of_its_epoch_vouches_for_a_damaged_batch() {
    let mut site = started();
    create(&site, "");
    move_to_store(&|it| site.run(it), 3);
    site.produce("events", "four\n");
    damage(&mut site, "tiered", "three");
    create(&site, "");
    assert_eq!(backed_up_values(&site), "one\ntwo\nthree\nfour\n");
}

#[test]
#[ignore = "slow: runs real processes"]
fn other_history_in_the_store_is_noticed() {
    let mut site = started();
    assert_eq!(site.broker.stop(), 0);
    copy_folder(&site.path("tiered"), &site.path("older"));
    // Without a store, the record reaches only the disk and the backup.
    site.broker = Broker::start(&site.path("tiered"));
    site.produce("events", "lost\n");
    assert_eq!(site.broker.stop(), 0);
    copy_folder(&site.path("store"), &site.path("other-store"));
    site.broker = start(&site, "tiered", "other-store");
    create(&site, "");

    // The older copy gets a leader epoch that the backup does not have.
    for _ in 0..2 {
        assert_eq!(Broker::start(&site.path("older")).stop(), 0);
    }
    site.broker = start(&site, "older", "store");
    site.produce("events", "four\nfive\n");
    move_to_store(&|it| site.run(it), 5);
    site.run("backup create backup").failed(1, &["events:0", "the cluster has lost"]);

    // Damage hides the epoch of the batch that has replaced the backup's last batch.
    damage(&mut site, "older", "four");
    site.run("backup create backup --skip-damaged").failed(1, &["the cluster has lost"]);
}

#[test]
#[ignore = "slow: runs real processes"]
fn restore_with_skipped_damage_still_frees_the_disk() {
    let mut site = started();
    wait_for(&|it| site.run(it), "saved_end", 3);
    damage(&mut site, "tiered", "two");
    create(&site, "--skip-damaged");
    assert_eq!(site.broker.stop(), 0);
    let restore = site.run("backup restore backup --data-dir copy").good();
    assert!(restore.stderr.contains("the backup lacks offsets"), "{restore:?}");
    assert!(!restore.stderr.contains("has all their records"), "{restore:?}");
    let copy = start(&site, "copy", "store");
    line(&copy, "remote attach --take-over --yes").good();
    move_to_store(&|it| line(&copy, it), 3);
}

#[test]
fn without_remote_says_what_it_leaves_out() {
    let site = started();
    site.run("topic create plain").good();
    let created = site.run("backup create backup --without-remote").good();
    assert!(created.stderr.contains("the deletion of their topic"), "{created:?}");
    let left_out = "only in the store, at 2 offsets in 1 tiered topic: events";
    assert!(created.stdout.contains(left_out), "{created:?}");
    let verified = site.run("backup verify backup --output json").good().json();
    assert_eq!(
        (&verified["without_remote"], &verified["remote_offsets"]),
        (&json!(["events"]), &json!(2))
    );

    let restore = site.run("backup restore backup --data-dir plain --without-tiering").good();
    assert!(restore.stderr.contains("lack their older records"), "{restore:?}");
    assert_eq!(values(&Broker::start(&site.path("plain")), "events"), "three\n");

    // Records that have moved to the store leave the backup, and do not count as missed.
    site.produce("events", "four\n");
    move_to_store(&|it| site.run(it), 4);
    let updated = site.run("backup create backup --without-remote").good();
    assert!(
        !updated.stderr.contains("before any run") && site.segments().is_empty(),
        "{updated:?}"
    );
}

#[test]
fn idle_queue_needs_no_store_without_remote() {
    let mut site = started();
    Worker::create(&site.broker, "jobs", "events", &[]).take(&["one", "two", "three"]);
    move_to_store(&|it| site.run(it), 3);
    assert_eq!(site.broker.stop(), 0);
    site.broker = Broker::start(&site.path("tiered"));
    let created = site.run("backup create backup --without-remote").good();
    assert!(!created.stderr.contains("may skip jobs"), "{created:?}");
}

#[test]
fn kind_of_backup_changes_without_a_silent_loss() {
    let site = started();
    create(&site, "--without-remote");
    assert_eq!(create(&site, "")["remote_offsets"], 0);
    assert_eq!(backed_up_values(&site), "one\ntwo\nthree\n");
    site.run("backup create backup --without-remote")
        .failed(1, &["the older records of 1 tiered topic", "--prune"]);
    assert_eq!(create(&site, "--without-remote --prune")["remote_offsets"], 2);
}

#[test]
fn restore_without_remote_awaits_the_store() {
    let site = started();
    create(&site, "--without-remote");
    let restore = site.run("backup restore backup --data-dir copy").good();
    assert!(restore.stderr.contains("get no leaders until"), "{restore:?}");
    let copy = start(&site, "copy", "store");
    assert!(line(&copy, "cluster check").stdout.contains("remote attach"));
    assert_eq!(describe(&copy, "events")["partitions"][0]["leader"], -1);
    line(&copy, "remote attach --yes").good();
    assert_eq!(line(&copy, "consume events --timeout 1min").good().stdout, "one\ntwo\nthree\n");
}

#[test]
#[ignore = "slow: runs real processes"]
fn store_wins_over_the_aborts_of_a_restore() {
    let site = started();
    let open = OpenProduce::start(&site.broker, "import", "open");
    create(&site, "");
    site.run("backup create local --without-remote").good();
    open.finish().good();
    // The commit marker has the offset at which a restore writes its abort marker.
    wait_for(&|it| site.run(it), "saved_end", 5);
    for backup in ["backup", "local"] {
        let data = format!("from-{backup}");
        site.run(&format!("backup restore {backup} --data-dir {data}")).good();
        let copy = start(&site, &data, "store");
        line(&copy, "remote attach --yes --accept partial-transactions").good();
        let read = line(&copy, "consume events --timeout 1min").good().stdout;
        assert_eq!(read, "one\ntwo\nthree\nopen\n", "{backup}");
    }
}

#[test]
fn attach_loses_no_acknowledged_record_unasked() {
    let site = started();
    let append = |lines, end| {
        site.produce("events", lines);
        wait_for(&|it| site.run(it), "saved_end", end);
    };
    create(&site, "");
    append("four\n", 4);
    let restore = site.run("backup restore backup --data-dir copy").good();
    assert!(restore.stderr.contains("get no leaders until"), "{restore:?}");
    let copy = start(&site, "copy", "store");
    let consume = || line(&copy, "consume events --timeout 1min").good().stdout;
    assert_eq!(describe(&copy, "events")["partitions"][0]["leader"], -1);
    let early = copy.run_with(&["produce", "events", "--delivery-timeout", "2s"], b"early\n");
    early.failed(1, &["has no leader", "thalweg cluster check"]);
    let attached = line(&copy, "remote attach --yes --output json").good().json();
    assert_eq!(attached["replaced"], json!([]));

    // Both clusters of a drill use offset 4.
    copy.run_with(&["produce", "events"], b"drill\n").good();
    append("five\n", 5);
    line(&copy, "remote attach --yes").failed(1, &["events:0 from offset 4", "--discard-local"]);
    let refused = line(&copy, "remote attach --yes --output json").failed(1, &[]);
    assert!(refused.refusal_codes().contains(&"replaced".to_owned()), "{refused:?}");
    assert_eq!(consume(), "one\ntwo\nthree\nfour\ndrill\n");
    line(&copy, "remote attach --yes --discard-local").good();
    assert_eq!(consume(), "one\ntwo\nthree\nfour\nfive\n");
}

#[test]
fn restore_without_tiering_drops_the_default_for_tiering() {
    let site = started();
    site.run("cluster set topic_defaults.remote.storage.enable=true").good();
    create(&site, "");
    site.run("backup restore backup --data-dir plain --without-tiering").good();
    line(&Broker::start(&site.path("plain")), "topic create new").good();
}
