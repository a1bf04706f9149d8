//! One wrong clock of three deletes no record and no offset, whether it jumps or is wrong from the
//! start.

use thalweg_harness::{Broker, until};

use super::brokers::{Cluster, id, in_sync, lead, place, voters};
use super::sick::others;

const TOPIC: &str = "timed";
const MONTH: i64 = 30 * 24 * 3_600;

const SETTINGS: [&str; 3] = [
    "storage.retention_check_interval_ms=50ms",
    "groups.cleanup_interval_ms=50ms",
    "groups.offsets_partitions=1",
];

async fn await_pause(broker: &Broker, is_paused: bool) {
    let shown = || broker.metrics().sum("thalweg_expiry_paused", "") > 0.0;
    until("the metric shows the pause", || (shown() == is_paused).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn wrong_clock_of_the_controller_deletes_nothing() {
    let mut cluster = Cluster::start_with_shims(None, &SETTINGS);
    let admin = cluster.client().admin();
    voters(&admin).await;
    let victim = place(admin.describe_cluster().await.unwrap().controller);
    cluster.run(&["topic", "create", TOPIC, "--partitions", "1"]).good();
    cluster.broker(victim).run_with(&["produce", TOPIC], b"one\ntwo\n").good();
    let consume = ["consume", TOPIC, "--from", "beginning"];
    cluster.run(&[&consume[..], &["--group", "readers", "--count", "1"]].concat()).good();
    for restarts in [false, true] {
        if restarts {
            cluster.stop_one(victim);
            cluster.shim(victim).shift_clock(MONTH);
            cluster.start_one(victim);
        }
        for topic in [TOPIC, "__consumer_offsets"] {
            in_sync(&admin, topic).await;
            lead(&admin, &[topic], victim).await;
        }
        cluster.shim(victim).shift_clock(MONTH);
        await_pause(cluster.broker(victim), true).await;
        let refusal = admin.resume_expiry(id(victim)).await.unwrap_err().to_string();
        assert!(refusal.contains("from most other brokers' (it is ahead)"), "{refusal}");
        for other in others(victim) {
            assert!(!admin.resume_expiry(id(other)).await.unwrap(), "a right clock has paused");
        }
        assert_eq!(cluster.run(&consume).good().stdout, "one\ntwo\n");
        cluster.shim(victim).shift_clock(0);
        await_pause(cluster.broker(victim), false).await;
        let group = cluster.run(&["group", "describe", "readers", "--output", "json"]).good();
        assert_eq!(group.json()["partitions"][0]["committed"], 1);
    }
    // The control: a month that all clocks agree on expires the records.
    for broker in [victim].into_iter().chain(others(victim)) {
        cluster.shim(broker).shift_clock(MONTH);
    }
    until("the records expire", || cluster.run(&consume).stdout.is_empty().then_some(())).await;
}
