//! `thalweg cluster move`, `moves`, `drain` and `set`, and changes of the replication factor.

use serde_json::{Value, json};
use tempfile::TempDir;
use thalweg_harness::{Broker, run, until_blocking};

use super::broker;
use super::json_output::check_fields;

/// Brokers 1 and 2, of which the first is the controller and the only voter. The topic `events` has
/// two partitions, each with one replica, on broker 1, and three records in all.
pub fn two_brokers() -> (TempDir, Broker, Broker) {
    let (folder, first) = broker();
    good(&first, "topic create events -p 2 -r 1");
    first.run_with(&["produce", "events"], b"a\nb\nc\n").good();
    let join = format!("join={}", first.address);
    let second = Broker::start_set(&folder.path().join("second"), &[&join], &[]);
    (folder, first, second)
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').chain(["--timeout", "1m"]).collect()
}

/// The output of a command that must succeed.
pub fn good(broker: &Broker, line: &str) -> String {
    broker.run(&words(line)).good().stdout
}

pub fn json(broker: &Broker, line: &str) -> Value {
    broker.run(&words(&format!("{line} --output json"))).good().json()
}

pub fn fails(broker: &Broker, line: &str, code: i32, texts: &[&str]) {
    broker.run(&words(line)).failed(code, texts);
}

/// Waits until a field of the partitions of `events` has these values. The broker that answers may
/// be a moment behind.
pub fn until_partitions(broker: &Broker, field: &str, expected: &Value) {
    until_blocking(&format!("{field} is {expected}"), || {
        let topic = json(broker, "topic describe events");
        let partitions = topic["partitions"].as_array().unwrap().iter();
        let found: Value = partitions.map(|partition| partition[field].clone()).collect();
        (found == *expected).then_some(()).ok_or(found)
    });
}

#[test]
fn settings_are_shown_changed_and_reset() {
    let (_folder, broker) = broker();
    let setting = |line: &str, key: &str| {
        let all = json(&broker, line);
        let found = all.as_array().unwrap().iter().find(|it| it["key"] == key).unwrap();
        (found["value"].clone(), found["source"].clone())
    };
    assert_eq!(setting("cluster set balance=heal", "balance"), (json!("heal"), json!("cluster")));
    fails(&broker, "cluster set balance=on heal_after_ms=soon", 1, &["heal_after_ms", "soon"]);
    fails(&broker, "cluster set balanse=on", 1, &["balanse", "balance"]);
    fails(&broker, "cluster set balance", 2, &["key=value"]);
    fails(&broker, "cluster set balance=on --reset balance", 2, &["both set and reset"]);
    assert_eq!(setting("cluster set", "balance").0, "heal", "a refused command changes nothing");
    assert_eq!(setting("cluster set --reset balance", "balance"), (json!("on"), json!("default")));
    let rate = "replica_catch_up_bytes_per_second_max";
    assert_eq!(setting("cluster set", rate), (Value::Null, json!("broker")));
    let table = good(&broker, &format!("cluster set {rate}=50MiB"));
    assert!(table.lines().any(|it| it.starts_with(rate) && it.ends_with("cluster")), "{table}");
}

