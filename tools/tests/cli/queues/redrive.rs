//! `queue letters`, `queue redrive` and `republish --as-jobs`.

use std::fmt::Write as _;

use serde_json::{Value, json};
use tempfile::TempDir;
use thalweg_client::Client;
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, until_blocking};
use thalweg_operations::queues::{Redrive, RedriveProgress, RedriveRequest};
use thalweg_operations::{FailureKind, MemoryBudget};
use tokio::sync::Notify;

use super::{acknowledge, await_lag, json_of, receive, run, started, take, work};
use crate::cli::command_line::json_output::check_fields;
use crate::cli::web::tasks::html::input;

/// A queue in which the jobs with the values from 0 to below `count` are dead, and have their
/// letters at the same offsets.
pub(super) fn with_dead_jobs(count: usize) -> (TempDir, Broker) {
    let mut lines = String::new();
    for number in 0..count {
        writeln!(lines, "k{number}:{number}").unwrap();
    }
    let (folder, broker) = started("--lock 1h --attempts 1", &lines);
    for taken in (0..count).step_by(500) {
        acknowledge(&broker, "reject", &take(&broker, (count - taken).min(500)));
    }
    await_lag(&broker, 0);
    (folder, broker)
}

/// The numbers of the jobs that are redriven and repeated.
fn redrive(broker: &Broker, options: &str) -> (u64, u64) {
    let report = json_of(broker, &format!("queue redrive mail {options}"));
    (report["redriven"].as_u64().unwrap(), report["repeated"].as_u64().unwrap())
}

/// Accepts this number of jobs, and returns their offsets.
fn finish(broker: &Broker, count: usize) -> Vec<u64> {
    let jobs = take(broker, count);
    acknowledge(broker, "accept", &jobs);
    let mut offsets: Vec<_> = jobs.iter().map(|job| job["offset"].as_u64().unwrap()).collect();
    offsets.sort_unstable();
    offsets
}

#[test]
fn chosen_letters_run_once_and_publish_nothing() {
    let (_folder, broker) = with_dead_jobs(6);
    let preview = run(&broker, "queue redrive mail --all --dry-run").good().stdout;
    assert!(preview.starts_with("would redrive up to 6 jobs from 6 letters"), "{preview}");
    assert_eq!(receive(&broker, "wait=0"), [] as [Value; 0]);
    assert_eq!(redrive(&broker, "0/1 0/4-"), (3, 0));
    assert_eq!(finish(&broker, 3), [1, 4, 5]);
    assert_eq!(redrive(&broker, "0/1-2"), (1, 1));
    assert_eq!(redrive(&broker, "--all"), (2, 4));
    assert_eq!(finish(&broker, 3), [0, 2, 3]);
    assert_eq!(redrive(&broker, "--all"), (0, 6));
    await_lag(&broker, 0);
    assert_eq!((broker.records("jobs"), broker.records("dlq.mail")), (6, 6));
}

#[test]
fn letters_from_before_a_reset_need_force() {
    let (_folder, broker) = with_dead_jobs(2);
    assert_eq!(redrive(&broker, "0/0"), (1, 0));
    assert_eq!(finish(&broker, 1), [0]);
    run(&broker, "group reset mail --to-latest --execute").good();
    let refused = run(&broker, "queue redrive mail --all");
    assert!(
        refused.stdout.contains("`--accept forgotten` takes that risk for 0/0"),
        "{}",
        refused.stdout
    );
    run(&broker, "queue redrive mail --all --accept rescued").failed(1, &["cannot be redriven"]);
    assert_eq!(receive(&broker, "wait=0"), [] as [Value; 0]);
    assert_eq!(redrive(&broker, "0/1 --accept forgotten"), (1, 0));
    assert_eq!(finish(&broker, 1), [1]);
    assert_eq!(redrive(&broker, "0/1 --force"), (0, 1));
    assert_eq!(redrive(&broker, "0/0 --force"), (1, 0));
}

#[test]
fn http_and_the_console_accept_a_code() {
    let (_folder, broker) = with_dead_jobs(2);
    run(&broker, "group reset mail --to-latest --execute").good();
    let http = Http::of(&broker);
    let post = |code: &str| {
        let body = json!({ "letters": ["0/0"], "accept": [code] });
        http.post("/v1/queues/mail/redrive", "application/json", body.to_string())
    };
    post("gone").failed(400, &["forgotten, rescued"]);
    assert_eq!(post("forgotten").good().json()["redriven"], 1);
    assert_eq!(finish(&broker, 1), [0]);

    let letter = ("letters", "0/1");
    let previewed = input(&http.get("/groups/mail/letters").good().text(), "previewed");
    let previewed = ("previewed", previewed.as_str());
    http.form("/groups/mail/redrive", &[letter, previewed])
        .failed(409, &["name=\"accept\" value=\"forgotten\""]);
    assert_eq!(receive(&broker, "wait=0"), [] as [Value; 0]);
    http.form("/groups/mail/redrive", &[letter, previewed, ("accept", "forgotten")]).good();
    assert_eq!(finish(&broker, 1), [1]);
}

