//! Runs the client's examples as separate processes with a real broker, several at once, and kills
//! some of them while they work. `client/tests/client/examples.rs` tests the same examples with a
//! mock broker.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

use rustix::process::Signal;
use tempfile::TempDir;
use thalweg_harness::ask::{describe, owners};
use thalweg_harness::member::MemberProcess;
use thalweg_harness::{Broker, Ran, built, run, until_blocking};

fn example(name: &str, broker: &Broker, arguments: &[&str]) -> Command {
    let mut command = Command::new(built(&format!("examples/{name}")));
    command.arg(&broker.address).args(arguments);
    command
}

/// Starts a broker with an empty topic.
fn broker(partitions: &str) -> (TempDir, Broker) {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    broker.run(&["topic", "create", "events", "--partitions", partitions]).good();
    (folder, broker)
}

/// Publishes a record with a key for each number.
fn publish(broker: &Broker, numbers: std::ops::Range<u32>) {
    let mut lines = String::new();
    for number in numbers {
        writeln!(lines, "{{\"key\":\"k{}\",\"number\":{number}}}", number % 97).unwrap();
    }
    broker.run_with(&["produce", "events", "--key-field", "key"], lines.as_bytes()).good();
}

/// All records of the topic, as `partition/offset value`.
fn all(broker: &Broker) -> BTreeSet<String> {
    let read = broker.run(&["consume", "events", "--format", "%p/%o %v"]).good();
    read.stdout.lines().map(str::to_owned).collect()
}

fn to_its_end(mut command: Command) -> Ran {
    run(&mut command, b"").good()
}

#[test]
#[ignore = "slow: runs real processes"]
fn workers_share_all_records_after_a_kill() {
    let (_folder, broker) = broker("6");
    publish(&broker, 0..300);
    let start = || MemberProcess::spawn(&mut example("worker_pool", &broker, &["events", "pool"]));
    let mut workers = [start(), start(), start()];
    let shares = |count: usize| {
        // The group does not exist before its first member has joined.
        let asked = broker.run(&["group", "describe", "pool", "--output", "json"]);
        let described = (asked.code == 0).then(|| asked.json())?;
        let mut shares: BTreeMap<String, usize> = BTreeMap::new();
        for owner in owners(&described).into_iter().flatten() {
            *shares.entry(owner).or_default() += 1;
        }
        let is_all = shares.values().sum::<usize>() == 6 && shares.len() == count;
        (is_all && described["state"] == "stable").then_some(())
    };
    until_blocking("partitions for each worker", || shares(3));
    publish(&broker, 300..900);
    let done = |workers: &[MemberProcess], count: usize| {
        let read: BTreeSet<String> =
            workers.iter().flat_map(|worker| worker.output().out.clone()).collect();
        read.len() >= count
    };
    until_blocking("all records are processed", || done(&workers, 900));

    assert_eq!(workers[0].interrupt().code(), Some(0), "{:?}", workers[0].output().err);
    until_blocking("two share", || shares(2));
    publish(&broker, 900..1500);
    // Kill a worker while it is busy. The others must repeat what it had not committed.
    let before = workers[1].output().out.len();
    workers[1].wait_for("work", |said| said.out.len() > before + 20);
    workers[1].kill();
    until_blocking("all new records are processed", || done(&workers, 1500));
    assert_eq!(workers[2].interrupt().code(), Some(0), "{:?}", workers[2].output().err);

    let printed: Vec<String> =
        workers.iter().flat_map(|worker| worker.output().out.clone()).collect();
    let once: BTreeSet<String> = printed.iter().cloned().collect();
    assert_eq!(once, all(&broker));
    // Only the work of the killed worker since its last commit is repeated.
    let killed: BTreeSet<String> = workers[1].output().out.iter().cloned().collect();
    let mut seen = BTreeSet::new();
    let mut repeated = printed.iter().filter(|line| !seen.insert(*line));
    assert_eq!(repeated.find(|line| !killed.contains(*line)), None);
    assert_eq!(describe(&broker, "pool")["lag_records"], 0);
}

