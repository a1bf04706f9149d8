//! The report of each workload.

use serde_json::Value;
use thalweg_harness::{run, thalweg};

use super::embedded;

/// Runs a workload and checks the fields that all reports have.
fn report(workload: &str, options: &[&str]) -> Value {
    let (folder, ran) = embedded(workload, options);
    let report = ran.good().json();
    assert_eq!(report["workload"], workload);
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "files were left behind");
    for field in ["records_per_second", "bytes_per_second", "client_cpu_seconds_per_gb", "seconds"]
    {
        assert!(report[field].as_f64().is_some_and(|value| value >= 0.0), "{field}: {report}");
    }
    for field in ["kernel", "cpu", "cores", "memory_bytes", "file_system", "fsync", "build"] {
        assert!(!report["machine"][field].is_null(), "{field}: {report}");
    }
    assert_eq!(report["errors"], 0, "{report}");
    assert!(report["broker_cpu_seconds_per_gb"].is_f64(), "{report}");
    for (share, control) in [("share_of_machine", "control"), ("share_of_fresh", "fresh")] {
        assert_eq!(report[share].is_f64(), report[control].is_object(), "{share}: {report}");
    }
    report
}

fn check_pauses(pauses: &Value) {
    let values: Vec<f64> = ["p50", "p99", "p999", "max"]
        .iter()
        .map(|name| pauses[name].as_f64().unwrap_or_else(|| panic!("{name}: {pauses}")))
        .collect();
    assert!(values.is_sorted() && values[0] >= 0.0, "{pauses}");
    let share = pauses["share"].as_f64().unwrap();
    assert!((0.0..=1.0).contains(&share), "{pauses}");
    assert_eq!(share > 0.0, values[3] > 0.0, "{pauses}");
    // The host causes a part of the pauses. Some kernels do not count how long threads wait.
    if !pauses["host"].is_null() {
        for name in ["p99", "p999", "max", "share"] {
            let host = &pauses["host"][name];
            let all = &pauses[name];
            assert!(host.as_f64().unwrap() <= all.as_f64().unwrap(), "{name}: {pauses}");
        }
    }
    assert!(pauses["seconds"].as_f64().unwrap() > 0.0, "{pauses}");
}

fn check_latency(latency: &Value, samples_min: u64) {
    let values: Vec<f64> = ["p50", "p90", "p99", "p999", "p9999", "max"]
        .iter()
        .map(|name| latency[name].as_f64().unwrap_or_else(|| panic!("{name}: {latency}")))
        .collect();
    assert!(values.is_sorted() && values[0] > 0.0, "{latency}");
    assert!(latency["samples"].as_u64().unwrap() >= samples_min, "{latency}");
}

#[test]
fn three_brokers() {
    let options = ["--brokers", "3", "--partitions", "2", "--records", "2000", "--no-control"];
    let report = report("produce", &options);
    assert_eq!((&report["records"], &report["settings"]["replicas"]), (&2_000.into(), &3.into()));
}

#[test]
fn produce_synced() {
    let report = report(
        "produce",
        &["--records", "20000", "--producers", "3", "--record-size", "100", "--send-many", "50"],
    );
    assert_eq!(report["records"], 20_000);
    assert_eq!(report["settings"]["durability"], "synced");
    assert!(report["flushes"].as_f64().unwrap() >= 1.0, "{report}");
    assert!(report["fresh"].is_null(), "{report}");
    check_latency(&report["latency_us"], 10);
    assert_eq!(report["latency_us"], report["acknowledged_us"]);
    assert!(report["control"]["bytes_per_second"].as_f64().unwrap() > 0.0, "{report}");
}

#[test]
fn produce_replicated_is_compared_with_bare_loop() {
    let options = ["--records", "5000", "--durability", "replicated", "--batch-bytes", "16384"];
    let report = report("produce", &options);
    assert_eq!(report["control"]["what"], "the bare produce loop");
    assert_eq!(report["fresh"]["what"], "the bare produce loop into new memory");
    assert!(report["fresh"]["bytes_per_second"].as_f64().unwrap() > 0.0, "{report}");
}

