//! `consume --group` into a pipe commits only what the reader of the pipe has finished.

use std::io::{BufRead, BufReader, Read};
use std::process::{Child, ChildStdout, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use thalweg_harness::{Broker, until_blocking, wait};

use super::broker;

/// A broker whose topic `orders` has the numbers below `count`.
fn broker_with(count: usize) -> (TempDir, Broker) {
    let (folder, broker) = broker();
    broker.run(&["topic", "create", "orders", "--partitions", "1"]).good();
    let numbers: Vec<_> = (0..count).map(|number| number.to_string()).collect();
    broker.run_with(&["produce", "orders"], numbers.join("\n").as_bytes()).good();
    (folder, broker)
}

/// A member, and a reader of its output that takes up to `buffer_bytes` at once.
fn start(
    broker: &Broker,
    options: &[&str],
    buffer_bytes: usize,
) -> (Child, BufReader<ChildStdout>) {
    let mut command = broker.command(&["consume", "orders", "--group", "billing"]);
    let mut child =
        command.args(options).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let reader = BufReader::with_capacity(buffer_bytes, child.stdout.take().unwrap());
    (child, reader)
}

fn take_lines(reader: &mut BufReader<ChildStdout>, count: usize) {
    assert_eq!(reader.lines().take(count).map(Result::unwrap).count(), count);
}

/// The exit code and the messages.
fn end_of(mut child: Child) -> (i32, String) {
    let code = wait(&mut child).code().unwrap();
    (code, std::io::read_to_string(child.stderr.take().unwrap()).unwrap())
}

/// The first record of the next run.
fn next_record(broker: &Broker) -> Option<usize> {
    let ran = broker.run(&["consume", "orders", "--group", "billing"]).good();
    ran.stdout.lines().next().map(|line| line.parse().unwrap())
}

fn committed(broker: &Broker) -> Option<u64> {
    let described = broker.run(&["group", "describe", "billing", "--output", "json"]).good();
    described.json()["partitions"][0]["committed"].as_u64()
}

#[test]
fn reader_that_ends_early_skips_nothing() {
    // A shell reads single bytes, and `head` reads all of a small topic.
    for (records, buffer_bytes) in [(1_000, 1), (1_000, 1 << 16), (50_000, 8_192)] {
        let (_folder, broker) = broker_with(records);
        let (member, mut reader) = start(&broker, &[], buffer_bytes);
        take_lines(&mut reader, 10);
        drop(reader);
        let (code, messages) = end_of(member);
        assert!(code == 1 && messages.contains("has ended early"), "{code}: {messages}");
        let next = next_record(&broker);
        assert!(next.is_some_and(|next| next < 10), "{next:?} with a buffer of {buffer_bytes}");
    }
}

#[test]
fn slow_reader_gets_its_progress_committed() {
    let (_folder, broker) = broker_with(50_000);
    let (member, mut reader) = start(&broker, &[], 1);
    let mut taken = 0;
    until_blocking("a commit follows the reader", || {
        take_lines(&mut reader, 1);
        taken += 1;
        committed(&broker) > Some(0)
    });
    drop(reader);
    assert_eq!(end_of(member).0, 1);
    let next = next_record(&broker).unwrap();
    assert!((1..taken).contains(&next), "{next} after {taken} records");
}

#[test]
fn reader_that_fails_late_gets_its_last_record_again() {
    // A fourth record does not come, stays in the pipe, or is the reader's last.
    for (has_fourth, lines, expected) in [(false, 0, 2), (true, 0, 2), (true, 1, 3)] {
        let (_folder, broker) = broker_with(3);
        let (member, mut reader) = start(&broker, &["--follow"], 1);
        take_lines(&mut reader, 3);
        until_blocking("the third record is committed", || committed(&broker) == Some(3));
        if has_fourth {
            broker.run_with(&["produce", "orders"], b"3\n").good();
        }
        take_lines(&mut reader, lines);
        let end = 3 + lines as u64;
        until_blocking("the last record is committed", || committed(&broker) == Some(end));
        drop(reader);
        let (_, messages) = end_of(member);
        assert_eq!(next_record(&broker), Some(expected), "{messages}");
    }
}

#[test]
fn signal_leaves_whole_lines_and_fails() {
    let (_folder, broker) = broker_with(50_000);
    let (member, mut reader) = start(&broker, &[], 1);
    take_lines(&mut reader, 10);
    kill_process(Pid::from_child(&member), Signal::TERM).unwrap();
    let (code, messages) = end_of(member);
    assert!(code == 1 && messages.contains("ended by SIGTERM"), "{code}: {messages}");
    let mut rest = String::new();
    reader.into_inner().read_to_string(&mut rest).unwrap();
    assert!(rest.ends_with('\n'), "{:?}", rest.lines().last());
    assert!(next_record(&broker).is_some_and(|next| next < 10));
}

#[test]
fn reader_may_end_after_the_count() {
    let (_folder, broker) = broker_with(100);
    let (member, mut reader) = start(&broker, &["--count", "10"], 8_192);
    take_lines(&mut reader, 10);
    drop(reader);
    let (code, messages) = end_of(member);
    assert_eq!(code, 0, "{messages}");
    assert_eq!(next_record(&broker), Some(10));
    assert_eq!(next_record(&broker), None);
}
