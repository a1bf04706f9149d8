//! The drill, and each way back from a disaster. `make real-stores` runs these tests against real
//! servers; otherwise they use the mock of S3.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use bytes::Bytes;
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;
use thalweg_harness::{Broker, Ran, thalweg, until_blocking};
use thalweg_launcher::process::Process;

use super::{await_status, await_warning, json, run};
use crate::cli::backup::store::BackupTestBucket;
use crate::cli::backup::tiered::{CREATE, QUICK, move_to_store, wait_for};
use crate::cli::transactions::OpenProduce;
use crate::cli::web::tasks::problems::damage;

const TAKE_OVER: &str = "remote attach --take-over --yes";
const ABANDONING: &str = "remote attach --take-over --yes --accept abandoned";
const NO_HOLD: &str = "tiering.take_over_hold_ms=0";

/// A prefix in a bucket, and folders for the clusters that use it.
struct Site {
    bucket: BackupTestBucket,
    prefix: String,
    folder: TempDir,
}

impl Site {
    /// Also returns the first cluster, which has the empty topic `events`.
    fn start() -> (Self, Broker) {
        Self::start_in(BackupTestBucket::of_script().unwrap_or_else(BackupTestBucket::mocked))
    }

    fn start_in(bucket: BackupTestBucket) -> (Self, Broker) {
        let prefix = format!("cluster-{}", fastrand::u64(..));
        let site = Self { bucket, prefix, folder: tempfile::tempdir().unwrap() };
        let original = site.broker("original", &[]);
        run(&original, CREATE).good();
        (site, original)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn broker(&self, name: &str, others: &[&str]) -> Broker {
        let store = self.bucket.settings(&self.prefix);
        let store: Vec<_> = store.iter().map(String::as_str).collect();
        let settings = [&QUICK[..], &["tiering.sweep_delay_ms=200ms"], &store, others].concat();
        Broker::start_set(&self.path(name), &settings, &[])
    }

    fn content(&self) -> BTreeMap<String, Bytes> {
        self.bucket.objects(&self.prefix)
    }

    /// The keys of the objects with records, the oldest first.
    fn objects(&self) -> Vec<String> {
        self.content().into_keys().filter(|key| key.matches('/').count() == 2).collect()
    }

    fn set_object(&self, key: &str, bytes: Option<Bytes>) {
        self.bucket.set_object(&self.prefix, key, bytes);
    }

    fn back_up(&self, broker: &Broker) {
        run(broker, &format!("backup create {}", self.path("backup").display())).good();
    }

    fn restore(&self, name: &str, options: &[&str]) {
        let mut restore = thalweg();
        restore.args(["backup", "restore"]).arg(self.path("backup"));
        thalweg_harness::run(restore.arg("--data-dir").arg(self.path(name)).args(options), b"")
            .good();
    }
}

/// Gives each offset an object of its own, whose record has the offset as its value.
fn store(broker: &Broker, offsets: std::ops::Range<i64>) {
    for offset in offsets {
        // Some tests give the topic a subject, which these values do not use.
        broker.run_with(&["produce", "events", "--yes"], offset.to_string().as_bytes()).good();
        wait_for(&|line| run(broker, line), "saved_end", offset + 1);
    }
}

fn values(broker: &Broker) -> String {
    run(broker, "consume events").good().stdout.replace('\n', "")
}

fn await_sweeps(broker: &Broker) {
    let sweeps = || broker.metrics().sum("thalweg_tiering_sweeps_total", "");
    let before = sweeps();
    until_blocking("three sweeps have passed", || sweeps() > before + 2.5);
}

fn hidden(attachment: &Value) -> Vec<Value> {
    let ranges = attachment["hidden"].as_array().unwrap().iter();
    ranges.map(|it| json!([it["start"], it["end"], it["cause"]])).collect()
}

fn add_schema(broker: &Broker, subject: &str, schema: &str) -> Ran {
    let add = ["schema", "add", subject, "-", "--format", "avro", "--output", "json"];
    broker.run_with(&add, format!("\"{schema}\"").as_bytes()).good()
}

#[test]
#[ignore = "slow: runs real processes"]
fn drill_and_its_deletions_cost_no_object() {
    let (site, mut original) = Site::start();
    store(&original, 0..3);
    original.kill();
    let content = site.content();
    let objects = site.objects();
    let drill = site.broker("drill", &[NO_HOLD]);
    run(&drill, "remote attach --yes").good();
    assert_eq!(values(&drill), "012");
    run(&drill, "topic delete events --yes --purge").good();
    assert!(site.content() == content, "the drill has changed the store");

    run(&drill, TAKE_OVER).failed(1, &["has deleted topic events", "--discard-local"]);
    run(&drill, &format!("{TAKE_OVER} --discard-local")).good();
    await_status(&drill, "the sweep leaves 3 objects");
    assert_eq!(site.objects(), objects);

    let catalog = content.keys().filter_map(|key| key.strip_prefix("catalog/")).max().unwrap();
    let third = site.broker("third", &[]);
    run(&third, &format!("{TAKE_OVER} --catalog {catalog}")).good();
    assert_eq!(values(&third), "012");
}

#[test]
#[ignore = "slow: runs real processes"]
fn new_cluster_keeps_the_history_whatever_its_defaults_are() {
    let (site, mut original) = Site::start();
    store(&original, 0..3);
    original.kill();
    let content = site.content();
    let mut next = site.broker("next", &["topic_defaults.retention.ms=1"]);
    let plan = json(&next, "remote attach --take-over --dry-run");
    assert_eq!((hidden(&plan), &plan["hold_ms"]), (vec![], &json!(604_800_000)));
    run(&next, TAKE_OVER).good();
    store(&next, 3..9);
    await_sweeps(&next);
    assert_eq!(values(&next), "012345678");

    run(&next, "topic delete-records events --before 4 --yes").good();
    await_status(&next, "no object is deleted for another");
    await_sweeps(&next);
    let later = site.content();
    assert!(content.keys().all(|key| later.contains_key(key)), "{:?}", later.keys());
    assert_eq!(next.stop(), 0);
    let _next = site.broker("next", &[NO_HOLD]);
    until_blocking("the objects are swept", || site.objects().len() == 5);
}

#[test]
#[ignore = "slow: runs real processes"]
fn schemas_return_with_their_ids() {
    let (site, mut original) = Site::start();
    add_schema(&original, "events-value", "int");
    original.run_with(&["produce", "events", "--value-schema", "events-value"], b"7").good();
    wait_for(&|line| run(&original, line), "saved_end", 1);
    original.kill();

    let other = site.broker("other", &[]);
    add_schema(&other, "names-value", "string");
    run(&other, TAKE_OVER).failed(1, &["id 1 is", "other schemas"]);
    run(&other, "topic describe events").failed(1, &[]);

    let next = site.broker("next", &[]);
    assert_eq!(json(&next, TAKE_OVER)["restored_schemas"], 1);
    assert_eq!(run(&next, "consume events --schema-registry cluster").good().stdout, "7\n");
    assert!(add_schema(&next, "names-value", "string").json()["id"].as_i64() > Some(10_000));
}

#[test]
#[ignore = "slow: runs real processes"]
fn new_ids_are_far_higher_if_the_store_has_no_schemas() {
    let (site, mut original) = Site::start();
    store(&original, 0..1);
    original.kill();
    let next = site.broker("next", &[]);
    run(&next, TAKE_OVER).good();
    assert!(add_schema(&next, "names-value", "string").json()["id"].as_i64() > Some(10_000));
}

#[test]
#[ignore = "slow: runs real processes"]
fn restored_records_are_hidden_only_on_request() {
    let (site, mut original) = Site::start();
    store(&original, 0..3);
    site.back_up(&original);
    run(&original, "topic delete-records events --before 2 --yes").good();
    store(&original, 3..4);
    original.kill();
    site.restore("restored", &[]);
    let restored = site.broker("restored", &[]);
    run(&restored, TAKE_OVER).failed(1, &["events:0 from offset 0 to 1", "--discard-local"]);
    let attached = json(&restored, &format!("{TAKE_OVER} --discard-local"));
    assert_eq!(hidden(&attached), [json!([0, 2, "deleted"])]);
    store(&restored, 4..5);
    assert_eq!(values(&restored), "234");
}

#[test]
#[ignore = "slow: runs real processes"]
fn copy_of_a_disk_continues_from_the_store() {
    let (site, mut original) = Site::start();
    store(&original, 0..2);
    assert_eq!(original.stop(), 0);
    thalweg_harness::copy_folder(&site.path("original"), &site.path("outdated"));
    let mut original = site.broker("original", &[]);
    store(&original, 2..4);
    original.kill();
    let recover = ["cluster", "recover", "--new-cluster", "--yes", "--data-dir"];
    thalweg_harness::run(thalweg().args(recover).arg(site.path("outdated")), b"").good();
    let recovered = site.broker("outdated", &[]);
    run(&recovered, TAKE_OVER).good();
    store(&recovered, 4..5);
    assert_eq!(values(&recovered), "01234");
}

#[test]
#[ignore = "slow: runs real processes"]
fn attach_finds_damage_beyond_the_time_of_one_request() {
    let (site, mut original) = Site::start_in(BackupTestBucket::mocked());
    store(&original, 0..32);
    site.back_up(&original);
    store(&original, 32..33);
    original.kill();
    let key = site.objects().remove(30);
    let mut bytes = site.content()[&key].to_vec();
    bytes[30] ^= 1;
    site.set_object(&key, Some(bytes.into()));
    site.restore("restored", &[]);
    let restored = site.broker("restored", &[]);
    // Each object takes at least two requests, so the search outlasts the timeout on any machine.
    site.bucket.mock().set_delay(Duration::from_millis(750));
    let log = site.path("attach.log");
    // Accepting other losses does not cut the search short.
    let words = ["remote", "attach", "--discard-local", "--dry-run", "--timeout", "45s"];
    let mut command = restored.command(&words);
    let mut attach = Process::spawn(command.stderr(std::fs::File::create(&log).unwrap())).unwrap();
    let await_text = |text: &str| {
        until_blocking(text, || {
            let written = std::fs::read_to_string(&log).unwrap();
            written.contains(text).then_some(()).ok_or(written)
        });
    };
    await_text("still working");
    await_text("To skip that");
    // The checks after the search must fit into one request.
    site.bucket.mock().set_delay(Duration::ZERO);
    await_text("last copy");
    await_text("events:0 from offset 30 to 30");
    until_blocking("the attach ends", || attach.try_wait().unwrap().is_some());
    assert_eq!(attach.wait().unwrap().code(), Some(0));
    run(&restored, TAKE_OVER).failed(1, &["last copy", "events:0 from offset 30 to 30"]);
}

#[test]
#[ignore = "slow: runs real processes"]
fn missing_objects_fail_only_their_own_reads() {
    let (site, mut original) = Site::start();
    store(&original, 0..6);
    original.kill();
    let objects = site.objects();
    for index in [2, 4, 5] {
        site.set_object(&objects[index], None);
    }
    let next = site.broker("next", &[]);
    assert_eq!(
        hidden(&json(&next, TAKE_OVER)),
        [json!([2, 3, "missing"]), json!([4, 6, "missing"])]
    );
    store(&next, 6..7);
    move_to_store(&|line| run(&next, line), 7);
    for offset in 0..7 {
        let read = run(&next, &format!("consume events --partition 0 --from {offset} --count 1"));
        if [2, 4, 5].contains(&offset) {
            read.failed(1, &[&format!("is damaged at offset {offset}")]);
        } else {
            assert_eq!(read.good().stdout, format!("{offset}\n"));
        }
    }
    await_warning(&next, "objects-missing");
}

#[test]
#[ignore = "slow: runs real processes"]
fn disks_complete_an_older_copy_of_the_store() {
    let (site, mut original) = Site::start();
    store(&original, 0..2);
    let copy = site.content();
    store(&original, 2..5);
    assert_eq!(original.stop(), 0);
    for key in site.content().into_keys() {
        site.set_object(&key, None);
    }
    for (key, bytes) in copy {
        site.set_object(&key, Some(bytes));
    }
    let original = site.broker("original", &[]);
    await_status(&original, "unknown-catalog");
    run(&original, "topic alter events --config local.retention.ms=1 --yes").good();
    run(&original, TAKE_OVER).failed(1, &["--ignore-catalog"]);
    run(&original, &format!("{TAKE_OVER} --ignore-catalog")).good();
    wait_for(&|line| run(&original, line), "local_start", 5);
    run(&original, "remote verify --records").good();
    let drill = site.broker("drill", &[]);
    run(&drill, "remote attach --yes").good();
    assert_eq!(values(&drill), "01234");
}

#[test]
#[ignore = "slow: runs real processes"]
fn verify_has_damaged_objects_stored_again() {
    let (site, original) = Site::start();
    store(&original, 0..3);
    let content = site.content();
    let objects = site.objects();
    let mut bytes = content[&objects[1]].to_vec();
    bytes[30] ^= 1;
    site.set_object(&objects[1], Some(bytes.into()));
    run(&original, "remote verify --records").failed(1, &[]);
    until_blocking("the object is intact", || run(&original, "remote verify --records").code == 0);
    move_to_store(&|line| run(&original, line), 3);
    assert_eq!(values(&original), "012");
}

#[test]
#[ignore = "slow: runs real processes"]
fn mending_keeps_the_blocks_that_only_the_store_has() {
    let (site, original) = Site::start();
    let settings =
        "-c remote.log.copy.disable=true -c segment.bytes=1048576 -c local.retention.bytes=1500000";
    run(&original, &format!("topic alter events {settings} --yes")).good();
    let lines: String = (0..5_000).map(|number| format!("{number:01000}") + "\n").collect();
    original.run_with(&["produce", "events", "--compression", "none"], lines.as_bytes()).good();
    run(&original, "topic alter events --reset remote.log.copy.disable --yes").good();
    wait_for(&|line| run(&original, line), "saved_end", 5_000);
    until_blocking("the first records leave the disk", || {
        json(&original, "topic describe events")["partitions"][0]["local_start"] != 0
    });
    let [key] = &site.objects()[..] else { panic!("vacuous: there are several objects") };
    let intact = site.content()[key].clone();
    let mut bytes = intact.to_vec();
    bytes[intact.windows(8).position(|it| it == b"00004999").unwrap()] ^= 1;
    site.set_object(key, Some(bytes.into()));
    run(&original, "remote verify --records").failed(1, &[]);
    until_blocking("the object is intact", || site.content()[key] == intact);

    let without_footer = intact.slice(..intact.len() - 1);
    site.set_object(key, Some(without_footer.clone()));
    run(&original, "remote verify").failed(1, &[]);
    await_status(&original, "the disk lacks its first records");
    assert!(site.content()[key] == without_footer, "the first records are overwritten");

    // The disk has only the later records, so the loss stays known until the object is put back.
    site.set_object(key, None);
    run(&original, "remote verify").failed(1, &[]);
    until_blocking("the later records are stored", || site.content().contains_key(key));
    await_sweeps(&original);
    await_warning(&original, "objects-missing");
    let plan = json(&site.broker("drill", &[]), "remote attach --dry-run");
    assert_eq!(
        (&plan["hidden"][0]["start"], &plan["hidden"][0]["cause"]),
        (&json!(0), &json!("missing"))
    );
    site.set_object(key, Some(intact));
    until_blocking("the mark of the loss is swept", || site.objects().len() == 1);
}

#[test]
#[ignore = "slow: runs real processes"]
fn objects_of_an_abandoned_history_replace_no_lost_objects() {
    let (site, mut original) = Site::start();
    store(&original, 0..2);
    let copy = site.content();
    original.run_with(&["produce", "events"], b"x").good();
    wait_for(&|line| run(&original, line), "saved_end", 3);
    original.kill();
    let abandoned = site.objects();
    for key in site.content().into_keys().filter(|key| key.starts_with("catalog/")) {
        site.set_object(&key, None);
    }
    for (key, bytes) in copy {
        site.set_object(&key, Some(bytes));
    }
    let mut second = site.broker("second", &[]);
    run(&second, TAKE_OVER).failed(1, &["add --accept abandoned"]);
    assert_eq!(hidden(&json(&second, ABANDONING)), [json!([2, 3, "abandoned"])]);
    store(&second, 2..4);
    second.kill();
    for key in site.objects().iter().filter(|key| !abandoned.contains(key)) {
        site.set_object(key, None);
    }

    let third = site.broker("third", &[]);
    assert_eq!(hidden(&json(&third, "remote attach --yes")), [json!([2, 4, "missing"])]);
    assert_eq!(run(&third, "consume events").failed(1, &[]).stdout, "0\n1\n");
    let second = site.broker("second", &[]);
    until_blocking("the objects are back", || run(&second, "remote verify").code == 0);
    move_to_store(&|line| run(&second, line), 4);
    assert_eq!(values(&second), "0123");
}

#[test]
#[ignore = "slow: runs real processes"]
fn young_records_in_the_store_are_hidden_only_on_request() {
    let (site, mut original) = Site::start();
    run(&original, "topic alter events -c retention.bytes=200 --yes").good();
    store(&original, 0..6);
    move_to_store(&|line| run(&original, line), 6);
    assert_eq!(original.stop(), 0);
    thalweg_harness::copy_folder(&site.path("original"), &site.path("outdated"));
    let mut original = site.broker("original", &["tiering.sweep_delay_ms=1h"]);
    run(&original, "topic delete-records events --before 6 --yes").good();
    store(&original, 6..7);
    original.kill();
    let recover = ["cluster", "recover", "--new-cluster", "--yes", "--data-dir"];
    thalweg_harness::run(thalweg().args(recover).arg(site.path("outdated")), b"").good();
    run(&site.broker("outdated", &[]), TAKE_OVER).failed(1, &["their retention has not passed"]);
}

#[test]
#[ignore = "slow: runs real processes"]
fn store_without_its_schemas_is_reported() {
    let (site, mut original) = Site::start();
    add_schema(&original, "events-value", "int");
    store(&original, 0..1);
    original.kill();
    for key in site.content().keys().filter(|key| key.starts_with("schemas/")) {
        site.set_object(key, None);
    }
    let next = site.broker("next", &[]);
    add_schema(&next, "names-value", "string");
    run(&next, TAKE_OVER).failed(1, &["had schemas, but the store has none"]);
    run(&next, &format!("{TAKE_OVER} --accept other-schemas")).good();
}

#[test]
#[ignore = "slow: runs real processes"]
fn chosen_catalog_gets_the_schemas_of_its_own_cluster() {
    let (site, mut original) = Site::start();
    add_schema(&original, "events-value", "int");
    store(&original, 0..1);
    add_schema(&original, "later-value", "float");
    store(&original, 1..2);
    original.kill();
    let newest = |folder| site.content().into_keys().rfind(|key| key.starts_with(folder)).unwrap();
    let catalog = newest("catalog/").replace("catalog/", "");
    let copy = newest("schemas/");
    let mut other = site.broker("other", &[]);
    add_schema(&other, "events-value", "long");
    run(&other, CREATE).good();
    run(&other, &format!("{ABANDONING} --ignore-catalog --discard-local")).good();
    store(&other, 0..1);
    other.kill();
    site.set_object(&copy, None);

    let next = site.broker("next", &[]);
    let attached = json(&next, &format!("{ABANDONING} --catalog {catalog}"));
    assert!(attached["warnings"].to_string().contains(&copy), "{attached}");
    assert!(run(&next, "schema show events-value").good().stdout.contains("\"int\""));
}

#[test]
#[ignore = "slow: runs real processes"]
fn catalogs_continue_with_a_damaged_registry() {
    let (site, mut original) = Site::start();
    add_schema(&original, "events-value", "int");
    add_schema(&original, "names-value", "string");
    store(&original, 0..1);
    assert_eq!(original.stop(), 0);
    damage(&site.path("original"), "_schemas");
    let original = site.broker("original", &[]);
    store(&original, 1..2);
    await_status(&original, "the schemas cannot be stored");
}

#[test]
#[ignore = "slow: runs real processes"]
fn empty_store_gets_what_the_disks_have() {
    check_empty_store(|_| {}, 3);
}

/// The read leaves the lists of objects in the cache. So the broker can still name the lost
/// objects, and a size counts each object that a list names.
#[test]
#[ignore = "slow: runs real processes"]
fn empty_store_is_mended_with_a_cached_list() {
    check_empty_store(|broker| assert_eq!(values(broker), "01234"), 5);
}

/// Empties a store with five objects. The disk has the records of the last three objects.
fn check_empty_store(before_loss: fn(&Broker), listed_objects: u64) {
    let (site, original) = Site::start();
    let status = |field: &str| json(&original, "remote status")[field].take();
    let size = || status("topics")[0]["remote_bytes"].as_u64();
    store(&original, 0..1);
    let record_bytes = until_blocking("the size is known", || size().filter(|bytes| *bytes > 0));
    store(&original, 1..2);
    move_to_store(&|line| run(&original, line), 2);
    store(&original, 2..5);
    before_loss(&original);
    // A broker that sees the store half empty caches the remaining lists, or begins to mend.
    original.signal(Signal::STOP);
    let content = site.content();
    for key in content.keys() {
        site.set_object(key, None);
    }
    original.signal(Signal::CONT);
    let attached = json(&original, &format!("{TAKE_OVER} --ignore-catalog"));
    assert_eq!(hidden(&attached), [json!([0, 5, "missing"])]);
    wait_for(&|line| run(&original, line), "saved_end", 5);
    move_to_store(&|line| run(&original, line), 5);
    assert_eq!(run(&original, "consume events --partition 0 --from 2").good().stdout, "2\n3\n4\n");
    until_blocking("the size has the mended objects", || {
        let found = size();
        (found == Some(listed_objects * record_bytes)).then_some(()).ok_or(found)
    });

    for (key, bytes) in content.into_iter().filter(|(key, _)| !key.starts_with("catalog/")).take(2)
    {
        site.set_object(&key, Some(bytes));
    }
    until_blocking("all is in order", || status("problems") == json!([]));
    assert_eq!(values(&original), "01234");
}

#[test]
#[ignore = "slow: runs real processes"]
fn older_catalog_replaces_a_damaged_catalog() {
    let (site, mut original) = Site::start();
    store(&original, 0..6);
    await_sweeps(&original);
    original.kill();
    let next = site.broker("next", &[]);
    let catalogs = || json(&next, "remote catalogs")["catalogs"].take();
    let name = |index: usize| catalogs()[index]["name"].as_str().unwrap().to_owned();
    assert_eq!(catalogs().as_array().unwrap().len(), 4);
    site.set_object(&format!("catalog/{}", name(0)), Some("damaged".into()));
    assert!(catalogs()[0]["problem"].is_string());
    run(&next, TAKE_OVER).failed(1, &["--catalog"]);
    run(&next, &format!("{TAKE_OVER} --ignore-catalog")).failed(1, &["would give up all records"]);
    run(&next, &format!("{ABANDONING} --catalog {}", name(1))).good();
    assert_eq!(values(&next), "01234");
    let found = run(&next, "remote verify").failed(1, &[]).stdout;
    assert!(found.contains("catalogs: 1 damaged"), "{found}");
}

#[test]
#[ignore = "slow: runs real processes"]
fn transaction_across_the_remote_end_stays_committed() {
    let (site, mut original) = Site::start();
    let committed = OpenProduce::start(&original, "first", "committed");
    let _open = OpenProduce::start(&original, "second", "open");
    committed.finish().good();
    wait_for(&|line| run(&original, line), "saved_end", 1);
    original.kill();
    let next = site.broker("next", &[]);
    run(&next, TAKE_OVER).good();
    assert_eq!(values(&next), "committed");
    site.back_up(&next);
    site.restore("plain", &["--without-tiering"]);
    assert_eq!(values(&Broker::start(&site.path("plain"))), "committed");
}

#[test]
#[ignore = "slow: runs real processes"]
fn store_continues_restored_transactions_only_with_consent() {
    let (site, mut original) = Site::start();
    let await_saved = |end| wait_for(&|line| run(&original, line), "saved_end", end);
    OpenProduce::start(&original, "shop", "a").finish().good();
    await_saved(2);
    site.back_up(&original);
    site.restore("level", &[]);
    run(&site.broker("level", &[]), "remote attach --yes").good();

    // The restore aborts this transaction at the offset of its commit.
    let open = OpenProduce::start(&original, "shop", "b");
    site.back_up(&original);
    open.finish().good();
    await_saved(4);
    site.restore("next", &[]);
    let next = site.broker("next", &[]);
    let code = thalweg_verdicts::table::attach::PARTIAL_TRANSACTIONS.label();
    let refusal = ["events:0", &code, "--without-tiering"];
    run(&next, "remote attach --yes").failed(1, &refusal);
    OpenProduce::start(&original, "shop", "c").finish().good();
    await_saved(6);
    original.kill();
    run(&next, TAKE_OVER).failed(1, &refusal);

    site.restore("whole", &["--without-tiering"]);
    assert_eq!(values(&Broker::start(&site.path("whole"))), "a");
    run(&next, &format!("{TAKE_OVER} --accept partial-transactions")).good();
    assert_eq!(values(&next), "abc");
}

#[test]
#[ignore = "slow: runs real processes"]
fn group_beyond_the_markers_of_a_drill_goes_back() {
    let (site, original) = Site::start();
    let committed = OpenProduce::start(&original, "first", "committed");
    let open = OpenProduce::start(&original, "second", "open");
    committed.finish().good();
    wait_for(&|line| run(&original, line), "saved_end", 1);
    let drill = site.broker("drill", &[]);
    run(&drill, "remote attach --yes").good();
    until_blocking("the drill has written the marker", || {
        json(&drill, "topic describe events")["partitions"][0]["high_watermark"].as_i64() > Some(1)
    });
    run(&drill, "group reset ahead --topic events --to-offset 2 --execute").good();
    open.finish().good();
    wait_for(&|line| run(&original, line), "saved_end", 4);
    let attached = json(&drill, "remote attach --discard-local --yes");
    assert_eq!(attached["moved_offsets"][0]["after"], 1, "{attached}");
}
