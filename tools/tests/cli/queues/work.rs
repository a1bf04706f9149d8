//! `thalweg work`: exit codes, the environment, signals, lost locks and outages.

use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

use rustix::process::Signal;
use thalweg_harness::member::Member;
use thalweg_harness::process::Process;
use thalweg_harness::{Broker, built, until_blocking};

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
    // On a slow machine a lock may end before the command has set its trap. Then a later attempt counts.
    let options =
        "--lock 2s --attempts 0 --backoff 0 --config share.renew.acknowledge.enable=false";
    let (_folder, broker) = started(options, "a:1\n");
    let mut worker = Member::spawn(&mut work(&broker, "", HANGING));
    await_line(&worker, "terminated");
    await_line(&worker, "lost its lock");
    assert!(worker.interrupt().success());
    await_lag(&broker, 1);
}

#[test]
fn closed_output_ends_the_worker_and_fails_no_record() {
    let (folder, broker) = started("--attempts 1", "a:1\nb:2\nc:3\n");
    let began = folder.path().join("began");
    // Without a job, after SIGPIPE, and after an ordinary error.
    for (queue, script) in [("idle", "true"), ("mail", "exec yes"), ("mail", "yes; exit 1")] {
        run(&broker, "queue create idle --topic none --create-topics --if-not-exists").good();
        let script = format!("touch {}; {script}", began.display());
        let mut command = broker.command(&["work", queue, "--", "sh", "-c", &script]);
        let mut worker =
            Process::spawn(command.stdout(Stdio::piped()).stderr(Stdio::null())).unwrap();
        until_blocking("the command", || queue == "idle" || std::fs::remove_file(&began).is_ok());
        drop(worker.stdout.take());
        until_blocking("the end of the worker", || worker.try_wait().unwrap().is_some());
        assert!(worker.wait().unwrap().success());
    }
    let ran = to_its_end(work(&broker, "--count 3", "echo $(cat) $THALWEG_ATTEMPT"));
    let mut lines: Vec<_> = ran.stdout.lines().collect();
    lines.sort_unstable();
    assert_eq!(lines, ["1 3", "2 1", "3 1"]);
}

#[test]
fn children_get_their_grace_and_end_before_the_next_attempt() {
    let (folder, broker) = started("--backoff 0", "a:1\n");
    let script = r"[ $THALWEG_ATTEMPT = 2 ] && exec echo again
        (trap 'sleep 0.2; echo cleaned; exit' TERM; touch ready; while kill -0 $PPID; do sleep 0.05; done) 2>/dev/null &
        while [ ! -e ready ]; do sleep 0.05; done; kill -9 $$";
    let mut command = work(&broker, "--count 2", script);
    command.current_dir(folder.path());
    assert_eq!(to_its_end(command).stdout, "cleaned\nagain\n");
}

#[test]
fn command_that_cannot_start_uses_one_attempt() {
    let (folder, broker) = started("", "a:1\n");
    let program = folder.path().join("program");
    std::fs::write(&program, "#!/no/such\n").unwrap();
    std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).unwrap();
    broker.run(&["work", "mail", "--", program.to_str().unwrap()]).failed(1, &["cannot start"]);
    assert_eq!(to_its_end(work(&broker, "--count 1", "echo $THALWEG_ATTEMPT")).stdout, "2\n");
}

#[test]
fn limit_of_open_files_is_raised_or_refuses_the_jobs() {
    let (_folder, broker) = started("", "a:1\n");
    let with_jobs = |jobs: &str| {
        let worker = work(&broker, &format!("--count 1 --jobs {jobs}"), "ulimit -Sn");
        let mut shell = thalweg_harness::process::command("sh".as_ref());
        shell.args(["-c", r#"ulimit -Sn 100 && ulimit -Hn 250 && exec "$@""#, "sh"]);
        shell.arg(worker.get_program()).args(worker.get_args());
        thalweg_harness::run(shell.env("THALWEG_BROKER", &broker.address), b"")
    };
    with_jobs("100").failed(2, &["needs 364 open files", "limit is 250", "lower --jobs"]);
    assert_eq!(with_jobs("50").good().stdout, "250\n");
}

#[test]
fn signals_end_a_worker_whose_broker_is_frozen() {
    let (_folder, mut broker) = started("--lock 1h", "a:1\n");
    let mut worker = Member::spawn(&mut work(&broker, "", HANGING));
    await_line(&worker, "began 1");
    broker.signal(Signal::STOP);
    worker.signal(Signal::INT);
    await_line(&worker, "waiting for 1 running job");
    worker.signal(Signal::INT);
    await_line(&worker, "no broker has confirmed its result");
    assert!(worker.interrupt().success());
    await_line(&worker, "stays a member of the queue");
    broker.kill();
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
    // On a slow machine a lock may run out, so that its job is repeated.
    let mut sent = worker.output().out.clone();
    sent.dedup();
    assert_eq!(sent, ["sent 1", "sent 2", "sent 3"]);
    await_lag(&broker, 0);
}
