//! The metadata version rises on request, or after `upgrade_delay_ms`. These tests need no earlier
//! release.

use thalweg_harness::{Broker, until};

use super::{NEW_VERSION, OLD_VERSION, STATUS, UPGRADE, version};
use crate::cluster::brokers::{BROKERS, Cluster, voters};

const OLD_CLUSTER: &str = "initial_metadata_version=8";

#[tokio::test]
async fn version_rises_after_the_delay() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    for setting in [OLD_CLUSTER, "upgrade_delay_ms=never"] {
        let mut broker = Broker::start_set(&data, &[setting], &[]);
        broker.run(&["topic", "create", "events", "--if-not-exists"]).good();
        assert_eq!(version(broker.run(STATUS)), OLD_VERSION);
        let status = broker.run(&["cluster", "status"]).good().stdout;
        assert!(
            status.contains("can be downgraded") && status.contains(env!("RELEASE")),
            "{status}"
        );
        assert_eq!(broker.stop(), 0);
    }
    let broker = Broker::start_set(&data, &["upgrade_delay_ms=500ms"], &[]);
    until("the version is raised", || version(broker.run(STATUS)) == NEW_VERSION).await;
    broker.log_until("raised the metadata version");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn version_rises_on_request_while_all_brokers_run() {
    let mut cluster = Cluster::start(&[OLD_CLUSTER]);
    let admin = cluster.client().admin();
    voters(&admin).await;
    cluster.stop_one(2);
    cluster.run(UPGRADE).failed(1, &["broker 3 is fenced or stopping"]);
    cluster.start_one(2);
    let dry_run = [UPGRADE, &["--dry-run"]].concat();
    until("the version can be raised", || cluster.run(&dry_run).code == 0).await;
    assert_eq!(version(cluster.run(STATUS)), OLD_VERSION);

    // The command may reach a broker whose metadata does not show the third broker's return yet.
    let raise = || Some(cluster.run(UPGRADE)).filter(|ran| ran.code == 0);
    let raised = until("the version is raised", raise).await;
    assert!(raised.stdout.starts_with("raised the metadata version from 8"), "{raised:?}");
    for place in 0..BROKERS {
        let broker = cluster.broker(place);
        until("each broker knows", || version(broker.run(STATUS)) == NEW_VERSION).await;
    }
    assert!(cluster.run(UPGRADE).good().stdout.contains("already"));
}
