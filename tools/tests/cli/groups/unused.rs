//! Topics that a group has left, and groups that nobody uses: their lag, their series, and
//! `thalweg group prune`.

use serde_json::Value;
use tempfile::TempDir;
use thalweg_harness::ask::describe;
use thalweg_harness::member::MemberProcess;
#[cfg(target_os = "linux")]
use thalweg_harness::shim::Shim;
use thalweg_harness::{Broker, Ran};

const LAG: &str = "thalweg_group_lag_records";

const SETTINGS: [&str; 3] = [
    "groups.lag_interval_ms=50",
    "metrics.group_series_max=2",
    "metrics.group_partition_series_max=2",
];

/// A broker with series for two groups, and with one record in each of `v1` and `v2`.
fn broker() -> (TempDir, Broker) {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start_set(&folder.path().join("data"), &SETTINGS, &[]);
    for topic in ["v1", "v2"] {
        broker.run(&["topic", "create", topic, "-p", "1"]).good();
        broker.run_with(&["produce", topic], b"record\n").good();
    }
    (folder, broker)
}

fn run(broker: &Broker, line: &str) -> Ran {
    broker.run(&line.split(' ').collect::<Vec<_>>())
}

/// Creates a group without members, which has a lag in `v1`.
fn create_group(broker: &Broker, group: &str) {
    run(broker, &format!("group reset {group} --topic v1 --to-earliest --execute")).good();
}

fn start_member(broker: &Broker, group: &str) -> MemberProcess {
    let member = MemberProcess::start(broker, "v2", group, &["--session-timeout", "10min"]);
    member.wait_for("its record", |output| !output.out.is_empty());
    member
}

fn names(groups: &Value) -> Vec<&str> {
    groups.as_array().unwrap().iter().map(|group| group["group"].as_str().unwrap()).collect()
}

#[test]
fn former_topic_is_shown_but_is_no_lag() {
    let (folder, mut first) = broker();
    create_group(&first, "app");
    run(&first, "topic delete-records v1 --before 1").good();
    first.run_with(&["produce", "v1"], b"unread\n").good();
    assert_eq!(describe(&first, "app")["status"], "records-deleted");
    run(&first, "consume v2 --group app").good();
    first.stop();
    let broker = Broker::start_set(&folder.path().join("data"), &SETTINGS, &[]);

    let described = describe(&broker, "app");
    let listed = run(&broker, "group list --output json").good().json();
    for group in [&described, &listed[0]] {
        assert_eq!(group["status"], "caught-up", "{group}");
        assert_eq!(group["lag_records"], 0);
    }
    assert_eq!(described["partitions"][0]["is_former"], true);
    assert_eq!(described["partitions"][0]["deleted_records"], 1);
    assert_eq!(described["partitions"][1]["is_former"], false);
    assert!(run(&broker, "group describe app").good().stdout.contains("The lag leaves out v1"));
    assert!(run(&broker, "group describe app --export -").good().stdout.contains("v1,0,0"));
    broker.metrics_until("only v2 has a lag", |now| now.by_label(LAG, "topic").keys().eq(["v2"]));
}

#[test]
fn live_group_takes_the_series_of_an_unused_group() {
    let (_folder, broker) = broker();
    create_group(&broker, "a");
    create_group(&broker, "b");
    broker.metrics_until("all series are taken", |now| now.by_label(LAG, "group").len() == 2);
    let _member = start_member(&broker, "live");
    broker.metrics_until("the live group has series", |now| {
        let series = [LAG, "thalweg_group_members"].map(|name| now.by_label(name, "group"));
        series.iter().all(|groups| groups.len() == 2 && groups.contains_key("live"))
    });
}

#[test]
fn prune_deletes_only_the_selected_unused_groups() {
    let (_folder, broker) = broker();
    for group in ["other", "test-1", "test-2"] {
        create_group(&broker, group);
    }
    run(&broker, "queue create test-queue --topic v1").good();
    let _member = start_member(&broker, "test-live");
    let prune = |options: &str| run(&broker, &format!("group prune --output json {options}"));

    prune("--yes").failed(2, &["--prefix", "--unused-for"]);
    let today = prune("--prefix test- --yes").good().json();
    assert!(names(&today["groups"]).is_empty(), "all were used today");
    prune("--unused-for 0").failed(2, &["--yes"]);
    for (option, is_deleted) in [("--dry-run", false), ("--yes", true)] {
        let result = prune(&format!("--prefix test- --unused-for 0 {option}")).good().json();
        assert_eq!(names(&result["groups"]), ["test-1", "test-2"]);
        assert_eq!(result["groups"][0]["deleted"], is_deleted);
    }
    let listed = run(&broker, "group list --output json").good().json();
    assert_eq!(names(&listed), ["other", "test-live", "test-queue"]);
}

