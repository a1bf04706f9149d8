//! The table of alerts in `docs/operating/alerts.md` is complete.

use std::fs;

use super::project;
use super::queries::of_alerts;

#[test]
fn every_alert_is_in_the_table() {
    let text = fs::read_to_string(project().join("docs/operating/alerts.md")).unwrap();
    let row = |line: &str| Some(line.strip_prefix("| `Thalweg")?.split_once('`')?.0.to_owned());
    let mut rows: Vec<_> = text.lines().filter_map(row).collect();
    let mut alerts: Vec<_> = of_alerts()
        .iter()
        .map(|(name, _)| name.strip_prefix("Thalweg").unwrap().to_owned())
        .collect();
    rows.sort();
    alerts.sort();
    assert_eq!(rows, alerts);
}
