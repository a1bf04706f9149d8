//! The examples of the manual's pages for developers, which assume a running broker.

use super::one_broker::run;
use super::script::Shell;
use super::step::{Step, tour};

/// Runs the tour through these pages on a new broker.
fn check(name: &str, pages: &[&str]) {
    let documented: Vec<Step> = pages.iter().flat_map(|page| tour(page, name)).collect();
    // Success alone proves little: `curl` also succeeds with an error response.
    for Step { command, shown } in &documented {
        let prints = command.contains("curl ") || command.contains("thalweg ");
        assert!(!prints || !shown.is_empty(), "{command} shows nothing");
    }
    let mut steps = vec![Step::new("thalweg serve &"), Step::new("announced broker.log")];
    steps.extend(documented);
    steps.push(Step::new("kill %1; wait"));
    run(&mut Shell::new(&[]), &steps);
}

#[test]
#[ignore = "slow: runs real processes"]
fn every_line_for_queues_works() {
    check("queues", &["docs/develop/queues.md", "docs/develop/queue-tasks.md"]);
}

#[test]
fn every_line_for_the_command_line_works() {
    check("command-line", &["docs/develop/command-line.md"]);
}

#[test]
fn every_line_for_schemas_works() {
    let pages = [
        "docs/develop/schemas.md",
        "docs/develop/schema-publishing.md",
        "docs/reference/registry-api.md",
    ];
    check("schemas", &pages);
}

#[test]
fn every_line_for_validation_works() {
    check("validation", &["docs/develop/schema-validation.md"]);
}

#[test]
fn every_line_for_finding_records_works() {
    check("finding", &["docs/develop/finding-records.md"]);
}

#[test]
fn every_line_for_erasing_records_works() {
    check("erasing", &["docs/operating/erasing.md"]);
}

#[test]
fn every_line_for_exporting_records_works() {
    check("exporting", &["docs/develop/exporting.md"]);
}

#[test]
#[ignore = "slow: runs real processes"]
fn every_line_for_the_http_api_works() {
    check("http", &["docs/develop/http-api.md"]);
}
