//! Checks the scrape file and the alerts with `promtool`. Every alert needs a test.

use std::fs;
use std::path::Path;
use std::process::Command;

use thalweg_harness::run;

use crate::queries::of_alerts;
use crate::{program, project};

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

#[test]
#[ignore = "needs Prometheus"]
fn every_alert_is_tested() {
    let folder = project().join("config/prometheus");
    let tests = fs::read_to_string(folder.join("alerts.test.yml")).unwrap();
    for (alert, _) in of_alerts() {
        for kind in ["is silent", "rings"] {
            assert!(
                tests.contains(&format!("- name: {alert} {kind}\n")),
                "alerts.test.yml has no test \"{alert} {kind}\""
            );
        }
    }
    let (code, said) = promtool(&folder, &["test", "rules", "alerts.test.yml"]);
    assert_eq!(code, 0, "{said}");
}

/// Shows that the tests of alerts can fail.
#[test]
#[ignore = "needs Prometheus"]
fn late_alert_fails_its_test() {
    let folder = tempfile::tempdir().unwrap();
    let read = |file| fs::read_to_string(project().join("config/prometheus").join(file)).unwrap();
    let alerts = read("alerts.yml")
        .replace("thalweg_task_panics_total > 0", "thalweg_task_panics_total > 1");
    fs::write(folder.path().join("alerts.yml"), alerts).unwrap();
    // The tests of the other alerts take a minute, and `every_alert_is_tested` runs them.
    let (tests, start) = (read("alerts.test.yml"), "  - name: ");
    let mut parts = tests.split(start);
    let heading = parts.next().unwrap();
    let test = parts.find(|test| test.starts_with("ThalwegTaskPanicked rings")).unwrap();
    fs::write(folder.path().join("alerts.test.yml"), [heading, start, test].concat()).unwrap();
    let (code, said) = promtool(folder.path(), &["test", "rules", "alerts.test.yml"]);
    assert_ne!(code, 0, "{said}");
    assert!(said.contains("ThalwegTaskPanicked rings"), "{said}");
}
