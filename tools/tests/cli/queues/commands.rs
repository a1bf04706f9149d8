//! `queue create`, `queue alter` and `produce --delay`, and their bad input.

use serde_json::json;
use thalweg_harness::member::MemberProcess;
use thalweg_operations::clock::wall_clock;

use super::{await_lag, broker, run, started};
use crate::cli::command_line::json_output::check_fields;

#[test]
fn existing_queue_must_do_what_the_requested_one_does() {
    let (_folder, broker) = broker();
    run(&broker, "topic create jobs more").good();
    run(&broker, "queue create mail --topic jobs --no-dead-letters").good();
    for option in ["--ordered", "--topic more", "--dead-letter-topic dead"] {
        let create = format!("queue create mail --topic jobs --if-not-exists {option}");
        let alter = format!("queue alter mail {option}");
        run(&broker, &create).failed(1, &["exists already", &format!("`thalweg {alter}`")]);
        run(&broker, &alter).good();
        run(&broker, &create).good();
    }
}

#[test]
fn queue_is_created_and_changed() {
    let (_folder, broker) = broker();
    let create = "queue create mail --topic jobs --create-topics --ordered";
    let created = run(&broker, &format!("{create} --output json")).good().json();
    let expected = json!({
        "group": "mail", "created": true, "topics": ["jobs"], "created_topics": ["jobs", "dlq.mail"], "ordered": true,
        "paused": false, "attempts": 5, "lock_ms": 30_000, "backoff_ms": 1_000, "backoff_max_ms": 900_000, "dead_letter_topic": "dlq.mail",
    });
    assert_eq!(created, expected);
    check_fields("queue create", &created);
    run(&broker, create).failed(1, &["exists already", "thalweg queue alter mail"]);
    let kept = run(&broker, &format!("{create} --attempts 9 --if-not-exists")).good().stdout;
    assert!(kept.contains("kept the existing queue") && kept.contains("attempts      5"), "{kept}");

    run(&broker, "topic create more").good();
    broker.run_with(&["produce", "more"], b"old\n").good();
    let alter = "queue alter mail --topic more --from end --unordered --attempts 0 --lock 2min";
    let changed = run(&broker, &format!("{alter} --no-dead-letters --backoff 0s"));
    assert_eq!(
        changed.good().stdout,
        "changed queue mail\n  topics        jobs, more\n  order         none\n  attempts      unlimited\n  \
         lock          2min\n  back-off      none\n  dead letters  dropped\n"
    );
    let reset = run(&broker, "queue alter mail --reset share.retry.backoff.ms").good().stdout;
    assert!(reset.contains("back-off      1s"), "{reset}");
    broker.run_with(&["produce", "more"], b"new\n").good();
    await_lag(&broker, 1);
    let ignored = run(&broker, "queue alter mail --topic more --from beginning").good().stderr;
    assert!(ignored.contains("topic more; `thalweg group reset mail`"), "{ignored}");
    await_lag(&broker, 1);

    run(&broker, "group delete mail --yes").good();
    let again = run(&broker, "queue create mail --topic jobs").good().stderr;
    assert!(again.contains("share.delivery.count.limit=0 was set for this name before"), "{again}");
}

#[test]
fn inherited_dead_letter_topic_is_a_warning() {
    let (_folder, broker) = broker();
    run(&broker, "queue create mail --topic jobs --create-topics --dead-letter-topic open").good();
    run(&broker, "queue remove mail --yes").good();
    let again = run(&broker, "queue add mail --topic jobs").good().stderr;
    assert!(again.contains("the readers of that topic can see failed jobs"), "{again}");
}

#[test]
fn idle_consumer_group_becomes_a_queue() {
    let (_folder, broker) = broker();
    run(&broker, "topic create jobs --partitions 1").good();
    broker.run_with(&["produce", "jobs"], b"a\n").good();
    let mut member = MemberProcess::start(&broker, "jobs", "mail", &[]);
    member.wait_for("record", |output| output.out == ["a"]);
    run(&broker, "queue create mail --topic jobs").failed(1, &["consumer group with 1 member"]);
    run(&broker, "work mail -- cat").failed(1, &["no queue", "thalweg queue create"]);
    assert!(member.interrupt().success());

    let created = run(&broker, "queue create mail --topic jobs --yes").good();
    assert!(created.stderr.contains("continues at the offsets"), "{created:?}");
    broker.run_with(&["produce", "jobs"], b"b\n").good();
    assert_eq!(run(&broker, "work mail --count 1 -- cat").good().stdout, "b");
}

#[test]
fn refused_queue_leaves_nothing_behind() {
    let (_folder, broker) = broker();
    run(&broker, "topic create jobs").good();
    run(&broker, "topic create table --config cleanup.policy=compact").good();
    run(&broker, "topic create copy -c mirror.source=a/copy -c mirror.first.epoch=1").good();
    let long = format!("create {} --topic jobs", "q".repeat(256));
    for (line, code, text) in [
        ("create q", 2, "--topic"),
        ("create q --topic typo", 1, "--create-topics creates it"),
        ("create q --topic a/b --create-topics", 1, "a/b"),
        ("create q --topic jobs --dead-letter-topic a/b", 2, "name another topic with"),
        (&*long, 2, "255 bytes"),
        ("create q --topic jobs --dead-letter-topic table", 2, "it is compacted"),
        ("create q --topic jobs --dead-letter-topic copy", 2, "a read-only mirror"),
        ("create q --topic jobs --dead-letter-topic jobs", 2, "a topic of the queue"),
        ("create q --topic jobs --lock 30", 2, "write 30s"),
        ("create q --topic jobs --backoff soon", 2, "backoff is \"soon\""),
        ("create q --topic jobs --attempts -1", 2, "not in 0..=32767"),
        ("create q --topic jobs --from never", 2, "expected: beginning"),
        ("create q --topic new --create-topics --lock 1ms", 1, "share.record.lock.duration.ms"),
        ("create q --topic jobs --config share.orderin=key", 1, "did you mean share.ordering"),
        ("create q --topic jobs --ordered --config share.ordering=none", 2, "given twice"),
        ("alter q", 2, "nothing to change"),
        ("alter q --ordered", 1, "there is no such queue"),
    ] {
        run(&broker, &format!("queue {line}")).failed(code, &[text]);
    }
    let topics = run(&broker, "topic list").good().stdout;
    assert!(!topics.contains("dlq") && !topics.contains("new"), "{topics}");
    assert_eq!(run(&broker, "group list --output json").good().json(), json!([]));
    assert_eq!(run(&broker, "queue create q --topic jobs").good().stderr, "");
}

#[test]
fn delayed_record_comes_at_its_time() {
    let (_folder, broker) = started("", "");
    let produce = |delay, line| broker.run_with(&["produce", "jobs", "--delay", delay], line);
    for (delay, text) in [("soon", "500ms"), ("10", "write 10s"), ("-5s", "500ms")] {
        produce(delay, b"").failed(2, &[text]);
    }
    run(&broker, "produce jobs --delay 1s --header thalweg.deliver.at=1").failed(2, &["leave out"]);
    assert_eq!(produce("10m", b"late\n").good().stderr.matches("warning").count(), 0);
    assert_eq!(produce("3650d", b"never\n").good().stderr.matches("warning").count(), 0);
    let before = wall_clock();
    produce("500ms", b"soon\n").good();
    assert_eq!(run(&broker, "work mail --count 1 -- cat").good().stdout, "soon");
    assert!(wall_clock() >= before.plus(500));
    await_lag(&broker, 2);
}
