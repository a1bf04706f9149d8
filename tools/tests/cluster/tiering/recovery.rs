//! After a loss of metadata, the store returns what the remaining broker has never seen.

use thalweg_client::admin::AttachRemote;
use thalweg_harness::{run, thalweg, until_async};

use super::bucket::Bucket;
use super::topic::{NAME, TieredTestTopic, verify};
use crate::cluster::brokers::{id, in_sync, voters};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn outdated_broker_recovers_the_history_from_the_store() {
    let bucket = Bucket::start();
    let mut cluster = bucket.start_cluster();
    voters(&cluster.client().admin()).await;
    let topic = TieredTestTopic::create(&cluster.addresses(), 3).await;
    topic.set(&[("min.insync.replicas", "1")]).await;
    in_sync(&topic.admin, NAME).await;
    topic.archive(0..300).await;
    cluster.stop_one(0);
    topic.archive(300..600).await;
    cluster.kill(1);
    cluster.kill(2);

    let recover = ["cluster", "recover", "--unsafe-alone", "--yes", "--data-dir"];
    run(thalweg().args(recover).arg(cluster.data(0)), b"").good();
    let objects = bucket.objects();
    cluster.start_one(0);
    let topic = TieredTestTopic::at(&cluster.address(0));
    let admin = &topic.admin;
    for lost in [id(1), id(2)] {
        let remove = async || admin.remove_broker(lost, true).await;
        assert!(until_async("a lost broker is removed", remove).await.removed);
    }
    // A leader would give the offsets from 300 on to other records.
    assert!(admin.describe_topic(NAME).await.unwrap().partitions[0].leader.get() < 1);
    let problems = admin.check_cluster(None).await.unwrap().problems;
    assert!(problems.iter().any(|it| it.code == "store-awaited"), "{problems:?}");
    cluster.broker(0).metrics_until("a topic awaits the store", |now| {
        now.sum("thalweg_tiering_awaiting_topics", "") > 0.5
    });
    assert_eq!(bucket.objects(), objects);

    assert!(admin.attach_remote(AttachRemote::new().take_over(true)).await.unwrap().is_adopted);
    topic.assert_holds(0..600);
    topic.archive(600..900).await;
    topic.assert_holds(0..900);
    verify(admin, NAME, 0).await;
}
