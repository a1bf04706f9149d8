//! `thalweg work`: exit codes, the environment, signals, lost locks and outages.

use std::process::Command;

use rustix::process::Signal;
use thalweg_harness::member::Member;
use thalweg_harness::{Broker, built};

use super::{await_lag, letters, run, started};

/// Prints its attempt, and then waits until SIGTERM or the end of its worker.
const HANGING: &str = "trap 'echo terminated; exit 0' TERM; echo began $THALWEG_ATTEMPT; while kill -0 $PPID; do sleep 0.05; done";

fn work(broker: &Broker, options: &str, script: &str) -> Command {
    let mut command = broker.command(&["work", "mail"]);
    command.args(options.split_whitespace()).args(["--", "sh", "-c", script]);
    command
}

fn to_its_end(mut command: Command) -> thalweg_harness::Ran {
    thalweg_harness::run(&mut command, b"").good()
}

fn await_line(worker: &Member, text: &str) {
    worker.wait_for(text, |it| it.out.iter().chain(&it.err).any(|line| line.contains(text)));
}

#[test]
fn exit_codes_decide_and_keys_stay_in_order() {
    let lines = "a:flaky\na:good\nb:wrong\nb:good\nc:killed\nc:good\n";
    let (_folder, broker) = started("--ordered --attempts 2 --backoff 10ms", lines);
    let script = r#"value=$(cat); echo $THALWEG_KEY $value $THALWEG_OFFSET $THALWEG_ATTEMPT
        case $value in
            flaky) [ $THALWEG_ATTEMPT = 2 ] ;;
            wrong) echo "no address in $THALWEG_QUEUE $THALWEG_TOPIC $THALWEG_PARTITION" >&2; exit 65 ;;
            killed) kill -9 $$ ;;
        esac"#;
    let ran = to_its_end(work(&broker, "--jobs 4 --count 8", script));
    let mut lines: Vec<_> = ran.stdout.lines().collect();
    lines.sort_by_key(|line| &line[..1]);
    assert_eq!(
        lines.join(","),
        "a flaky 0 1,a flaky 0 2,a good 1 1,b wrong 2 1,b good 3 1,c killed 4 1,c killed 4 2,c good 5 1"
    );
    for text in
        ["jobs:0 offset 0, attempt 1 has failed: exit code 1", "4 accepted, 3 failed, 1 rej"]
    {
        assert!(ran.stderr.contains(text), "{ran:?}");
    }
    let wrong = "wrong rejected: exit code 65: no address in mail jobs 0";
    assert_eq!(letters(&broker, 2), ["killed the last attempt has failed: signal 9", wrong]);
    await_lag(&broker, 0);
}

#[test]
fn acknowledgement_and_next_lock_share_a_request() {
    let (_folder, broker) = started("--ordered --lock 1h", &"a:1\n".repeat(20));
    assert_eq!(to_its_end(work(&broker, "--count 20", "cat")).stdout, "1".repeat(20));
    let requests = broker.metrics().sum("thalweg_requests_total", "request=\"receive\"");
    assert!((20.0..35.0).contains(&requests), "{requests}");
}

#[test]
fn odd_records_and_commands_do_not_stop_the_worker() {
    let large = "v".repeat(500_000);
    let lines = format!("a\0b:{large}\n{}:long key\n", "k".repeat(200_000));
    let (_folder, broker) = started("--attempts 1", &lines);
    run(&broker, "work mail -- no-such-program").failed(2, &["no executable program", "sh -c"]);
    run(&broker, "work mail").failed(2, &["COMMAND"]);
    run(&broker, "work mail --jobs 0 -- cat").failed(2, &["not in 1..=10000"]);
    run(&broker, "work mail --time-limit 5 -- cat").failed(2, &["write 5s"]);
    run(&broker, "work other -- cat").failed(1, &["no such queue", "thalweg queue create"]);

    // The command does not read its input.
    let script = "echo ${THALWEG_KEY-none} ${THALWEG_KEY_BASE64-none} $THALWEG_ATTEMPT";
    assert_eq!(to_its_end(work(&broker, "--count 2", script)).stdout, "none YQBi 1\nnone none 1\n");
    broker.run_with(&["produce", "jobs"], b"slow\n").good();
    to_its_end(work(&broker, "--count 1 --time-limit 100ms", HANGING));
    assert_eq!(letters(&broker, 1), ["slow the last attempt has failed: no result within 100 ms"]);
    let idle = to_its_end(work(&broker, "--exit-when-idle 50ms", "cat"));
    assert!(idle.stderr.contains("0 accepted"), "{idle:?}");
}

#[test]
fn first_signal_waits_and_second_terminates() {
    let (folder, broker) = started("--backoff 0", "a:1\nb:2\n");
    let go = folder.path().join("go");
    let script = format!(
        "echo began; while [ ! -e {} ] && kill -0 $PPID; do sleep 0.05; done",
        go.display()
    );
    let mut patient = Member::spawn(&mut work(&broker, "", &script));
    await_line(&patient, "began");
    patient.signal(Signal::TERM);
    await_line(&patient, "waiting for 1 running job");
    std::fs::write(go, "").unwrap();
    assert!(patient.end().success());
    await_line(&patient, "1 accepted");

    let mut hurried = Member::spawn(&mut work(&broker, "", HANGING));
    await_line(&hurried, "began 1");
    hurried.signal(Signal::INT);
    await_line(&hurried, "waiting for 1 running job");
    assert!(hurried.interrupt().success());
    await_line(&hurried, "terminated");
    let script = "echo $(cat) $THALWEG_ATTEMPT";
    assert_eq!(to_its_end(work(&broker, "--count 1", script)).stdout, "2 2\n");
    // A group with members cannot be deleted.
    run(&broker, "group delete mail --yes").good();
}

#[test]
fn lost_lock_terminates_the_command() {
    let (_folder, broker) =
        started("--lock 2s --config share.renew.acknowledge.enable=false", "a:1\n");
    let ran = to_its_end(work(&broker, "--count 1", HANGING));
    assert!(
        ran.stdout.ends_with("terminated\n") && ran.stderr.contains("lost its lock"),
        "{ran:?}"
    );
    await_lag(&broker, 1);
}

#[test]
#[ignore = "slow: runs real processes"]
fn example_worker_outlasts_its_broker() {
    let (_folder, mut broker) = started("--ordered --lock 2s --backoff 0", "a:1\na:2\n");
    let mut example = Command::new(built("examples/client-queue-worker"));
    let mut worker = Member::spawn(example.args([&broker.address, "mail"]));
    await_lag(&broker, 0);
    broker.kill();
    let broker = broker.restart();
    broker.run_with(&["produce", "jobs", "--key", "a"], b"3\n").good();
    await_line(&worker, "sent 3");
    assert!(worker.interrupt().success());
    assert_eq!(worker.output().out, ["sent 1", "sent 2", "sent 3"]);
    await_lag(&broker, 0);
}
