//! Checks the scrape file and the alerts with `promtool`. Every alert needs a test.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::json;
use thalweg_harness::run;

use super::queries::of_alerts;
use super::{program, project};

/// Runs `promtool` in a folder; returns its exit code and output.
fn promtool(folder: &Path, args: &[&str]) -> (i32, String) {
    let tool = program("promtool");
    let ran = run(Command::new(tool).args(args).current_dir(folder), b"");
    (ran.code, format!("{}{}", ran.stdout, ran.stderr))
}

#[test]
#[ignore = "needs Prometheus"]
fn scrape_file_and_alerts_are_valid() {
    let folder = project().join("config/prometheus");
    let (code, said) = promtool(&folder, &["check", "config", "prometheus.yml"]);
    assert_eq!(code, 0, "{said}");
    assert!(said.contains(&format!("{} rules found", of_alerts().len())), "{said}");
}

/// Runs the tests of one alert against its rule in `alerts`. With all rules, every test would
/// evaluate all of them for each minute, which takes a minute in total.
fn test_alert(alerts: &str, alert: &str) -> (i32, String) {
    let rule_start = "      - alert: ";
    let is_rule = |rule: &&str| rule.lines().next() == Some(alert);
    let rule = alerts.split(rule_start).find(is_rule).unwrap();
    let rule = rule.split("\n  - name: ").next().unwrap();
    let rules = format!("groups:\n  - name: thalweg\n    rules:\n{rule_start}{rule}\n");

    let all_tests = read("alerts.test.yml");
    let test_start = "\n  - name: ";
    let mut parts = all_tests.split(test_start);
    let mut tests = vec![parts.next().unwrap()];
    tests.extend(parts.filter(|test| test.split(' ').next() == Some(alert)));

    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("alerts.yml"), rules).unwrap();
    fs::write(folder.path().join("alerts.test.yml"), tests.join(test_start)).unwrap();
    promtool(folder.path(), &["test", "rules", "alerts.test.yml"])
}

fn read(file: &str) -> String {
    fs::read_to_string(project().join("config/prometheus").join(file)).unwrap()
}

#[test]
#[ignore = "needs Prometheus"]
fn every_alert_is_tested() {
    let alerts = read("alerts.yml");
    let tests = read("alerts.test.yml");
    let names: Vec<String> = of_alerts().into_iter().map(|(alert, _)| alert).collect();
    for test in tests.lines().filter_map(|line| line.strip_prefix("  - name: ")) {
        let is_run = names.iter().any(|alert| test.starts_with(&format!("{alert} ")));
        assert!(is_run, "begin the name of the test {test:?} with its alert");
    }
    for alert in names {
        for kind in ["is silent", "rings"] {
            assert!(
                tests.contains(&format!("- name: {alert} {kind}\n")),
                "alerts.test.yml has no test \"{alert} {kind}\""
            );
        }
        let (code, said) = test_alert(&alerts, &alert);
        assert_eq!(code, 0, "{said}");
    }
}

/// Shows that the tests of alerts can fail.
#[test]
#[ignore = "needs Prometheus"]
fn late_alert_fails_its_test() {
    let alerts = read("alerts.yml")
        .replace("thalweg_task_panics_total > 0", "thalweg_task_panics_total > 1");
    let (code, said) = test_alert(&alerts, "ThalwegTaskPanicked");
    assert_ne!(code, 0, "{said}");
    assert!(said.contains("ThalwegTaskPanicked rings"), "{said}");
}

/// Demands that only this alert fires, and once, after an hour in which three brokers have these
/// metrics, with their labels and values.
fn assert_only_alert(series: &[(&str, &str, &str)], alert: &str) {
    let input = |broker| {
        series.iter().map(move |(metric, labels, values)| {
            // Only one disk has the stop, which halts the growth on all.
            let values = if *metric == "space_stops" && broker > 1 { "0x60" } else { values };
            let series = format!("thalweg_{metric}{{job='thalweg',instance='{broker}',{labels}}}");
            json!({ "series": series, "values": values })
        })
    };
    let expected = format!("{{alertname='{alert}'}}");
    let test = json!({
        "interval": "1m",
        "input_series": (1..=3).flat_map(input).collect::<Vec<_>>(),
        "promql_expr_test": [{
            "expr": "count by (alertname) (ALERTS{alertstate='firing'})",
            "eval_time": "1h",
            "exp_samples": [{ "labels": expected, "value": 1 }],
        }],
    });
    let folder = tempfile::tempdir().unwrap();
    let file = json!({ "rule_files": ["alerts.yml"], "tests": [test] });
    fs::write(folder.path().join("alerts.yml"), read("alerts.yml")).unwrap();
    fs::write(folder.path().join("test.yml"), file.to_string()).unwrap();
    let (code, said) = promtool(folder.path(), &["test", "rules", "test.yml"]);
    assert_eq!(code, 0, "{said}");
}

#[test]
#[ignore = "needs Prometheus"]
fn one_stop_raises_one_alert() {
    const DISK: &str = "directory='/data'";
    let stop = [
        ("space_stops", DISK, "1x60"),
        ("requests_total", "request='Produce'", "0+100x60"),
        ("request_errors_total", "request='Produce',code='StorageFull'", "0+90x60"),
    ];
    let flood = [
        ("log_directory_size_bytes", DISK, "100x60"),
        ("log_directory_free_bytes", DISK, "8x60"),
        ("log_directory_free_min_bytes", DISK, "1x60"),
        ("log_directory_full_in_seconds", DISK, "600x60"),
        ("balancer_blocked_moves", "", "1x60"),
    ];
    let limit = [("space_limit_ratio", "directory='/data',pattern='a.*'", "1.01x60")];
    assert_only_alert(&[&stop[..], &flood].concat(), "ThalwegTopicStopped");
    assert_only_alert(&[&stop[..], &limit].concat(), "ThalwegTopicStopped");
}