#[test]
fn typed_service_bills_and_stops_cleanly() {
    let (_folder, broker) = broker("1");
    broker.run(&["topic", "create", "purchases", "--partitions", "1"]).good();
    let lines = b"{\"customer\":\"ada\",\"cents\":950}\n{\"customer\":\"ada\",\"cents\":120}\n";
    broker.run_with(&["produce", "purchases", "--key-field", "customer"], lines).good();
    let mut service = MemberProcess::spawn(&mut example("typed_service", &broker, &[]));
    service.wait_for("both purchases", |said| said.err.len() == 2);
    assert_eq!(service.interrupt().code(), Some(0), "{:?}", service.output().err);
    assert_eq!(service.output().err, ["billed 950 cents to ada", "billed 120 cents to ada"]);
    assert_eq!(describe(&broker, "billing")["lag_records"], 0);
    assert!(include_str!("../../../client/examples/typed_service.rs").lines().count() <= 25);
}

/// All rows of the table, including duplicates.
fn stored(file: &Path) -> Vec<String> {
    let database = rusqlite::Connection::open(file).unwrap();
    let mut select = database.prepare("SELECT part, offset, value FROM results").unwrap();
    let rows = select
        .query_map([], |row| {
            let part: i64 = row.get(0)?;
            let offset: i64 = row.get(1)?;
            Ok(format!("{part}/{offset} {}", row.get::<_, String>(2)?))
        })
        .unwrap();
    rows.map(Result::unwrap).collect()
}

#[test]
fn table_has_each_record_once_after_a_kill() {
    let (folder, broker) = broker("3");
    publish(&broker, 0..400);
    let start = |file: &Path| example("exactly_once", &broker, &["events", file.to_str().unwrap()]);
    let in_the_middle = |turn: u32| {
        let file = folder.path().join(format!("results-{turn}.db"));
        let mut killed = MemberProcess::spawn(&mut start(&file));
        killed.wait_for("half of the work", |said| said.out.len() >= 150);
        killed.kill();
        let before = stored(&file).len();
        assert!(before >= 150, "only {before} of the printed records are stored");
        (before < 400).then_some(file)
    };
    // If this process is delayed at the wrong moment, the example finishes before it can be killed.
    // Then try again.
    let file = (0..20).find_map(in_the_middle).expect("no kill fell in the middle of the work");

    let mut pair =
        [MemberProcess::spawn(&mut start(&file)), MemberProcess::spawn(&mut start(&file))];
    for one in &mut pair {
        assert!(one.end().success(), "{:?}", one.output().err);
    }
    let rows = stored(&file);
    let table: BTreeSet<String> = rows.iter().cloned().collect();
    assert_eq!((rows.len(), table), (400, all(&broker)));
    assert_eq!(to_its_end(start(&file)).stdout, "", "nothing is left");
}

/// Publishes records until it has stopped the copier within a transaction.
fn stop_in_transaction(broker: &Broker, copier: &MemberProcess, published: &mut u32) {
    until_blocking("an open transaction", || {
        publish(broker, *published..*published + 50);
        *published += 50;
        copier.signal(Signal::STOP);
        let listed = broker.run(&["transaction", "list", "--output", "json"]).good().json();
        let is_open = listed[0]["state"] == "open";
        if !is_open {
            copier.signal(Signal::CONT);
        }
        is_open
    });
}

#[test]
#[ignore = "slow: waits for the session of a killed process"]
fn transactions_copy_each_record_once_despite_kills() {
    let (_folder, mut broker) = broker("3");
    broker.run(&["topic", "create", "output", "--partitions", "2"]).good();
    let start = |broker: &Broker| {
        MemberProcess::spawn(&mut example(
            "copy_exactly_once",
            broker,
            &["events", "output", "copier"],
        ))
    };
    let sorted = |broker: &Broker, topic: &str| {
        let read = broker.run(&["consume", topic]).good().stdout;
        let mut values: Vec<String> = read.lines().map(str::to_owned).collect();
        values.sort();
        values
    };
    let assert_copied = |broker: &Broker| {
        let input = sorted(broker, "events");
        until_blocking("all output", || sorted(broker, "output").len() >= input.len());
        until_blocking("all offsets", || describe(broker, "copier")["lag_records"] == 0);
        let expected: Vec<String> = input.iter().map(|it| it.to_ascii_uppercase()).collect();
        assert_eq!(sorted(broker, "output"), expected);
    };
    let mut published = 100;
    publish(&broker, 0..published);
    let mut copier = start(&broker);
    assert_copied(&broker);

    stop_in_transaction(&broker, &copier, &mut published);
    copier.kill();
    let copier = start(&broker);
    assert_copied(&broker);

    stop_in_transaction(&broker, &copier, &mut published);
    broker.kill();
    copier.signal(Signal::CONT);
    let broker = broker.restart();
    publish(&broker, published..published + 100);
    assert_copied(&broker);
}

