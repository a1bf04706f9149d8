//! Commands return the same description of the cluster through each of three brokers, and name
//! problems.

use thalweg_harness::until;

use super::brokers::{BROKERS, CONTROLLER, Cluster, folder_of, in_sync};

const LINES: usize = 100;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn every_broker_shows_lag_and_problems() {
    // With a single voter, no other broker can become the controller.
    let mut cluster = Cluster::start(&["voters=1@127.0.0.1:9092"]);
    let created = cluster.run(&["topic", "create", "events", "-p", "3"]).good().stdout;
    assert!(created.contains("on 3 brokers: acks=all needs 2 of them in sync"), "{created}");
    in_sync(&cluster.client().admin(), "events").await;

    let lines: Vec<String> = (0..LINES).map(|key| format!("{{\"key\":\"{key}\"}}\n")).collect();
    let lines = lines.concat();
    let produce = ["produce", "events", "--key-field", "key"];
    cluster.broker(0).run_with(&produce, lines.as_bytes()).good();
    cluster.run(&["consume", "events", "--group", "g", "--from", "beginning"]).good();
    cluster.broker(0).run_with(&produce, lines.as_bytes()).good();
    // The coordinator leads only one of the three partitions, so it has to ask other leaders for
    // the log ends.
    for place in 0..BROKERS {
        let describe = ["group", "describe", "g", "--output", "json"];
        let described = cluster.broker(place).run(&describe).good().json();
        assert_eq!(described["lag_records"], LINES, "{described}");
    }
    let missing = ["cluster", "elect", "events:0", "--leader", "9"];
    cluster.run(&missing).failed(1, &["broker 9 has no replica; replicas are on "]);

    cluster.kill(CONTROLLER);
    let status = cluster.run(&["cluster", "status"]).good().stdout;
    assert!(status.starts_with("controller 1 DOES NOT ANSWER"), "{status}");
    let strays = cluster.run(&["cluster", "stray"]).good().stderr;
    assert!(strays.contains("no answer from broker 1"), "{strays}");
    let named = ["the controller, broker 1 at ", "does not answer", "start it again"];
    cluster.run(&["topic", "create", "late", "--timeout", "2s"]).failed(1, &named);
    let through_another = ["topic", "create", "late", "--timeout", "5s"];
    let waiting = cluster.broker(1).run(&through_another).failed(1, &named);
    assert!(waiting.stderr.contains(" s: the controller, broker 1 at "), "{waiting:?}");
    cluster.start_one(CONTROLLER);
    cluster.stop();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn lost_replica_is_named_until_it_is_rebuilt() {
    const LOST: usize = 2;
    let mut cluster = Cluster::start(&[]);
    let admin = cluster.client().admin();
    cluster.run(&["topic", "create", "events", "-p", "1"]).good();
    in_sync(&admin, "events").await;
    cluster.broker(0).run_with(&["produce", "events"], b"kept\n").good();
    cluster.stop_one(LOST);
    std::fs::remove_dir_all(folder_of(cluster.data(LOST), "events")).unwrap();
    cluster.run(&["cluster", "rebuild", "3", "--timeout", "1s"]).failed(1, &["start"]);
    cluster.start_one(LOST);

    let status = || cluster.run(&["cluster", "status"]).good().stdout;
    let named = until("the replica is named", || {
        Some(status()).filter(|it| it.contains("1 replica offline on broker 3: events:0"))
    })
    .await;
    assert!(named.contains("`thalweg cluster rebuild 3`"), "{named}");
    assert!(!named.contains("joining the ISR"), "{named}");
    let status = cluster.run(&["cluster", "status", "--output", "json"]).good().json();
    assert_eq!(status["behind"][0]["offline_replicas"], 1, "{status}");

    let rebuilt = cluster.run(&["cluster", "rebuild", "3"]).good().stdout;
    assert_eq!(rebuilt, "broker 3 copies 1 replica\n");
    in_sync(&admin, "events").await;
    let status = cluster.run(&["cluster", "status"]).good().stdout;
    assert!(!status.contains("offline"), "{status}");
    cluster.stop();
}
