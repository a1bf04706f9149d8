//! Single brokers and new clusters with the earlier release.

use std::path::Path;
use std::process::Command;

use thalweg_harness::{Broker, ClosedPort, program, run, thalweg, until};

use super::{NEW_VERSION, OLD_VERSION, STATUS, TOO_OLD, UPGRADE, old, old_program, serve, version};

/// The number of new clusters after which a broker of this build must have formed one.
const ATTEMPTS_MAX: usize = 20;

/// Starts a broker of this build in a new cluster that the earlier release can join.
fn start_at_old_version(data: &Path, settings: &[&str]) -> Broker {
    let version = format!("initial_metadata_version={OLD_VERSION}");
    Broker::start_set(data, &[&[version.as_str()], settings].concat(), &[])
}

#[test]
#[ignore = "needs the earlier release"]
fn single_broker_is_downgraded_until_the_version_rises() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let mut written = String::new();
    for (round, is_old) in [true, false, true, false, true, false].into_iter().enumerate() {
        let mut broker =
            if is_old { Broker::spawn(&mut old(&data, &[]), &data) } else { Broker::start(&data) };
        broker.run(&["topic", "create", "events", "--if-not-exists"]).good();
        broker.run(&["topic", "create", &format!("round-{round}")]).good();
        let line = format!("{round}\n");
        broker.run_with(&["produce", "events"], line.as_bytes()).good();
        written.push_str(&line);
        let in_group = ["consume", "events", "--group", "readers", "--from", "beginning"];
        assert_eq!(broker.run(&in_group).good().stdout, line);
        // Each release recovers from a kill and from a clean stop of the other.
        if round < 2 { broker.kill() } else { assert_eq!(broker.stop(), 0) }
    }
    let mut broker = Broker::start(&data);
    assert_eq!(version(broker.run(STATUS)), OLD_VERSION);
    broker.run(UPGRADE).good();
    assert_eq!(broker.stop(), 0);

    run(&mut old(&data, &[]), b"").failed(1, &[TOO_OLD]);
    let broker = Broker::start(&data);
    assert_eq!(broker.run(&["consume", "events", "--from", "beginning"]).good().stdout, written);
}

#[test]
#[ignore = "needs the earlier release"]
fn old_broker_joins_only_a_cluster_of_its_version() {
    let folder = tempfile::tempdir().unwrap();
    let data = |name: &str| folder.path().join(name);
    let highest = Broker::start(&data("highest"));
    assert_eq!(version(highest.run(STATUS)), NEW_VERSION);
    run(&mut old(&data("refused"), &["--join", &highest.address]), b"").failed(1, &[TOO_OLD]);

    let lower = start_at_old_version(&data("lower"), &[]);
    let joined =
        Broker::spawn(&mut old(&data("joined"), &["--join", &lower.address]), &data("joined"));
    joined.run(&["topic", "create", "events", "-r", "2", "--timeout", "1m"]).good();
    lower.run(UPGRADE).failed(1, &["broker 2 runs release", "upgrade it first"]);
}

#[tokio::test]
#[ignore = "needs the earlier release"]
async fn defaults_of_both_releases_are_compared() {
    let folder = tempfile::tempdir().unwrap();
    let data = |name: &str| folder.path().join(name);
    let set = ["cluster", "set", "topic_defaults.retention.ms=1d", "--timeout", "1m"];
    let check = ["cluster", "check", "--wait", "--timeout", "1m"];
    let first = start_at_old_version(&data("first"), &["topic_defaults.retention.ms=1h"]);
    first.run(&["topic", "create", "events"]).good();
    let join = ["--join", first.address.as_str()];
    let mut second = Broker::spawn(&mut old(&data("second"), &join), &data("second"));
    let says = |text: &str| first.run(&check).stdout.contains(text);
    until("both releases have reported", || says("All brokers use \"604800000\"")).await;
    assert_eq!(second.stop(), 0);

    let mut upgraded = serve(thalweg(), &data("second"), "127.0.0.1:0", &join);
    let _second = Broker::spawn(&mut upgraded, &data("second"));
    until("the version is raised", || first.run(UPGRADE).code == 0).await;
    until("both brokers have reported", || says("All brokers use \"604800000\"")).await;
    first.run(&set).good();
    until("the brokers agree", || !first.run(&check).good().stdout.contains("differ")).await;
}

#[tokio::test]
#[ignore = "needs the earlier release"]
async fn earlier_release_replays_a_journal() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let has_journal =
        || std::fs::read_to_string(data.join("meta.properties")).unwrap().contains("version=2");
    let mut broker = start_at_old_version(&data, &[]);
    broker.run(&["topic", "create", "events", "-p", "1"]).good();
    broker.run_with(&["produce", "events"], b"before\n").good();
    until("the directory has a journal", || has_journal().then_some(())).await;
    broker.run_with(&["produce", "events"], b"after\n").good();
    broker.kill();

    let mut broker = Broker::spawn(&mut old(&data, &[]), &data);
    let read = broker.run(&["consume", "events", "--from", "beginning"]).good();
    assert_eq!(read.stdout, "before\nafter\n");
    assert_eq!(broker.stop(), 0);
    assert!(!has_journal() && !data.join("journal").exists());
}

/// Chance decides which broker of a shared list forms the cluster.
#[tokio::test]
#[ignore = "needs the earlier release"]
async fn both_releases_form_a_cluster_from_one_list() {
    for _ in 0..ATTEMPTS_MAX {
        let folder = tempfile::tempdir().unwrap();
        let ports = [(); 3].map(|()| ClosedPort::reserve());
        let list = ports.each_ref().map(|port| port.address.as_str()).join(",");
        let launch = |place: usize, command: Command| {
            let data = folder.path().join(place.to_string());
            Broker::launch(
                &mut serve(command, &data, &ports[place].address, &["--join", &list]),
                &data,
            )
        };
        let mut brokers =
            [launch(0, program(&old_program())), launch(1, thalweg()), launch(2, thalweg())];
        brokers.iter_mut().for_each(Broker::wait_until_ready);
        assert_eq!(version(brokers[1].run(STATUS)), OLD_VERSION);
        let has_formed = |broker: &Broker| broker.log().contains("forming a cluster");
        if until("a broker has formed the cluster", || brokers.iter().position(has_formed)).await
            > 0
        {
            return;
        }
    }
    panic!("the earlier release has formed all {ATTEMPTS_MAX} clusters");
}
