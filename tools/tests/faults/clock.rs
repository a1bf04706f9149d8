//! Shifts the wall clock of a running broker an hour forward and back. Records must stay in order,
//! nothing may be deleted early or wait for the hour to pass, and a timestamp in the future must be
//! rejected with a specific error. After a jump, a single broker expires by the earlier time until
//! an operator confirms its clock, and likewise after a leap during a stop.

use thalweg_harness::shim::Shim;
use thalweg_harness::{Broker, runtime, say, until_blocking};

use super::clients::{client, create, long_timeout_producer};
use crate::load::topic::{SMALL, Topic};

const TOPIC: &str = "timed";

/// Accepts timestamps up to two hours in the future: after the clock jumps back, those of the
/// clients are one hour ahead.
const LENIENT: &[(&str, &str)] = &[
    ("segment.bytes", "65536"),
    ("max.message.bytes", "8192"),
    ("retention.ms", "9000000"),
    ("message.timestamp.after.max.ms", "7200000"),
];

const STRICT: &str = "strict";

const HOUR: i64 = 3_600;
const MONTH: i64 = 30 * 24 * HOUR;

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn clock_jumps_change_no_order_and_delete_nothing() {
    let temp = tempfile::tempdir().unwrap();
    let shim = Shim::build();
    let runtime = runtime();
    let variables = shim.variables();
    let variables: Vec<_> = variables.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let settings = ["storage.retention_check_interval_ms=50ms"];
    let mut broker = Broker::start_set(&temp.path().join("data"), &settings, &variables);
    let mut topic = Topic::new(TOPIC);
    let client = client(&broker);
    runtime.block_on(create(&client, TOPIC, 1, LENIENT));
    runtime.block_on(create(&client, STRICT, 1, &[]));
    for offset in [0, HOUR, 0, -HOUR - 60, 0, HOUR, -HOUR - 60] {
        let readings = shim.clock_readings();
        shim.shift_clock(offset);
        runtime.block_on(topic.publish_many(&client, 0, 100, 1_000));
        assert!(shim.clock_readings() > readings, "vacuous: the broker did not read the clock");
        // Long enough for several retention checks.
        let before = broker.metrics().sum("thalweg_syncs_total", "");
        runtime.block_on(topic.publish_many(&client, 0, 100, 1_000));
        broker.metrics_until("further syncs", |now| now.sum("thalweg_syncs_total", "") > before);
        let strict = runtime.block_on(async {
            let producer = long_timeout_producer(&client).await;
            Topic::new(STRICT).publish(&producer, 0, SMALL).await
        });
        match strict {
            Ok(()) => assert!(offset >= -HOUR, "a timestamp one hour ahead was accepted"),
            Err(error) => {
                assert!(offset < -HOUR, "{error}");
                let text = format!("{error:?} {error}");
                assert!(text.contains("InvalidTimestamp") || text.contains("timestamp"), "{text}");
            }
        }
    }
    let stored = runtime.block_on(topic.check(&client));
    let metrics = broker.metrics();
    assert!(metrics.sum("thalweg_removed_segments_total", "") < 1.0, "segments were deleted early");
    assert_eq!(broker.get("/readyz").0, 200);
    assert_eq!(broker.stop(), 0);
    say(&format!(
        "FAULTS clock: 6 jumps of an hour, {stored} records in order, none deleted early; the clock was asked {} times",
        shim.clock_readings()
    ));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn jump_is_untrusted_through_a_restart_until_the_command() {
    let temp = tempfile::tempdir().unwrap();
    let shim = Shim::build();
    let variables = shim.variables();
    let variables: Vec<_> = variables.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let settings = ["storage.retention_check_interval_ms=50ms"];
    let start = || Broker::start_set(&temp.path().join("data"), &settings, &variables);
    let records = |broker: &Broker| broker.run(&["consume", TOPIC, "--from", "beginning"]).good();
    let await_deletion = |broker: &Broker| {
        let removed = "thalweg_removed_segments_total";
        broker.metrics_until("a deletion", |now| now.sum(removed, "") > 0.0);
        assert_eq!(records(broker).stdout, "");
    };
    let mut broker = start();
    broker.run(&["topic", "create", TOPIC, "--partitions", "1"]).good();
    broker.run_with(&["produce", TOPIC], b"one\n").good();
    shim.shift_clock(MONTH);
    for _ in 0..2 {
        broker.metrics_until("the pause", |now| now.sum("thalweg_expiry_paused", "") > 0.0);
        broker.log_until("thalweg cluster resume-expiry 1");
        let (status, body) = broker.get("/readyz");
        assert!(status == 200 && body.contains("the clock has jumped ahead"), "{body}");
        assert_eq!(records(&broker).stdout, "one\n");
        assert_eq!(broker.stop(), 0);
        broker = start();
    }
    let resumed = broker.run(&["cluster", "resume-expiry", "1"]).good();
    assert_eq!(resumed.stdout, "broker 1 resumes its expiry by age\n");
    await_deletion(&broker);

    // A night may be a clock in another time zone, so it waits, too.
    broker.run(&["topic", "alter", TOPIC, "--config", "retention.ms=13h"]).good();
    broker.run_with(&["produce", TOPIC], b"two\n").good();
    assert_eq!(broker.stop(), 0);
    shim.shift_clock(MONTH + 16 * HOUR);
    let broker = start();
    broker.run(&["topic", "create", "witness", "--config", "retention.bytes=0"]).good();
    broker.run_with(&["produce", "witness"], b"gone\n").good();
    broker.metrics_until("a deletion", |now| now.sum("thalweg_removed_segments_total", "") > 0.0);
    assert_eq!(records(&broker).stdout, "two\n");
    broker.run(&["cluster", "resume-expiry", "1"]).good();
    until_blocking("the record is deleted", || records(&broker).stdout.is_empty());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn leap_during_a_stop_deletes_only_for_a_full_disk() {
    let temp = tempfile::tempdir().unwrap();
    let shim = Shim::build();
    let variables = shim.variables();
    let variables: Vec<_> = variables.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let start = |free_bytes_min: &str| {
        let settings = ["storage.retention_check_interval_ms=50ms", free_bytes_min];
        Broker::start_set(&temp.path().join("data"), &settings, &variables)
    };
    let await_removal = |broker: &Broker| {
        let removed = "thalweg_removed_segments_total";
        broker.metrics_until("a deletion", |now| now.sum(removed, "") > 0.0);
    };
    let records =
        |broker: &Broker| broker.run(&["consume", TOPIC, "--from", "beginning"]).good().stdout;
    let roomy = "storage.free_bytes_min=1MiB";
    let mut broker = start(roomy);
    broker.run(&["topic", "create", TOPIC, "--partitions", "1"]).good();
    broker.run_with(&["produce", TOPIC], b"one\n").good();
    broker.run(&["topic", "create", "witness", "--config", "retention.bytes=0"]).good();
    for (shift, code, exit_code) in
        [(12 * MONTH, "expiry-paused", 1), (MONTH / 2, "expiry-delayed", 0)]
    {
        assert_eq!(broker.stop(), 0);
        shim.shift_clock(shift);
        broker = start(roomy);
        broker.run_with(&["produce", "witness"], b"gone\n").good();
        await_removal(&broker);
        assert_eq!(records(&broker), "one\n");
        until_blocking("the check names the clock", || {
            let checked = broker.run(&["cluster", "check", "--output", "json"]);
            let is_named = checked.stdout.contains(code) && checked.code == exit_code;
            is_named.then_some(()).ok_or(checked.stdout)
        });
    }

    assert_eq!(broker.stop(), 0);
    let broker = start("storage.free_bytes_min=1000000GiB");
    broker.log_until("because a disk is full");
    until_blocking("the record is deleted", || {
        let left = records(&broker);
        left.is_empty().then_some(()).ok_or(left)
    });
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn weekend_waits_silently_and_weekly_runs_fail_no_check() {
    let temp = tempfile::tempdir().unwrap();
    let shim = Shim::build();
    let variables = shim.variables();
    let variables: Vec<_> = variables.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let settings = ["storage.retention_check_interval_ms=50ms"];
    let start = || Broker::start_set(&temp.path().join("data"), &settings, &variables);
    let mut broker = start();
    broker.run(&["topic", "create", TOPIC, "--config", "retention.ms=2d"]).good();
    broker.run_with(&["produce", TOPIC], b"one\n").good();
    broker.run(&["topic", "create", "witness", "--config", "retention.bytes=0"]).good();
    for days in [3, 10, 17, 24, 31, 38] {
        assert_eq!(broker.stop(), 0);
        shim.shift_clock(days * 24 * HOUR);
        broker = start();
        broker.run_with(&["produce", "witness"], b"gone\n").good();
        let removed = "thalweg_removed_segments_total";
        broker.metrics_until("a deletion", |now| now.sum(removed, "") > 0.0);
        assert_eq!(broker.run(&["consume", TOPIC]).good().stdout, "one\n");
        until_blocking("only a week is named", || {
            let checked = broker.run(&["cluster", "check", "--output", "json"]);
            let is_right = checked.stdout.contains("expiry-delayed") == (days > 3);
            (is_right && checked.code == 0).then_some(()).ok_or(checked.stdout)
        });
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn step_of_seconds_stops_no_expiry_and_fails_no_check() {
    let temp = tempfile::tempdir().unwrap();
    let shim = Shim::build();
    let variables = shim.variables();
    let variables: Vec<_> = variables.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let settings = ["storage.retention_check_interval_ms=50ms"];
    let broker = Broker::start_set(&temp.path().join("data"), &settings, &variables);
    broker.run(&["topic", "create", TOPIC, "--partitions", "1"]).good();
    broker.run_with(&["produce", TOPIC], b"one\n").good();
    shim.shift_clock(30);
    broker.log_until("the clock has jumped ahead");
    broker.run(&["topic", "alter", TOPIC, "--config", "retention.ms=1ms", "--yes"]).good();
    broker.metrics_until("a deletion", |now| now.sum("thalweg_removed_segments_total", "") > 0.0);
    let checked = broker.run(&["cluster", "check", "--output", "json"]).good().stdout;
    assert!(checked.contains("expiry-delayed"), "{checked}");
    assert!(broker.metrics().sum("thalweg_expiry_paused", "") < 1.0);
}