#[test]
fn replay_reads_requested_time_and_changes_no_group() {
    const EVENTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/demo/data/earthquakes.jsonl");
    const DAY: std::ops::Range<i64> = 1_517_702_400_000..1_517_788_800_000;
    let (_folder, broker) = broker("3");
    let fields = ["--key-field", "properties.net", "--timestamp-field", "properties.time"];
    broker.run(&[&["produce", "events", "--file", EVENTS][..], &fields].concat()).good();
    broker.run(&["consume", "events", "--group", "g", "--count", "100"]).good();
    let kept = || {
        let described = describe(&broker, "g");
        let partitions = described["partitions"].as_array().unwrap();
        partitions.iter().map(|it| (it["committed"].clone(), it["committed_at"].clone())).collect()
    };
    let before: Vec<_> = kept();

    let from = DAY.start.to_string();
    let until = DAY.end.to_string();
    let told = to_its_end(example("replay_yesterday", &broker, &["events", &from, &until])).stdout;
    let told: BTreeSet<&str> = told.lines().collect();
    let read = broker.run(&["consume", "events", "--format", "%T %p/%o %v"]).good().stdout;
    let timed = read.lines().map(|line| line.split_once(' ').unwrap());
    let of_day = timed.filter(|(time, _)| DAY.contains(&time.parse().unwrap()));
    let expected: BTreeSet<&str> = of_day.map(|(_, line)| line).collect();
    assert!(!expected.is_empty(), "no event of that day");
    assert_eq!(told, expected);
    assert_eq!(kept(), before);
}

#[test]
fn front_page_example_works() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    // In the second run, the topic already exists.
    for run in 0..2 {
        let told = to_its_end(example("front_page", &broker, &[])).stdout;
        let lines: Vec<&str> = told.lines().collect();
        let stored = format!(" offset {run}");
        assert!(lines[0].starts_with("partition ") && lines[0].ends_with(&stored), "{lines:?}");
        assert_eq!(lines[1..], ["Some(b\"hello\")"]);
    }
}

/// Compares the first program of the crate's doc and of the manual's page, including hidden lines,
/// with the example. Indentation and the broker's address may differ.
#[test]
fn front_pages_contain_the_example() {
    const CRATE: &str = include_str!("../../../client/src/lib.rs");
    const MANUAL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/develop/rust.md");
    const PROGRAM: &str = include_str!("../../../client/examples/front_page.rs");
    let manual = std::fs::read_to_string(MANUAL).unwrap();
    let plain = |line: &str| {
        let line = line.trim().replace("(flavor = \"current_thread\")", "");
        line.replace("bootstrap(broker)", "bootstrap(\"127.0.0.1:9092\")")
    };
    let program = PROGRAM.lines().skip_while(|line| !line.starts_with("use ")).map(plain);
    let program: Vec<String> = program.filter(|line| !line.starts_with("let broker = ")).collect();
    let documented = CRATE.lines().map_while(|line| line.strip_prefix("//!")).map(str::trim);
    let shown = documented.map(|line| line.strip_prefix("# ").unwrap_or(line));
    let pages: [(&str, Vec<&str>); 2] =
        [("```no_run", shown.collect()), ("```rust", manual.lines().collect())];
    for (fence, page) in pages {
        let block = page.iter().skip_while(|line| **line != fence).skip(1);
        let block = block.take_while(|line| !line.starts_with("```")).map(|line| plain(line));
        assert_eq!(block.collect::<Vec<_>>(), program, "{fence}");
    }
}
