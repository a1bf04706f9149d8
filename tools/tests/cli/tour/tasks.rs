//! The commands in the manual's pages on scaling, replacing, upgrading, topics, groups, users and
//! teams.

use serde_json::{Value, json};

use super::one_broker;
use super::page::{Printed, ShellScript};
use super::script::Shell;
use super::step::{Step, root, tour};

const SCALING: &str = "docs/operating/scaling.md";

const STATUS: &str = "thalweg cluster status --output json";
const TOPICS: &str = "thalweg topic list --output json";
const EVENTS: &str = "thalweg topic describe events --output json";

/// One field of each element.
fn column(rows: &Value, field: &str) -> Vec<i64> {
    rows.as_array().unwrap().iter().map(|row| row[field].as_i64().unwrap()).collect()
}

/// Checks that exactly these brokers exist, and that each partition of `events` has three of them
/// in sync.
#[track_caller]
fn check_members(printed: &Printed, brokers: &[i64]) {
    assert_eq!(column(&printed.json(STATUS)["brokers"], "broker"), brokers, "{printed:#?}");
    for partition in printed.json(EVENTS)["partitions"].as_array().unwrap() {
        let isr: Vec<i64> = serde_json::from_value(partition["isr"].clone()).unwrap();
        assert!(isr.len() == 3 && isr.iter().all(|it| brokers.contains(it)), "{printed:#?}");
    }
}

/// Runs the script, and describes the cluster once it is at rest.
fn finish(mut script: ShellScript) -> Printed {
    for command in ["thalweg cluster moves --wait; eventually in_sync", STATUS, TOPICS, EVENTS] {
        script.add(command);
    }
    script.run()
}

#[test]
#[ignore = "slow: runs real processes"]
fn every_line_for_growing_works() {
    let mut script = ShellScript::with_brokers(1, "");
    script.add("thalweg topic create orders --replication-factor 1");
    script.add_page(SCALING, "growing", &["--join", "auto"]);
    let printed = finish(script);
    check_members(&printed, &[1, 2, 3, 4]);
    let factors = column(&printed.json(TOPICS), "replication_factor");
    assert!(factors.iter().all(|factor| *factor == 3), "{printed:#?}");
    let replicas = column(&printed.json(STATUS)["brokers"], "replicas");
    assert!(replicas.iter().max().unwrap() - replicas.iter().min().unwrap() <= 1, "{printed:#?}");
}

/// Both tours assume four brokers.
#[test]
#[ignore = "slow: runs real processes"]
fn every_line_for_moving_and_shrinking_works() {
    let mut script = ShellScript::with_brokers(4, "");
    script.add_page(SCALING, "balancer", &["cluster set", "--to 4,2,3", "--unpin"]);
    script.add_page(SCALING, "shrinking", &["drain 4", "remove 4"]);
    // Fails unless the exit code is 0.
    script.add_stop("wait $last_broker", 1);
    let printed = finish(script);
    let moved = printed.by("thalweg topic describe events");
    assert!(moved.contains("4,2,3") && moved.contains("pinned: events:0"), "{moved}");
    check_members(&printed, &[1, 2, 3]);
}

#[test]
#[ignore = "slow: runs real processes"]
fn every_line_for_replacing_works() {
    let page = "docs/operating/replacing.md";
    let mut script = ShellScript::with_brokers(3, "");
    script.add_stop("kill -9 %2; eventually online 2", 1);
    script.add_page(page, "new disk", &["--data-dir new-2"]);
    script.add("eventually voting");
    script.add_stop("kill -9 %3; eventually online 2", 1);
    script.add_page(page, "dead broker", &["remove 3"]);
    check_members(&finish(script), &[1, 2, 4]);
}

#[test]
#[ignore = "slow: runs real processes"]
fn every_line_for_upgrading_works() {
    let mut script = ShellScript::with_brokers(3, "--set initial_metadata_version=8");
    script.add_page(
        "docs/operating/upgrading.md",
        "upgrading",
        &["cluster upgrade", "share_disks=true"],
    );
    let printed = finish(script);
    assert_eq!(printed.json(STATUS)["metadata_version"], json!(9), "{printed:#?}");
    check_members(&printed, &[1, 2, 3]);
}

#[test]
#[ignore = "slow: runs real processes"]
fn every_line_for_topics_and_groups_works() {
    let mut script = ShellScript::with_brokers(1, "");
    script.add_page("docs/operating/topics.md", "topics", &["topic alter", "cluster set"]);
    script.add("thalweg group reset readers --topic events --to-latest --execute --timeout 1m");
    script.add_page("docs/operating/groups.md", "groups", &["--to-earliest", "--from-file"]);
    script.add("thalweg group describe readers --export after.csv");
    script.add("diff <(sort before.csv) <(sort after.csv)");
    script.run();
}

#[test]
#[ignore = "slow: runs real processes"]
fn every_line_for_undoing_works() {
    let mut script = ShellScript::with_brokers(1, "");
    script.add_page(
        "docs/operating/undo.md",
        "undo",
        &["trash restore", "--merge", "--displace", "purge"],
    );
    script.run();
}

/// Runs the steps as the admin of a secured broker, and returns what each has printed.
fn run_secured(tour: Vec<Step>) -> Vec<String> {
    let mut steps = vec![
        Step::new("unset THALWEG_BROKER; export THALWEG_CONTEXT=secure-local"),
        Step::new("thalweg serve --secure &"),
        Step::new("announced broker.log"),
    ];
    steps.extend(tour);
    steps.push(Step::new("kill %1; wait"));
    one_broker::run(&mut Shell::new(&[]), &steps)
}

#[test]
#[ignore = "slow: runs real processes"]
fn every_line_for_users_and_quotas_works() {
    run_secured(tour("docs/security/daily-tasks.md", "users"));
}

#[test]
#[ignore = "slow: runs real processes"]
fn every_line_for_the_log_level_works() {
    run_secured(tour("docs/operating/monitoring.md", "log level"));
}

/// Saves the first TOML block of a page as a file.
fn save_toml(page: &str, file: &str) -> Step {
    let text = std::fs::read_to_string(root().join(page)).unwrap();
    let (_, rest) = text.split_once("```toml\n").unwrap();
    let (toml, _) = rest.split_once("```").unwrap();
    Step::new(&format!("cat > {file} <<'END'\n{toml}END\ntest -s {file}"))
}

#[test]
#[ignore = "slow: runs real processes"]
fn every_line_for_sharing_a_cluster_works() {
    let page = "docs/operating/sharing.md";
    let mut steps = vec![
        save_toml("docs/operating/declaring.md", "cluster.toml"),
        Step::new("thalweg user add billing && thalweg topic apply cluster.toml --yes"),
        save_toml(page, "team-a.toml"),
    ];
    steps.extend(tour(page, "sharing"));
    let printed = run_secured(steps).concat();
    assert!(printed.contains("team-a.clicks"), "{printed}");
}