#[test]
fn wrong_moves_and_drains_change_nothing() {
    let (_folder, broker) = broker();
    good(&broker, "topic create events -p 2");
    for (line, code, text) in [
        ("cluster move", 2, "<TOPIC[:PARTITION]>"),
        ("cluster move events", 2, "--to"),
        ("cluster move events:x --to 1", 2, "such as events:0"),
        ("cluster move events --to 1,x", 2, "such as 4,2,3"),
        ("cluster move events --to 1 --cancel", 2, "cannot be used with"),
        ("cluster move events --to 1 --wait-max 1s", 2, "--wait"),
        ("cluster move absent --to 1", 1, "absent"),
        ("cluster move events:2 --to 1", 1, "events has partitions 0 to 1"),
        ("cluster move events:0 --to 9", 1, "broker 9"),
        ("cluster move events:0 --to 1,1", 1, "events, partition 0: broker 1 is named twice"),
        ("cluster move --file absent.json", 1, "cannot read absent.json"),
        ("cluster drain 9", 1, "broker 9 is not registered"),
        ("cluster drain 1", 1, "no other broker would remain"),
        ("topic alter events -r 0", 2, "or auto"),
    ] {
        fails(&broker, line, code, &[text]);
    }
    let plan = br#"{"partitions": [{"topic": "events", "partition": 0, "replicas": [1]},
        {"topic": "absent", "partition": 0, "replicas": [1]}]}"#;
    let refused = broker.run_with(&["cluster", "move", "--file", "-"], plan);
    refused.failed(1, &["no topic \"absent\"", "nothing was changed"]);
    until_partitions(&broker, "pinned", &json!([false, false]));
    assert_eq!(json(&broker, "cluster moves")["drains"], json!([]));
    assert_eq!(good(&broker, "cluster move events --cancel"), "there is no move to cancel\n");
}

#[test]
fn plans_are_read_as_people_save_them() {
    let (_folder, broker) = broker();
    good(&broker, "topic create events");
    let plan = "\u{FEFF}{\"partitions\": [\r\n{\"topic\": \"events\", \"partition\": 0, \"replicas\": [1]}]}\r\n";
    let utf16: Vec<u8> = plan.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [plan.as_bytes(), &utf16] {
        let command = ["cluster", "move", "--file", "-", "--dry-run", "--output", "json"];
        let planned = broker.run_with(&command, bytes).good().json();
        assert_eq!(planned["partitions"][0]["to"], json!([1]), "{planned}");
    }
}

#[test]
#[ignore = "slow: runs real processes"]
fn partitions_are_moved_pinned_and_unpinned() {
    let (_folder, first, second) = two_brokers();
    let planned = good(&first, "cluster move events --to 2 --dry-run");
    assert!(planned.contains("could move 2 partitions"), "{planned}");
    until_partitions(&first, "replicas", &json!([[1], [1]]));

    let moved = json(&second, "cluster move events --to 2 --wait");
    let change = &moved["partitions"][1];
    assert_eq!((&change["from"], &change["to"]), (&json!([1]), &json!([2])), "{moved}");
    assert_eq!(json(&first, "cluster moves")["moves"], json!([]));
    until_partitions(&first, "replicas", &json!([[2], [2]]));
    assert_eq!(good(&first, "consume events").lines().count(), 3);
    assert!(good(&first, "topic describe events").contains("pinned: events:0, events:1;"));
    assert_eq!(good(&first, "cluster move events --unpin"), "unpinned events:0, events:1\n");

    good(&first, "topic alter events -r 2 -c retention.ms=1d");
    good(&first, "cluster moves --wait");
    until_partitions(&first, "replicas", &json!([[2, 1], [2, 1]]));
    until_partitions(&first, "pinned", &json!([false, false]));
    let shorter = first.run(&words("cluster move events:0 --to 2 --dry-run")).good();
    fails(&first, "cluster move events:0 --to 2", 2, &["--yes", "fewer copies"]);
    fails(&first, "topic alter events -r 1", 2, &["--yes", "only 1 of the 2 copies"]);
    assert!(shorter.stderr.contains("lowers the replication factor"), "{shorter:?}");
    // On a busy machine the new replica may have left the ISR again.
    let elected = until_blocking("broker 1 is elected", || {
        Some(first.run(&words("cluster elect events:1 --leader 1"))).filter(|ran| ran.code == 0)
    });
    assert!(elected.stderr.contains("events:1 is pinned now"), "{elected:?}");
    until_partitions(&first, "replicas", &json!([[2, 1], [1, 2]]));
    until_partitions(&first, "pinned", &json!([false, true]));
}