#[test]
fn letter_from_before_a_reset_hides_no_later_death() {
    let (_folder, broker) = with_dead_jobs(1);
    let die_again = |letters| {
        acknowledge(&broker, "reject", &take(&broker, 1));
        super::letters(&broker, letters);
        await_lag(&broker, 0);
    };
    assert_eq!(redrive(&broker, "--all"), (1, 0));
    die_again(2);
    run(&broker, "group reset mail --to-earliest --execute").good();
    die_again(3);
    assert_eq!(redrive(&broker, "--all"), (1, 0));
    assert_eq!(finish(&broker, 1), [0]);
}

#[test]
fn wrong_redrive_runs_no_job() {
    let (_folder, broker) = with_dead_jobs(1);
    for (line, code, text) in [
        ("", 2, "<LETTER>"),
        ("0/0 --all", 2, "cannot be used with"),
        ("0/0 jobs:0/0", 2, "of the dead-letter topic"),
        ("0/0 0/1", 1, "no letter of queue mail at 0/1"),
        ("0/0 0/9223372036854775807", 1, "no letter of queue mail at"),
        ("0/0 999/0", 1, "no partition 999"),
    ] {
        run(&broker, &format!("queue redrive mail {line}")).failed(code, &[text]);
    }
    assert_eq!(receive(&broker, "wait=0"), [] as [Value; 0]);
    run(&broker, "queue alter mail --no-dead-letters").good();
    run(&broker, "queue redrive mail --all").failed(1, &["no dead-letter topic"]);
}

#[test]
fn job_that_dies_again_is_redriven_again() {
    let (_folder, broker) = with_dead_jobs(1);
    for attempt in 2..=3 {
        assert_eq!(redrive(&broker, "--all"), (1, 0));
        let jobs = take(&broker, 1);
        assert_eq!(jobs[0]["attempt"], attempt);
        acknowledge(&broker, "release", &jobs);
        super::letters(&broker, attempt);
        await_lag(&broker, 0);
    }
    assert_eq!(redrive(&broker, "0/0"), (0, 1));
    let last = run(&broker, "queue redrive mail --all").good().stdout;
    assert!(last.contains("left out 2 letters whose job has another letter"), "{last}");
    assert_eq!(work(&broker, 1), "0");
    assert_eq!(redrive(&broker, "--all"), (0, 1));
}

#[test]
fn only_letters_of_the_queue_are_listed_and_redriven() {
    let (_folder, broker) = with_dead_jobs(3);
    let letter = |groups: &[&str]| {
        let own = [("topic", "jobs"), ("partition", "0"), ("offset", "0"), ("delivery.count", "9")];
        let headers = own.into_iter().chain(groups.iter().map(|group| ("group", *group)));
        let headers: Vec<_> =
            headers.map(|(name, it)| (format!("__dlq.errors.{name}"), it)).collect();
        format!("{}\n", json!({ "value": "other", "headers": headers }))
    };
    let foreign = [letter(&[]), letter(&["other"]), letter(&["mail", "other"])].concat().repeat(9);
    let produce = ["produce", "dlq.mail", "--format", "json", "--partition", "0"];
    broker.run_with(&produce, foreign.as_bytes()).good();

    let listing = json_of(&broker, "queue letters mail --limit 2");
    let newest = &listing["letters"][0];
    assert_eq!((&newest["letter"], &newest["job"]), (&json!("0/2"), &json!("jobs:0/2")));
    assert_eq!((&newest["key"], &newest["attempts"]), (&json!("k2"), &json!(1)));
    assert_eq!(
        (listing["letters"].as_array().unwrap().len(), &listing["has_older"]),
        (2, &json!(true))
    );
    check_fields("queue letters", &listing);
    let table = run(&broker, "queue letters mail").good();
    assert_eq!((table.stdout.matches("rejected").count(), &*table.stderr), (3, ""), "{table:?}");
    run(&broker, "queue redrive mail 0/3-").failed(1, &["no letter of queue mail at 0/3-"]);
    assert_eq!(redrive(&broker, "--all"), (3, 0));
}

