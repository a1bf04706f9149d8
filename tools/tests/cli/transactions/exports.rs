//! A command beside an open transaction has all records, or fails.

use std::thread;

use thalweg_harness::{run, until_blocking};

use super::{OpenProduce, line, started};

const READERS: [&str; 4] = [
    "consume events",
    "consume events --group by-name",
    "consume --pattern even.* --group by-pattern",
    "find events --contains o --format value",
];

#[test]
#[ignore = "slow: each command waits for its timeout"]
fn reader_fails_while_a_transaction_holds_records_back() {
    let (_folder, broker) = started();
    broker.run_with(&["produce", "events"], b"zero\n").good();
    let _open = OpenProduce::start(&broker, "import", "one");
    broker.run_with(&["produce", "events"], b"two\n").good();
    let idle = ["consume events --exit-when-idle 200ms", "consume events -g idle --timeout-ms 200"];
    for command in READERS.into_iter().chain(idle) {
        let ran = line(&broker, &format!("{command} --timeout 2s"));
        assert_eq!(ran.failed(1, &["open transaction", "read_uncommitted"]).stdout, "zero\n");
    }
    for complete in ["--count 1", "--until 1", "--until 2020-01-01"] {
        line(&broker, &format!("consume events {complete}")).good();
    }
}

#[test]
fn reader_waits_only_for_the_transactions_at_its_start() {
    for command in READERS {
        let (_folder, broker) = started();
        let first = OpenProduce::start(&broker, "first", "one");
        broker.run_with(&["produce", "events"], b"two\n").good();
        let lookups = || broker.metrics().sum("thalweg_requests_total", "list_offsets");
        let before = lookups();
        let words = format!("{command} --timeout 1min");
        let mut reader = broker.command(&words.split(' ').collect::<Vec<_>>());
        let reading = thread::spawn(move || run(&mut reader, b""));
        until_blocking("the reader waits", || lookups() > before + 5.0);
        let _second = OpenProduce::start(&broker, "second", "other");
        first.finish().good();
        let ran = reading.join().unwrap();
        let mut lines: Vec<_> = ran.good().stdout.lines().map(str::to_owned).collect();
        lines.sort();
        assert_eq!(lines, ["one", "two"], "{command}");
    }
}
