//! A broker that is removed while the network isolates it stops when it reaches the others again.

use thalweg_harness::until;

use super::brokers::{Cluster, in_sync};

const REMOVED: usize = 2;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn removed_broker_stops_when_it_is_back() {
    let mut cluster = Cluster::start(&[]);
    cluster.run(&["topic", "create", "events", "-p", "1"]).good();
    in_sync(&cluster.client().admin(), "events").await;
    let remove = ["cluster", "remove", "3"];
    cluster.run(&remove).failed(1, &["broker 3 is live", "stop it first"]);

    cluster.isolate(REMOVED);
    let removed = until("broker 3 is removed", || {
        Some(cluster.broker(0).run(&remove)).filter(|ran| ran.code == 0)
    })
    .await;
    assert!(removed.stdout.contains("1 replica without another broker"), "{removed:?}");
    cluster.block(&[]);
    let broker = cluster.broker(REMOVED);
    broker.log_until("broker 3 was removed from this cluster");
    assert_eq!(broker.stop_after_signal(), 1);

    let status = cluster.broker(0).run(&["cluster", "status"]).good().stdout;
    assert!(!status.contains("fenced"), "{status}");
    for place in [1, 0] {
        assert_eq!(cluster.broker(place).stop(), 0);
    }
}
