//! Commands announce a placement that would not survive the loss of a rack, the check and a metric
//! report it, and the remedies end it.

use std::path::Path;

use thalweg_harness::{Broker, Ran, until};

const SURVIVES: &str = "the cluster is healthy\nit survives the loss of any one rack: a, b, c\n";

fn start(folder: &Path, number: usize, rack: Option<&str>, first: Option<&Broker>) -> Broker {
    let join = first.map(|first| format!("join={}", first.address));
    let rack = rack.map(|rack| format!("rack={rack}"));
    // A busy machine must not put brokers into quarantine.
    let settings = ["initial_balance=on", "quarantine_ms=0"].into_iter();
    let settings: Vec<&str> = settings.chain(join.as_deref()).chain(rack.as_deref()).collect();
    Broker::start_set(&folder.join(format!("broker-{number}")), &settings, &[])
}

fn run(broker: &Broker, line: &str) -> Ran {
    broker.run(&line.split(' ').chain(["--timeout", "1m"]).collect::<Vec<_>>())
}

async fn until_check_says(broker: &Broker, text: &str) {
    let says = || run(broker, "cluster check").stdout.contains(text);
    until(&format!("the check says {text:?}"), says).await;
}

async fn until_metric_is(broker: &Broker, name: &str, value: f64) {
    let has_value = || broker.metrics().get(name) == Some(value);
    until(&format!("{name} is {value}"), has_value).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn placement_that_needs_one_rack_is_announced() {
    let folder = tempfile::tempdir().unwrap();
    let first = start(folder.path(), 1, Some("a"), None);
    let join = |(number, rack)| start(folder.path(), number, Some(rack), Some(&first));
    let _others = [(2, "b"), (3, "c"), (4, "a")].map(join);
    until_check_says(&first, SURVIVES).await;
    run(&first, "topic create orders -p 1 --replication-factor 3").good();

    assert_eq!(run(&first, "cluster move orders --to 4,2,3 --dry-run").good().stderr, "");
    let loss = "the loss of rack a would stop writes to";
    for option in ["--dry-run", "--wait"] {
        let moved = run(&first, &format!("cluster move orders --to 4,1,2 {option}")).good();
        assert!(
            moved.stderr.contains(&format!("{loss} 1 partition: orders:0")),
            "{}",
            moved.stderr
        );
    }
    let remedy = "cluster move orders --unpin";
    until_check_says(&first, &format!("{loss} orders:0")).await;
    until_check_says(&first, remedy).await;
    until_metric_is(&first, "thalweg_vital_racks", 1.0).await;
    run(&first, remedy).good();
    until_check_says(&first, SURVIVES).await;
    until_metric_is(&first, "thalweg_vital_racks", 0.0).await;

    assert_eq!(run(&first, "cluster drain 4 --dry-run").good().stderr, "");
    let drained = run(&first, "cluster drain 3 --dry-run").good().stderr;
    assert!(drained.contains(&format!("after this drain, {loss} 1 partition")), "{drained}");

    let lowered = run(&first, "topic alter orders --replication-factor 2 --yes").good().stderr;
    let remedy = "topic alter orders --config min.insync.replicas=1";
    assert!(lowered.contains(remedy), "{lowered}");
    until_check_says(&first, "min.insync.replicas asks for all replicas").await;
    run(&first, remedy).good();
    until_check_says(&first, SURVIVES).await;

    let _without_rack = start(folder.path(), 5, None, Some(&first));
    until_check_says(&first, "broker 5 has no rack").await;
    until_metric_is(&first, "thalweg_brokers_without_rack", 1.0).await;
}
