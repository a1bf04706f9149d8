//! Everything in the source is copied, excluded, or named.

use rustix::process::Signal;
use serde_json::json;
use thalweg_harness::until_blocking;

use super::{check_fields, committed, json, produce, reset, run, with_orders};

#[test]
#[ignore = "slow: a promotion watches the source for 3 s"]
fn topic_without_a_mirror_is_named_by_every_command() {
    let pair = with_orders();
    for broker in [&pair.source, &pair.target] {
        run(broker, "topic create invoices -p 1").good();
    }
    reset(&pair.source, "billing", "invoices", 0);
    let plan = pair.migrate("--dry-run").good();
    assert!(plan.stderr.contains("group billing has offsets in topic invoices"), "{plan:?}");
    let _copier = pair.follow("");
    until_blocking("the status names the topic", || {
        json(&pair.target, "migrate status")["findings"][0]["name"] == "invoices"
    });
    let reported = json(&pair.target, "migrate status");
    assert!(reported["findings"][0].is_object(), "{reported}");
    check_fields("migrate status", &reported);
    assert!(run(&pair.target, "cluster check").stdout.contains("topic invoices is not copied"));
    let list = run(&pair.target, "topic list").good().stdout;
    let is_marked = |line: &&str| line.split_whitespace().nth(4) == Some("mirror");
    let marked: Vec<_> = list.lines().filter(is_marked).collect();
    assert!(marked.len() == 1 && marked[0].starts_with("orders"), "{list}");
    pair.migrate("verify").failed(1, &["topic invoices is not copied"]);
    let refused = pair.migrate("promote --all --yes --output json");
    let refused = refused.failed(1, &["nothing was promoted", "invoices"]);
    assert!(!refused.refusal_codes().is_empty(), "{refused:?}");
    pair.migrate("promote --all --yes --exclude invoices").good();
    pair.migrate("promote --all --yes").failed(1, &["invoices"]);
}

#[test]
fn reserved_topic_is_named_and_can_be_copied() {
    let pair = with_orders();
    run(&pair.source, "topic create _confluent-ksql -p 1").good();
    produce(&pair.source, "_confluent-ksql", "CREATE STREAM\n").good();
    for command in ["--dry-run", "--once", "verify --accept reserved-name"] {
        let ran = pair.migrate(command).good();
        assert!((ran.stdout + &ran.stderr).contains("_confluent-ksql is not copied"), "{command}");
    }
    pair.migrate("--once --topic _confluent-ksql").good();
    assert_eq!(pair.target.records("_confluent-ksql"), 1);
    assert_eq!(pair.migrate("verify --output json").good().json()["topics"], 2);
}

/// The rehearsal has ended behind the source's last offset, or beyond it.
#[test]
#[ignore = "slow: a promotion watches the source for 3 s"]
fn rehearsed_group_is_no_moved_group() {
    for rehearsed in [1, 3] {
        let pair = with_orders();
        reset(&pair.source, "billing", "orders", 0);
        pair.migrate("--once").good();
        reset(&pair.target, "billing", "orders", rehearsed);
        if rehearsed == 1 {
            pair.migrate("--once").good();
        }
        reset(&pair.source, "billing", "orders", 2);
        pair.migrate("--once").failed(1, &["group billing"]);
        pair.migrate("verify").failed(1, &["has run in both clusters"]);
        pair.migrate("promote orders --yes").failed(1, &["has run in both clusters"]);
        pair.migrate("verify --exclude-group billing").good();
        run(&pair.target, "group delete-offsets billing --topic orders --yes").good();
        let promoted = pair.migrate("promote orders --yes --output json").good().json();
        assert_eq!(promoted["groups"], json!(["billing"]));
        assert_eq!(committed(&pair.target, "billing"), Some(2));
    }
}

#[test]
#[ignore = "slow: a promotion watches the source for 3 s"]
fn idle_group_that_is_ahead_prevents_the_promotion() {
    let pair = with_orders();
    run(&pair.source, "topic create audits -p 1").good();
    produce(&pair.source, "audits", "0\n1\n2\n").good();
    for topic in ["audits", "orders"] {
        reset(&pair.source, "billing", topic, 1);
    }
    pair.migrate("--once").good();
    for topic in ["audits", "orders"] {
        reset(&pair.target, "billing", topic, 3);
    }
    pair.migrate("verify").good();
    let code = thalweg_verdicts::table::promote::IDLE_GROUP_AHEAD.label();
    pair.migrate("promote orders --yes").failed(1, &[&code, "delete-offsets"]);
    run(&pair.target, "group delete-offsets billing --topic orders --yes").good();
    pair.migrate("promote orders --yes").good();
    assert_eq!(run(&pair.target, "consume orders --group billing").good().stdout, "1\n2\n");

    pair.migrate("promote audits --yes").failed(1, &["[idle-group-ahead]"]);
    pair.migrate("promote audits --yes --accept idle-group-ahead").good();
}