#[test]
#[ignore = "slow: restarts a broker"]
fn damaged_letter_is_named_and_the_others_are_redriven() {
    let (folder, broker) = started("--lock 1h", "a:1\nb:2\nc:3\n");
    for (reason, lag) in [("first", 2), ("to-be-damaged", 1), ("third", 0)] {
        acknowledge(&broker, &format!("reject?reason={reason}"), &take(&broker, 1));
        await_lag(&broker, lag);
    }
    let broker = super::with_damage(&folder, broker, "to-be-damaged");
    let gap = "dlq.mail:0, offsets 1 to 1: damaged";
    assert!(run(&broker, "queue letters mail").good().stderr.contains(gap));
    run(&broker, "queue redrive mail --all").failed(1, &[gap]);
    assert_eq!(finish(&broker, 2), [0, 2]);
}

#[test]
fn gone_original_leads_to_republish() {
    let (_folder, broker) = with_dead_jobs(3);
    run(&broker, "topic delete-records jobs --before 2 --yes").good();
    let report = run(&broker, "queue redrive mail --all").failed(1, &["2 letters cannot"]).stdout;
    assert!(
        report.contains("redrove 1 job") && report.contains("no longer in topic jobs"),
        "{report}"
    );
    let command = report.lines().last().unwrap().trim();
    assert_eq!(command, "thalweg republish dlq.mail 0/0 0/1 --to jobs --as-jobs");
    let repeated = run(&broker, "queue redrive mail --all").good().stdout;
    for output in [&report, &repeated] {
        assert!(output.ends_with(&format!("\n  {command}\n")), "{output}");
    }
    run(&broker, command.strip_prefix("thalweg").unwrap()).good();
    let jobs = take(&broker, 3);
    assert!(jobs.iter().all(|job| job["headers"] == json!([])), "{jobs:?}");
    assert_eq!(redrive(&broker, "--all"), (0, 3));

    run(&broker, "republish dlq.mail 0/0 --to jobs").good();
    assert_eq!(take(&broker, 1)[0]["headers"][0], json!(["__dlq.errors.topic", "jobs"]));
}

#[test]
fn republished_jobs_keep_their_order_and_lose_their_delay() {
    let (_folder, broker) = started("--ordered --lock 1h", "");
    let produce = ["produce", "jobs", "--key", "k", "--header", "thalweg.deliver.at=1"];
    broker.run_with(&produce, b"first\nsecond\n").good();
    let reject = |lag| {
        acknowledge(&broker, "reject", &take(&broker, 1));
        await_lag(&broker, lag);
    };
    reject(1);
    reject(0);
    assert_eq!(redrive(&broker, "0/0"), (1, 0));
    reject(0);
    super::letters(&broker, 3);
    run(&broker, "topic delete-records jobs --before 2 --yes").good();
    let report = run(&broker, "queue redrive mail --all").failed(1, &["2 letters cannot"]).stdout;
    assert!(report.contains("republish dlq.mail 0/2 0/1 --to"), "{report}");
    run(&broker, "republish dlq.mail 0/1 0/2 --to jobs --as-jobs").good();
    for value in ["first", "second"] {
        let jobs = take(&broker, 1);
        assert_eq!((&jobs[0]["value"], &jobs[0]["headers"]), (&json!(value), &json!([])));
        acknowledge(&broker, "accept", &jobs);
    }
}

#[test]
fn deletion_of_a_dead_letter_topic_warns() {
    let (_folder, broker) = started("", "");
    // Without a confirmation, nothing is deleted.
    until_blocking("the warning names the queue", || {
        run(&broker, "topic delete dlq.mail").stderr.contains("the dead letters of queue mail")
    });
    assert!(!run(&broker, "topic delete jobs --yes").good().stderr.contains("dead letters"));
}

#[test]
fn record_of_a_topic_that_was_created_again_is_not_run() {
    let (_folder, broker) = with_dead_jobs(1);
    let stranded = |cause: &str| {
        let report = run(&broker, "queue redrive mail --all --output json");
        let report = report.failed(1, &["1 letter cannot"]).json();
        assert_eq!(report["stranded"][0]["cause"], cause);
        assert_eq!(
            report["stranded"][0]["commands"][0],
            "thalweg republish dlq.mail 0/0 --to jobs --as-jobs"
        );
        check_fields("queue redrive", &report);
    };
    run(&broker, "topic delete jobs --yes").good();
    stranded("topic_gone");
    run(&broker, "topic create jobs --partitions 1").good();
    broker.run_with(&["produce", "jobs", "--key", "k0"], b"another\n").good();
    assert_eq!(work(&broker, 1), "another");
    stranded("differs");
    assert_eq!(receive(&broker, "wait=0"), [] as [Value; 0]);
}

