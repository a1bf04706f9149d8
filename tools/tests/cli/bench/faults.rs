//! Checks that `thalweg bench` reports missing records and failed writes, and cleans up after an
//! interrupt.

use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use thalweg_harness::{Broker, until_blocking, wait};

/// A broker with 3,000 records that a verified run wrote to the topic `written`. The run did not
/// create the topic, so it did not delete it.
fn broker_with_records() -> (tempfile::TempDir, Broker) {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    broker.run(&["topic", "create", "written", "--partitions", "2"]).good();
    let options =
        ["--topic", "written", "--records", "3000", "--warm-up", "0", "--spread", "record"];
    let base = ["bench", "produce", "--verify", "--no-control", "--output", "json"];
    let report = broker.run(&[&base[..], &options].concat()).good().json();
    assert_eq!(
        (&report["verified"]["checked"], &report["is_intact"]),
        (&3_000.into(), &true.into())
    );
    (folder, broker)
}

fn child_of(pid: u32) -> Option<Pid> {
    let children = std::fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).ok()?;
    Pid::from_raw(children.split_whitespace().next()?.parse().ok()?)
}

fn verify(broker: &Broker) -> thalweg_harness::Ran {
    let base = ["bench", "consume", "--topic", "written", "--verify", "--no-control"];
    broker.run(&[&base[..], &["--warm-up", "0", "--records", "3000", "--output", "json"]].concat())
}

#[test]
fn deleted_records_are_missing() {
    let (_folder, broker) = broker_with_records();
    let before = verify(&broker).good().json();
    assert_eq!(
        (&before["verified"]["checked"], &before["is_intact"]),
        (&3_000.into(), &true.into())
    );
    broker
        .run(&["topic", "delete-records", "written", "--before", "100", "--partition", "1"])
        .good();
    let ran = verify(&broker).failed(1, &["records are missing, duplicated, reordered or changed"]);
    let after = ran.json();
    assert_eq!((&after["verified"]["missing"], &after["is_intact"]), (&100.into(), &false.into()));
}

#[test]
fn foreign_records_are_ignored() {
    let (_folder, broker) = broker_with_records();
    broker.run_with(&["produce", "written"], b"a line of another producer\n").good();
    let report = verify(&broker).good().json();
    assert_eq!(
        (&report["verified"]["checked"], &report["is_intact"]),
        (&3_000.into(), &true.into())
    );
}

#[test]
fn errors_are_counted_by_code() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    // Each record is larger than the topic allows.
    let small = ["topic", "create", "small", "--config", "max.message.bytes=2048"];
    broker.run(&small).good();
    let base = ["bench", "produce", "--topic", "small", "--no-control", "--output", "json"];
    let options = ["--record-size", "4096", "--records", "200", "--warm-up", "0"];
    let report = broker.run(&[&base[..], &options].concat()).good().json();
    assert_eq!((&report["errors"], &report["records"]), (&200.into(), &0.into()), "{report}");
    let codes = report["errors_by_code"].as_object().unwrap();
    assert_eq!(codes.values().map(|count| count.as_u64().unwrap()).sum::<u64>(), 200, "{report}");
    assert!(report["first_error"].as_str().unwrap().contains("2048"), "{report}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn interrupt_ends_broker_and_deletes_files() {
    let folder = tempfile::tempdir().unwrap();
    let mut bench = thalweg_harness::thalweg();
    bench.args(["bench", "produce", "--embedded", "--duration", "10min", "--rate", "100"]);
    bench.args(["--no-control", "--data-dir"]).arg(folder.path());
    let mut bench = bench.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let log = until_blocking("the broker logs", || {
        let run = std::fs::read_dir(folder.path()).unwrap().next()?.unwrap().path();
        let broker = run.join("brokers").join("1");
        std::fs::read_dir(broker.join("data")).ok()?.next().map(|_| broker.join("broker.log"))
    });
    let broker = until_blocking("the broker runs", || child_of(bench.id()));
    kill_process(Pid::from_child(&bench), Signal::TERM).unwrap();
    assert_eq!(wait(&mut bench).code(), Some(1));
    assert!(!log.exists(), "files were left behind");
    assert!(rustix::process::test_kill_process(broker).is_err(), "the broker was left behind");
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "a folder was left behind");
}