#[test]
#[ignore = "slow: a promotion watches the source for 3 s"]
fn promotion_of_the_output_copies_the_offsets_of_the_input() {
    let pair = with_orders();
    run(&pair.source, "topic create receipts audits -p 1").good();
    for group in ["application", "moved", "partial"] {
        reset(&pair.source, group, "orders", 1);
    }
    reset(&pair.source, "partial", "audits", 0);
    pair.migrate("--once --exclude audits").good();
    reset(&pair.target, "moved", "orders", 2);
    produce(&pair.source, "orders", "3\n").good();
    reset(&pair.source, "application", "orders", 4);
    let promoted = pair.migrate("promote --topic rec.* --yes --output json").good().json();
    assert_eq!(committed(&pair.target, "application"), Some(4));
    assert_eq!(promoted["promoted"], json!(["receipts"]));
    assert_eq!(promoted["groups"], json!(["application"]));
}

#[test]
#[ignore = "slow: a promotion watches the source for 3 s"]
fn mirrors_outside_the_stored_choice_are_audited() {
    let pair = with_orders();
    run(&pair.source, "topic create users debug -p 1").good();
    pair.follow("--topic users").await_note("following");
    pair.migrate("--once --topic orders").good();
    reset(&pair.target, "billing", "orders", 1);
    reset(&pair.source, "billing", "orders", 3);
    pair.migrate("promote orders --yes").failed(1, &["has run in both clusters"]);
    let promoted = pair.migrate("promote --all --yes --exclude-group billing");
    promoted.failed(0, &["no copier's --topic names 1 topic of the source: debug"]);
    produce(&pair.source, "orders", "late\n").good();
    pair.migrate("verify").failed(1, &["migrate rescue orders"]);
}

#[test]
#[ignore = "slow: a promotion watches the source for 3 s"]
fn mirror_that_is_created_during_a_promotion_is_named() {
    let pair = with_orders();
    pair.migrate("--once").good();
    let promotion = pair.follow("promote --all --yes");
    until_blocking("the promotion waits", || {
        produce(&pair.source, "orders", "more\n").good();
        std::fs::read_to_string(&promotion.log).unwrap().contains("waiting")
    });
    promotion.process.signal(Signal::STOP).unwrap();
    run(&pair.source, "topic create late -p 1").good();
    pair.migrate("--once").good();
    promotion.process.signal(Signal::CONT).unwrap();
    promotion.await_note("topic late has got its mirror meanwhile");
}

#[test]
#[ignore = "slow: a promotion watches the source for 3 s"]
fn offsets_that_a_promotion_skips_stay_named() {
    let pair = with_orders();
    run(&pair.source, "topic create users -p 1").good();
    produce(&pair.source, "users", "0\n1\n2\n").good();
    pair.migrate("--once").good();
    for topic in ["orders", "users"] {
        produce(&pair.source, topic, "3\n4\n").good();
        produce(&pair.source, topic, "5\n").good();
        run(&pair.source, &format!("topic delete-records {topic} --before 5 --yes")).good();
    }
    let losses =
        ["orders", "users"].map(|topic| format!("{topic}: the source has deleted 2 offsets"));
    pair.migrate("promote orders --yes").failed(0, &[losses[0].as_str()]);
    for ran in [pair.migrate("--once"), pair.migrate("verify"), run(&pair.target, "migrate status")]
    {
        let output = ran.good().stdout;
        assert!(losses.iter().all(|loss| output.matches(loss.as_str()).count() == 1), "{output}");
    }
    assert_eq!(json(&pair.target, "migrate status users")["topics"][0]["skipped_records"], 2);
}

#[test]
fn group_that_began_without_a_copy_is_a_difference() {
    let pair = with_orders();
    pair.migrate("--once").good();
    reset(&pair.target, "billing", "orders", 3);
    reset(&pair.source, "billing", "orders", 1);
    pair.migrate("--once").failed(1, &["group billing"]);
    pair.migrate("verify").failed(1, &["either the group began here", "or its copier lacked"]);
    run(&pair.target, "group delete-offsets billing --topic orders --yes").good();
    pair.migrate("--once").good();
    reset(&pair.target, "billing", "orders", 3);
    assert!(pair.migrate("verify").good().stdout.contains("1 group with members or commits here"));
}

#[test]
fn verify_names_what_it_has_not_compared() {
    let pair = with_orders();
    run(&pair.source, "topic create users -p 1").good();
    for group in ["whole", "partial", "ahead"] {
        reset(&pair.source, group, "orders", 3);
    }
    reset(&pair.source, "partial", "users", 0);
    pair.migrate("--once").good();
    produce(&pair.source, "orders", "3\n").good();
    reset(&pair.source, "ahead", "orders", 4);
    let verified = pair.migrate("verify --topic orders").good().stdout;
    for text in ["; 1 group;", "topics: partial", "mirror: ahead", "leave out: users", "quotas"] {
        assert!(verified.contains(text), "{verified}");
    }
}
