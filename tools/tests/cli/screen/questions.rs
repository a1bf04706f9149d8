//! Commands ask on a terminal before they delete records, break the order of a queue, or change a
//! data folder.

use serde_json::json;
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, run, thalweg};

use super::terminal::Terminal;
use crate::cli::access::Secured;
use crate::cli::command_line::moves::good;
use crate::cli::command_line::{broker, topic_state};

/// Starts a command, waits for its question and for the `texts`, and answers.
fn answer(broker: &Broker, line: &str, texts: &[&str], keys: &str) -> i32 {
    let words: Vec<_> = line.split(' ').chain(["--timeout", "1m"]).collect();
    let mut terminal = Terminal::start(&mut broker.command(&words));
    terminal.until(line, |screen| {
        let screen = screen.split_whitespace().collect::<Vec<_>>().join(" ");
        let asks = screen.contains("[y/N]") || screen.contains("to go on:");
        asks && texts.iter().all(|text| screen.contains(text))
    });
    terminal.press(keys);
    terminal.end()
}

#[test]
fn deletions_say_what_goes_and_ask_on_a_terminal() {
    let (_folder, broker) = broker();
    good(&broker, "topic create team.a team.b --partitions 1");
    broker.run_with(&["produce", "team.a", "--key", "k"], b"1\n2\n3\n").good();
    broker.run_with(&["produce", "team.b", "--key", "k"], b"1\n").good();
    let state = || ["team.a", "team.b"].map(|topic| topic_state(&broker, topic));
    let before = state();
    let both = ["Topic team.a, with 3 records, keeps records for only 7ms", "Topic team.b"];
    for (line, texts) in [
        ("topic alter team.* -c retention.ms=7ms", &both[..]),
        ("cluster set topic_defaults.retention.ms=7ms", &both),
        ("topic alter team.a -c retention.bytes=1", &["keeps only 1B in each partition"]),
        ("topic alter team.a -c cleanup.policy=compact", &["all records but the last of each key"]),
        ("topic delete-records team.a --before 2", &["Delete 2 records of topic team.a"]),
        ("topic delete-records team.a --before end", &["everything in topic team.a: 3 records"]),
        ("topic delete team.*", &["topic team.b with 1 record", "the 2 topics above"]),
        ("topic delete team.a", &["topic team.a with 3 records", "can be undone until"]),
        ("topic delete team.a --purge", &["The deletion is final."]),
    ] {
        assert_eq!(answer(&broker, line, texts, "\n"), 1, "{line}");
    }
    assert_eq!(state(), before);

    let longer = ["topic", "alter", "team.a", "-c", "retention.ms=30d", "--timeout", "1m"];
    assert_eq!(Terminal::start(&mut broker.command(&longer)).end(), 0);
    let reset = "topic alter team.a --reset retention.ms";
    assert_eq!(answer(&broker, reset, &["for only 7d: none is that old yet"], "y\n"), 0);
    assert_eq!(answer(&broker, "topic delete-records team.a --before 2", &[], "y\n"), 0);
    assert_eq!(good(&broker, "consume team.a"), "3\n");
    assert_eq!(answer(&broker, "topic delete team.*", &[], "team.*\n"), 0);
    assert!(!good(&broker, "topic list").contains("team."));
    assert_eq!(answer(&broker, "trash purge team.*", &["the 2 topics above, for good"], "\n"), 1);
    assert_eq!(answer(&broker, "trash purge team.a", &["for good"], "team.a\n"), 0);
    let trash = good(&broker, "trash list");
    assert!(trash.contains("team.b") && !trash.contains("team.a"), "{trash}");
}

#[test]
fn partitions_under_an_ordered_backlog_need_an_answer() {
    let (_folder, broker) = broker();
    good(&broker, "topic create jobs --partitions 1");
    broker.run_with(&["produce", "jobs", "--key", "k"], b"1\n2\n3\n").good();
    good(&broker, "queue create unordered --topic jobs");
    good(&broker, "queue create finished --topic jobs --ordered --from end");
    let harmless = ["topic", "alter", "jobs", "--partitions", "2", "--timeout", "1m"];
    assert_eq!(Terminal::start(&mut broker.command(&harmless)).end(), 0);

    good(&broker, "queue create mail --topic jobs --ordered");
    let warning = "queue mail keeps keys in order, and has a backlog of 3 jobs in topic jobs";
    assert_eq!(answer(&broker, "topic alter jobs --partitions 3", &[warning, "overtake"], "\n"), 1);
    let http = Http::of(&broker);
    let trial = json!({ "partitions": 3, "validate": true });
    let file = b"[[topic]]\nname = \"jobs\"\npartitions = 3\n";
    for said in [
        http.json("PATCH", "/v1/topics/jobs", &trial).good().text(),
        http.get("/topics/jobs/add-partitions").good().text(),
        broker.run_with(&["topic", "apply", "-", "--dry-run"], file).good().stderr,
        broker.run(&["topic", "alter", "jobs", "--partitions", "3"]).failed(2, &["--yes"]).stderr,
    ] {
        assert!(said.contains(warning), "{said}");
    }
    assert_eq!(answer(&broker, "topic alter jobs --partitions 4", &["queue mail"], "y\n"), 0);
}

#[test]
fn user_who_sees_no_queue_gets_the_general_note() {
    let secured = Secured::start();
    secured.run("queue create mail --topic jobs --create-topics --ordered").good();
    secured.run("produce jobs").good();
    secured.add("owner", "--manage jobs");
    let said = secured.run_as("owner", "topic alter jobs --partitions 50").good().stderr;
    assert!(said.contains("another partition") && !said.contains("queue"), "{said}");
}

#[test]
fn recovery_asks_on_a_terminal() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("joined");
    let mut first = Broker::start(&folder.path().join("first"));
    let mut joined = Broker::start_set(&data, &[&format!("join={}", first.address)], &[]);
    assert_eq!((joined.stop(), first.stop()), (0, 0));
    let recover = |options: &[&str]| {
        let mut command = thalweg();
        command.args(["cluster", "recover", "--data-dir"]).arg(&data).args(options);
        command
    };
    let state = || run(&mut recover(&["--output", "json"]), b"").good().json();
    let answer = |option: &str, warning: &str, keys: &str| {
        let mut terminal = Terminal::start(&mut recover(&[option]));
        let screen = terminal.until("the question", |screen| screen.contains("[y/N]"));
        assert!(screen.replace('\n', " ").contains(warning), "{screen}");
        terminal.press(keys);
        terminal.end()
    };
    let before = state();
    for option in ["--unsafe-alone", "--new-cluster"] {
        run(&mut recover(&[option]), b"").failed(2, &["--yes"]);
    }
    assert_eq!(answer("--unsafe-alone", "--new-cluster", "\n"), 1);
    assert_eq!(answer("--new-cluster", "never join", "n\n"), 1);
    assert_eq!(state(), before);
    assert_eq!(answer("--unsafe-alone", "they stop", "y\n"), 0);
    assert_eq!(state()["recovery"], 1);
    assert_eq!(Terminal::start(&mut recover(&["--new-cluster", "--yes"])).end(), 0);
    assert_ne!(state()["cluster"], before["cluster"]);
}
