//! Opens each recording with this build: its data folders, its backup and its store.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};
use thalweg_cluster::METADATA_VERSION;
use thalweg_harness::shim::Shim;
use thalweg_harness::{Turn, run, say, thalweg, until_blocking};

use super::expected::{Contents, StoredRecord};
use super::jobs;
use super::session::Session;
use super::{ReadyBrokers, Recording};
use crate::marks::traces_below;

const TEN_YEARS_S: i64 = 10 * 365 * 24 * 3600;

/// The variables that say how often a broker looks for something to expire.
const EXPIRY_INTERVALS: [&str; 3] = [
    "THALWEG_STORAGE__RETENTION_CHECK_INTERVAL_MS",
    "THALWEG_STORAGE__COMPACTION_CHECK_INTERVAL_MS",
    "THALWEG_GROUPS__CLEANUP_INTERVAL_MS",
];

#[test]
fn killed_broker_of_the_first_release_opens() {
    let recording = Recording::unpack("0.1.0-broker-killed");
    recording.start().session.assert_stored(&recording.expected.data);
}

#[test]
#[ignore = "slow: starts brokers for each release"]
fn brokers_of_each_release_open_whole() {
    open_each("-broker-", 14);
}

#[test]
#[ignore = "slow: starts clusters for each release"]
fn clusters_of_each_release_open_whole() {
    open_each("-cluster-", 17);
}

/// A single broker would distrust such a clock, and expire nothing. Three brokers confirm it.
#[test]
#[cfg_attr(target_os = "linux", ignore = "slow: starts clusters")]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn recordings_open_ten_years_later() {
    let shim = Shim::build();
    shim.shift_clock(TEN_YEARS_S);
    let mut variables = Vec::from(shim.variables());
    variables.extend(EXPIRY_INTERVALS.map(|name| (name, "100ms".to_owned())));
    let _turn = Turn::take();
    for name in ["0.6.0-cluster-killed", "0.7.0-cluster-killed"] {
        let recording = Recording::unpack(name);
        attach_store(&recording, &variables);
        restore_backup(&recording, &variables);
        let running = recording.start_with(&variables);
        assert!(!recording.expected.data.trash.is_empty());
        until_blocking("the trash has expired", || {
            running.session.json::<Vec<Value>>(&["trash", "list"]).is_empty()
        });
        compare_and_use(&running.session, &recording.expected.data);
    }
}

/// The trash expires, so the broker runs at the time of the recording.
#[test]
#[cfg_attr(target_os = "linux", ignore = "slow: starts brokers")]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn topics_come_back_from_the_recorded_trash() {
    let shim = Shim::build();
    let mut restored = 0;
    for name in Recording::names().iter().filter(|name| name.contains("-broker-")) {
        let recording = Recording::unpack(name);
        shim.shift_clock(recording.expected.recorded_at + 1 - now_s());
        for (name, topic) in &recording.expected.data.trash {
            let running = recording.start_with(&shim.variables());
            running.session.run(&["trash", "restore", name]).good();
            running.session.assert_topic(name, topic);
            restored += 1;
        }
    }
    assert!(restored >= 6, "only {restored} recordings have a trash");
}

/// The control of the other tests: each comparison fails if the brokers have something else.
#[test]
#[ignore = "slow: runs many commands"]
fn each_difference_fails_the_comparison() {
    type Change = fn(&mut Contents);
    let recording = Recording::unpack("0.6.0-broker-stopped");
    let running = recording.start();
    let session = &running.session;

    // These brokers have gone on to write more.
    let later = Recording::unpack("0.6.0-broker-killed");
    assert_fails("the records of", || session.assert_stored(&later.expected.data));
    assert_fails("the offsets of", || session.assert_groups(&later.expected.data));

    let changes: [(&str, Change); 5] = [
        ("the records of", |it| it.topics.get_mut("events").unwrap().records[3].key = None),
        ("the login of", |it| it.passwords.get_mut("billing").unwrap().push('!')),
        ("the ACLs", |it| it.acls.truncate(1)),
        ("the schema", |it| it.schemas[0].id += 1),
        ("the jobs of", |it| it.queues.get_mut("mailers").unwrap().jobs[3].attempt = 1),
    ];
    for (message, change) in changes {
        let mut contents = recording.expected.data.clone();
        change(&mut contents);
        assert_fails(message, || compare_and_use(session, &contents));
    }
}

#[track_caller]
fn assert_fails(message: &str, compare: impl FnOnce()) {
    let panic = catch_unwind(AssertUnwindSafe(compare)).expect_err(message);
    let text = panic.downcast_ref::<String>().unwrap();
    assert!(text.contains(message), "expected a difference in {message}, but got: {text}");
}