#[test]
fn rate_is_kept_and_each_record_measured() {
    let options = ["--rate", "2000", "--duration", "500ms", "--no-control", "--spread", "record"];
    let report = report("produce", &options);
    assert_eq!(report["records"], 1_000, "{report}");
    assert_eq!(report["latency_us"]["samples"], 1_000, "{report}");
    check_latency(&report["latency_us"], 1_000);
    assert!(report["pauses_us"].is_null(), "{report}");
}

#[test]
#[ignore = "slow: runs real processes"]
fn rate_is_compared_with_pauses_of_cores() {
    let rate = ["--rate", "2000", "--duration", "300ms"];
    let produced = report("produce", &rate);
    check_pauses(&produced["pauses_us"]);
    assert!(produced["control"].is_null(), "{produced}");
    let folder = tempfile::tempdir().unwrap();
    let mut command = thalweg();
    command.args(["bench", "end-to-end", "--embedded", "--data-dir"]).arg(folder.path());
    let ran = run(command.args(rate), b"").good();
    for text in ["core p99", "core p99.9", "core max", "cores still"] {
        assert!(ran.stdout.contains(text), "{text:?} is missing: {ran:?}");
    }
}

#[test]
fn one_at_a_time_is_compared_with_echo() {
    let report = report("produce", &["--one-at-a-time", "--records", "300"]);
    check_latency(&report["latency_us"], 300);
    // Each record needs its own flush, because the next one is sent only after its acknowledgement.
    assert!(report["flushes"].as_f64().unwrap() >= 300.0, "{report}");
    assert_eq!(report["control"]["what"], "bare echo, each synced");
    assert!(report["pauses_us"].is_null(), "{report}");
    check_latency(&report["control"]["latency_us"], 1);
}

#[test]
#[ignore = "slow: runs real processes"]
fn consume_reads_and_verifies() {
    let options = ["--records", "20000", "--consumers", "2", "--payload", "half-random"];
    let mut options = options.to_vec();
    options.extend(["--compression", "lz4", "--verify"]);
    let report = report("consume", &options);
    assert_eq!(report["records"], 20_000);
    assert_eq!(
        (&report["verified"]["checked"], &report["is_intact"]),
        (&20_000.into(), &true.into())
    );
    assert_eq!(report["control"]["what"], "the loopback stream");
}

#[test]
#[ignore = "slow: runs real processes"]
fn consume_for_a_duration() {
    let options = ["--duration", "1s", "--record-size", "32KiB", "--no-control"];
    let report = report("consume", &options);
    assert!(report["records"].as_u64().unwrap() > 0, "{report}");
    assert!(report["seconds"].as_f64().unwrap() >= 1.0, "{report}");
}

#[test]
#[ignore = "slow: runs real processes"]
fn end_to_end() {
    let report = report("end-to-end", &["--records", "200", "--partitions", "2", "--verify"]);
    assert_eq!(report["records"], 200);
    check_latency(&report["arrived_us"], 200);
    check_latency(&report["acknowledged_us"], 200);
    assert_eq!(report["latency_us"], report["arrived_us"]);
    assert_eq!(report["is_intact"], true, "{report}");
}

#[test]
fn mixed() {
    let options = ["--records", "20000", "--producers", "2", "--consumers", "2", "--verify"];
    let report = report("mixed", &options);
    assert_eq!(report["records"], 20_000);
    assert!(report["read_records_per_second"].as_f64().unwrap() > 0.0, "{report}");
    check_latency(&report["arrived_us"], 10);
    // The records of the warm-up are verified, too.
    assert!(report["verified"]["checked"].as_u64().unwrap() >= 20_000, "{report}");
    assert_eq!(report["is_intact"], true, "{report}");
}

#[test]
fn running_broker_keeps_no_topic() {
    let folder = tempfile::tempdir().unwrap();
    let broker = thalweg_harness::Broker::start(&folder.path().join("data"));
    let base = ["bench", "produce", "--records", "1000", "--output", "json", "--no-control"];
    let without = broker.run(&base).good().json();
    assert!(without["broker_cpu_seconds_per_gb"].is_null() && without["flushes"].is_null());
    let with = broker.run(&[&base[..], &["--http", &broker.http]].concat()).good().json();
    assert!(with["broker_cpu_seconds_per_gb"].is_f64() && with["flushes"].is_f64(), "{with}");
    let topics = broker.run(&["topic", "list", "--output", "json"]).good().stdout;
    assert!(!topics.contains("bench"), "{topics}");
}

