//! `produce --transaction`, `consume --isolation`, `thalweg transaction` and `bench transactions`.

use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use thalweg_harness::{run, thalweg, until_blocking};

use super::{OpenProduce, abort, commit, consumed, consumed_uncommitted, json, line, started};
use crate::cli::command_line::json_output::check_fields;
use crate::cli::screen::terminal::Terminal;

#[test]
fn records_appear_with_the_commit() {
    let (_folder, broker) = started();
    let open = OpenProduce::start(&broker, "import", "one");
    broker.run_with(&["produce", "events"], b"two\n").good();
    for command in ["consume events", "consume events --last 5"] {
        let held_back =
            line(&broker, &format!("{command} --timeout 1s")).failed(1, &["incomplete"]);
        assert_eq!(held_back.stdout, "");
        assert!(held_back.stderr.contains("thalweg transaction list"), "{held_back:?}");
    }
    assert_eq!(consumed_uncommitted(&broker), "one\ntwo\n");
    assert!(open.finish().good().stderr.contains("published 1 record"));
    assert_eq!(consumed(&broker), "one\ntwo\n");
}

#[test]
fn reading_ends_behind_markers_and_aborted_records() {
    let (_folder, broker) = started();
    commit(&broker, "import", "kept");
    abort(&broker, "import", "dropped");
    for options in ["", " --last 1", " --group readers"] {
        assert_eq!(line(&broker, &format!("consume events{options}")).good().stdout, "kept\n");
    }
    assert_eq!(json(&broker, "group describe readers")["lag_records"], 0);
    assert_eq!(consumed_uncommitted(&broker), "kept\ndropped\n");
}

#[test]
fn bad_line_aborts_the_whole_input() {
    let (_folder, broker) = started();
    let produce = ["produce", "events", "--transaction", "import", "--key-field", "id"];
    let failed = broker.run_with(&produce, b"{\"id\":1}\nno JSON\n");
    failed.failed(1, &["line 2", "nothing was committed to events"]);
    commit(&broker, "other", "next");
    assert_eq!(consumed(&broker), "next\n");
    assert_eq!(consumed_uncommitted(&broker), "{\"id\":1}\nnext\n");
}

#[test]
fn signal_aborts_the_transaction() {
    let (_folder, broker) = started();
    let mut open = OpenProduce::start(&broker, "import", "one");
    kill_process(Pid::from_child(&open.0), Signal::TERM).unwrap();
    // As in a pipeline, the input ends together with the signal.
    drop(open.0.stdin.take());
    open.ended().failed(1, &["ended by", "nothing was committed to events"]);
    commit(&broker, "other", "two");
    assert_eq!(consumed(&broker), "two\n");
}

#[test]
fn open_transaction_is_found_and_aborted() {
    let (_folder, broker) = started();
    assert!(line(&broker, "transaction list").good().stderr.contains("no transaction is open"));
    line(&broker, "topic create quiet").good();
    commit(&broker, "finished", "one");
    let open = OpenProduce::start(&broker, "stuck", "two");
    broker.run_with(&["produce", "events"], b"three\n").good();

    let listed = until_blocking("the first transaction has ended", || {
        Some(json(&broker, "transaction list")).filter(|it| it.as_array().unwrap().len() == 1)
    });
    assert_eq!(
        (&listed[0]["transactional_id"], &listed[0]["state"]),
        (&json!("stuck"), &json!("open"))
    );
    assert_eq!(listed[0]["partitions"], json!([{"topic": "events", "partition": 0}]));
    assert!(listed[0]["age_ms"].is_u64(), "{listed}");
    check_fields("transaction list", &listed);
    let table = line(&broker, "transaction list --topic events").good().stdout;
    assert!(table.contains("stuck") && table.contains("events:0"), "{table}");
    assert_eq!(json(&broker, "transaction list --topic quiet"), json!([]));
    assert_eq!(json(&broker, "transaction list --all")[1]["state"], "committed");

    let described = json(&broker, "transaction describe stuck");
    let partition = &described["partitions"][0];
    assert_eq!(
        (&partition["last_stable_offset"], &partition["high_watermark"]),
        (&json!(2), &json!(4))
    );
    check_fields("transaction describe", &described);
    assert!(line(&broker, "transaction describe stuck").good().stdout.contains("stuck: open"));

    line(&broker, "transaction abort stuck").failed(2, &["--yes"]);
    let aborted = json(&broker, "transaction abort stuck --yes");
    assert_eq!(aborted["aborted"], true);
    check_fields("transaction abort", &aborted);
    assert_eq!(consumed(&broker), "one\nthree\n");
    open.finish().failed(1, &["stuck"]);
    assert_eq!(consumed(&broker), "one\nthree\n");
}

#[test]
fn consent_to_an_abort_does_not_cover_the_next_transaction() {
    let (_folder, broker) = started();
    let first = OpenProduce::start(&broker, "import", "one");
    let abort = ["transaction", "abort", "import", "--timeout", "1m"];
    let mut terminal = Terminal::start(&mut broker.command(&abort));
    terminal.until("the question", |screen| screen.contains("[y/N]"));
    first.finish().good();
    let second = OpenProduce::start(&broker, "import", "two");
    terminal.press("y\n");
    terminal.until("another question", |screen| screen.contains("Nothing was done yet"));
    terminal.press("n\n");
    assert_eq!(terminal.end(), 1);
    second.finish().good();
    assert_eq!(consumed(&broker), "one\ntwo\n");
}

#[test]
fn abort_leaves_an_idle_producer_alone() {
    let (_folder, broker) = started();
    commit(&broker, "import", "one");
    let epoch = || json(&broker, "transaction describe import")["producer_epoch"].clone();
    let before = epoch();
    assert_eq!(json(&broker, "transaction abort import")["aborted"], false);
    assert_eq!(epoch(), before);
}

#[test]
fn bad_input_says_what_to_do() {
    let (_folder, broker) = started();
    line(&broker, "transaction describe nobody").failed(1, &["nobody", "transaction list --all"]);
    line(&broker, "transaction abort nobody --yes").failed(1, &["nobody"]);
    assert_eq!(json(&broker, "transaction list --all"), json!([]));
    line(&broker, "transaction list --topic missing").failed(1, &["missing"]);
    line(&broker, "produce events --transaction a --acks leader").failed(2, &["--acks all"]);
    line(&broker, "produce events --transaction-timeout 5s").failed(2, &["--transaction <ID>"]);
    line(&broker, "produce events --transaction a --transaction-timeout 2h")
        .failed(1, &["timeout"]);
    line(&broker, "consume events --isolation dirty").failed(2, &["read_uncommitted"]);
    run(thalweg().args(["bench", "transactions", "--duration", "0"]), b"")
        .failed(2, &["--duration 0"]);
}

#[test]
#[ignore = "slow: measures for seconds"]
fn bench_reports_transactions_beside_controls() {
    let (folder, broker) = started();
    let address = &broker.address;
    let folder = folder.path().display();
    let report = json(
        &broker,
        &format!("bench transactions --broker {address} --data-dir {folder} --duration 200ms"),
    );
    let value = |what: &str| {
        let mut figures = report["figures"].as_array().unwrap().iter();
        let figure = figures.find(|it| it["what"].as_str().unwrap().starts_with(what));
        figure.unwrap()["value"].as_f64().unwrap()
    };
    for what in
        ["transactions of 10", "a transaction in single", "throughput, a", "control: throughput"]
    {
        assert!(value(what) > 0.0, "{what}: {report}");
    }
    assert!(value("throughput lost") < 100.0, "{report}");
    assert!(!line(&broker, "topic list").good().stdout.contains("bench"));
}