#[test]
#[ignore = "slow: fills a partition with redriven jobs"]
fn redrive_continues_when_a_full_partition_has_room() {
    let (_folder, broker) = with_dead_jobs(20_100);
    let full = run(&broker, "queue redrive mail --all --output json");
    let full = full.failed(1, &["jobs:0 [full]; a repetition continues"]).json();
    assert_eq!(full["codes"], json!(["full", "remaining"]));
    assert_eq!((&full["redriven"], &full["remaining"]), (&json!(20_000), &json!(100)));
    finish(&broker, 500);
    assert_eq!(redrive(&broker, "--all"), (100, 20_000));
}

#[test]
fn letter_without_a_copy_is_redriven_from_its_original() {
    let options = "--config errors.deadletterqueue.copy.record.enable=false";
    let (_folder, broker) = started(options, "a:gone\nb:kept\n");
    acknowledge(&broker, "reject", &take(&broker, 2));
    await_lag(&broker, 0);
    run(&broker, "topic delete-records jobs --before 1 --yes").good();
    let report = run(&broker, "queue redrive mail --all").failed(1, &["1 letter cannot"]).stdout;
    assert!(report.contains("no copy to publish") && !report.contains("republish"), "{report}");
    assert_eq!(work(&broker, 1), "kept");
}

#[test]
#[ignore = "slow: writes more than a thousand letters"]
fn interrupted_redrive_is_repeated_and_runs_no_job_twice() {
    const JOBS: usize = 1_200;
    let (_folder, broker) = with_dead_jobs(JOBS);
    let report = thalweg_harness::runtime().block_on(async {
        let client = Client::builder().bootstrap(&broker.address).build().unwrap();
        let all = RedriveRequest { all: true, ..RedriveRequest::default() };
        let small = MemoryBudget::new(10_000);
        let refused = Redrive::plan(&client, "mail", &all, &small, |_| ()).await.unwrap_err();
        assert_eq!(refused.kind(), FailureKind::Conflict);

        let budget = MemoryBudget::new(JOBS * 120);
        let mut redrive = Redrive::plan(&client, "mail", &all, &budget, |_| ()).await.unwrap();
        let admin = client.admin();
        let interrupt = Notify::new();
        let progress = |progress: RedriveProgress| {
            if progress.done > 0 {
                interrupt.notify_one();
            }
        };
        tokio::select! {
            biased;
            () = interrupt.notified() => {}
            () = redrive.execute(&admin, progress) => panic!("the redrive was not interrupted"),
        }
        redrive.finish().unwrap()
    });
    assert_eq!((report.redriven, report.remaining), (500, 700));
    assert!(report.check().unwrap_err().into_text().contains("interrupted"));

    let mut offsets = finish(&broker, 500);
    let (redriven, repeated) = redrive(&broker, "--all");
    // The second request was under way at the interruption.
    assert!([(700, 500), (200, 1_000)].contains(&(redriven, repeated)), "{redriven} {repeated}");
    offsets.extend(finish(&broker, 700));
    offsets.sort_unstable();
    assert!(offsets.into_iter().eq(0..JOBS as u64));
    assert_eq!(redrive(&broker, "--all"), (0, JOBS as u64));
    await_lag(&broker, 0);
}

#[test]
fn unfinished_job_of_a_new_topic_is_not_the_original() {
    for (value, reason) in [("0", "is newer than the letter"), ("1", "differs from the letter")] {
        let (_folder, broker) = with_dead_jobs(1);
        run(&broker, "topic delete jobs --yes").good();
        run(&broker, "topic create jobs --partitions 1").good();
        broker.run_with(&["produce", "jobs", "--key", "k0"], value.as_bytes()).good();
        assert_eq!(take(&broker, 1).len(), 1);
        let ran = run(&broker, "queue redrive mail --all").failed(1, &["1 letter cannot"]);
        assert!(ran.stdout.contains(reason) && !ran.stdout.contains("runs anyway"), "{ran:?}");
    }
}

#[test]
fn original_that_a_reset_repeats_counts_as_unfinished() {
    let (_folder, broker) = with_dead_jobs(1);
    run(&broker, "group reset mail --to-earliest --execute").good();
    assert_eq!(take(&broker, 1).len(), 1);
    assert_eq!(json_of(&broker, "queue redrive mail --all")["unfinished"], 1);
}
