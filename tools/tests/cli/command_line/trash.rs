//! Deleted topics are listed, restored and purged, and a deletion says whether it can be undone.

use serde_json::{Value, json};
use thalweg_harness::member::MemberProcess;
use thalweg_harness::{Broker, Ran, until_blocking};

use super::{broker, topic_state};
use crate::cli::access::Secured;

fn run(broker: &Broker, line: &str) -> Ran {
    broker.run(&line.split(' ').chain(["--timeout", "1m"]).collect::<Vec<_>>())
}

fn create(broker: &Broker, topic: &str, records: &str) {
    run(broker, &format!("topic create {topic} --partitions 1")).good();
    broker.run_with(&["produce", topic], records.as_bytes()).good();
}

fn records(broker: &Broker, topic: &str) -> String {
    run(broker, &format!("consume {topic}")).good().stdout
}

/// One field of each topic in the trash.
fn listed(broker: &Broker, field: &str) -> Vec<Value> {
    let trash = run(broker, "trash list --output json").good().json();
    trash.as_array().unwrap().iter().map(|entry| entry[field].clone()).collect()
}

#[test]
fn restored_topic_has_its_records_settings_and_offsets() {
    let (_folder, broker) = broker();
    create(&broker, "orders", "1\n2\n3\n");
    run(&broker, "topic alter orders --config retention.ms=30d").good();
    run(&broker, "consume orders --group billing --from beginning --count 2").good();
    let before = topic_state(&broker, "orders");

    let deleted = run(&broker, "topic delete orders --yes").good();
    assert_eq!(deleted.stdout, "deleted topic orders\n");
    assert!(deleted.stderr.contains("can be undone until"), "{deleted:?}");
    run(&broker, "topic describe orders").failed(1, &["`thalweg trash restore orders`"]);
    let table = run(&broker, "trash list").good().stdout;
    assert!(table.contains("orders") && table.contains(" ago "), "{table}");
    assert!(listed(&broker, "bytes")[0].as_u64().unwrap() > 0);

    assert_eq!(run(&broker, "trash restore orders").good().stdout, "restored topic orders\n");
    assert_eq!(topic_state(&broker, "orders"), before);
    assert_eq!(run(&broker, "consume orders --group billing --count 1").good().stdout, "3\n");
    assert!(run(&broker, "trash list").good().stderr.contains("the trash is empty"));
    run(&broker, "trash restore orders").failed(1, &["the trash has no topic \"orders\""]);
}

#[test]
fn check_and_description_name_a_topic_that_was_created_again() {
    let (_folder, broker) = broker();
    create(&broker, "orders", "1\n");
    run(&broker, "topic delete orders --yes").good();
    create(&broker, "orders", "2\n");
    let has_hint = |line| {
        let ran = run(&broker, line).good();
        (ran.stdout + &ran.stderr).contains("`thalweg trash restore orders --merge`")
    };
    assert!(has_hint("cluster check"));
    // A description does not wait for a slow check.
    until_blocking("the description has the hint", || has_hint("topic describe orders"));
    run(&broker, "trash purge orders --yes").good();
    assert!(!has_hint("cluster check"));
}

#[test]
fn group_that_looks_unused_is_not_deleted_unknowingly() {
    let (_folder, broker) = broker();
    create(&broker, "orders", "1\n2\n");
    run(&broker, "consume orders --group billing --from beginning --count 1").good();
    run(&broker, "topic delete orders --yes").good();
    let warning = "the trash has orders";
    // The coordinator may notice the deletion later.
    until_blocking("the question has the warning", || {
        let stderr = run(&broker, "group delete billing").failed(2, &["use --yes"]).stderr;
        stderr.contains(warning).then_some(()).ok_or(stderr)
    });
    let described = run(&broker, "group describe billing").good();
    assert!(described.stdout.contains("Keep the group if `thalweg trash list`"), "{described:?}");
    let planned = run(&broker, "group prune --unused-for 0 --dry-run").good();
    assert!(planned.stderr.contains(warning), "{planned:?}");

    run(&broker, "trash restore orders").good();
    let asked = run(&broker, "group delete billing").failed(2, &["use --yes"]);
    assert!(!asked.stderr.contains("the trash has"), "{asked:?}");
}