#[test]
#[ignore = "slow: runs real processes"]
fn waiting_moves_and_drains_are_explained_and_cancelled() {
    let (_folder, first, mut second) = two_brokers();
    assert_eq!(second.stop(), 0);
    let waiting = "cluster move events:0 --to 2 --wait --wait-max 1ms";
    fails(&first, waiting, 1, &["not done after", "the moves go on"]);
    let table = until_blocking("the move has a reason to wait", || {
        Some(good(&first, "cluster moves")).filter(|table| table.contains("broker 2"))
    });
    assert!(table.lines().any(|it| it.starts_with("events:0") && it.contains("manual")), "{table}");
    assert!(good(&first, "topic describe events").contains("moving to 2"));
    assert_eq!(json(&first, "topic describe events")["replication_factor"], 1);

    let draining = json(&first, "cluster drain 1 --no-wait");
    assert_eq!(draining, json!({ "broker": 1, "done": "draining", "replicas": 2, "warnings": [] }));
    check_fields("cluster drain", &draining);
    let moves = until_blocking("the drain is blocked", || {
        let moves = json(&first, "cluster moves");
        moves["balancer"]["blocked_moves"][0].is_object().then(|| moves.clone()).ok_or(moves)
    });
    check_fields("cluster moves", &moves);
    until_blocking("the status shows the drain", || {
        let status = good(&first, "cluster status");
        let texts = ["online, draining", "broker 1 is draining: 2 replicas", "(balance=off)"];
        texts.iter().all(|text| status.contains(text)).then_some(()).ok_or(status)
    });

    good(&first, "cluster drain 1 --cancel");
    assert_eq!(json(&first, "cluster moves")["drains"], json!([]));
    let cancelled = good(&first, "cluster move events --cancel --wait");
    assert!(cancelled.starts_with("cancelled the move of events:0\n"), "{cancelled}");
    until_partitions(&first, "replicas", &json!([[1], [1]]));
    until_partitions(&first, "pinned", &json!([false, false]));
}

#[test]
#[ignore = "slow: runs real processes"]
fn wait_fails_if_the_move_is_cancelled_or_redirected() {
    let (_folder, first, mut second) = two_brokers();
    assert_eq!(second.stop(), 0);
    for interference in ["cluster move events --cancel", "cluster move events --to 1,2"] {
        let mut command = first.command(&words("cluster move events --to 2 --wait"));
        let waiting = std::thread::spawn(move || run(&mut command, b""));
        until_partitions(&first, "replicas", &json!([[1, 2], [1, 2]]));
        assert_eq!(json(&first, "topic list")[0]["replication_factor"], 1);
        good(&first, interference);
        waiting.join().unwrap().failed(1, &["events:0, events:1 was cancelled, or got another"]);
    }
}

#[test]
fn dry_run_of_a_drain_counts_the_free_space() {
    let (folder, first) = broker();
    good(&first, "topic create events -p 2 -r 1");
    first.run_with(&["produce", "events"], b"a\nb\nc\n").good();
    // No disk has this much free space.
    let settings = [&format!("join={}", first.address), "storage.free_bytes_min=1000TiB"];
    let _second = Broker::start_set(&folder.path().join("second"), &settings, &[]);
    until_blocking("the dry run names the full broker", || {
        let ran = first.run(&words("cluster drain 1 --dry-run"));
        assert_eq!(ran.code, 1, "{ran:?}");
        let texts = ["would wait: 2 replicas", "broker 2 has room for 0 B"];
        texts.iter().all(|text| ran.stderr.contains(text)).then_some(()).ok_or(ran)
    });
}

#[test]
#[ignore = "slow: runs real processes"]
fn cancelled_factor_says_how_to_restore_auto() {
    let (_folder, first, mut second) = two_brokers();
    assert_eq!(second.stop(), 0);
    good(&first, "topic alter events -r 2");
    let cancelled = first.run(&words("cluster move events --cancel")).good();
    assert!(cancelled.stderr.contains("--replication-factor auto"), "{cancelled:?}");
}
