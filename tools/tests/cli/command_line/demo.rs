//! `thalweg demo`: its statements are true, and it leaves no process or folder behind.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use serde_json::Value;
use thalweg_harness::{run, thalweg, until_blocking, wait};

#[test]
#[ignore = "slow: runs real processes"]
fn demo_survives_the_kill_and_cleans_up() {
    let folder = tempfile::tempdir().unwrap();
    let demo = |output: &str| {
        let mut command = thalweg();
        command.args(["demo", "--output", output]).env("TMPDIR", folder.path());
        run(&mut command, b"").good()
    };
    let summary = demo("json").json();
    assert_eq!((&summary["events"], &summary["networks"]), (&1_707.into(), &12.into()));
    assert_eq!((&summary["acknowledged"], &summary["read_back"]), (&3_414.into(), &3_414.into()));
    let at_kill = summary["acknowledged_at_kill"].as_u64().unwrap();
    assert!(at_kill > 0 && at_kill < 1_707, "{summary}");
    let group = &summary["group"];
    assert_eq!((&group["events"], &group["lag_records"]), (&5_121.into(), &0.into()), "{group}");
    let owners = |when: &str| -> BTreeSet<String> {
        group[when].as_array().unwrap().iter().map(ToString::to_string).collect()
    };
    let before = owners("owners_before");
    let after = owners("owners_after");
    assert_eq!((before.len(), after.len()), (3, 2), "{group}");
    assert!(after.is_subset(&before), "{group}");

    let text = demo("table").stdout;
    for expected in [
        "1,707 real earthquakes",
        "NETWORK",
        "metrics",
        "end to end",
        "kill -9",
        "each of the 3,414",
        "OWNER BEFORE",
        "each of the 5,121 events was counted at least once",
        "nothing stored twice",
    ] {
        assert!(text.contains(expected), "{expected:?} is missing: {text}");
    }
    assert!(!text.contains("othing doubled"), "a group may count an event twice: {text}");
    assert!(!text.contains('\x1b'), "colour is for terminals: {text}");
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "a folder was left behind");
    let broker = broker_of(&text);
    assert!(test_kill_process(broker).is_err(), "the broker was left behind");
}

#[test]
fn demo_of_a_cluster_loses_nothing_when_leaders_fail() {
    let folder = tempfile::tempdir().unwrap();
    let mut demo = cluster_demo(folder.path());
    let summary = run(&mut demo, b"").good().json();
    assert_eq!((&summary["lost"], &summary["duplicated"]), (&0.into(), &0.into()), "{summary}");
    assert_eq!(summary["acknowledged"], summary["read_back"], "{summary}");
    let faults = summary["faults"].as_array().unwrap();
    let names: Vec<&str> = faults.iter().map(|it| it["fault"].as_str().unwrap()).collect();
    assert_eq!(names, ["killed", "paused", "cut_off"]);
    let in_flight = faults.iter().map(|it| it["in_flight"].as_u64().unwrap());
    assert!(in_flight.sum::<u64>() > 0, "no fault hit an event in flight: {summary}");
    let fourth = &summary["shares"][3];
    assert!(fourth["replicas"].as_u64() >= Some(4), "{summary}");
    assert!(fourth["leaders"].as_u64() >= Some(1), "{summary}");
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "a folder was left behind");
}

/// With the planted defect, events are acknowledged before other brokers have them. They are lost
/// with their leader, and the demo must report that. If a paused leader has committed events that
/// it has not acknowledged yet, it refuses to truncate them and the demo ends without a loss. That
/// is common on a busy machine, so the defect gets many attempts.
#[cfg(feature = "defects")]
#[test]
#[ignore = "slow: runs real processes"]
fn demo_of_a_cluster_reports_the_losses_of_a_defect() {
    let defects = [("ack-before-followers", "was acknowledged and is LOST")];
    thalweg_harness::assert_caught_by_any(&defects, 1..=20, |_attempt, defect| {
        let folder = tempfile::tempdir().unwrap();
        let mut demo = cluster_demo(folder.path());
        let ran = run(demo.envs(defect.map(|defect| ("THALWEG_DEFECT", defect))), b"");
        match ran.code {
            0 => Ok(()),
            1 if ran.stderr.contains("error: ") => Err(format!("{}{}", ran.stdout, ran.stderr)),
            code => Err(format!("the demo has ended with {code}: {}", ran.stderr)),
        }
    });
}

