//! The folders that moves and rebuilds leave behind: deleted if the partition has their records,
//! and otherwise kept.

use thalweg_broker::StoppedBroker;
use thalweg_client::admin::{AlterCluster, DeleteTopic, PartitionMove};
use thalweg_client::{BrokerId, NewTopic};
use thalweg_config::BrokerConfig;
use thalweg_harness::{copy_folder, until};
use thalweg_protocol::{DirectoryId, PartitionIndex, TopicPartition};
use thalweg_test::internal::cluster::{Cluster, within};

use super::{Scene, TOPIC};
use crate::cluster::recovery::recover;

impl Scene {
    /// Returns once a broker has had the time to delete folders. It deletes those of topics first,
    /// so it takes two topics.
    async fn let_delete(&self, broker: u16) {
        let admin = self.cluster.client_of(broker).admin();
        for name in ["passing-1", "passing-2"] {
            let topic = NewTopic::new(name).partitions(1).replication_factor(1);
            within(admin.create_topic(topic)).await.unwrap();
            let order = PartitionMove::to(name, 0, [BrokerId::new(broker.into())]);
            within(admin.move_replicas(vec![order])).await.unwrap();
            let id = || Some(self.cluster.image(broker).topic_named(name)?.id);
            let topic_partition =
                TopicPartition::new(until("it exists", id).await, PartitionIndex::new(0));
            let dirs = &self.cluster.config(broker).data_dirs;
            let folder = dirs[0].join(topic_partition.to_string());
            until("the folder is created", || folder.exists()).await;
            within(admin.delete_topic(DeleteTopic::new(name).purge(true))).await.unwrap();
            let is_gone = || !folder.exists() && !folder.with_extension("deleted").exists();
            until("the folder is deleted", is_gone).await;
        }
    }
}

#[tokio::test]
async fn cancelled_move_and_deleted_topic_leave_no_folder() {
    let scene = Scene::start(2, &[1]).await;
    scene.start_stalled_move(2).await;
    scene.cancel().await;
    scene.until_on(&[1]).await;
    scene.until_folders(2, &[]).await;

    scene.start_move(&[2]).await;
    scene.until_folders(2, &[""]).await;
    within(scene.client.admin().delete_topic(DeleteTopic::new(TOPIC).purge(true))).await.unwrap();
    for broker in [1, 2] {
        scene.until_folders(broker, &[]).await;
    }
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn moved_folder_is_deleted_once_all_are_in_sync() {
    let mut scene = Scene::start(3, &[2, 3]).await;
    scene.publish(0..5).await;
    assert!(scene.cluster.stop_broker(3));
    scene.move_to(&[1, 2]).await;
    assert!(scene.cluster.stop_broker(2));
    scene.cluster.start_broker(3);
    scene.let_delete(3).await;
    assert_eq!(scene.folders(3), ["stray"]);

    // The next start finds the folder aside already.
    assert!(scene.cluster.stop_broker(3));
    scene.cluster.start_broker(3);
    scene.cluster.start_broker(2);
    scene.until_folders(3, &[]).await;
    scene.assert_records(5).await;
}

#[tokio::test]
async fn replica_moves_away_and_back_while_its_broker_is_down() {
    let mut scene = Scene::start(2, &[1, 2]).await;
    scene.publish(0..5).await;
    assert!(scene.cluster.stop_broker(2));
    scene.move_to(&[1]).await;
    scene.publish(5..10).await;
    scene.start_move(&[2]).await;
    scene.cluster.start_broker(2);
    scene.until_on(&[2]).await;
    scene.assert_records(10).await;
    scene.until_folders(2, &[""]).await;
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn folder_survives_metadata_from_before_its_move() {
    let mut scene = Scene::start(3, &[2]).await;
    scene.publish(0..5).await;
    let data = |cluster: &Cluster, broker| cluster.config(broker).data_dirs[0].clone();
    let source = data(&scene.cluster, 2);
    let copy = data(&scene.cluster, 2).with_extension("copy");
    assert!(scene.cluster.stop_broker(2));
    copy_folder(&source, &copy);
    scene.cluster.start_broker(2);
    scene.move_to(&[3]).await;
    scene.publish(5..10).await;
    for broker in [3, 2, 1] {
        assert!(scene.cluster.stop_broker(broker));
    }

    std::fs::remove_dir_all(&source).unwrap();
    copy_folder(&copy, &source);
    recover(&scene.cluster, 2).await;
    scene.cluster.start_broker(2);
    let stopped = StoppedBroker::open(&data(&scene.cluster, 3), None).unwrap();
    within(stopped.forget_metadata()).await.unwrap();
    let join = vec![scene.cluster.address(2)];
    scene.cluster.start_with(3, BrokerConfig { join, ..scene.cluster.config(3) });
    scene.client = scene.cluster.client_of(3);
    scene.assert_records(5).await;
    scene.let_delete(3).await;
    assert_eq!(scene.folders(3), ["stray"], "it has the only copy of five records");
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn rebuild_in_place_keeps_the_old_files() {
    let mut cluster = Cluster::start_with_sole_controller(1);
    let first = cluster.config(2).data_dirs[0].clone();
    let second = first.with_extension("second");
    let with = |cluster: &Cluster, data_dirs| BrokerConfig { data_dirs, ..cluster.config(2) };
    cluster.start_with(2, with(&cluster, vec![first.clone(), second.clone()]));
    // The first directory has the metadata, and must stay. It gets this topic, so that the second
    // one gets the next.
    let filler = NewTopic::new("filler").partitions(1).replication_factor(2);
    within(cluster.client().admin().create_topic(filler)).await.unwrap();
    until("both replicas have directories", || {
        let partition = cluster.image(2).topic_named("filler")?.partitions[0].clone();
        partition.replicas.iter().all(|it| it.directory != DirectoryId::NONE).then_some(())
    })
    .await;
    let mut scene = Scene::on(cluster, TOPIC, &[], &[1, 2]).await;
    scene.publish(0..5).await;
    assert!(scene.cluster.stop_broker(2));
    let old = second.join(scene.topic_partition.to_string());
    assert!(old.exists(), "the replica is in the directory that stays");

    scene.cluster.start_broker(2);
    let change = AlterCluster::new().set("balance", "heal").set("heal_after_ms", "1s");
    within(scene.client.admin().alter_cluster(change)).await.unwrap();
    scene.until_folders(2, &[""]).await;
    scene.until_on(&[1, 2]).await;

    assert!(scene.cluster.stop_broker(2));
    scene.cluster.start_with(2, with(&scene.cluster, vec![first, second]));
    scene.until_on(&[1, 2]).await;
    assert!(old.with_extension("stray").exists());
    scene.move_to(&[2]).await;
    scene.assert_records(5).await;
    assert!(old.with_extension("stray").exists(), "only an operator deletes it");
}