#[test]
fn deletion_says_whether_it_is_final() {
    let (_folder, broker) = broker();
    run(&broker, "topic create orders secrets --partitions 1").good();
    run(&broker, "topic alter secrets --config trash.ms=0").good();
    for (arguments, outlook) in
        [("orders", "can be undone until"), ("orders --purge", "is final"), ("secrets", "is final")]
    {
        run(&broker, &format!("topic delete {arguments}")).failed(2, &["use --yes", outlook]);
        let tried = run(&broker, &format!("topic delete {arguments} --dry-run")).good();
        assert!(tried.stdout.starts_with("could delete topic"), "{tried:?}");
        assert!(tried.stderr.contains(outlook), "{tried:?}");
    }
    for arguments in ["orders --purge", "secrets"] {
        let deleted = run(&broker, &format!("topic delete {arguments} --yes --output json")).good();
        assert_eq!(deleted.json()["expires_at"], Value::Null, "{deleted:?}");
    }
    assert!(listed(&broker, "topic").is_empty());
}

#[test]
fn newer_topic_of_the_name_needs_a_choice() {
    let (_folder, broker) = broker();
    for content in ["first\n", "second\n"] {
        create(&broker, "orders", content);
        run(&broker, "topic delete orders --yes").good();
    }
    create(&broker, "orders", "third\n");
    let ids = listed(&broker, "topic_id");
    let [first, second] = [0, 1].map(|index| ids[index].as_str().unwrap());
    for command in ["restore orders", "restore *", "purge orders --yes"] {
        run(&broker, &format!("trash {command}")).failed(1, &["by its id", first, second]);
    }
    run(&broker, &format!("trash restore {first}")).failed(1, &["--as NAME", "--displace NAME"]);

    let renamed = run(&broker, &format!("trash restore {second} --as old")).good();
    assert_eq!(renamed.stdout, "restored topic orders as old\n");
    run(&broker, "trash restore orders --displace old").failed(1, &["exists"]);
    let displaced = run(&broker, "trash restore orders --displace new").good();
    assert!(displaced.stdout.ends_with("renamed the newer topic orders to new\n"), "{displaced:?}");
    let contents = ["orders", "old", "new"].map(|topic| records(&broker, topic));
    assert_eq!(contents, ["first\n", "second\n", "third\n"]);
}

#[test]
fn refusal_because_of_a_group_also_names_the_choice() {
    let (_folder, broker) = broker();
    create(&broker, "orders", "first\n");
    run(&broker, "topic delete orders --yes").good();
    create(&broker, "orders", "second\n");
    let member = MemberProcess::start(&broker, "orders", "billing", &["--from", "beginning"]);
    member.wait_for("record", |output| !output.out.is_empty());

    run(&broker, "trash restore orders").failed(1, &["has members", "--displace NAME"]);
    let chosen = run(&broker, "trash restore orders --displace new").failed(1, &["has members"]);
    assert!(!chosen.stderr.contains("--displace NAME"), "{chosen:?}");
}

#[test]
fn pattern_restores_and_purges_topics_by_their_prefix() {
    let (_folder, broker) = broker();
    run(&broker, "topic create team.a team.b teams other --partitions 1").good();
    run(&broker, "topic delete * --yes").good();
    run(&broker, "trash restore team.* --as one").failed(2, &["not a pattern"]);
    run(&broker, "trash restore t*m").failed(2, &["final *"]);
    run(&broker, "trash purge none.* --yes").failed(1, &["begins with \"none.\""]);
    let restored = run(&broker, "trash restore team.*").good().stdout;
    assert_eq!(restored, "restored topic team.a\nrestored topic team.b\n");

    run(&broker, "trash purge other").failed(2, &["use --yes", "for good"]);
    assert_eq!(listed(&broker, "topic"), [json!("other"), json!("teams")]);
    assert_eq!(run(&broker, "trash purge * --yes --output json").good().json_lines().len(), 2);
    assert!(listed(&broker, "topic").is_empty());
    run(&broker, "trash purge * --yes").failed(1, &["no topic that you may see"]);
}

