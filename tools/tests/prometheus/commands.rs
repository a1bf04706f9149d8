//! The commands in the texts of alerts can be run as they are written.

use std::collections::BTreeSet;
use std::fs;

use thalweg_harness::Broker;

use super::project;

/// Replaces each template, such as `{{ $labels.group }}`, and each placeholder with a value.
fn filled(command: &str) -> String {
    let mut parts = command.split("{{");
    let start = parts.next().unwrap().to_owned();
    let text =
        parts.fold(start, |text, part| format!("{text}name{}", part.split_once("}}").unwrap().1));
    text.replace("BROKER", "1").replace("TIME", "1min")
}

#[test]
#[ignore = "slow: runs a dozen commands"]
fn commands_in_alerts_have_all_their_arguments() {
    let alerts = fs::read_to_string(project().join("config/prometheus/alerts.yml")).unwrap();
    let quoted = alerts.split('`').filter_map(|text| text.strip_prefix("thalweg "));
    let commands: BTreeSet<_> = quoted.map(filled).collect();
    assert!(commands.contains("group describe name"), "{commands:?}");

    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start_set(&folder.path().join("data"), &[], &[]);
    let is_misspelt = |command: &str| {
        let ran = broker.run(&command.split(' ').collect::<Vec<_>>());
        ran.stderr.contains("For more information, try '--help'")
    };
    assert!(is_misspelt("group describe"));
    for command in commands {
        assert!(!is_misspelt(&command), "{command}");
    }
}