#[test]
fn table_has_result_and_control() {
    let folder = tempfile::tempdir().unwrap();
    let mut command = thalweg();
    command.args(["bench", "produce", "--embedded", "--records", "2000", "--data-dir"]);
    let ran = run(command.arg(folder.path()), b"").good();
    for text in ["records/s", "p99.9", "broker CPU", "s/GB", "control, without a broker: "] {
        assert!(ran.stdout.contains(text), "{text:?} is missing: {ran:?}");
    }
    let is_warned = ran.stderr.contains("this is a debug build");
    assert_eq!(is_warned, cfg!(debug_assertions), "{ran:?}");
}

#[test]
#[ignore = "slow: runs real processes"]
fn machine() {
    let measured = measured(&["machine"], ["20ms", "500ms", "5s"], &|measured| {
        let whats =
            ["copy memory", "page cache", "fdatasync", "loopback", "echo", "bare produce loop"];
        whats.iter().all(|what| has_happened(measured, what))
    });
    check_pauses(&measured["pauses_us"]);
    let first = measured["figures"][0].as_object().unwrap();
    assert_eq!(first["what"], "cores standing still", "{measured}");
}

/// Measures for the first of these times that is long enough: within a few milliseconds, a busy
/// machine may do nothing.
fn measured(args: &[&str], times: [&str; 3], is_enough: &dyn Fn(&Value) -> bool) -> Value {
    for (attempt, time) in times.iter().enumerate() {
        let folder = tempfile::tempdir().unwrap();
        let mut command = thalweg();
        command.arg("bench").args(args);
        command.args(["--duration", time, "--output", "json", "--data-dir"]).arg(folder.path());
        let measured = run(&mut command, b"").good().json();
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "files were left behind");
        if is_enough(&measured) {
            return measured;
        }
        assert!(attempt < 2, "{time} was not enough: {measured}");
    }
    unreachable!("the last attempt returned or failed");
}

/// The first figure whose name contains `what`.
fn figure<'a>(measured: &'a Value, what: &str) -> Option<&'a Value> {
    let mut figures = measured["figures"].as_array().unwrap().iter();
    figures.find(|it| it["what"].as_str().unwrap().contains(what))
}

/// Whether the figure exists and is not zero.
fn has_happened(measured: &Value, what: &str) -> bool {
    figure(measured, what).is_some_and(|it| it["value"].as_f64().unwrap() > 0.0)
}

#[test]
#[ignore = "slow: runs real processes"]
fn groups() {
    let whats = [
        "commits, one group of one member",
        "a commit, 3 groups of one member, p99",
        "flushes, 3 groups",
        "control: bare echo, each synced, p50",
        "heartbeats, 12 members in 3 groups",
        "until the first group of a new broker is stable",
        "until a group of 10 is stable",
        "longest gap of a kept partition, control",
        "longest gap of a kept partition, members come and go",
        "until all is loaded, 2000 offsets in 1 shard",
        "until all is loaded, 2000 offsets in 50 shards",
    ];
    let args = ["groups", "--groups", "3", "--members", "12", "--partitions", "4"];
    let args = [&args[..], &["--offsets", "2000"]].concat();
    let measured = measured(&args, ["400ms", "2s", "10s"], &|measured| {
        whats.iter().all(|what| has_happened(measured, what))
    });
    assert_eq!(measured["workload"], "groups");
    let figure =
        |what: &str| figure(&measured, what).unwrap_or_else(|| panic!("{what}: {measured}"));
    // Each commit of a single member needs its own flush.
    let commits = figure("commits, one group");
    let flushes = figure("flushes, one group");
    let commits = commits["value"].as_f64();
    let flushes = flushes["value"].as_f64();
    assert!(flushes.unwrap() >= commits.unwrap() * 0.9, "{measured}");
    // One record for each offset. Each of the two groups has a record for itself, its subscription
    // and its first run.
    assert_eq!(figure("records read, 2000 offsets in 1 shard")["value"], 2_006.0);
    assert_eq!(figure("until a group of 10")["aim"], 1.0);
}
