//! `thalweg consume` ends at its `--deadline`, whatever blocks it, and with `--exit-when-idle`.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use rustix::process::Signal;
use tempfile::TempDir;
use thalweg_harness::{Broker, ClosedPort, Ran, run, thalweg, wait};

use super::broker;

const PASSED: i32 = 124;

fn broker_with(records: &[u8]) -> (TempDir, Broker) {
    let (folder, broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    broker.run_with(&["produce", "events"], records).good();
    (folder, broker)
}

fn words(options: &str) -> Vec<&str> {
    ["consume", "events"].into_iter().chain(options.split(' ')).collect()
}

fn consume(broker: &Broker, options: &str) -> Ran {
    broker.run(&words(options))
}

#[test]
fn deadline_ends_each_kind_of_wait() {
    let (_folder, broker) = broker_with(b"first\n");
    for options in ["--count 2", "--follow", "--count 2 --group a", "--follow --group b"] {
        consume(&broker, &format!("{options} --deadline 200ms")).failed(PASSED, &["--deadline"]);
    }
    assert_eq!(consume(&broker, "--count 1 --deadline 1h").good().stdout, "first\n");
}

#[test]
fn deadline_is_stronger_than_the_timeout() {
    let closed = ClosedPort::reserve();
    let options = format!("--broker {} --timeout 1h --deadline 200ms", closed.address);
    run(thalweg().args(words(&options)), b"").failed(PASSED, &["--deadline"]);
}

#[test]
fn deadline_holds_while_nobody_reads_the_output() {
    let line = format!("{}\n", "x".repeat(1000));
    let (_folder, broker) = broker_with(line.repeat(2000).as_bytes());
    let mut command = broker.command(&words("--follow --deadline 500ms"));
    // The messages go into the same full pipe.
    let (_unread, output) = std::io::pipe().unwrap();
    let mut child = command.stdout(output.try_clone().unwrap()).stderr(output).spawn().unwrap();
    assert_eq!(wait(&mut child).code(), Some(PASSED));
}

#[test]
#[ignore = "slow: the deadline must leave time to join a group"]
fn member_commits_at_the_deadline() {
    let (_folder, broker) = broker_with(b"first\n");
    let ended = consume(&broker, "--group a --follow --deadline 10s").failed(PASSED, &["ended"]);
    assert_eq!(ended.stdout, "first\n");
    assert_eq!(consume(&broker, "--group a").good().stdout, "");
}

#[test]
#[ignore = "slow: the deadline must leave time to join a group"]
fn deadline_holds_for_a_member_of_a_stopped_broker() {
    let (_folder, broker) = broker_with(b"first\n");
    let mut command = broker.command(&words("--group a --follow --timeout 1h --deadline 10s"));
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    assert_eq!(lines.next().unwrap().unwrap(), "first");
    broker.signal(Signal::STOP);
    let status = wait(&mut child);
    broker.signal(Signal::CONT);
    assert_eq!(status.code(), Some(PASSED));
}

#[test]
fn idle_reader_ends_without_an_error() {
    let (_folder, broker) = broker_with(b"first\n");
    for options in ["--from end --count 1", "--from end --follow --group a"] {
        assert_eq!(consume(&broker, &format!("{options} --timeout-ms 200")).good().stdout, "");
    }
}

#[test]
#[ignore = "slow: the reader must notice the outage before it is idle"]
fn outage_does_not_count_as_idleness() {
    let (_folder, mut broker) = broker_with(b"first\n");
    let mut command = broker.command(&words("--timeout 1h --exit-when-idle 10s"));
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    assert_eq!(lines.next().unwrap().unwrap(), "first");
    broker.kill();
    assert_eq!(wait(&mut child).code(), Some(1));
}
