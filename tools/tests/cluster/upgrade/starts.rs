//! Single brokers and new clusters with the earlier release.

use std::path::Path;
use std::process::Command;

use thalweg_harness::{Broker, ClosedPort, program, run, thalweg, until};

use super::{NEW_VERSION, OLD_VERSION, STATUS, TOO_OLD, UPGRADE, old_program, version};

/// The number of new clusters after which a broker of this build must have formed one.
const ATTEMPTS_MAX: usize = 20;

fn serve(mut command: Command, data: &Path, listen: &str, options: &[&str]) -> Command {
    command.args(["serve", "--output", "json", "--http", "off", "--listen", listen]);
    command
        .args(["--set", "storage.free_bytes_min=1MiB"])
        .args(options)
        .arg("--data-dir")
        .arg(data);
    command
}

fn old(data: &Path, options: &[&str]) -> Command {
    serve(program(&old_program()), data, "127.0.0.1:0", options)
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

    let lower = Broker::start_set(&data("lower"), &["initial_metadata_version=3"], &[]);
    let joined =
        Broker::spawn(&mut old(&data("joined"), &["--join", &lower.address]), &data("joined"));
    joined.run(&["topic", "create", "events", "-r", "2", "--timeout", "1m"]).good();
    lower.run(UPGRADE).failed(1, &["broker 2 runs release", "upgrade it first"]);
}

/// The earlier release would open the logs without the records that only the journal has.
#[tokio::test]
#[ignore = "needs the earlier release"]
async fn earlier_release_refuses_a_directory_with_a_journal() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let has_journal =
        || std::fs::read_to_string(data.join("meta.properties")).unwrap().contains("version=2");
    let mut broker = Broker::start_set(&data, &["initial_metadata_version=3"], &[]);
    broker.run(&["topic", "create", "events", "-p", "1"]).good();
    broker.run_with(&["produce", "events"], b"before\n").good();
    assert!(!has_journal());
    broker.run(UPGRADE).good();
    until("the directory has a journal", || has_journal().then_some(())).await;
    broker.run_with(&["produce", "events"], b"after\n").good();
    broker.kill();

    run(&mut old(&data, &[]), b"").failed(1, &["meta.properties", "is unknown"]);
    let mut broker = Broker::start(&data);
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
