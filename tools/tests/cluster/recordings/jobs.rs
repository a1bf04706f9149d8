//! Runs the unfinished jobs of a recorded queue, and compares their deliveries.

use serde_json::Value;
use thalweg_harness::{run, until_blocking};

use super::expected::{StoredJob, StoredQueue};
use super::session::Session;

const WORKER: &str = r#"echo "$THALWEG_OFFSET $THALWEG_ATTEMPT $(cat)""#;

/// Exactly the recorded jobs are left, with their attempts, their delays and the order of their
/// keys.
pub fn finish(session: &Session, name: &str, queue: &StoredQueue) {
    session.retry(&["queue", "resume", name]);
    let (later, ready): (Vec<_>, Vec<_>) =
        queue.jobs.iter().partition(|job| job.due_at.is_some() || job.is_blocked);
    assert_deliveries(session, name, &ready);

    let listed: Value = session.json(&["queue", "jobs", name, "--state", "delayed"]);
    let listed = listed["jobs"].as_array().unwrap().iter();
    let mut delays: Vec<(i64, i64)> = listed
        .map(|job| (job["offset"].as_i64().unwrap(), job["due_at"].as_i64().unwrap()))
        .collect();
    delays.sort_unstable();
    let expected: Vec<_> = later.iter().filter_map(|job| Some((job.offset, job.due_at?))).collect();
    assert_eq!(delays, expected, "the delays of {name}");
    for (offset, _) in delays {
        session.retry(&["queue", "retry", name, &format!("{}:0/{offset}", queue.topic)]);
    }
    assert_deliveries(session, name, &later);

    until_blocking("no job is left", || {
        let described: Value = session.json(&["queue", "describe", name]);
        (described["lag_records"] == 0).then_some(()).ok_or(described)
    });
}

fn assert_deliveries(session: &Session, name: &str, jobs: &[&StoredJob]) {
    let count = jobs.len().to_string();
    let mut command = session.command(&["work", name, "--count", &count]);
    let ran = run(command.args(["--exit-when-idle", "1m", "--", "sh", "-c", WORKER]), b"").good();
    let mut delivered: Vec<&str> = ran.stdout.lines().collect();
    delivered.sort_unstable();
    let mut expected: Vec<String> =
        jobs.iter().map(|job| format!("{} {} {}", job.offset, job.attempt, job.value)).collect();
    expected.sort_unstable();
    assert_eq!(delivered, expected, "the jobs of {name}");
}
