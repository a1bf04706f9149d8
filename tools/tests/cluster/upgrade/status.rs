//! The commands of this build describe a cluster of the earlier release.

use thalweg_harness::until;

use super::old_program;
use crate::cluster::brokers::{Cluster, folder_of, in_sync, voters};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the earlier release"]
async fn status_describes_the_previous_release() {
    let mut cluster = Cluster::start_release(&old_program());
    let admin = cluster.client().admin();
    voters(&admin).await;
    cluster.run(&["topic", "create", "lonely", "-p", "1", "--replication-factor", "1"]).good();
    let status = cluster.run(&["cluster", "status"]).good().stdout;
    assert!(status.contains("would be lost with its disk: lonely"), "{status}");

    cluster.run(&["topic", "create", "events", "-p", "1"]).good();
    in_sync(&admin, "events").await;
    cluster.broker(0).run_with(&["produce", "events"], b"kept\n").good();
    cluster.stop_one(2);
    std::fs::remove_dir_all(folder_of(cluster.data(2), "events")).unwrap();
    cluster.start_one(2);
    until("the status names the replica", || {
        let status = cluster.run(&["cluster", "status"]).stdout;
        let is_named = status.contains("1 replica offline on broker 3: events:0");
        if is_named { Ok(()) } else { Err(status) }
    })
    .await;
}