#[test]
#[ignore = "slow: runs real processes"]
fn demo_for_the_console_runs_until_a_signal() {
    let folder = tempfile::tempdir().unwrap();
    let mut demo = thalweg()
        .args(["demo", "--console", "--output", "json"])
        .env("TMPDIR", folder.path())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let line = BufReader::new(demo.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    let running: Value = serde_json::from_str(&line).unwrap();
    let brokers = running["brokers"].as_array().unwrap();
    let address = brokers[0]["address"].as_str().unwrap();
    let groups = run(thalweg().args(["group", "list", "--broker", address]), b"");
    let features = std::panic::catch_unwind(|| await_features(address));
    // The signal comes before the assertions, so that a failure leaves no broker behind.
    kill_process(Pid::from_child(&demo), Signal::INT).unwrap();
    assert_eq!(wait(&mut demo).code(), Some(0));

    assert_eq!(running["console"], format!("http://{}/", brokers[0]["http"].as_str().unwrap()));
    features.unwrap();
    let groups = groups.good().stdout;
    for group in ["alerts", "weekly-report"] {
        assert!(groups.contains(group), "{group} is missing: {groups}");
    }
    assert_eq!(brokers.len(), 3);
    for broker in brokers {
        let pid = Pid::from_raw(broker["pid"].as_i64().unwrap().try_into().unwrap()).unwrap();
        assert!(test_kill_process(pid).is_err(), "{broker} was left behind");
    }
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "a folder was left behind");
}

/// Waits for a dead letter, a record with a schema, and an upload.
fn await_features(address: &str) {
    let ask = |line: &str| run(thalweg().args(line.split(' ')).args(["--broker", address]), b"");
    for (line, text) in [
        ("queue letters notifications --output json", "no region to notify"),
        ("consume strong-earthquakes --last 1 --format json", "magnitude"),
        ("schema list", "strong-earthquakes-value"),
    ] {
        until_blocking(line, || ask(line).stdout.contains(text));
    }
    until_blocking("an upload", || {
        let status = ask("remote status --output json").stdout;
        let status: Value = serde_json::from_str(&status).unwrap_or_default();
        status["topics"][0]["remote_bytes"].as_u64() > Some(0)
    });
}

fn cluster_demo(folder: &Path) -> Command {
    let mut command = thalweg();
    command.args(["demo", "--brokers", "3", "--output", "json"]).env("TMPDIR", folder);
    command
}

/// The id of the broker's process, from the demo's output.
fn broker_of(told: &str) -> Pid {
    let digits = told.split("A broker starts: process ").nth(1).unwrap().split(',').next().unwrap();
    Pid::from_raw(digits.parse().unwrap()).unwrap()
}

#[test]
fn interrupted_demo_cleans_up() {
    let folder = tempfile::tempdir().unwrap();
    let mut demo = thalweg()
        .arg("demo")
        .env("TMPDIR", folder.path())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(demo.stdout.take().unwrap()).lines().map_while(Result::ok);
    let line = lines.find(|line| line.contains("A broker starts: process ")).unwrap();
    let broker = broker_of(&line);
    assert!(test_kill_process(broker).is_ok());
    kill_process(Pid::from_child(&demo), Signal::INT).unwrap();
    assert_eq!(wait(&mut demo).code(), Some(1));
    assert!(test_kill_process(broker).is_err(), "the broker was left behind");
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "a folder was left behind");
}
