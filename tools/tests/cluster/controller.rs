//! The controller is killed or stopped, and the voters elect the next one.

use thalweg_client::Admin;
use thalweg_harness::until_async;

use super::brokers::{Cluster, in_sync, place, voters};
use super::stored::check;
use super::workload::{TOPICS, create_topics, start_load};

/// Waits until another broker is the controller.
async fn replaced(admin: &Admin, former: usize) {
    until_async("another broker is the controller", async || {
        admin.describe_cluster().await.is_ok_and(|cluster| place(cluster.controller) != former)
    })
    .await;
}

/// Ends one controller after the other. Each time the others go on, and the broker returns.
async fn writes_go_on(end: impl Fn(&mut Cluster, usize)) {
    let mut cluster = Cluster::start(&[]);
    let client = cluster.client();
    let admin = client.admin();
    voters(&admin).await;
    create_topics(&client, &TOPICS).await;
    let load = start_load(&client, &TOPICS).await;
    for _ in 0..2 {
        for topic in TOPICS {
            in_sync(&admin, topic).await;
        }
        load.goes_on().await;
        let controller = place(admin.describe_cluster().await.unwrap().controller);
        end(&mut cluster, controller);
        load.goes_on().await;
        replaced(&admin, controller).await;
        cluster.start_one(controller);
        voters(&admin).await;
    }
    check(&client, &load.finish().await.journal).await;
    cluster.stop();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn killed_controller_is_replaced() {
    writes_go_on(Cluster::kill).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn stopped_controller_is_replaced() {
    writes_go_on(Cluster::stop_one).await;
}