#[test]
#[cfg(target_os = "linux")]
fn long_unused_group_keeps_its_offsets_but_leaves_the_lists() {
    let folder = tempfile::tempdir().unwrap();
    let shim = Shim::build();
    let variables = shim.variables();
    let variables: Vec<_> = variables.iter().map(|(name, value)| (*name, value.as_str())).collect();
    // With one shard, a single cleaning judges all groups.
    let settings = [
        "groups.offsets_partitions=1",
        "groups.cleanup_interval_ms=50ms",
        "groups.lag_interval_ms=50",
        "groups.offsets_retention_overrides=brief=1d",
    ];
    let broker = Broker::start_set(&folder.path().join("data"), &settings, &variables);
    run(&broker, "topic create v1 -p 1 -c retention.ms=-1").good();
    broker.run_with(&["produce", "v1"], b"record\n").good();
    create_group(&broker, "brief");
    create_group(&broker, "monthly");
    broker.metrics_until("both have series", |now| now.by_label(LAG, "group").len() == 2);

    shim.shift_clock(9 * 24 * 3600);
    broker.log_until("thalweg cluster resume-expiry 1");
    run(&broker, "cluster resume-expiry 1").good();
    broker.log_until("unused offsets have expired");
    create_group(&broker, "daily");
    broker.metrics_until("only the new group has series", |now| {
        let series = [LAG, "thalweg_group_members"].map(|name| now.by_label(name, "group"));
        series.iter().all(|groups| groups.keys().eq(["daily"]))
    });
    let listed = run(&broker, "group list --output json").good();
    assert_eq!(names(&listed.json()), ["daily"]);
    assert!(run(&broker, "group list").good().stderr.contains("leaves out 1 group"));
    let all = run(&broker, "group list --all --output json").good().json();
    assert_eq!(names(&all), ["daily", "monthly"]);
    for (path, expected) in [("/v1/groups", listed.json()), ("/v1/groups?all=true", all)] {
        let (_, body) = broker.get(path);
        assert_eq!(names(&serde_json::from_str(&body).unwrap()), names(&expected));
    }
    assert_eq!(describe(&broker, "monthly")["lag_records"], 1);
}

#[test]
fn description_claims_only_what_the_offsets_show() {
    let (_folder, broker) = broker();
    run(&broker, "group reset app --topic v1 --to-latest --execute").good();
    let skipped = run(&broker, "group describe app").good().stdout;
    assert!(skipped.contains("The group has committed up to the end of the log"), "{skipped}");

    run(&broker, "consume v2 --group billing").good();
    run(&broker, "topic delete v2 --purge --yes").good();
    run(&broker, "topic create v2 -p 1").good();
    broker.run_with(&["produce", "v2"], b"one\ntwo\n").good();
    let replaced = describe(&broker, "billing");
    assert_eq!(replaced["status"], "no-members", "{replaced}");
    assert_eq!(replaced["lag_records"], 2);
    assert_eq!(replaced["diagnosis"], "The group is behind, because it has no members");
}

/// The CPU time in nanoseconds of each of the broker's threads with this name.
#[cfg(target_os = "linux")]
fn thread_times(broker: &Broker, name: &str) -> Vec<u64> {
    let threads = std::fs::read_dir(format!("/proc/{}/task", broker.pid())).unwrap();
    let time = |thread: std::fs::DirEntry| {
        let read = |file| std::fs::read_to_string(thread.path().join(file)).ok();
        read("comm").filter(|found| found.trim_end() == name)?;
        read("schedstat")?.split(' ').next()?.parse().ok()
    };
    threads.flatten().filter_map(time).collect()
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "slow: takes seconds"]
fn offsets_cost_the_control_thread_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let settings = ["worker_threads=12", "groups.lag_interval_ms=100"];
    let broker = Broker::start_set(&folder.path().join("data"), &settings, &[]);
    assert!(thread_times(&broker, "data").len() >= 12);
    assert!(thread_times(&broker, "coordinator").len() >= 3);
    run(&broker, "topic create v1 -p 300").good();
    for number in 0..20 {
        create_group(&broker, &format!("pod-{number}"));
    }
    let spent = |name| thread_times(&broker, name).iter().sum::<u64>();
    let before = ["control", "coordinator"].map(spent);
    for _ in 0..3 {
        assert_eq!(names(&run(&broker, "group list --output json").good().json()).len(), 20);
    }
    let control = spent("control").saturating_sub(before[0]);
    let coordinator = spent("coordinator").saturating_sub(before[1]);
    assert!(control < coordinator / 4, "{control} ns against {coordinator}");
}