/// Opens the recordings of one kind, of which there are at least `count_min`.
fn open_each(kind: &str, count_min: usize) {
    let mut names = Recording::names();
    names.retain(|name| name.contains(kind));
    assert!(names.len() >= count_min, "recordings are missing: {names:?}");
    let chosen = std::env::var("RECORDING").unwrap_or_default();
    for name in names.iter().filter(|name| name.contains(&chosen)) {
        open(name);
    }
}

fn open(name: &str) {
    let recording = Recording::unpack(name);
    let _turn = (recording.broker_count() > 1).then(Turn::take);
    say(&format!("opening the recording {name}"));
    // The store comes first, because the recorded brokers write to it.
    attach_store(&recording, &[]);
    restore_backup(&recording, &[]);
    let running = recording.start();
    await_erasure(&recording);
    running.session.assert_stored(&recording.expected.data);
    raise_and_stop(running, recording.expected.metadata_version);
    compare_and_use(&recording.start().session, &recording.expected.data);
}

fn attach_store(recording: &Recording, variables: &[(&str, String)]) {
    let Some(contents) = &recording.expected.store else { return };
    let running = recording.start_other("attached", variables);
    running.session.run(&["remote", "attach", "--yes"]).good();
    running.session.assert_stored(contents);
}

fn restore_backup(recording: &Recording, variables: &[(&str, String)]) {
    let Some(mut contents) = recording.expected.backup.clone() else { return };
    let mut restore = thalweg();
    restore.args(["backup", "restore", "--without-tiering"]).arg(recording.path("backup"));
    run(restore.arg("--data-dir").arg(recording.path("restored")), b"").good();
    for topic in contents.topics.values_mut() {
        topic.settings.remove("remote.storage.enable");
    }
    compare_and_use(&recording.start_other("restored", variables).session, &contents);
}

/// The brokers continue an open order without a command.
fn await_erasure(recording: &Recording) {
    let Some(value) = &recording.expected.open_erasure else { return };
    until_blocking("no broker has the erased record", || {
        let folders = recording.expected.data_folders.iter().flatten();
        let files: Vec<_> =
            folders.flat_map(|folder| traces_below(&recording.path(folder), value)).collect();
        files.is_empty().then_some(()).ok_or(files)
    });
}

fn raise_and_stop(mut running: ReadyBrokers, recorded_version: u16) {
    if recorded_version < METADATA_VERSION {
        running.session.retry(&["cluster", "upgrade"]);
    }
    until_blocking("the version is raised", || {
        let status: Value = running.session.json(&["cluster", "status"]);
        status["metadata_version"] == METADATA_VERSION
    });
    for broker in &mut running.brokers {
        assert_eq!(broker.stop(), 0, "{}", broker.log());
    }
}

/// Compares everything, searches, lets groups and queues finish, and writes one more record.
fn compare_and_use(session: &Session, contents: &Contents) {
    session.assert_stored(contents);
    search(session, contents);
    for (group, unread) in &contents.unread {
        // A group without its starts would skip these records.
        let args = ["consume", &unread.topic, "--group", group, "--from", "end"];
        session.assert_records(&args, &unread.records);
    }
    for (name, queue) in &contents.queues {
        jobs::finish(session, name, queue);
    }
    let mut events = contents.topics["events"].clone();
    let record = StoredRecord {
        offset: events.ends[0],
        timestamp: Some(1_750_000_000_000),
        value: Some("one more".to_owned()),
        ..StoredRecord::default()
    };
    let line = json!({ "value": record.value, "timestamp": record.timestamp });
    session.publish("events", &line.to_string());
    events.records.push(record);
    events.ends[0] += 1;
    session.assert_topic("events", &events);
}

/// Uses the key index and the zone map of a segment, and the times of the objects in the store.
fn search(session: &Session, contents: &Contents) {
    let indexed = &contents.topics["large"].records[42..=42];
    session.assert_records(&["find", "large", "--key", indexed[0].key.as_ref().unwrap()], indexed);
    for name in ["large", "history"] {
        let Some(topic) = contents.topics.get(name) else { continue };
        let time = |index: usize| format!("@{}", topic.records[index].timestamp.unwrap());
        let from = time(3);
        let until = time(8);
        let args = ["find", name, "--contains", name, "--from", &from, "--until", &until];
        let newest_first: Vec<_> = topic.records[3..8].iter().rev().cloned().collect();
        session.assert_records(&args, &newest_first);
    }
}

#[expect(clippy::disallowed_methods, reason = "the shift is relative to the broker's wall clock")]
fn now_s() -> i64 {
    i64::try_from(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs()).unwrap()
}
