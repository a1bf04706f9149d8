//! Elections and moves keep the whole history readable, and never wait for the store.

use thalweg_client::admin::PartitionMove;
use thalweg_harness::s3::MockStoreFault;
use thalweg_harness::{Metrics, until};

use super::bucket::Bucket;
use super::topic::{NAME, TieredTestTopic, verify};
use crate::cluster::brokers::{BROKERS, id, in_sync, place, topic_until, voters};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn history_survives_leaders_that_die_in_an_upload() {
    let bucket = Bucket::start();
    let mut cluster = bucket.start_cluster();
    voters(&cluster.client().admin()).await;
    let topic = TieredTestTopic::create(&cluster.addresses(), 3).await;
    topic.archive(0..300).await;

    for start in [300, 900] {
        let leader = place(in_sync(&topic.admin, NAME).await.partitions[0].leader);
        bucket.mock.set_fault(MockStoreFault::Hang);
        // The first upload of a new leader begins with a read.
        let requests = || bucket.mock.requests("PUT") + bucket.mock.requests("GET");
        let before = requests();
        topic.append(start..start + 300);
        until("an upload hangs", || requests() > before).await;
        cluster.kill(leader);
        topic.append(start + 300..start + 600);
        // The object of the dead leader arrives now, in the epoch of the next leader.
        bucket.mock.set_fault(MockStoreFault::None);
        topic.until_archived(start..start + 600).await;
        topic.assert_holds(0..start + 600);
        cluster.start_one(leader);
        voters(&topic.admin).await;
    }

    cluster.kill_all();
    cluster.start_together(&[0, 1, 2]);
    topic.assert_holds(0..1_500);
    let needed = verify(&topic.admin, NAME, 0).await;
    until("the objects of dead leaders are swept", || bucket.objects() == needed).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn move_copies_only_the_local_part() {
    let bucket = Bucket::start();
    let cluster = bucket.start_cluster();
    voters(&cluster.client().admin()).await;
    let topic = TieredTestTopic::create(&cluster.addresses(), 1).await;
    topic.append(0..2_000);
    let before = topic.until_archived(1_800..2_000).await;
    let objects = bucket.objects();

    // No disk has the older records, and the store does not answer.
    bucket.mock.set_fault(MockStoreFault::Hang);
    let source = topic.admin.describe_topic(NAME).await.unwrap().partitions[0].leader;
    let target = id((place(source) + 1) % BROKERS);
    topic.admin.move_replicas(vec![PartitionMove::to(NAME, 0, vec![target])]).await.unwrap();
    topic_until(&topic.admin, NAME, "moved", |it| {
        it.partitions[0].replicas == [target] && it.partitions[0].leader == target
    })
    .await;
    let after = topic.until("the new replica leads", |it| it.leader_epoch > before.leader_epoch);
    let after = after.await;
    assert!(after.local_start >= before.local_start, "{before:?}, {after:?}");
    assert_eq!(after.log_start.get(), 0);

    bucket.mock.set_fault(MockStoreFault::None);
    topic.assert_holds(0..2_000);
    assert!(bucket.objects() <= objects, "the new leader has uploaded records again");
    topic.archive(2_000..2_300).await;
    topic.assert_holds(0..2_300);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn isolated_broker_suspects_no_second_cluster() {
    let bucket = Bucket::start();
    let mut cluster = bucket.start_cluster();
    voters(&cluster.client().admin()).await;
    let topic = TieredTestTopic::create(&cluster.addresses(), 1).await;
    topic.archive(0..200).await;
    let controller = topic.admin.describe_cluster().await.unwrap().controller;
    let leader = topic.admin.describe_topic(NAME).await.unwrap().partitions[0].leader;
    let bystander = (0..BROKERS).find(|it| ![controller, leader].contains(&id(*it))).unwrap();

    cluster.isolate(bystander);
    TieredTestTopic::at(&cluster.address(place(leader))).archive(200..400).await;
    let broker = cluster.broker(bystander);
    let checks = |now: &Metrics| now.sum("thalweg_store_request_seconds_count", "list");
    let before = checks(&broker.metrics());
    let now = broker.metrics_until("it has seen the new catalog", |now| checks(now) > before + 2.5);
    assert!(now.sum("thalweg_tiering_unknown_catalog", "") < 0.5, "{}", broker.log());
}