#[test]
fn pattern_restores_all_that_it_can_and_lists_the_rest() {
    let (_folder, broker) = broker();
    run(&broker, "topic create t.a t.b t.c t.d t.e --partitions 1").good();
    run(&broker, "topic delete t.* --yes").good();
    run(&broker, "topic create t.b --partitions 2").good();
    create(&broker, "t.a", "late\n");
    create(&broker, "t.d", "again\n");
    run(&broker, "topic delete t.d --yes").good();
    let rest = ["--merge", "by its id", "3 topics could not be restored: t.a, t.b, t.d"];
    let plain = run(&broker, "trash restore t.*").failed(1, &rest);
    assert_eq!(plain.stdout, "restored topic t.c\nrestored topic t.e\n");

    let rest = ["the number of partitions", "2 topics could not be restored: t.b, t.d"];
    let merged = run(&broker, "trash restore t.* --merge").failed(1, &rest);
    assert_eq!(merged.stdout, "restored topic t.a, with 1 record of the newer topic\n");
    assert_eq!(listed(&broker, "topic"), [json!("t.b"), json!("t.d"), json!("t.d")]);
}

#[test]
fn merge_announces_its_repeats_and_has_a_dry_run() {
    let (_folder, broker) = broker();
    create(&broker, "orders", "1\n2\n");
    run(&broker, "consume orders --group billing --from beginning --count 1").good();
    run(&broker, "topic delete orders --yes").good();
    create(&broker, "orders", "3\n4\n");
    run(&broker, "consume orders --group billing --from beginning --count 2").good();
    run(&broker, "trash restore orders --dry-run").failed(2, &["--merge"]);

    let tried = run(&broker, "trash restore orders --merge --dry-run --output json").good().json();
    assert_eq!(tried["dry_run"], true);
    assert_eq!(tried["merged"]["repeats"], json!([{ "group": "billing", "records": 2 }]));
    assert_eq!(records(&broker, "orders"), "3\n4\n");

    let merged = run(&broker, "trash restore orders --merge").good();
    assert!(merged.stderr.contains("group billing repeats 2 records"), "{merged:?}");
    assert_eq!(records(&broker, "orders"), "1\n2\n3\n4\n");
    let continued = run(&broker, "consume orders --group billing --count 3").good();
    assert_eq!(continued.stdout, "2\n3\n4\n");
    run(&broker, "trash restore orders --merge").failed(1, &["an earlier merge has finished"]);
    assert!(listed(&broker, "topic").is_empty());
}

#[test]
fn owner_of_a_topic_may_purge_but_not_restore_it() {
    let secured = Secured::start();
    secured.run("topic create orders secrets --partitions 1").good();
    secured.add("owner", "--manage orders");
    let way_back = "ask an administrator to run `thalweg trash restore orders`";
    let deleted = secured.run_as("owner", "topic delete orders --yes").good();
    assert!(deleted.stderr.contains(way_back), "{deleted:?}");
    secured.run_as("owner", "topic describe orders").failed(1, &[way_back]);
    let deleted = secured.run("topic delete secrets --yes").good();
    assert!(deleted.stderr.contains("brings it back"), "{deleted:?}");
    let table = secured.run_as("owner", "trash list").good().stdout;
    assert!(table.contains("orders") && !table.contains("secrets"), "{table}");
    secured.run_as("owner", "trash restore orders").failed(1, &["lacks the right"]);
    secured.run_as("owner", "trash purge secrets --yes").failed(1, &["has no topic"]);
    secured.run_as("owner", "trash purge orders --yes").good();
}
